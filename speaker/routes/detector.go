// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// bfdSessions holds BFD sessions (internal/driver/bfd).
type bfdSessions interface {
	// Run works until ctx ends. It calls tell when a session comes up or goes down.
	Run(ctx context.Context, tell func(bfd.Event)) error
	// Set gives the whole wanted state; it is idempotent and returns at once.
	Set([]bfd.Session)
	// State returns the sessions.
	State() []bfd.Status
}

// detector finds routers that fail, with BFD: one session for each router whose
// BGPPeer asks for it. When BFD fails, the BGP session ends (RFC 5882, section
// 10.2).
type detector struct {
	sessions bfdSessions
	links    func() []netlink.Interface
	lost     func(peer string)
	changed  func()
	log      *slog.Logger
	again    *time.Timer      // fires when set is to be called, though nothing has changed
	started  map[bfd.Key]bool // the sessions that are not held down; only set uses it

	mu    sync.Mutex // guards peers
	peers map[bfd.Key][]string
}

// afterBGP is how long BGP is up before BFD starts.
//
// FRR replaces its BFD session some milliseconds after BGP has come up, because
// only then it knows its own address. If the first BFD session is up by then, it goes
// down, and ends the BGP session. Nothing tells a neighbour that this is over.
const afterBGP = time.Second

// A router may accept no BGP session without BFD. It is taken for one of these
// when it has closed strictCloses connections in a row, or refused all of them for
// strictRefusal.
const (
	strictCloses  = 3
	strictRefusal = 30 * time.Second
)

func newDetector(s bfdSessions, links func() []netlink.Interface, lost func(peer string), changed func(), log *slog.Logger) *detector {
	return &detector{sessions: s, links: links, lost: lost, changed: changed, log: log, again: time.NewTimer(never), peers: map[bfd.Key][]string{}}
}

const never = time.Duration(math.MaxInt64)

// startsIn returns how long BFD is still held down, if the BGP session stays as it is.
// BFD starts after BGP, unless the router seems to want it first. What has started goes on
// while BGP is up.
func startsIn(s *bgp.SessionState, started bool) time.Duration {
	switch {
	case s.State == bgp.Established && started, s.Closed >= strictCloses:
		return 0
	case s.Since.IsZero():
		return never
	case s.State == bgp.Established:
		return afterBGP - time.Since(s.Since)
	}
	return strictRefusal - time.Since(s.Since)
}

// set gives the wanted sessions. Sessions that have not started (see startsIn) are held down, and
// tell the router so. The states have the addresses of routers that are found
// behind an interface.
func (d *detector) set(w bgp.Desired, states []bgp.SessionState) {
	held := make(map[string]bgp.SessionState, len(states))
	for i := range states {
		held[states[i].Peer] = states[i]
	}
	peers, started, again := map[bfd.Key][]string{}, map[bfd.Key]bool{}, never
	var wanted []bfd.Session
	for i := range w.Sessions {
		s := &w.Sessions[i]
		if s.BFD == nil || s.Problem != "" {
			continue
		}
		state := held[s.Peer]
		address := s.Key.Address
		if !address.IsValid() {
			address = state.Address
		}
		if !address.IsValid() {
			continue // not found yet
		}
		key := bfd.Key{Peer: address, Source: s.Key.Source, Device: cmp.Or(address.Zone(), s.Key.Device), Multihop: d.multihop(s, address)}
		at := slices.IndexFunc(wanted, func(o bfd.Session) bool { return o.Key == key })
		if at < 0 {
			at = len(wanted)
			wanted = append(wanted, bfd.Session{Key: key, Settings: bfd.Settings{BFDProfile: *s.BFD}})
		}
		if wait := startsIn(&state, d.started[key]); wait > 0 {
			again = min(again, wait)
		} else {
			started[key] = true
		}
		wanted[at].AdminDown = !started[key]
		peers[key] = append(peers[key], s.Peer)
	}
	d.started = started
	d.again.Reset(again)
	d.mu.Lock()
	d.peers = peers
	d.mu.Unlock()
	d.sessions.Set(wanted)
}

// multihop reports whether the router will use BFD for several hops. It decides
// as routers do: if it is configured, or if the router is of the same AS and not on
// a network of this node.
func (d *detector) multihop(s *bgp.Session, address netip.Addr) bool {
	if s.MultiHop {
		return true
	}
	if s.Key.PeerAS != s.Key.LocalAS && s.Key.Dynamic != "internal" || address.IsLinkLocalUnicast() {
		return false
	}
	for _, l := range d.links() {
		if slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Masked().Contains(address.WithZone("")) }) {
			return false
		}
	}
	return true
}

// handle acts on an event of BFD.
func (d *detector) handle(e bfd.Event) {
	d.mu.Lock()
	peers := d.peers[e.Key]
	d.mu.Unlock()
	d.log.Info("BFD session changed", telemetry.KeyAddress, e.Key.Peer, telemetry.KeyPeer, peers, telemetry.KeyReason, e.String())
	if e.Kind == bfd.Failed {
		for _, p := range peers {
			d.lost(p)
		}
	}
	d.changed()
}

// state returns the state of BFD with each peer, as BGPSession shows it.
func (d *detector) state() map[string]status.BFD {
	out := map[string]status.BFD{}
	sessions := d.sessions.State() // handle is called while the driver is locked
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range sessions {
		s := &sessions[i]
		one := status.BFD{State: v1alpha1.BFDState(s.State.String())} // both are the names of RFC 5880
		if s.State != bfd.Up {
			one.Problem = s.Problem
			if one.Problem == "" && s.DetectionTime == 0 && s.State != bfd.AdminDown { // a router need not answer before BFD starts
				one.Problem = "no BFD packets come from the router: is BFD enabled there?"
			}
		}
		for _, p := range d.peers[s.Key] {
			out[p] = one
		}
	}
	return out
}
