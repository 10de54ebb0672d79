// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"
	"time"
)

// DefaultReadyTimeout is how long a starting speaker waits for its sessions by default. It covers a router that refuses
// a neighbor for 45 seconds after a reset (the IdleHoldTimer of RFC 4271, section 8.1.1).
const DefaultReadyTimeout = time.Minute

// Startup decides which sessions a starting speaker waits for before it reports that it is ready. A rollout stops the
// next speaker as soon as this one is ready, so without the wait it could take a router's last path to a VIP away.
type Startup struct {
	// Desired and States are the desired and the observed sessions of this node.
	Desired []Session
	States  []SessionState
	// UsedPeers are the names of the BGPPeers that the node has a Service's route for, even if the route is not in
	// Desired yet because it is waiting at a gate.
	UsedPeers []string
	// SharedRouters are the routers whose session "speaker vip" may hold. It hands the session over to the speaker.
	SharedRouters []netip.Addr
	// Remote returns the sessions of the other nodes. It is called only if they matter.
	Remote func() []RemoteSession
}

// RemoteSession is a session of another node.
type RemoteSession struct {
	// Peer is the name of the BGPPeer.
	Peer   string
	Router netip.Addr
	Up     bool
}

// Awaited returns the names of the sessions that are down and worth waiting for, in the order of Desired.
//
// A session is worth waiting for only if it has a route to carry, and if another node has a session that the rollout
// could close.
//
// A session is settled if it is established, or if another program holds it, such as the load balancer that Herald is
// replacing. Once one session is, the others are worth waiting for only if their router has a session with another
// node. Otherwise the router is probably down, and has no path that a rollout could take away.
func (s *Startup) Awaited() (peers []string) {
	anySettled := slices.ContainsFunc(s.States, s.settled)
	for i := range s.Desired {
		state := s.stateOf(&s.Desired[i])
		if s.settled(state) || !s.hasRoutes(state) {
			continue
		}
		if s.AnyRemoteUp() && (!anySettled || s.upElsewhere(state)) {
			peers = append(peers, state.Peer)
		}
	}
	return peers
}

// AnyRemoteUp reports whether another node has an established session. If none has, a rollout cannot take a path away.
func (s *Startup) AnyRemoteUp() bool {
	return slices.ContainsFunc(s.Remote(), func(r RemoteSession) bool { return r.Up })
}

// hasRoutes reports whether a session will carry a route, for a Service or for the control-plane VIP.
func (s *Startup) hasRoutes(state SessionState) bool {
	peer, _ := SplitName(state.Peer)
	return slices.Contains(s.UsedPeers, peer) || slices.Contains(s.SharedRouters, state.Address)
}

func (s *Startup) settled(state SessionState) bool {
	heldByOther := state.Conflict && !slices.Contains(s.SharedRouters, state.Address)
	return state.State == Established || heldByOther
}

// upElsewhere reports whether the router of a session has an established session with another node. A router is
// identified by its IP. If no other node uses that IP, as with point-to-point links, it is identified by its BGPPeer.
func (s *Startup) upElsewhere(state SessionState) bool {
	remote := s.Remote()
	sameRouter := func(r RemoteSession) bool { return r.Router.IsValid() && r.Router == state.Address }
	if !slices.ContainsFunc(remote, sameRouter) {
		sameRouter = func(r RemoteSession) bool { return r.Peer == state.Peer }
	}
	return slices.ContainsFunc(remote, func(r RemoteSession) bool { return r.Up && sameRouter(r) })
}

// stateOf returns the state of a session. It is Idle until the driver has started the session.
func (s *Startup) stateOf(session *Session) SessionState {
	for _, state := range s.States {
		if state.Peer == session.Peer {
			return state
		}
	}
	return SessionState{Peer: session.Peer, State: Idle, Address: session.Key.Address}
}
