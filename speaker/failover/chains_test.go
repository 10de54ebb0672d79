// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/testing/fake"
)

// handoffNode is a speaker with NET_ADMIN. It is the Rules of its own Engine.
type handoffNode struct {
	engine   *Engine
	networks latest.Value[*election.Network]
	chains   latest.Value[election.Extension]
}

func (n *handoffNode) SetNetwork(network *election.Network) { n.networks.Put(network) }
func (n *handoffNode) Extension() <-chan election.Extension { return n.chains }
func (*handoffNode) SetAssignments(*election.Assignments)   {}
func (*handoffNode) Applied() <-chan uint64                 { return nil }

func startChainNode(ctx context.Context, network *fake.Network, nodes []model.NodeName, index int) *handoffNode {
	name := nodes[index]
	n := &handoffNode{networks: latest.New[*election.Network](), chains: latest.New[election.Extension]()}
	n.engine = New(Config{
		Drivers: Drivers{
			Responder:  &fake.Responder{},
			Gossip:     network.Join(name),
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, fmt.Sprintf("192.0.2.%d/24", 11+index))),
			Rules:      n,
		},
		Election: election.Config{
			Self: name, Rules: true, ConnectionHandoffTimeout: time.Hour,
			Liveness: liveness.Config{Clock: uint64(1+index) << 50},
		},
		Changed: func() {},
		Alarm:   func() {},
		Logger:  slog.New(slog.DiscardHandler),
	})
	speakers := map[model.NodeName]netip.AddrPort{}
	for _, other := range slices.Delete(slices.Clone(nodes), index, index+1) {
		speakers[other] = netip.AddrPort{}
	}
	n.engine.SetPlan(Plan{Plan: election.Plan{Nodes: nodes, Speakers: speakers}})
	go func() { _ = n.engine.Run(ctx) }()
	return n
}

// A node learns the membership of a node that is no neighbour in the ring, and monitors it on request.
func TestHandoffChains(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var network fake.Network
		names := []model.NodeName{"a", "b", "c", "d", "e", "f"}
		nodes := map[model.NodeName]*handoffNode{}
		for i, name := range names {
			nodes[name] = startChainNode(ctx, &network, names, i)
		}
		a := nodes["a"]
		far := ring.New(names...).Nearest("a", len(names))[liveness.RingNeighbours]
		seen := func() election.Speaker {
			time.Sleep(5 * time.Second)
			synctest.Wait()
			speakers := (<-a.networks).Speakers
			return speakers[slices.IndexFunc(speakers, func(s election.Speaker) bool { return s.Node == far })]
		}
		monitors := func() (monitored bool) {
			a.engine.Query(func(m *election.Machine) {
				isMonitored := func(p liveness.PeerView) bool { return p.Node == far && p.Monitored }
				monitored = slices.ContainsFunc(m.Liveness().Nodes, isMonitored)
			})
			return monitored
		}
		if got := seen(); !got.Alive || got.Extension != "" || monitors() {
			t.Fatalf("at first, %s is %+v; monitored: %v", far, got, monitors())
		}
		const membership = "opaque"
		nodes[far].chains.Put(election.Extension{Data: membership})
		a.chains.Put(election.Extension{Monitor: []model.NodeName{far}})
		if got := seen(); got.Extension != membership || !monitors() {
			t.Fatalf("as a member, %s is %+v; monitored: %v", far, got, monitors())
		}
		network.Cut(far)
		if got := seen(); got.Alive {
			t.Errorf("after its failure, %s is %+v", far, got)
		}
	})
}
