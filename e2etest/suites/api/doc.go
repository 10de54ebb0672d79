// SPDX-License-Identifier: Apache-2.0

// Package api tests the CustomResourceDefinitions of config/crd against the real kube-apiserver: which objects it takes
// and refuses, what it fills in, how versions of one kind relate, what kubectl get prints.
//
// It also tests the controller as a process, with the flags and the rights that the chart gives it. Everything that
// only reads or writes objects belongs here and not into a scenario. There is no kubelet and no speaker. The tests
// assert order and causes, and never how long something takes. Short tests take turns on a few servers (sharedCluster).
//
// The objects are in testdata, one txtar file per kind. The comment at the top of a file is the YAML that all its
// objects share; every section is one object and what must happen to it:
//
//	-- the name of the case --
//	want: rejected           # or accepted
//	says: [part of the message, another part]
//	stored: {spec: {...}}    # what the accepted object must contain when read back
//	from: {spec: {...}}      # the object is first created with this, then updated
//	spec: {...}              # the object
package api
