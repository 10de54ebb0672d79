// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// probeTick is the time between two small batches of ARP requests.
	probeTick = 10 * time.Millisecond
	// pendingPeriod is the time between two requests for an IP whose reply is awaited.
	pendingPeriod = 250 * time.Millisecond
	// refreshPeriod is the same for an IP that has an owner. These requests only detect a move.
	refreshPeriod = 2 * time.Second
)

// Answers sends raw ARP requests for many IPs from one host, and records which MAC replies for each. A gratuitous ARP
// is no reply: it triggers a request at once, so that the time of the reply is exact although requests are rare.
type Answers struct {
	sock *frames.Socket
	from netip.Addr

	mu      sync.Mutex // guards what follows
	targets []netip.Addr
	state   map[netip.Addr]*answered
	moves   int
	paused  bool
}

// answered is what is known of the owner of one IP.
type answered struct {
	by      frames.MAC // sender of the latest reply
	at      time.Time  // of the latest reply
	pending bool       // a reply is awaited
	ignored frames.MAC // its replies do not count while pending
}

// NewAnswers opens the socket in the network namespace of the calling thread; from is the sender IP of the requests.
// Run must be called.
func NewAnswers(ifname string, from netip.Addr, targets []netip.Addr) (*Answers, error) {
	sock, err := frames.Open(ifname, false)
	if err != nil {
		return nil, err
	}
	a := &Answers{sock: sock, from: from, targets: targets, state: make(map[netip.Addr]*answered, len(targets))}
	for _, t := range targets {
		a.state[t] = &answered{pending: true}
	}
	return a, nil
}

// Run probes and listens until ctx ends.
func (a *Answers) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.probeAll(ctx) })
	g.Go(func() error {
		return a.sock.Listen(ctx, func(claim frames.Answer, at time.Time) {
			if a.record(claim, at) {
				a.solicit(claim.Addr)
			}
		})
	})
	return g.Wait()
}

// record notes a reply, and reports whether to send a request for the IP at once.
func (a *Answers) record(claim frames.Answer, at time.Time) (probeNow bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.state[claim.Addr]
	if s == nil {
		return false
	}
	if claim.Announcement {
		return claim.MAC != s.by || (s.pending && claim.MAC != s.ignored)
	}
	if s.pending && claim.MAC == s.ignored {
		return false
	}
	if s.by != claim.MAC && s.by != (frames.MAC{}) {
		a.moves++
	}
	s.by = claim.MAC
	s.at = at
	s.pending = false
	return false
}

func (a *Answers) solicit(target netip.Addr) {
	// A frame that cannot be sent is sent again in the next period.
	_ = a.sock.Solicit(a.from, target)
}

// probeAll goes through the addresses again and again, the pending ones more often.
func (a *Answers) probeAll(ctx context.Context) error {
	t := time.NewTicker(probeTick)
	defer t.Stop()
	next := 0
	slow := 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		var now []netip.Addr
		now, next = a.nextTargets(next, perTick(len(a.targets), pendingPeriod), true)
		var refresh []netip.Addr
		refresh, slow = a.nextTargets(slow, perTick(len(a.targets), refreshPeriod), false)
		for _, target := range append(now, refresh...) {
			a.solicit(target)
		}
	}
}

// perTick is how many of n to ask for every tick, so that all have their turn in a period.
func perTick(n int, period time.Duration) int {
	ticks := int(period / probeTick)
	return (n + ticks - 1) / ticks
}

// nextTargets returns those of the next n addresses that are pending, or that are not.
func (a *Answers) nextTargets(next, n int, pending bool) ([]netip.Addr, int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.paused {
		return nil, next
	}
	var out []netip.Addr
	for range n {
		if t := a.targets[next%len(a.targets)]; a.state[t].pending == pending {
			out = append(out, t)
		}
		next++
	}
	return out, next % len(a.targets)
}

// Pause stops the periodic requests, or resumes them.
func (a *Answers) Pause(paused bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.paused = paused
}

// Owner returns which host answered for the address when it was asked last.
func (a *Answers) Owner(addr netip.Addr) frames.MAC {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.state[addr]; s != nil {
		return s.by
	}
	return frames.MAC{}
}

// Except begins to wait for answers to all addresses from any host but this one.
func (a *Answers) Except(not frames.MAC) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.state {
		s.pending = true
		s.ignored = not
	}
}

// Wait waits until no address is pending, and returns when the last of them was answered.
func (a *Answers) Wait(ctx context.Context, limit time.Duration) (last time.Time, err error) {
	err = wait.Within(ctx, limit, 5*time.Millisecond, func(context.Context) error {
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, t := range a.targets {
			if a.state[t].pending {
				return fmt.Errorf("nobody answers for %s", t)
			}
			last = later(last, a.state[t].at)
		}
		return nil
	})
	return last, err
}

// By returns how many addresses each host answered for when it was asked last.
func (a *Answers) By() map[frames.MAC]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := map[frames.MAC]int{}
	for _, s := range a.state {
		out[s.by]++
	}
	return out
}

// Moves returns how often another host answered for an address than before.
func (a *Answers) Moves() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.moves
}

// Flood asks for the targets in turn at that rate until ctx ends, and returns how many requests it sent. It must be
// called on a thread of the network namespace to ask from.
func Flood(
	ctx context.Context,
	ifname string,
	from netip.Addr,
	targets []netip.Addr,
	perSecond int,
) (sent int, err error) {
	sock, err := frames.Open(ifname, false)
	if err != nil {
		return 0, err
	}
	defer sock.Close()
	begun := time.Now()
	for ctx.Err() == nil {
		due := int(time.Since(begun).Seconds() * float64(perSecond))
		for ; sent < due; sent++ {
			if err := sock.Solicit(from, targets[sent%len(targets)]); err != nil {
				return sent, err
			}
		}
		time.Sleep(2 * time.Millisecond)
	}
	return sent, nil
}

// Sequence returns n addresses, beginning with first.
func Sequence(first netip.Addr, n int) []netip.Addr {
	out := make([]netip.Addr, 0, n)
	for a := first; len(out) < n; a = a.Next() {
		out = append(out, a)
	}
	return slices.Clip(out)
}
