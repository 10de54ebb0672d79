// SPDX-License-Identifier: Apache-2.0

// Package api tests Herald's CustomResourceDefinitions against a real kube-apiserver: validation, defaulting,
// conversion between versions, and printer columns.
//
// It also runs the controller as a process, with the chart's flags and RBAC permissions. There is no kubelet or
// speaker. A test that only reads and writes objects belongs here rather than in a scenario. Tests assert order and
// causality, never durations. Short tests share a few servers (sharedCluster).
//
// The validation cases are in testdata, one txtar file per kind. The file's comment is YAML that is common to all
// cases. Each section contains an object and the expected result:
//
//	-- the name of the case --
//	want: rejected           # or accepted
//	messages: [a substring of the error, another one]
//	stored: {spec: {...}}    # what the accepted object must contain when read back
//	from: {spec: {...}}      # the object is first created with this, then updated
//	spec: {...}              # the object
package api
