// SPDX-License-Identifier: Apache-2.0

// Package ctl provides the View, from which heraldctl's commands compute their output.
//
//	cluster.State --NewView--> View --> status, explain, drain, ... --render--> text
//
// A View runs the same planners as the controller and the speakers, so an explanation cannot differ from what they do.
// It is the same whether the State comes from the API server or from a dump. Only facts that several commands need
// belong here. Each command family has its own package, and imports point downwards:
//
//	cli                                     flags, help, and the golden tests of all output
//	install, migrate, ui                    commands that build on other commands
//	status, explain                         diagnoses, which include BGP sessions and routes
//	addresses, bgp, check, diff,            commands that need no other command
//	drain, l2, vip
//	manifest                                what kubectl apply would store, for diff
//	ctl                                     the View
//	cluster, render, balance, helm, poll    supporting packages
//	input                                   JSON and YAML files, within limits
package ctl
