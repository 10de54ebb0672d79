// SPDX-License-Identifier: Apache-2.0

package report

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/speaker/announced"
)

// host is the part of a Node that decides what each Service adds to the totals. It leaves out the interfaces on which
// the node cannot answer, which come and go with each Pod.
type host struct {
	// usable are the interfaces in Node.State.
	usable       []netlink.Device
	sysctls      map[string]netlink.InterfaceSysctls
	unmonitored  []string
	hasKubeProxy bool
}

func (n *Node) host() host {
	h := host{sysctls: n.Sysctls.Interfaces, unmonitored: n.UnmonitoredInterfaces, hasKubeProxy: n.HasKubeProxy}
	for _, nic := range n.Interfaces {
		if slices.Contains(n.State.Interfaces, nic.Name) {
			h.usable = append(h.usable, nic)
		}
	}
	return h
}

// totals is what the ConfigurationState says about all Services together.
type totals struct {
	// coveredByBGP counts the Services that a BGPAdvertisement covers.
	coveredByBGP int
	// filtered counts the VIPs whose requests a reverse path filter may drop; see host.filteringInterfaces.
	filtered int
	// unmonitored has the results of host.unmonitoredInUse, and forwardingOff those of host.forwardingOff.
	unmonitored, forwardingOff tally
}

// add adds the share of a Service in a state to the totals, or subtracts it if sign is -1.
func (t *totals) add(h *host, s *announced.State, key model.ServiceKey, sign int) {
	svc := s.Plan.Services.Get(key)
	if svc == nil {
		return
	}
	if s.Plan.Of(key).CoveredByBGP(key) {
		t.coveredByBGP += sign
	}
	t.forwardingOff.add(h.forwardingOff(s, svc), sign)
	for _, ip := range svc.Assigned {
		vip := s.L2.Get(ip)
		if vip == nil {
			continue
		}
		t.unmonitored.add(h.unmonitoredInUse(vip), sign)
		if len(h.filteringInterfaces(vip)) > 0 {
			t.filtered += sign
		}
	}
}

// unmonitoredInUse returns the unmonitored interfaces that put a VIP at risk. An interface is unmonitored if no other
// node has ever answered a probe on it. A VIP is at risk if all interfaces on which it is announced are unmonitored.
// The others are not worth reporting: most belong to the CNI plugin, and have no other node on their link that could
// answer probes.
func (h *host) unmonitoredInUse(vip *l2.VIPStatus) []string {
	monitored := func(name string) bool { return !slices.Contains(h.unmonitored, name) }
	if slices.ContainsFunc(vip.Interfaces, monitored) {
		return nil
	}
	return vip.Interfaces
}

// tally counts names. The zero value is empty.
type tally map[string]int

func (t *tally) add(names []string, sign int) {
	if *t == nil {
		*t = tally{}
	}
	for _, name := range names {
		(*t)[name] += sign
	}
}

// names returns those with a positive count, sorted.
func (t *tally) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(*t)), func(name string) bool { return (*t)[name] <= 0 })
}
