// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// session returns the desired session with a peer, without routes.
func (p *Planner) session(peer *model.Peer) Session {
	out := Session{
		Peer: peer.Name,
		Key:  p.key(peer),
		Timers: Timers{
			Hold:          peer.HoldTime,
			PreferredHold: peer.PreferredHoldTime,
			Keepalive:     peer.KeepaliveTime,
			Connect:       peer.ConnectTime,
		},
		MultiHop: peer.EBGPMultiHop,
		Problem:  peer.Problem,
		Notice:   peer.Notice,
		NextHop4: firstOf(p.node.Addresses, model.IPv4),
		NextHop6: firstOf(p.node.Addresses, model.IPv6),
		Outdated: p.in.Outdated,
	}
	if peer.PasswordSecret != "" {
		p.useSecret(&out, peer.PasswordSecret)
	}
	if peer.PasswordRejected {
		// The password comes from a spec that is invalid, possibly in an unrelated field. Only a new session uses it.
		p.keepConnection(&out)
	}
	if out.Key.GracefulRestart {
		out.Timers.Restart = cmp.Or(peer.RestartTime, DefaultRestart)
	}
	if peer.BFDProfile != "" && !p.in.NoBFD {
		p.useBFD(&out, peer.BFDProfile)
	}
	return out
}

// useSecret gives a session the password from the Secret of that name. While the Secret is unusable, an existing
// session continues unchanged, and a new one gets a Problem, which keeps it from connecting.
func (p *Planner) useSecret(out *Session, name string) {
	password, err := p.in.Secret(name)
	if err == nil {
		out.Key.Password = password
		return
	}
	if kept := p.keepConnection(out); !kept {
		out.Problem = err.Error()
		return
	}
	out.Notice = err.Error() + "; the session continues with its previous settings"
}

// keepConnection gives a session its previous Key, so that it is not reset. It reports false if the previous plan did
// not connect to the peer.
func (p *Planner) keepConnection(out *Session) bool {
	i := slices.IndexFunc(p.in.Previous, func(s Session) bool { return s.Peer == out.Peer && s.Problem == "" })
	if i >= 0 {
		out.Key = p.in.Previous[i].Key
	}
	return i >= 0
}

// useBFD gives a session the BFD profile of that name. If the profile is missing, BFD uses values that work with most
// routers. Deleting a profile must not end the session: the user may be about to create it again.
func (p *Planner) useBFD(out *Session, profile string) {
	i := slices.IndexFunc(p.snapshot.BFDProfiles, func(b model.BFDProfile) bool { return b.Name == profile })
	if i >= 0 {
		out.BFD = &p.snapshot.BFDProfiles[i]
		return
	}
	const interval = 300 * time.Millisecond
	out.BFD = &model.BFDProfile{
		Name:             profile,
		ReceiveInterval:  interval,
		TransmitInterval: interval,
		DetectMultiplier: 10,
		MinimumTTL:       1,
	}
	out.Notice = fmt.Sprintf("the BFDProfile %q does not exist: create it; until then, BFD uses 10 x 300 ms", profile)
}

// key returns the Key of the session with a peer, without a password from a Secret. A change of the Key resets the
// session.
func (p *Planner) key(peer *model.Peer) Key {
	k := Key{
		Endpoint: Endpoint{
			Address:   peer.Address,
			Interface: peer.Interface,
			Port:      peer.Port,
			Source:    peer.SourceAddress,
			Device:    peer.VRF,
			Password:  Password(peer.Password),
		},
		LocalAS:         peer.MyASN,
		PeerAS:          peer.PeerASN,
		Dynamic:         peer.DynamicASN,
		RouterID:        peer.RouterID,
		V4:              peer.Carries(model.IPv4),
		V6:              peer.Carries(model.IPv6),
		GracefulRestart: peer.GracefulRestart,
	}
	if peer.LocalASN != 0 {
		k.LocalAS = peer.LocalASN
	}
	if !k.RouterID.IsValid() {
		k.RouterID = p.routerID()
	}
	return k
}

// routerID returns the default router ID: the node's first IPv4 address, or else a hash of its name (RFC 6286: it need
// not be an address).
func (p *Planner) routerID() netip.Addr {
	if a := firstOf(p.node.Addresses, model.IPv4); a.IsValid() {
		return a
	}
	sum := sha256.Sum256([]byte(p.node.Name))
	sum[0] = 1 + sum[0]%126 // some routers accept only IDs that look like unicast addresses
	return netip.AddrFrom4([4]byte(sum[:4]))
}

// firstOf returns the first valid address of a family, or the invalid address.
func firstOf(list []netip.Addr, f model.Family) netip.Addr {
	for _, a := range list {
		if a.IsValid() && model.FamilyOf(a) == f {
			return a
		}
	}
	return netip.Addr{}
}
