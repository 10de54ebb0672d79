// SPDX-License-Identifier: Apache-2.0

// Package kube extends controller-runtime for the controller, the speaker and heraldctl.
//
//	any event --> Source (one key) --> Reconcile: Read --> plan --> package writer
//
// A reconciler maps all its watches to one key (source.go, queue.go). Read takes a snapshot from the Manager's cache,
// which keeps only the fields that planners use (selection.go, transform.go). The reconciler plans what differs from
// its last snapshot, and from time to time everything (fullplan.go).
//
// NewManager plugs these into controller-runtime's extension points
// (docs/development/design.md#extensions-to-controller-runtime):
//
//	cache.go       NewCache        reading a half-synced cache is an error
//	tablestore.go  NewCache        each kind is an immutable table
//	catchup.go     NewCache        a list shows the component's own writes
//	tombstones.go  NewCache        deleting a CRD does not count as deleting its objects
//	listwatch.go   NewCache        a missing CRD is awaited, and an etcd restore is noticed
//	scheme.go      MapperProvider  a Manager starts without an API server
//	dial.go        Config.Dial     a silent API server is noticed within 4 s
//
// Secrets are not cached, because RBAC grants them one by one. WatchSecret follows a single one.
package kube
