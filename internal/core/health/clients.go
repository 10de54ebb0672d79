// SPDX-License-Identifier: Apache-2.0

package health

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxAttempts bounds the memory that a SYN flood can take. Further connections are not counted.
const maxAttempts = 10_000

// attemptID identifies an attempt to connect. A retransmitted SYN has the same sequence number.
type attemptID struct {
	client, target netip.AddrPort
	sequence       uint32
}

// attempt is a recent attempt to connect.
type attempt struct {
	service model.ServiceKey
	// nic is where its first SYN was seen. The same packet also passes the VLAN or the bridge above that NIC.
	nic           int
	lastSYN       time.Time
	retransmitted bool
}

// receiveSYN counts a SYN, and suspects its VIP if it is a retransmission.
func (c *Checker) receiveSYN(syn *ClientSYN) {
	svc := c.serviceAt(syn.Destination)
	if svc == nil || isProbe(syn.Seq) || !svc.Admits(syn.Source.Addr()) {
		return
	}
	if c.cluster.Role(syn.Destination.Addr()) != Announcing {
		return // the client has a stale ARP entry, or a switch has flooded the frame
	}
	id := attemptID{client: syn.Source, target: syn.Destination, sequence: syn.Seq}
	earlier, known := c.attempts[id]
	if !known && len(c.attempts) < maxAttempts {
		c.attempts[id] = attempt{service: svc.Key, nic: syn.NIC, lastSYN: c.now}
	}
	if !known || earlier.nic != syn.NIC {
		return
	}
	c.attempts[id] = attempt{service: svc.Key, nic: syn.NIC, lastSYN: c.now, retransmitted: true}
	s := c.suspect(syn, svc.Key)
	if earlier.retransmitted {
		return
	}
	c.countsOf(svc.Key).Unanswered++
	if s != nil {
		s.unanswered++
	}
}

// expireAttempts counts the attempts whose SYN was not retransmitted in time as answered, and forgets old ones.
func (c *Checker) expireAttempts() {
	for id, a := range c.attempts { // in any order
		age := c.now.Sub(a.lastSYN)
		switch {
		case !a.retransmitted && age >= quietTime:
			c.countAnswered(id.target.Addr(), &a)
			delete(c.attempts, id)
		case age >= forgetTime:
			delete(c.attempts, id)
		}
	}
}

// countAnswered counts an attempt whose SYN was not retransmitted.
func (c *Checker) countAnswered(vip netip.Addr, a *attempt) {
	counts := c.countsOf(a.service)
	s := c.byVIP[vip]
	if s != nil {
		s.notRetransmitted++
	}
	if s != nil && s.failing() {
		counts.Unanswered++ // no answer leaves this node, so the client has given up early
		return
	}
	counts.Answered++
	if a.lastSYN.After(counts.LastAnswered) {
		counts.LastAnswered = a.lastSYN
	}
}

func (c *Checker) countsOf(service model.ServiceKey) *Counts {
	if c.counts[service] == nil {
		c.counts[service] = &Counts{Service: service}
	}
	return c.counts[service]
}

// Counts returns the counts of the Services that have had a client on this node, sorted by Service, in new memory.
func (c *Checker) Counts() (all []Counts) {
	for _, service := range slices.SortedFunc(maps.Keys(c.counts), model.ServiceKey.Compare) {
		all = append(all, *c.counts[service])
	}
	return all
}

// RetainCounts forgets the counts of the Services that no longer exist.
func (c *Checker) RetainCounts(exists func(model.ServiceKey) bool) {
	maps.DeleteFunc(c.counts, func(service model.ServiceKey, _ *Counts) bool { return !exists(service) })
}

// serviceAt returns the Service that has a TCP port of a VIP. It returns nil if there is none, or if the VIP is exempt
// from health checks.
func (c *Checker) serviceAt(target netip.AddrPort) (found *model.Service) {
	for _, svc := range c.cluster.Services(target.Addr()) {
		if svc.NoHealthChecks {
			return nil
		}
		if slices.Contains(svc.Ports, model.Port{Protocol: "TCP", Number: target.Port()}) {
			found = svc
		}
	}
	return found
}
