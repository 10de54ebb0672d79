// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

const step = 100 * time.Millisecond

var (
	web      = netip.MustParseAddrPort("192.0.2.1:80")
	client   = netip.MustParseAddrPort("198.51.100.1:1234")
	localMAC = l2.MAC{2, 0, 0, 0, 0, 1}
	otherMAC = l2.MAC{2, 0, 0, 0, 0, 2}
)

// bed runs the Checker of node "a" with one VIP, and plays the clients and the other nodes. By default, clients and
// probes fail through "a", and probes pass through "b".
type bed struct {
	checker  *health.Checker
	now      time.Time
	services []*model.Service
	role     health.Role
	peers    []health.Peer

	// Each step has a new connection. One in retransmitEvery sends its SYN again a second later; with 0, none does.
	retransmitEvery uint32
	// answers and payload say what leaves from the VIP in each step.
	answers, payload bool
	// here and there give the result of a probe through "a" and through "b".
	here, there func(port uint16) health.Result

	sequence uint32
	watch    health.Watch
	probes   int
}

func passes(from l2.MAC) func(uint16) health.Result {
	return func(uint16) health.Result { return health.Result{Passed: true, From: from} }
}

func fails(uint16) health.Result { return health.Result{} }

func service(name string, port uint16) *model.Service {
	return &model.Service{Key: model.ServiceKey{Name: name}, Ports: []model.Port{{Protocol: "TCP", Number: port}}}
}

func newBed() *bed {
	b := &bed{
		now:             time.Unix(1_000_000, 0),
		services:        []*model.Service{service("web", 80)},
		role:            health.Announcing,
		peers:           []health.Peer{{Node: "b"}},
		retransmitEvery: 1,
		here:            fails,
		there:           passes(otherMAC),
	}
	b.checker = health.New("a", b, 1)
	b.checker.SetSymmetric(true)
	return b
}

func (b *bed) Services(netip.Addr) []*model.Service { return b.services }
func (b *bed) Role(netip.Addr) health.Role          { return b.role }
func (b *bed) Peers(netip.Addr, int) []health.Peer  { return b.peers }
func (*bed) Unhealthy(model.NodeName) bool          { return false }
func (*bed) IsLocalMAC(mac l2.MAC) bool             { return mac == localMAC }

func syn(sequence uint32, nic int) health.ClientSYN {
	return health.ClientSYN{Segment: tcpip.Segment{Source: client, Destination: web, Seq: sequence}, NIC: nic}
}

// traffic returns the packets of one step. Each SYN is seen on two stacked interfaces.
func (b *bed) traffic() *health.Traffic {
	b.sequence++
	t := &health.Traffic{SYNs: []health.ClientSYN{syn(b.sequence, 1), syn(b.sequence, 2)}}
	retransmits := b.retransmitEvery > 0 && b.sequence%b.retransmitEvery == 0
	if retransmits && b.sequence > 10 {
		t.SYNs = append(t.SYNs, syn(b.sequence-10, 1), syn(b.sequence-10, 2))
	}
	if b.answers && slices.Contains(b.watch.Answers, web.Addr()) {
		t.Answers = append(t.Answers, tcpip.Segment{Source: web})
	}
	if b.payload {
		t.Payload = b.watch.Payload
	}
	return t
}

func (b *bed) run(d time.Duration) {
	for range d / step {
		b.now = b.now.Add(step)
		b.checker.Tick(b.now)
		b.checker.ReceiveTraffic(b.traffic())
		ready := b.checker.Ready()
		if ready.Watch != nil {
			b.watch = *ready.Watch
		}
		for _, r := range ready.Requests {
			b.probes++
			result := b.there(r.Target.Port())
			if r.Through == "a" {
				result = b.here(r.Target.Port())
			}
			result.ID = r.ID
			b.checker.Receive(result)
		}
	}
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	type verdict struct{ Probes, Reports, Moves bool }
	for _, tt := range []struct {
		name   string
		change func(*bed)
		want   verdict
	}{
		{"the node forwards nothing", func(*bed) {}, verdict{Probes: true, Reports: true, Moves: true}},
		{
			"the node routes the probes on to another", func(b *bed) { b.here = passes(otherMAC) },
			verdict{Probes: true, Reports: true, Moves: true},
		},
		{"a firewall drops only the probes", func(b *bed) { b.retransmitEvery = 0 }, verdict{}},
		{"forged duplicates are answered", func(b *bed) { b.answers = true }, verdict{}},
		{
			"the SYNs are forged, or the gateway is missing", func(b *bed) { b.here = passes(localMAC) },
			verdict{Probes: true, Reports: true},
		},
		{
			"answers leave by another node, and a few are lost", func(b *bed) {
				b.retransmitEvery = 5
				b.checker.SetSymmetric(false)
				b.here = passes(otherMAC)
			},
			verdict{Probes: true},
		},
		{"the server is full", func(b *bed) { b.payload = true }, verdict{Reports: true}},
		{"the Pods are broken", func(b *bed) { b.there = fails }, verdict{Probes: true, Reports: true}},
		{"there is no other node", func(b *bed) { b.peers = nil }, verdict{Reports: true}},
		{"another node owns the VIP", func(b *bed) { b.role = health.Standby }, verdict{}},
		{"no Service has the port", func(b *bed) { b.services[0].Ports[0].Number = 81 }, verdict{}},
		{"the Service has opted out", func(b *bed) { b.services[0].NoHealthChecks = true }, verdict{}},
		{
			"the client is not admitted",
			func(b *bed) { b.services[0].SourceRanges = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} },
			verdict{},
		},
		{
			"a Service with the same VIP works", func(b *bed) {
				b.services = append(b.services, service("victim", 443))
				b.here = func(port uint16) health.Result { return health.Result{Passed: port == 443, From: localMAC} }
			},
			verdict{Probes: true, Reports: true},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := newBed()
			tt.change(b)
			var got verdict
			for range time.Minute / time.Second {
				b.run(time.Second)
				got.Reports = len(b.checker.Failures()) > 0
				got.Moves = got.Moves || b.checker.BetterNode(web.Addr()) == "b"
			}
			got.Probes = b.probes > 0
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if b.checker.Healthy() == tt.want.Moves {
				t.Errorf("healthy: %t", b.checker.Healthy())
			}
			if b.probes > 3*60 {
				t.Errorf("%d probes in a minute", b.probes)
			}
		})
	}
}

// After the move, only a probe shows that the node has recovered. A failure soon after that moves nothing.
func TestRecovery(t *testing.T) {
	t.Parallel()
	b := newBed()
	b.run(6 * time.Second)
	b.role = health.Standby
	b.run(time.Second)
	b.answers = true // a Pod retransmits an old SYN-ACK
	b.run(time.Minute)
	if b.checker.Healthy() {
		t.Fatal("the node has recovered without a probe")
	}
	b.here = passes(localMAC)
	b.run(3 * time.Second)
	if !b.checker.Healthy() || len(b.watch.Answers) > 0 {
		t.Fatalf("failures %+v, watch %+v", b.checker.Failures(), b.watch)
	}

	b.role = health.Announcing
	b.answers = false
	b.here = fails
	b.run(5 * time.Minute)
	if better := b.checker.BetterNode(web.Addr()); better != "" || b.checker.Healthy() {
		t.Errorf("the VIP moves to %q again; failures %+v", better, b.checker.Failures())
	}
}

func TestCounts(t *testing.T) {
	t.Parallel()
	b := newBed()
	b.answers = true
	b.retransmitEvery = 0
	b.run(10 * time.Second)
	counts := b.checker.Counts()[0]
	if counts.Answered < 75 || counts.Answered > 80 || counts.Unanswered != 0 {
		t.Errorf("of 80 connections that are older than 2 s: %+v", counts)
	}
	if age := b.now.Sub(counts.LastAnswered); age > 2500*time.Millisecond {
		t.Errorf("the last connection was %v ago", age)
	}
	b.retransmitEvery = 1
	b.run(10 * time.Second)
	if counts := b.checker.Counts()[0]; counts.Unanswered != 100 {
		t.Errorf("of 100 retransmitted SYNs: %+v", counts)
	}
	b.checker.RetainCounts(func(model.ServiceKey) bool { return false })
	if counts := b.checker.Counts(); counts != nil {
		t.Errorf("a deleted Service has %+v", counts)
	}
}

// Watching outgoing packets slows forwarding down, so steady packet loss must not keep it on.
func TestLossyNetworkIsRarelyWatched(t *testing.T) {
	t.Parallel()
	b := newBed()
	b.answers = true
	watched := 0
	for range 100 {
		b.run(step)
		watched += len(b.watch.Answers)
	}
	if watched == 0 || watched > 10 {
		t.Errorf("the VIP was watched in %d of 100 steps", watched)
	}
}

// While no answer leaves the node, a SYN that is not retransmitted is that of a client which has given up.
func TestImpatientClientsDoNotCountAsAnswered(t *testing.T) {
	t.Parallel()
	b := newBed()
	b.run(6 * time.Second)
	before := b.checker.Counts()[0]
	b.retransmitEvery = 0
	b.run(5 * time.Second)
	if after := b.checker.Counts()[0]; after.Answered != before.Answered || after.Unanswered == before.Unanswered {
		t.Errorf("the counts have gone from %+v to %+v", before, after)
	}
}

func TestProbesAreNotClients(t *testing.T) {
	t.Parallel()
	b := newBed()
	probe := syn(health.ProbeMark<<16, 1)
	b.checker.Tick(b.now)
	b.checker.ReceiveTraffic(&health.Traffic{SYNs: []health.ClientSYN{probe, probe}})
	if ready := b.checker.Ready(); ready.Watch != nil || b.checker.Counts() != nil {
		t.Errorf("watch %+v, counts %+v", ready.Watch, b.checker.Counts())
	}
}

func TestFloodTakesBoundedMemory(t *testing.T) {
	t.Parallel()
	b := newBed()
	b.retransmitEvery = 0
	b.checker.Tick(b.now)
	var flood health.Traffic
	for i := range uint32(100_000) {
		flood.SYNs = append(flood.SYNs, syn(1<<20+i, 1))
	}
	b.checker.ReceiveTraffic(&flood)
	b.run(3 * time.Second)
	if got := b.checker.Counts()[0].Answered; got != 10_000 {
		t.Errorf("%d connections were remembered, want 10,000", got)
	}
}
