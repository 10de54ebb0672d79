// SPDX-License-Identifier: Apache-2.0

// Package ctl computes and formats the output of heraldctl's commands.
//
//	API server --Read--> Cluster --NewView--> View --> Status, Drain, ... --> text
//	      file --Load------^ |
//	                         +--Write--> file
//
// A Cluster holds what the planners read, and nothing else: no Secret, no password, no third-party annotation. The
// output is the same whether the Cluster comes from the API server or from a dump. The planners are the ones that the
// controller and the speakers run, so an explanation cannot differ from what they do.
//
// The methods of View are grouped into files by subject. A job that has state has a type of its own:
//
//	Drain           heraldctl drain
//	addressLister   heraldctl addresses
//	explanation     heraldctl explain
//	checker         heraldctl check
//	Status          heraldctl status
package ctl
