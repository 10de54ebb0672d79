// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package script runs the end-to-end scenarios: text files that request a lab, act on it, and assert the results. They
// should read like a runbook.
//
//	# The owner's cable is cut.
//	lab nodes=3
//	apply quickstart.yaml
//	owner my-lb
//	measure 192.168.2.128:80
//	node cut $owner
//	wait-accepted
//	gap -max 10s
//
// A line is a command with its arguments. A line that begins with # is a comment, and starts a phase. The language is
// that of testscript (github.com/rogpeppe/go-internal/testscript). This prints the additional commands:
//
//	go test ./suites/scenarios -commands -v
//
// Each scenario gets an empty cluster, a new installation of Herald with only its own chart values, and a namespace
// of its own, $ns. Scenarios that ask for the same kind of cluster take turns in one lab, which is reset between them.
//
// Scenarios assert causality and order, not speed. Their deadlines are only tight enough to distinguish Herald's
// failover from that of Kubernetes. Herald runs with a relaxed dead interval, so that a one-second stall of the host
// does not move a VIP. Strict scenarios use the default interval or a shorter one, and run alone.
//
// During every scenario, a checker watches the LAN for two owners of one VIP, and the LAN is captured. At the end, the
// speakers and the controller plan all Services, and must find no difference from the plans that they kept up to date.
//
// When a scenario fails, the captures, all logs, the last plans and all objects are kept. Their directory is printed,
// with the command that runs the scenario again.
package script
