// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestKeepalivesDoNotWaitForPlans: plans of 10,000 Services are made without a
// pause, on more goroutines than there are cores, until the router has all routes
// and three KEEPALIVEs after them. The longest silence is logged.
func TestKeepalivesDoNotWaitForPlans(t *testing.T) { //nolint:paralleltest // it keeps all cores busy
	var longest, keepalives atomic.Int64
	at := listen(t, func(c *net.TCPConn) {
		if handshake(c, 90) != nil {
			return
		}
		lastReceived := time.Now()
		header := make([]byte, 19)
		for {
			if _, err := io.ReadFull(c, header); err != nil {
				return
			}
			if _, err := io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint16(header[16:]))-19); err != nil {
				return
			}
			if header[18] == byte(bgp.TypeKeepalive) {
				keepalives.Add(1)
			}
			longest.Store(max(longest.Load(), int64(time.Since(lastReceived))))
			lastReceived = time.Now()
		}
	})
	snap := manyServices(10_000)
	plan := func() bgp.Routes {
		return bgp.Plan(snap, "n1", announce.Plan(snap, "n1").BGP, bgp.Inputs{}).Sessions[0].Routes
	}
	routes := plan()
	s := sessionAt("tor", at)
	s.Timers.Keepalive = time.Second
	d := speak(t)
	d.Set(desired(s))
	awaitState(t, d, "tor", established)
	var planners sync.WaitGroup
	t.Cleanup(planners.Wait)
	for range 2 * runtime.GOMAXPROCS(0) {
		planners.Go(func() {
			for t.Context().Err() == nil {
				plan()
			}
		})
	}
	s.Routes = routes
	d.Set(desired(s))
	awaitState(t, d, "tor", func(s bgp.SessionState) bool { return s.Prefixes == 10_000 })
	before := keepalives.Load()
	await(t, "three KEEPALIVEs", func() bool { return keepalives.Load() >= before+3 })
	t.Logf("longest time without a message: %v", time.Duration(longest.Load()).Round(time.Millisecond))
	if state := stateOf(d, "tor"); !established(state) || state.Sent[bgp.TypeOpen] != 1 {
		t.Errorf("session %+v", state)
	}
}

// manyServices is a cluster with that many Services, all announced by n1.
func manyServices(n int) *model.Snapshot {
	s := &model.Snapshot{
		Nodes: []model.Node{{Name: "n1"}},
		Pools: []model.Pool{
			{
				Name: "p",
				Ranges: []model.Range{
					{From: netip.MustParseAddr("198.18.0.0"), To: netip.MustParseAddr("198.18.255.255")},
				},
			},
		},
		BGPAdvertisements: []model.BGPAdvertisement{
			{
				Name:                "all",
				Scope:               model.Scope{AllPools: true},
				AggregationLength:   32,
				AggregationLengthV6: 128,
				Communities:         []uint32{1, 2},
			},
		},
		Peers: []model.Peer{
			{Name: "tor", MyASN: 64512, PeerASN: 64600, Address: netip.MustParseAddr("127.0.0.1"), Port: 179},
		},
	}
	for i := range n {
		s.Services = append(s.Services, model.Service{
			Key: model.ServiceKey{
				Namespace: "d",
				Name:      "s" + netip.AddrFrom4([4]byte{0, 0, byte(i >> 8), byte(i)}).String(),
			},
			Assigned:      []netip.Addr{netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)})},
			AssignedPools: []string{"p"},
			Endpoints:     []model.NodeEndpoints{{Node: "n1", Count: 1}},
		})
	}
	return s
}
