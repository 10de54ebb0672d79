// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/frames"
)

// answerTimeout is how long Resolve waits for one answer.
const answerTimeout = time.Second

// Resolve sends an ARP or NDP request for one target after the other, and returns how long each reply took. If the
// targets are on different hosts, noise on this host affects all of them alike. It must be called on a thread of the
// network namespace to send from; from is the sender IP.
func Resolve(ifname string, from netip.Addr, targets []netip.Addr, pause time.Duration) ([]time.Duration, error) {
	sock, err := frames.Open(ifname, false)
	if err != nil {
		return nil, err
	}
	defer sock.Close()
	took := make([]time.Duration, 0, len(targets))
	for _, t := range targets {
		d, err := resolveOne(sock, from, t)
		if err != nil {
			return nil, err
		}
		took = append(took, d)
		time.Sleep(pause)
	}
	return took, nil
}

func resolveOne(sock *frames.Socket, from, target netip.Addr) (time.Duration, error) {
	start := time.Now()
	if err := sock.Solicit(from, target); err != nil {
		return 0, err
	}
	for {
		a, at, err := sock.Next(start.Add(answerTimeout))
		if err != nil {
			return 0, fmt.Errorf("nobody answered for %s within %v: %w", target, answerTimeout, err)
		}
		// An announcement is no reply to this request.
		if a.Addr == target && !a.Announcement {
			return at.Sub(start), nil
		}
	}
}
