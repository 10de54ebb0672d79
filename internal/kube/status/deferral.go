// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// InFlight is a write to a Service whose outcome is unknown. It may have failed, or the API server may still apply it
// for as long as the Service has the resource version that the write names.
type InFlight struct {
	Key       model.ServiceKey
	UID       types.UID
	Version   string       // the resource version
	Addresses []netip.Addr // the IPs that the Service has if the write is applied
}

// inFlightIndex contains the writes in flight by the UID of their Service.
type inFlightIndex map[types.UID][]InFlight

func indexInFlight(writes []InFlight) inFlightIndex {
	index := inFlightIndex{}
	for _, f := range writes {
		index[f.UID] = append(index[f.UID], f)
	}
	return index
}

// targeting returns the writes to this version of a Service.
func (x inFlightIndex) targeting(svc *corev1.Service) []InFlight {
	outdated := func(f InFlight) bool { return f.Version != svc.ResourceVersion }
	return slices.DeleteFunc(slices.Clone(x[svc.UID]), outdated)
}

// deferAssignments removes the IPs that cannot safely be assigned yet from the decisions.
//
// The writes of a plan are sent concurrently. An IP that moves between two Services could therefore be on both for a
// moment, or indefinitely if the revocation fails. So the move takes two reconciles:
//
//	snapshot             plan                   written
//	a has .1, b waits    a loses .1, b gets .1  a has no IP; b reports AddressReleasing
//	neither has an IP    b gets .1              b has .1
//
// An assignment is also deferred if a write in flight may give the IP to another Service, or if the namespace must
// first release other IPs to stay within its quota.
func deferAssignments(changes []change, inFlight inFlightIndex, limits *quotas) {
	if !slices.ContainsFunc(changes, func(c change) bool { return len(c.Added) > 0 }) {
		return
	}
	busy := findBusyIPs(changes, inFlight)
	for i := range changes {
		busy.deferAdded(&changes[i], limits)
	}
}

// busyIPs maps an IP to the Services that have it, or may still get it, although the plan does not give it to them.
// The zero key stands for a Service that is not in the snapshot.
type busyIPs map[netip.Addr][]model.ServiceKey

func findBusyIPs(changes []change, inFlight inFlightIndex) busyIPs {
	busy := busyIPs{}
	unknown := maps.Clone(inFlight) // the writes to Services that are not in the snapshot
	for _, c := range changes {
		busy.add(c.Decision, snapshot.Assigned(c.svc))
		for _, f := range c.inFlight {
			busy.add(c.Decision, f.Addresses)
		}
		delete(unknown, c.svc.UID)
	}
	for _, writes := range unknown { // in any order
		for _, f := range writes {
			busy.add(&ipam.Decision{}, f.Addresses)
		}
	}
	return busy
}

// add marks the given IPs of a Service as busy, except for those that its decision assigns to it.
func (busy busyIPs) add(d *ipam.Decision, ips []netip.Addr) {
	for _, ip := range ips {
		if !slices.Contains(d.Addresses, ip) && !slices.Contains(busy[ip], d.Key) {
			busy[ip] = append(busy[ip], d.Key)
		}
	}
}

// deferAdded withholds the new IPs of c that are still busy on another Service or blocked by a quota. It replaces
// c.Decision with a copy, leaving the plan unmodified.
func (busy busyIPs) deferAdded(c *change, limits *quotas) {
	var deferred []netip.Addr
	why := ""
	for _, ip := range c.Added {
		other := slices.IndexFunc(busy[ip], func(key model.ServiceKey) bool { return key != c.Key })
		switch {
		case other >= 0:
			why = cmp.Or(why, fmt.Sprintf("waiting for %s to be released by %s", ip, describeService(busy[ip][other])))
		case limits.blocks(c.svc, ip):
			why = cmp.Or(why, awaitsQuota)
		default:
			continue
		}
		deferred = append(deferred, ip)
	}
	if len(deferred) > 0 {
		d := *c.Decision
		withhold(&d, c.svc, deferred, why)
		c.Decision = &d
	}
}

// withhold removes the deferred IPs from a decision, and sets its reason to AddressReleasing with the message why.
func withhold(d *ipam.Decision, svc *corev1.Service, deferred []netip.Addr, why string) {
	if p := svc.Spec.IPFamilyPolicy; p != nil && *p == corev1.IPFamilyPolicyRequireDualStack {
		deferred = d.Added // both or nothing
	}
	onePoolPerIP := len(d.Pools) == len(d.Addresses)
	var pools []string
	var remaining []netip.Addr
	for i, ip := range d.Addresses {
		if slices.Contains(deferred, ip) {
			continue
		}
		remaining = append(remaining, ip)
		why += "; the Service has " + ip.String()
		if onePoolPerIP && !slices.Contains(pools, d.Pools[i]) {
			pools = append(pools, d.Pools[i])
		}
	}
	if !onePoolPerIP && len(remaining) > 0 {
		pools = d.Pools
	}
	d.Addresses = remaining
	d.Pools = pools
	if len(remaining) == 0 {
		d.SharingProperties = model.SharingProperties{}
	}
	isDeferred := func(ip netip.Addr) bool { return slices.Contains(deferred, ip) }
	d.Added = slices.DeleteFunc(slices.Clone(d.Added), isDeferred)
	d.ExternalIPs = slices.DeleteFunc(slices.Clone(d.ExternalIPs), isDeferred)
	d.Reason = reason.New(reason.AddressReleasing, "%s", why)
}

// describeService names a Service of busyIPs in a message.
func describeService(key model.ServiceKey) string {
	if key == (model.ServiceKey{}) {
		return "an unreadable Service"
	}
	return "Service " + key.String()
}
