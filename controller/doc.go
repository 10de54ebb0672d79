// SPDX-License-Identifier: Apache-2.0

// Package controller is Herald's cluster-wide component. It assigns LoadBalancer IPs from pools to Services, and
// reports on every configuration object whether it is valid and in use.
//
// Run starts a controller-runtime Manager. One replica is the leader; the others keep their caches warm. Each
// reconciler maps all its watches to one key, so that a reconcile takes a snapshot of everything, plans, and writes the
// difference. The main one is in allocation.go:
//
//	cache -> snapshot.Build -> ipam.Plan -> status.Controller -> writer.Writer
//
// The others run beside it, so that none of them delays the assignment of IPs:
//
//	announcements.go  leader         reports on each Service which node announces it
//	sweep.go          leader         deletes the reports that speakers have left behind
//	passwords.go      leader         lets speakers read the Secrets with BGP passwords
//	chartobjects.go   leader         applies the pools and other objects in the chart values
//	deadnodes.go      every replica  marks the Pods of dead nodes not ready
//	secret.go         every replica  creates the Secret with the speakers' gossip key
package controller
