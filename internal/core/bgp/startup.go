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
	// SharedRouters are the routers whose session "speaker vip" may hold. It hands the session over to the speaker.
	SharedRouters []netip.Addr
	// UpElsewhere reports whether another node has an established session with a router.
	UpElsewhere func(router netip.Addr) bool
}

// Awaited returns the names of the sessions that are down and worth waiting for, in the order of Desired.
//
// A session that another program holds, such as the load balancer that Herald is replacing, never is. Once one session
// is up, the others are only if their router has a session with another node. Otherwise the router is probably down,
// and has no path that a rollout could take away.
func (s *Startup) Awaited() (peers []string) {
	anyUp := slices.ContainsFunc(s.States, func(state SessionState) bool { return state.State == Established })
	for i := range s.Desired {
		state := s.stateOf(&s.Desired[i])
		heldByOther := state.Conflict && !slices.Contains(s.SharedRouters, state.Address)
		if state.State == Established || heldByOther {
			continue
		}
		if !anyUp || s.UpElsewhere(state.Address) {
			peers = append(peers, state.Peer)
		}
	}
	return peers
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
