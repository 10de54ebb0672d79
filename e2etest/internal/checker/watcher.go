// SPDX-License-Identifier: Apache-2.0

//go:build linux

package checker

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/internal/frames"
)

// Limit is the longest overlap that is allowed without a partition.
const Limit = 100 * time.Millisecond

const (
	// Each tick sends requests for a few VIPs in turn, so that each of them is probed once per probeInterval at most.
	tick          = 25 * time.Millisecond
	probesPerTick = 4
	probeInterval = 100 * time.Millisecond
	// maxProbed limits the number of probed VIPs. Additional VIPs are only observed passively.
	maxProbed = probesPerTick * int(probeInterval/tick)
	// deadInterval is the time without a claim after which a host counts as having given a VIP up.
	deadInterval = 6 * probeInterval
	// maxClaims bounds the memory of a Watcher.
	maxClaims = 500_000
)

// Config specifies what to watch.
type Config struct {
	// Interface is the bridge, in the network namespace of the thread that calls Listen.
	Interface string
	// Watch selects the addresses that must have a single owner. All others are ignored.
	Watch func(netip.Addr) bool
	// Probe lists addresses to probe from the start. Others are probed only after a host has claimed them.
	Probe []netip.Addr
	// SourceIP is the sender of the ARP requests: an unused IPv4 address of the subnet.
	SourceIP netip.Addr
	// Name translates a MAC into a host's name; may be nil.
	Name func(frames.MAC) string
	// HostMAC returns the same MAC for all NICs of a host. It may be nil if each host answers with one MAC.
	HostMAC func(frames.MAC) frames.MAC
}

// Watcher listens on a bridge. Make it with Listen.
type Watcher struct {
	cfg   Config
	sock  *frames.Socket
	start time.Time

	mu     sync.Mutex // guards what follows
	claims []Claim
	lost   int // claims beyond maxClaims
	probed []netip.Addr
}

// Listen opens the socket. Call Run to start recording frames.
func Listen(cfg Config) (*Watcher, error) {
	sock, err := frames.Open(cfg.Interface, true)
	if err != nil {
		return nil, err
	}
	if cfg.Name == nil {
		cfg.Name = frames.MAC.String
	}
	return &Watcher{cfg: cfg, sock: sock, start: time.Now(), probed: slices.Clone(cfg.Probe)}, nil
}

// Run listens and probes until ctx is done.
func (w *Watcher) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.probe(ctx) })
	g.Go(func() error {
		return w.sock.Listen(ctx, func(a frames.Answer, at time.Time) {
			if w.cfg.HostMAC != nil {
				a.MAC = w.cfg.HostMAC(a.MAC)
			}
			if w.cfg.Watch(a.Addr) {
				w.record(Claim{At: at, Answer: a})
			}
		})
	})
	return g.Wait()
}

func (w *Watcher) record(c Claim) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.claims) >= maxClaims {
		w.lost++
		return
	}
	w.claims = append(w.claims, c)
	if len(w.probed) < maxProbed && !slices.Contains(w.probed, c.Addr) {
		w.probed = append(w.probed, c.Addr)
	}
}

func (w *Watcher) probe(ctx context.Context) error {
	t := time.NewTicker(tick)
	defer t.Stop()
	last := map[netip.Addr]time.Time{}
	for next := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		w.mu.Lock()
		addrs := w.probed
		w.mu.Unlock()
		for range min(probesPerTick, len(addrs)) {
			addr := addrs[next%len(addrs)]
			next++
			if time.Since(last[addr]) < probeInterval-tick/2 {
				continue
			}
			last[addr] = time.Now()
			w.send(addr)
		}
	}
}

func (w *Watcher) send(addr netip.Addr) {
	from := w.cfg.SourceIP
	if addr.Is6() {
		from = frames.LinkLocal(w.sock.MAC())
	}
	// A frame that cannot be sent does no harm: nothing is concluded from a missing reply.
	_ = w.sock.Solicit(from, addr)
}

// Overlaps returns the overlaps so far, and an error if any claims were dropped.
func (w *Watcher) Overlaps() ([]Overlap, error) {
	claims, err := w.snapshot()
	return Find(claims, deadInterval), err
}

func (w *Watcher) snapshot() ([]Claim, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lost > 0 {
		return w.claims[:len(w.claims):len(w.claims)],
			fmt.Errorf("%d answers came after the %d that are kept: the verdict is incomplete", w.lost, maxClaims)
	}
	return w.claims[:len(w.claims):len(w.claims)], nil
}

// Received returns how many claims have arrived. A watcher that has received none proves nothing.
func (w *Watcher) Received() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.claims)
}

// Explain describes an overlap, with the timeline of the address.
func (w *Watcher) Explain(o Overlap) string {
	claims, _ := w.snapshot()
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s and %s both answered for %v: %s\n", o.Addr, w.cfg.Name(o.Older), w.cfg.Name(o.Newer),
		o.Duration().Round(time.Millisecond), o.Why)
	for _, line := range Timeline(claims, o.Addr, deadInterval, w.start, w.cfg.Name) {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	return b.String()
}
