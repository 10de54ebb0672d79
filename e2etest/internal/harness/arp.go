// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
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
)

// ARPScanner finds the owners of VIPs by sending ARP requests from the first client.
type ARPScanner struct {
	socket *frames.Socket
	source netip.Addr

	mu      sync.Mutex
	replies map[netip.Addr][]frames.MAC // during the current scan
}

// NewARPScanner returns a scanner that works until ctx ends. It reports receive errors to logf.
func (c *Cluster) NewARPScanner(ctx context.Context, logf func(string, ...any)) (*ARPScanner, error) {
	client := c.Topology.Clients[0]
	s := &ARPScanner{source: client.IPs[0], replies: map[netip.Addr][]frames.MAC{}}
	err := c.testbed.Do(client.Name, func() (err error) {
		s.socket, err = frames.Open("eth0", false)
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		if err := s.socket.Listen(ctx, s.receive); err != nil {
			logf("ARP scanner: %v", err)
			s.socket.Close() // This makes the next scan fail.
		}
	}()
	return s, nil
}

func (s *ARPScanner) receive(a frames.Answer, _ time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !a.Announcement && !slices.Contains(s.replies[a.Addr], a.MAC) {
		s.replies[a.Addr] = append(s.replies[a.Addr], a.MAC)
	}
}

// solicit sends a request for each VIP that has no reply yet, and waits for the replies.
func (s *ARPScanner) solicit(ctx context.Context, vips []netip.Addr, timeout time.Duration) error {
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
	return wait.Sleep(ctx, timeout)
}

// Scan returns the MAC addresses that answer for each VIP. It omits VIPs without a reply.
func (s *ARPScanner) Scan(ctx context.Context, vips []netip.Addr) (map[netip.Addr][]frames.MAC, error) {
	return s.scan(ctx, vips, arpAttempts, arpTimeout)
}

// ScanOnce is like Scan, but sends only one request for each VIP, and then waits for the timeout.
func (s *ARPScanner) ScanOnce(
	ctx context.Context, vips []netip.Addr, timeout time.Duration,
) (map[netip.Addr][]frames.MAC, error) {
	return s.scan(ctx, vips, 1, timeout)
}

func (s *ARPScanner) scan(
	ctx context.Context, vips []netip.Addr, attempts int, timeout time.Duration,
) (map[netip.Addr][]frames.MAC, error) {
	s.mu.Lock()
	clear(s.replies)
	s.mu.Unlock()
	for range attempts {
		if err := s.solicit(ctx, vips, timeout); err != nil {
			return nil, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[netip.Addr][]frames.MAC{}
	for _, vip := range vips {
		if macs := s.replies[vip]; len(macs) > 0 {
			found[vip] = slices.Clone(macs)
		}
	}
	return found, nil
}
