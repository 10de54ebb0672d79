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

// bfdSessions runs BFD sessions (internal/driver/bfd).
type bfdSessions interface {
	// Run runs the sessions until ctx ends. It calls onEvent when a session comes up or goes down.
	Run(ctx context.Context, onEvent func(bfd.Event)) error
	// Set takes all desired sessions. It is idempotent and does not block.
	Set([]bfd.Session)
	// State returns the state of all sessions.
	State() []bfd.Status
}

// detector detects router failures with BFD. It keeps one BFD session for each router whose BGPPeer has a BFD profile,
// and closes the BGP session when that fails (RFC 5882, section 10.2).
type detector struct {
	sessions   bfdSessions
	interfaces func() []netlink.Device
	onFailure  func(peer string) // closes the BGP session with a peer
	onChange   func()            // called after each BFD event
	log        *slog.Logger
	startTimer *time.Timer      // fires when a BFD session is due to start; the owner must then call set
	started    map[bfd.Key]bool // the sessions that are not held in AdminDown; only set uses it

	mu    sync.Mutex           // guards peers
	peers map[bfd.Key][]string // the names of the BGP sessions that depend on each BFD session
}

// bfdStartDelay is how long BGP must be established before BFD starts. FRR recreates its BFD session a few milliseconds
// after BGP comes up, because it only learns its own address then. If the original BFD session were already up, it
// would go down and take BGP with it. FRR does not signal when it is done, so the delay is fixed.
const bfdStartDelay = time.Second

// A router in BFD strict mode accepts no BGP session without BFD. That mode is assumed when the router has closed
// strictCloses connections in a row, or when the session has not come up for strictRefusal.
const (
	strictCloses  = 3
	strictRefusal = 30 * time.Second
)

// never is a delay that does not end.
const never = time.Duration(math.MaxInt64)

func newDetector(
	sessions bfdSessions,
	interfaces func() []netlink.Device,
	onFailure func(peer string),
	onChange func(),
	log *slog.Logger,
) *detector {
	return &detector{
		sessions:   sessions,
		interfaces: interfaces,
		onFailure:  onFailure,
		onChange:   onChange,
		log:        log,
		startTimer: time.NewTimer(never),
		peers:      map[bfd.Key][]string{},
	}
}

// startsIn returns how long BFD is still held in AdminDown, if the BGP session stays in its state. BFD starts after
// BGP, unless the router seems to be in strict mode. Once started, it keeps running while BGP is established.
func startsIn(s *bgp.SessionState, started bool) time.Duration {
	switch {
	case s.State == bgp.Established && started, s.Closed >= strictCloses:
		return 0
	case s.Since.IsZero():
		return never
	case s.State == bgp.Established:
		return bfdStartDelay - time.Since(s.Since)
	}
	return strictRefusal - time.Since(s.Since)
}

// set derives the BFD sessions from the desired BGP sessions and their states, and passes them to the driver. Sessions
// that have not started (see startsIn) are in AdminDown.
func (d *detector) set(desired bgp.Desired, states []bgp.SessionState) {
	stateOf := make(map[string]bgp.SessionState, len(states))
	for i := range states {
		stateOf[states[i].Peer] = states[i]
	}
	var sessions []bfd.Session
	peers := map[bfd.Key][]string{}
	started := map[bfd.Key]bool{}
	nextStart := never
	for i := range desired.Sessions {
		s := &desired.Sessions[i]
		state := stateOf[s.Peer]
		key, ok := d.keyFor(s, &state)
		if !ok {
			continue
		}
		if len(peers[key]) == 0 { // of several BGP sessions that share a BFD session, the first gives the profile
			sessions = append(sessions, bfd.Session{Key: key, Settings: bfd.Settings{BFDProfile: *s.BFD}})
		}
		peers[key] = append(peers[key], s.Peer)
		if wait := startsIn(&state, d.started[key]); wait > 0 {
			nextStart = min(nextStart, wait)
		} else {
			started[key] = true
		}
	}
	for i := range sessions {
		sessions[i].AdminDown = !started[sessions[i].Key]
	}
	d.started = started
	d.startTimer.Reset(nextStart)
	d.mu.Lock()
	d.peers = peers
	d.mu.Unlock()
	d.sessions.Set(sessions)
}

// keyFor returns the key of the BFD session for a BGP session. It reports false if the BGP session does not use BFD,
// must not connect, or is unnumbered and has not discovered its router yet.
//
// It also reports false if the BGP session is left to another program. Running BFD would occupy the UDP port that the
// program needs, and would take down the program's own BFD session with the router.
func (d *detector) keyFor(s *bgp.Session, state *bgp.SessionState) (bfd.Key, bool) {
	router := cmp.Or(s.Key.Address, state.Address)
	mustNotConnect := s.Problem != "" || state.Conflict
	if s.BFD == nil || mustNotConnect || !router.IsValid() {
		return bfd.Key{}, false
	}
	return bfd.Key{
		Peer:     router,
		Source:   s.Key.Source,
		Device:   cmp.Or(router.Zone(), s.Key.Device),
		Multihop: d.multihop(s, router),
	}, true
}

// multihop reports whether the router will use multihop BFD (RFC 5883). It decides as routers do: if eBGP multihop is
// configured, or if the session is iBGP and the router is on no subnet of this node.
func (d *detector) multihop(s *bgp.Session, router netip.Addr) bool {
	internal := s.Key.PeerAS == s.Key.LocalAS || s.Key.Dynamic == "internal"
	if !internal {
		return s.MultiHop
	}
	if router.IsLinkLocalUnicast() {
		return false
	}
	containsRouter := func(p netip.Prefix) bool { return p.Masked().Contains(router.WithZone("")) }
	for _, iface := range d.interfaces() {
		if slices.ContainsFunc(iface.Addrs, containsRouter) {
			return false
		}
	}
	return true
}

// handle logs a BFD event and, for a failure, closes the BGP sessions that depend on that BFD session.
func (d *detector) handle(e bfd.Event) {
	d.mu.Lock()
	peers := d.peers[e.Key]
	d.mu.Unlock()
	d.log.Info("BFD session changed",
		telemetry.KeyAddress, e.Key.Peer, telemetry.KeyPeer, peers, telemetry.KeyReason, e.String())
	if e.Kind == bfd.Failed {
		for _, peer := range peers {
			d.onFailure(peer)
		}
	}
	d.onChange()
}

// state returns the BFD status for each BGP session that uses BFD, by the name of that session.
func (d *detector) state() map[string]status.BFD {
	sessions := d.sessions.State() // before taking mu, because the driver holds its own lock while it calls handle
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[string]status.BFD{}
	for i := range sessions {
		for _, peer := range d.peers[sessions[i].Key] {
			out[peer] = bfdStatus(&sessions[i])
		}
	}
	return out
}

// bfdStatus converts the state of a BFD session to what a BGPSession object shows.
func bfdStatus(s *bfd.Status) status.BFD {
	out := status.BFD{State: v1alpha1.BFDState(s.State.String())} // both use the names of RFC 5880
	if s.State == bfd.Up {
		return out
	}
	out.Problem = s.Problem
	expectsPackets := s.State != bfd.AdminDown // a router need not send any before BFD starts
	if out.Problem == "" && expectsPackets && s.DetectionTime == 0 {
		out.Problem = "no BFD packets received from the router: is BFD enabled there?"
	}
	return out
}
