// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package dynamicpools asks the network for the pools whose addresses it decides: routers for their prefixes, and DHCP servers for leases.
// The speaker reports the answers, and the controller decides (core/ipam/dynamic).
package dynamicpools

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// A router answers within answerTime (RFC 4861 section 6.2.6).
	answerTime = 4 * time.Second
	// The routers are asked again when the addresses of the node change, but after askPause at the earliest; and after askAgain.
	askPause, askAgain = time.Second, time.Minute
)

// Prefixes finds out which IPv6 prefixes of the node its routers prefer.
//
// The kernel believes any advertisement, and one that is forged reaches all nodes. So a new prefix counts only when a router names
// it again, after this node has asked. The word of the kernel counts only if no router has ever answered, on any link.
type Prefixes struct {
	// Interfaces returns the links of the node. Look is poked when they change.
	Interfaces func() []netlink.Interface
	Trigger    latest.Signal
	// Solicit is arpndp.SolicitRouters.
	Solicit func(ctx context.Context, link string, heard func([]netip.Prefix)) error
	// Changed is called when Preferred may have changed. It must not block.
	Changed func()
	Logger  *slog.Logger

	wanted atomic.Bool

	mu       sync.Mutex // guards the rest
	verdicts map[string]verdict
}

// verdict is what is known of one link.
type verdict struct {
	preferred []netip.Prefix // nil: there is no verdict yet
	answered  bool           // ever
}

// question is what the kernel says of one link.
type question struct {
	link           string
	all, preferred []netip.Prefix
}

// Set gives the newest snapshot. Nobody is asked unless a pool follows a prefix.
func (p *Prefixes) Set(s *model.Snapshot) {
	wanted := slices.ContainsFunc(s.Pools, func(x model.Pool) bool { return x.Prefix != nil })
	if p.wanted.Swap(wanted) != wanted {
		p.Trigger.Notify()
	}
}

// Preferred returns the prefixes, sorted.
func (p *Prefixes) Preferred() (out []netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	routed := slices.ContainsFunc(slices.Collect(maps.Values(p.verdicts)), func(v verdict) bool { return v.answered })
	for _, v := range p.verdicts { // sorted below
		if v.answered || !routed {
			out = append(out, v.preferred...)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}

// Run works until ctx ends.
func (p *Prefixes) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		questions := p.questions()
		p.keepOnly(questions)
		round, stop := context.WithTimeout(ctx, askAgain)
		var asking sync.WaitGroup
		for _, q := range questions {
			asking.Go(func() { p.ask(round, q) })
		}
		select {
		case <-round.Done():
		case <-time.After(askPause):
		}
		for round.Err() == nil && reflect.DeepEqual(questions, p.questions()) {
			select {
			case <-round.Done():
			case <-p.Trigger:
			}
		}
		stop()
		asking.Wait()
	}
	return nil
}

func (p *Prefixes) questions() (out []question) {
	for _, l := range p.Interfaces() {
		q := question{link: l.Name}
		for _, a := range l.Addrs {
			if !a.Addr().IsGlobalUnicast() || a.Bits() != model.PrefixBits {
				continue
			}
			if q.all = append(q.all, a.Masked()); !slices.Contains(l.Deprecated, a) {
				q.preferred = append(q.preferred, a.Masked())
			}
		}
		if p.wanted.Load() && l.Up && !l.NoARP && len(q.all) > 0 {
			out = append(out, q)
		}
	}
	return out
}

// keepOnly forgets the prefixes of other links. It remembers which links have a router.
func (p *Prefixes) keepOnly(questions []question) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for link, v := range p.verdicts { // each by itself
		if slices.ContainsFunc(questions, func(q question) bool { return q.link == link }) || v.preferred == nil {
			continue
		}
		v.preferred = nil
		if p.wanted.Load() && slices.ContainsFunc(p.Interfaces(), func(l netlink.Interface) bool { return l.Name == link && l.Up }) {
			v.preferred = []netip.Prefix{} // it has lost its last prefix, and the next one is a change
		}
		p.verdicts[link] = v
		p.Changed()
	}
}

// ask adds a prefix as soon as a router names it, but removes one only when all routers have had time to answer. The first verdict
// waits for that, too: a part of the prefixes would look like a change.
func (p *Prefixes) ask(round context.Context, q question) {
	window, stop := context.WithTimeout(round, answerTime)
	defer stop()
	p.update(q.link, func(v *verdict) { // a prefix that the link has lost needs no answer
		v.preferred = slices.DeleteFunc(slices.Clone(v.preferred), func(x netip.Prefix) bool { return !slices.Contains(q.all, x) })
	})
	var now verdict
	err := p.Solicit(window, q.link, func(heard []netip.Prefix) {
		named := slices.DeleteFunc(slices.Clone(q.all), func(x netip.Prefix) bool { return !slices.Contains(heard, x) && !slices.Contains(now.preferred, x) })
		now = verdict{named, true}
		p.update(q.link, func(v *verdict) {
			if v.answered = true; v.preferred != nil {
				v.preferred = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(v.preferred, named)), netip.Prefix.Compare))
			}
		})
	})
	if err != nil {
		p.Logger.Warn("the IPv6 prefixes of a link are not known", telemetry.KeyError, err)
	}
	p.update(q.link, func(v *verdict) {
		switch {
		case err != nil || round.Err() != nil:
		case now.answered:
			*v = now
		case !v.answered:
			v.preferred = q.preferred
		}
	})
}

func (p *Prefixes) update(link string, change func(*verdict)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verdicts == nil {
		p.verdicts = map[string]verdict{}
	}
	v := p.verdicts[link]
	before := v
	change(&v)
	if p.verdicts[link] = v; before.answered != v.answered || !slices.Equal(before.preferred, v.preferred) {
		p.Changed()
	}
}
