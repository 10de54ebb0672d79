// SPDX-License-Identifier: Apache-2.0

// Package announcedtest makes random histories of what a node announces.
package announcedtest

import (
	"fmt"
	"math/rand/v2"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/speaker/announced"
)

// Node is the node of each History. It has the interfaces eth0 and eth1, and the BGP sessions tor0 and tor1.
const Node model.NodeName = "a"

// History is an announced.State that changes at random. Its parts change independently, as if they lagged behind each
// other.
type History struct {
	*rand.Rand
	State announced.State
}

// New returns a History without Services.
func New(seed uint64) *History {
	h := &History{Rand: rand.New(rand.NewPCG(seed, 0))}
	h.State.Plan.Self = Node
	h.State.Plan = *h.State.Plan.Update(h.config(), model.Services{})
	return h
}

// Large returns a node that announces n Services with both protocols.
func Large(n int) announced.State {
	s := announced.State{Plan: announce.Units{Self: Node}}
	s.Plan = *s.Plan.Update(config(), model.Services{})
	services := map[model.ServiceKey]*model.Service{}
	for i := range n {
		svc := Service(i)
		services[svc.Key] = svc
		s = withAnnounced(s, svc)
	}
	s.Plan = *s.Plan.Update(s.Plan.Config, table.Of(services))
	return s
}

// With returns a state in which the node also announces a Service.
func With(s announced.State, svc *model.Service) announced.State {
	s.Plan = *s.Plan.Update(s.Plan.Config, s.Plan.Services.With(svc.Key, svc))
	return withAnnounced(s, svc)
}

func withAnnounced(s announced.State, svc *model.Service) announced.State {
	s.L2 = s.L2.With(svc.Assigned[0], &l2.VIPStatus{IP: svc.Assigned[0], Interfaces: []string{"eth0"}})
	s.BGP = s.BGP.With(svc.Key, &bgp.ServicePeers{Service: svc.Key, Addresses: svc.Assigned, Peers: []string{"tor0"}})
	return s
}

// Service returns the Service with a number, which has an IP of its own.
func Service(n int) *model.Service {
	return &model.Service{
		Key:       model.ServiceKey{Namespace: "shop", Name: fmt.Sprint("s", n)},
		Assigned:  []netip.Addr{netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})},
		Endpoints: []model.NodeEndpoints{{Node: Node, Count: 1}},
	}
}

func config() *model.Snapshot {
	all := model.Scope{AllPools: true}
	ips := model.Range{From: netip.MustParseAddr("10.0.0.0"), To: netip.MustParseAddr("10.0.255.255")}
	return &model.Snapshot{
		Nodes:             []model.Node{{Name: Node}},
		Pools:             []model.Pool{{Name: "pool", Ranges: []model.Range{ips}}},
		L2Advertisements:  []model.L2Advertisement{{Scope: all}},
		BGPAdvertisements: []model.BGPAdvertisement{{Scope: all}},
	}
}

func (h *History) config() *model.Snapshot {
	s := config()
	s.L2Advertisements[0].Interfaces = h.Some("eth0", "eth1")
	s.BGPAdvertisements = s.BGPAdvertisements[:h.IntN(2)]
	return s
}

// Some returns a random subset of names.
func (h *History) Some(names ...string) (some []string) {
	for _, name := range names {
		if h.IntN(2) == 0 {
			some = append(some, name)
		}
	}
	return some
}

// IP returns one of a few IPs, so that Services often share them.
func (h *History) IP() netip.Addr { return Service(h.IntN(5)).Assigned[0] }

// Step changes the configuration, or one entry of one table.
func (h *History) Step() {
	s := &h.State
	svc := Service(h.IntN(5))
	svc.Assigned = sorted.SetFunc([]netip.Addr{h.IP(), h.IP()}[:h.IntN(3)], netip.Addr.Compare)
	svc.Endpoints = svc.Endpoints[:min(1, h.IntN(4))]
	svc.NoHealthChecks = h.IntN(4) == 0
	switch ip, n := h.IP(), h.IntN(25); {
	case n == 0:
		s.Plan = *s.Plan.Update(h.config(), s.Plan.Services)
	case n < 9:
		s.Plan = *s.Plan.Update(s.Plan.Config, s.Plan.Services.With(svc.Key, orNil(h, svc)))
	case n < 17:
		s.L2 = s.L2.With(ip, orNil(h, &l2.VIPStatus{IP: ip, Interfaces: h.Some("eth0", "eth1")}))
	default:
		routed := &bgp.ServicePeers{Service: svc.Key, Addresses: svc.Assigned, Peers: h.Some("tor0", "tor1")}
		s.BGP = s.BGP.With(svc.Key, orNil(h, routed))
	}
}

func orNil[T any](h *History, value *T) *T {
	if h.IntN(4) == 0 {
		return nil
	}
	return value
}
