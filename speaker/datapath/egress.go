// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"net/netip"
	"reflect"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// egressCleaner deletes the conntrack entries of stale flows: those whose source IP contradicts the egress rules. These
// rules SNAT the outbound connections of a Service's Pods to its VIP, but conntrack keeps the translation that a flow
// started with.
type egressCleaner struct {
	scanner scanner
	// needed means that stale flows may exist that no running scan will delete.
	needed bool
	// formerVIPs are those that may have lost their egress rule since all stale flows were last deleted.
	formerVIPs []netip.Addr
	// verified lists the Services whose egress rules were in effect at the last complete scan.
	verified []v1beta1.EgressStatus

	// scanned are the Services of the running or last scan, and complete means that it has deleted all stale flows.
	scanned  []ruleset.EgressService
	complete bool
}

func newEgressCleaner() *egressCleaner {
	// The pause after a scan is this multiple of its duration. Keep it short: the rules drop a stale flow's packets
	// until a scan deletes its conntrack entry.
	const pauseFactor = 2
	return &egressCleaner{scanner: newScanner(pauseFactor)}
}

// observe requests a scan if the egress rules or their gateways have changed, or if the rules were missing from the
// kernel. Flows that started in the meantime may have the wrong source IP.
func (e *egressCleaner) observe(before, after *ruleset.Desired, rulesWereMissing bool) {
	disturbed := rulesWereMissing || !reflect.DeepEqual(before.Gateways, after.Gateways)
	mayHaveLeaked := disturbed && len(after.Egress) > 0
	if !mayHaveLeaked && reflect.DeepEqual(before.Egress, after.Egress) {
		return
	}
	e.needed = true
	for _, egress := range before.Egress {
		if !slices.Contains(e.formerVIPs, egress.VIP) {
			e.formerVIPs = append(e.formerVIPs, egress.VIP)
		}
	}
}

// clean starts a scan if one is needed and due.
func (e *egressCleaner) clean(in *ruleset.Inputs, desired *ruleset.Desired, interfaces func() []ruleset.HostNIC) {
	if !e.needed || !e.scanner.due() {
		return
	}
	e.needed = false
	e.scanned = desired.EgressServices(interfaces())
	stale := ruleset.NewStaleFlows(in, desired.Egress, e.formerVIPs)
	e.scanner.start(func() (err error) {
		e.complete, err = netlink.DeleteFlows(stale.Has)
		return err
	})
}

func (e *egressCleaner) finish(result scanResult) {
	e.scanner.finish(result)
	if !e.complete {
		e.needed = true
		return
	}
	e.verified = nil
	for _, s := range e.scanned {
		e.verified = append(e.verified, v1beta1.EgressStatus{Service: s.Service.String(), Problem: s.Problem})
	}
	if !e.needed { // otherwise the rules have changed during the scan
		e.formerVIPs = nil
	}
}
