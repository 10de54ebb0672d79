// SPDX-License-Identifier: Apache-2.0

// Package ctl computes and formats the output of heraldctl's commands.
//
//	cluster.State --NewView--> View --> Status, Drain, ... --> text
//
// The output is the same whether the State comes from the API server or from a dump. A View runs the same planners as
// the controller and the speakers, so an explanation cannot differ from what they do. The golden tests of the output
// are in package cli.
//
// The methods of View are grouped into files by subject. A job that has state has a type of its own:
//
//	Drain           heraldctl drain
//	addressLister   heraldctl addresses
//	explanation     heraldctl explain
//	checker         heraldctl check
//	Status          heraldctl status
package ctl
