// SPDX-License-Identifier: Apache-2.0

// Package ctl computes and formats the output of heraldctl's commands.
//
//	API server --Read--> Cluster --NewView--> View --> L2, BGP, Drain, ... --> text
//	      file --Load------^ |
//	                         +--Write--> file
//
// A Cluster holds what the planners read, and nothing else: no Secret, no password, no third-party annotation. The
// output is the same whether the Cluster comes from the API server or from a dump. The planners are the ones that the
// controller and the speakers run, so an explanation cannot differ from what they do.
//
// Each job has a type of its own, which reads the View:
//
//	L2                  the owners of VIPs, and moves
//	BGP                 sessions and routes
//	pathTracer          why a route does or does not reach a router
//	Drain               taking one node out of service
//	connectionHandoff   whether established connections survive a move
//	addressLister       heraldctl addresses
//	explanation         heraldctl explain
//	checker             heraldctl check
//	Status              heraldctl status
package ctl
