// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package dynamicpools is the speaker's part of the pools whose IPs come from the network. It solicits
// IPv6 prefixes from routers, and requests leases from DHCP servers. The speaker reports the results,
// and the controller decides (core/ipam/dynamic).
package dynamicpools

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// answerTimeout is how long routers have to answer a solicitation (RFC 4861 section 6.2.6).
	answerTimeout = 4 * time.Second
	// minSolicitInterval limits how often changes of the node's addresses cause solicitations.
	minSolicitInterval = time.Second
	// maxSolicitInterval is the time between solicitations while the addresses do not change.
	maxSolicitInterval = time.Minute
)

// Prefixes finds out which of the node's IPv6 prefixes its routers prefer. All exported fields are required.
//
// The kernel believes any Router Advertisement, and a forged one reaches all nodes. So a new prefix counts
// only when a router advertises it again after a solicitation from this node. The kernel's view counts
// only if no router has ever answered, on any interface.
type Prefixes struct {
	// Interfaces returns the node's current interfaces.
	Interfaces func() []netlink.Device
	// Trigger must be notified when the interfaces change.
	Trigger latest.Signal
	// Solicit is arpndp.SolicitRouters, except in tests.
	Solicit func(ctx context.Context, iface string, advertised func([]netip.Prefix)) error
	// Changed is called when the result of Preferred may have changed. It must not block.
	Changed func()
	Logger  *slog.Logger

	enabled atomic.Bool // some pool follows a prefix

	mu     sync.Mutex             // guards states
	states map[string]prefixState // by interface name
}

// prefixState is what the solicitations on one interface have shown.
type prefixState struct {
	// known says that a solicitation has run to its end, so that preferred is complete.
	known     bool
	preferred []netip.Prefix
	// hasRouter says that a router has answered on the interface at some time.
	hasRouter bool
}

// kernelPrefixes are the global /64 prefixes that the kernel has on one interface.
type kernelPrefixes struct {
	iface     string
	all       []netip.Prefix
	preferred []netip.Prefix // those that are not deprecated
}

func (k kernelPrefixes) equal(o kernelPrefixes) bool {
	return k.iface == o.iface && slices.Equal(k.all, o.all) && slices.Equal(k.preferred, o.preferred)
}

// Set passes in the newest snapshot. Routers are solicited only while some pool derives its IPs from an IPv6 prefix.
func (p *Prefixes) Set(s *model.Snapshot) {
	enabled := slices.ContainsFunc(s.Pools, func(pool model.Pool) bool { return pool.Prefix != nil })
	wasEnabled := p.enabled.Swap(enabled)
	if enabled != wasEnabled {
		p.Trigger.Notify()
	}
}

// Preferred returns the preferred prefixes of all interfaces, sorted.
func (p *Prefixes) Preferred() []netip.Prefix {
	p.mu.Lock()
	defer p.mu.Unlock()
	anyRouter := false
	for _, state := range p.states {
		anyRouter = anyRouter || state.hasRouter
	}
	var out []netip.Prefix
	for _, state := range p.states { // sorted below
		if state.hasRouter || !anyRouter {
			out = append(out, state.preferred...)
		}
	}
	return sorted.SetFunc(out, netip.Prefix.Compare)
}

// Run solicits routers until ctx ends. It always returns nil.
func (p *Prefixes) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		p.runCycle(ctx)
	}
	return nil
}

// runCycle solicits the routers on all interfaces once. It returns when the next solicitation is due.
func (p *Prefixes) runCycle(ctx context.Context) {
	targets := p.targets()
	p.forgetOthers(targets)
	cycle, cancel := context.WithTimeout(ctx, maxSolicitInterval)
	var inFlight sync.WaitGroup
	for _, target := range targets {
		inFlight.Go(func() { p.solicit(cycle, target) })
	}
	select {
	case <-cycle.Done():
	case <-time.After(minSolicitInterval):
	}
	for cycle.Err() == nil && slices.EqualFunc(targets, p.targets(), kernelPrefixes.equal) {
		select {
		case <-cycle.Done():
		case <-p.Trigger:
		}
	}
	cancel()
	inFlight.Wait()
}

// targets returns the interfaces to solicit routers on: the usable ones that have a global /64 prefix.
func (p *Prefixes) targets() []kernelPrefixes {
	if !p.enabled.Load() {
		return nil
	}
	var out []kernelPrefixes
	for _, iface := range p.Interfaces() {
		if k := kernelPrefixesOf(iface); iface.Up && !iface.NoARP && len(k.all) > 0 {
			out = append(out, k)
		}
	}
	return out
}

func kernelPrefixesOf(iface netlink.Device) kernelPrefixes {
	k := kernelPrefixes{iface: iface.Name}
	for _, addr := range iface.Addrs {
		if !addr.Addr().IsGlobalUnicast() || addr.Bits() != model.PrefixBits {
			continue
		}
		k.all = append(k.all, addr.Masked())
		if !slices.Contains(iface.Deprecated, addr) {
			k.preferred = append(k.preferred, addr.Masked())
		}
	}
	return k
}

// forgetOthers forgets the prefixes of the interfaces that are not in targets, but not whether they have a router.
func (p *Prefixes) forgetOthers(targets []kernelPrefixes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, state := range p.states { // the order does not matter
		isTarget := slices.ContainsFunc(targets, func(k kernelPrefixes) bool { return k.iface == name })
		if isTarget || !state.known {
			continue
		}
		state.preferred = nil
		// An interface that is still up has only lost its last prefix, and the next one is a real change.
		state.known = p.enabled.Load() && p.isUp(name)
		p.states[name] = state
		p.Changed()
	}
}

func (p *Prefixes) isUp(name string) bool {
	return slices.ContainsFunc(p.Interfaces(), func(i netlink.Device) bool { return i.Name == name && i.Up })
}

// solicit sends one solicitation on an interface, and updates its state from the answers.
//
// It adds a prefix as soon as a router advertises it, but removes one only when all routers have had
// time to answer. The first result waits for that too, because a partial one would look like a change.
func (p *Prefixes) solicit(cycle context.Context, target kernelPrefixes) {
	window, cancel := context.WithTimeout(cycle, answerTimeout)
	defer cancel()
	p.update(target.iface, func(state *prefixState) { // a prefix that the interface has lost needs no answer
		state.preferred = intersect(state.preferred, target.all)
	})
	var confirmed []netip.Prefix
	answered := false
	err := p.Solicit(window, target.iface, func(advertised []netip.Prefix) {
		answered = true
		confirmed = intersect(target.all, slices.Concat(confirmed, advertised))
		p.update(target.iface, func(state *prefixState) { state.addConfirmed(confirmed) })
	})
	if err != nil {
		p.Logger.Warn("the IPv6 prefixes of an interface are not known", telemetry.KeyError, err)
		return
	}
	if cycle.Err() != nil { // the routers have not had their full time
		return
	}
	p.update(target.iface, func(state *prefixState) {
		switch {
		case answered:
			state.setPreferred(confirmed)
		case !state.hasRouter:
			state.setPreferred(target.preferred)
			// Without a router and without a preferred prefix, the interface has shown nothing yet.
			state.known = len(target.preferred) > 0
		}
	})
}

// addConfirmed records an answer of a router, while other routers may still answer.
func (s *prefixState) addConfirmed(prefixes []netip.Prefix) {
	s.hasRouter = true
	if s.known {
		s.preferred = sorted.SetFunc(slices.Concat(s.preferred, prefixes), netip.Prefix.Compare)
		s.known = len(s.preferred) > 0 // with no prefix so far, wait for all routers as at the start
	}
}

// setPreferred records the final result of a solicitation.
func (s *prefixState) setPreferred(prefixes []netip.Prefix) {
	s.known = true
	s.preferred = prefixes
}

// update applies change to the state of an interface, and calls Changed if that can affect Preferred.
func (p *Prefixes) update(iface string, change func(*prefixState)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.states == nil {
		p.states = map[string]prefixState{}
	}
	before := p.states[iface]
	after := before
	change(&after)
	p.states[iface] = after
	if before.hasRouter != after.hasRouter || !slices.Equal(before.preferred, after.preferred) {
		p.Changed()
	}
}

// intersect returns the elements of a that are also in b, in a new slice.
func intersect(a, b []netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(a), func(prefix netip.Prefix) bool { return !slices.Contains(b, prefix) })
}
