// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"
)

// holder is a host outside the cluster that has an IP now and then, and then answers all requests for it.
type holder struct {
	has   bool
	until time.Time
}

// TestRandomIPConflicts plays random histories: other hosts get and lose IPs, the interface flaps, VIPs are added and
// removed. A VIP that another host has when it is probed is neither announced nor answered for until that host gives it
// up. Then it is, in time.
func TestRandomIPConflicts(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 7))
		h := newHistory(t, seed, rng)
		for range 4000 {
			h.step()
		}
	}
}

type history struct {
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	m       *Machine
	now     time.Time
	cfg     Config
	desired draft
	holders map[netip.Addr]*holder
	free    map[netip.Addr]time.Time // since when nobody has it and the interface is as it is
}

const heldAddresses = 8

func newHistory(t *testing.T, seed uint64, rng *rand.Rand) *history {
	cfg := prober()
	cfg.Recheck = time.Second
	cfg.MaxProbeBackoff = 4 * time.Second
	cfg.Defend = 10 * time.Second
	h := &history{
		t: t, seed: seed, rng: rng, cfg: cfg, m: New(cfg), now: start,
		holders: map[netip.Addr]*holder{}, free: map[netip.Addr]time.Time{},
	}
	for i := range heldAddresses {
		ip := netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
		h.desired.VIPs = append(h.desired.VIPs, fresh(ip))
		h.holders[ip] = &holder{has: rng.IntN(2) == 0, until: start}
		h.free[ip] = start
	}
	h.m.set(start, h.desired)
	return h
}

// step is ten milliseconds.
func (h *history) step() {
	h.now = h.now.Add(10 * ms)
	for _, a := range h.desired.VIPs {
		if who := h.holders[a.IP]; !h.now.Before(who.until) {
			// The host takes only an IP that is not announced. The tests of conflicts cover the other case.
			who.has = !who.has && h.phase(a.IP) != phaseAnnouncing
			who.until = h.now.Add(time.Duration(h.rng.IntN(12_000)) * ms)
			h.free[a.IP] = h.now
			if who.has { // it announces the IP, because the last probe may have been sent already
				h.m.Step(h.now, with(arpRequest(a.IP), func(p *Packet) {
					p.Src = otherMAC
					p.SenderMAC = otherMAC
					p.SenderIP = a.IP
				}))
			}
		}
	}
	if h.rng.IntN(300) == 0 {
		h.change()
	}
	for next := h.m.Next(); !next.IsZero() && !next.After(h.now); next = h.m.Next() {
		for _, p := range h.m.Tick(h.now, nil) {
			h.sent(&p)
		}
	}
	for _, a := range h.desired.VIPs {
		h.check(a.IP)
	}
}

// change makes the interface go down and up, or removes a VIP and adds it again.
func (h *history) change() {
	w := h.desired
	if h.rng.IntN(2) == 0 {
		w.VIPs = nil
		for ip := range h.free {
			h.free[ip] = h.now
		}
	} else {
		gone := h.rng.IntN(heldAddresses)
		w.VIPs = append(append([]VIP(nil), w.VIPs[:gone]...), w.VIPs[gone+1:]...)
		h.free[h.desired.VIPs[gone].IP] = h.now
	}
	h.m.set(h.now, w)
	h.m.set(h.now, h.desired)
}

// sent lets the other host reply to a packet, if it has the IP.
func (h *history) sent(p *Packet) {
	if !h.holders[p.TargetIP].has {
		return
	}
	if p.isGratuitous() {
		h.t.Fatalf("seed %d: announced %v, which another host owns, after %v", h.seed, p.TargetIP, h.now.Sub(start))
	}
	h.m.Step(h.now, Packet{
		Kind: ARPReply, Interface: p.Interface, Src: otherMAC, Dst: p.SenderMAC, SenderMAC: otherMAC,
		SenderIP: p.TargetIP, TargetMAC: p.SenderMAC, TargetIP: p.SenderIP,
	})
}

func (h *history) check(ip netip.Addr) {
	_, answered := h.m.Step(h.now, arpRequest(ip))
	if answered && h.holders[ip].has {
		h.t.Fatalf("seed %d: answered for %v, which another host owns, after %v", h.seed, ip, h.now.Sub(start))
	}
	limit := h.cfg.MaxProbeBackoff + h.cfg.Probe + 50*ms
	if !answered && !h.holders[ip].has && h.now.Sub(h.free[ip]) > limit {
		h.t.Fatalf("seed %d: does not answer for %v, which is free since %v, after %v",
			h.seed, ip, h.now.Sub(h.free[ip]), h.now.Sub(start))
	}
}

func (h *history) phase(ip netip.Addr) phase {
	for _, a := range h.m.State().Addresses {
		if a.IP == ip {
			return phaseOf(a)
		}
	}
	return phaseProbing
}
