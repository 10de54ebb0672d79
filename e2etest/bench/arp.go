// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// arpInterval paces the requests of a scan, because the switch floods each one to all nodes.
	arpInterval = 2 * time.Millisecond
	// arpTimeout is how long a scan waits for replies after its last request.
	arpTimeout = 300 * time.Millisecond
	// arpAttempts keeps a single late reply from counting as an outage. Real clients retry, too.
	arpAttempts = 2
	// scanPause is the time between two scans.
	scanPause = 250 * time.Millisecond
)

// errNotConverged means that some VIP had no stable owner within the time limit.
var errNotConverged = errors.New("the VIPs did not converge")

// owners maps VIPs to MAC addresses. A VIP is missing unless exactly one host answers for it.
type owners map[netip.Addr]frames.MAC

// nodes returns how many nodes own at least one VIP.
func (o owners) nodes() int {
	macs := map[frames.MAC]bool{}
	for _, mac := range o {
		macs[mac] = true
	}
	return len(macs)
}

// arpScanner finds the owners of VIPs by sending ARP requests from the client.
type arpScanner struct {
	socket *frames.Socket
	source netip.Addr

	mu      sync.Mutex
	replies map[netip.Addr][]frames.MAC // during the current scan
}

// newARPScanner returns a scanner that works until ctx ends.
func (c *cluster) newARPScanner(ctx context.Context) (*arpScanner, error) {
	s := &arpScanner{source: c.Topology.Clients[0].IPs[0], replies: map[netip.Addr][]frames.MAC{}}
	err := c.Do(clientHost, func() (err error) {
		s.socket, err = frames.Open("eth0", false)
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		if err := s.socket.Listen(ctx, s.receive); err != nil {
			c.logf("ARP scanner: %v", err)
			s.socket.Close() // This makes the next scan fail.
		}
	}()
	return s, nil
}

func (s *arpScanner) receive(a frames.Answer, _ time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !a.Announcement && !slices.Contains(s.replies[a.Addr], a.MAC) {
		s.replies[a.Addr] = append(s.replies[a.Addr], a.MAC)
	}
}

// solicit sends a request for each VIP that has no reply yet, and waits for the replies.
func (s *arpScanner) solicit(ctx context.Context, vips []netip.Addr) error {
	s.mu.Lock()
	unanswered := slices.DeleteFunc(slices.Clone(vips), func(vip netip.Addr) bool { return len(s.replies[vip]) > 0 })
	s.mu.Unlock()
	if len(unanswered) == 0 {
		return nil
	}
	for _, vip := range unanswered {
		if err := s.socket.Solicit(s.source, vip); err != nil {
			return err
		}
		time.Sleep(arpInterval)
	}
	return wait.Sleep(ctx, arpTimeout)
}

func (s *arpScanner) scan(ctx context.Context, vips []netip.Addr) (owners, error) {
	s.mu.Lock()
	clear(s.replies)
	s.mu.Unlock()
	for range arpAttempts {
		if err := s.solicit(ctx, vips); err != nil {
			return nil, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found := owners{}
	for _, vip := range vips {
		if macs := s.replies[vip]; len(macs) == 1 {
			found[vip] = macs[0]
		}
	}
	return found, nil
}

// convergence describes a wait for every VIP to have one stable owner.
type convergence struct {
	vips []netip.Addr
	// The owners must be final by the deadline. They count as final once they have not changed for stableFor.
	deadline  time.Time
	stableFor time.Duration
	// progress, if set, is called after each scan that differs from the previous one.
	progress func(owners)
}

// awaitConvergence returns the final owners, and when they were first seen.
func (c *cluster) awaitConvergence(ctx context.Context, want convergence) (last owners, since time.Time, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	scanner, err := c.newARPScanner(ctx)
	if err != nil {
		return nil, since, err
	}
	for {
		current, err := scanner.scan(ctx, want.vips)
		if err != nil {
			return nil, since, err
		}
		changed := !maps.Equal(current, last)
		if changed && want.progress != nil {
			want.progress(current)
		}
		if changed || len(current) < len(want.vips) {
			last = current
			since = time.Now()
		}
		if since.After(want.deadline) {
			return nil, since, fmt.Errorf("%w: %d of %d have one owner", errNotConverged, len(last), len(want.vips))
		}
		if time.Since(since) >= want.stableFor {
			return last, since, nil
		}
		time.Sleep(scanPause)
	}
}

// stableOwners waits until each VIP has had the same owner for d.
func (c *cluster) stableOwners(ctx context.Context, d time.Duration, vips ...netip.Addr) (owners, error) {
	want := convergence{vips: vips, deadline: time.Now().Add(readyTimeout), stableFor: d}
	found, _, err := c.awaitConvergence(ctx, want)
	return found, err
}
