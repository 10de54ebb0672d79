// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/speaker/failover/fake"
)

var vip = netip.MustParseAddr("192.0.2.1")

// pair is two engines, and the order in which they did things.
type pair struct {
	network fake.Network
	nodes   map[model.NodeName]*testNode

	mu    sync.Mutex // guards story
	story []string
}

// testNode is an Engine, and its responder and gossip, which write the story.
type testNode struct {
	*fake.Responder
	*fake.Member
	pair    *pair
	name    model.NodeName
	engine  *Engine
	stop    func()
	answers bool // with its own MAC address
}

func (n *testNode) write(what string) {
	n.pair.mu.Lock()
	defer n.pair.mu.Unlock()
	if line := string(n.name) + " " + what; !slices.Contains(n.pair.story, line) {
		n.pair.story = append(n.pair.story, line)
	}
}

func (n *testNode) Set(w l2.Desired) {
	was := n.answers
	n.answers = len(w.VIPs) > 0 && w.VIPs[0].ProxyFor == l2.MAC{}
	switch is := n.answers; {
	case is && !was:
		n.write("answers")
	case was && !is:
		n.write("stops")
	}
	n.Responder.Set(w)
}

func (n *testNode) Send(to model.NodeName, data []byte) {
	if msg, _ := replication.Decode(data); len(msg.Claims) > 0 && msg.Claims[0].Owner == n.name && msg.Claims[0].OfferedTo == "" {
		n.write("claims")
	}
	n.Member.Send(to, data)
}

func (p *pair) plan(going bool, g announce.Group) {
	g.Key, g.Addresses, g.IDs = vip, append([]netip.Addr{vip}, g.Addresses...), []uint64{1}
	for name, n := range p.nodes {
		peers := map[model.NodeName]netip.AddrPort{"a": {}, "b": {}}
		delete(peers, name)
		n.engine.SetPlan(Plan{Plan: election.Plan{Groups: []announce.Group{g}, Nodes: []model.NodeName{"a", "b"}, Speakers: peers}, Leaving: going})
	}
}

// expect compares what has happened within some time.
func (p *pair) expect(t *testing.T, d time.Duration, want ...string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if diff := cmp.Diff(want, p.story); diff != "" {
		t.Fatalf("(-want +got):\n%s", diff)
	}
	p.story = nil
}

func candidates(names ...model.NodeName) (out []announce.Candidate) {
	for _, name := range names {
		out = append(out, announce.Candidate{Node: name})
	}
	return out
}

// withPair runs a test in which a owns the address at first.
func withPair(t *testing.T, test func(*testing.T, *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pair{nodes: map[model.NodeName]*testNode{}}
		for i, name := range []model.NodeName{"a", "b"} {
			n := &testNode{Responder: &fake.Responder{}, Member: p.network.Join(name), pair: p, name: name}
			n.engine = New(Config{
				Drivers:   Drivers{n, n, fake.NewLinks(fake.Ethernet("eth0", true, "192.0.2.11/24")), fake.Proxy(nil), nil},
				Ownership: election.Config{Self: name, Liveness: liveness.Config{Clock: uint64(i+1) << 50}, ProxyTimeout: time.Minute},
				Drain:     30 * time.Second, Changed: func() {}, Alarm: func() {}, Logger: slog.New(slog.DiscardHandler),
			})
			ctx, cancel := context.WithCancel(t.Context())
			go func() { _ = n.engine.Run(ctx) }()
			n.stop, p.nodes[name] = func() { cancel(); <-n.engine.ended }, n
			defer n.stop()
		}
		p.plan(false, announce.Group{Candidates: candidates("a", "b"), Owner: "a"})
		p.expect(t, 5*time.Second, "a answers", "a claims")
		test(t, p)
	})
}

// The new owner answers, then says so, and only then the old owner stops.
func TestHandOver(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		p.plan(true, announce.Group{Candidates: candidates("a", "b")})
		synctest.Wait()
		p.nodes["a"].stop()
		p.expect(t, 0, "b answers", "b claims", "a stops")
		if n := p.nodes["b"].engine.Takeovers(); n != 1 || p.nodes["a"].engine.Query(func(*election.Machine) {}) {
			t.Errorf("%d take-overs, or the engine has not ended", n)
		}
	})
}

// A prefix does not begin and end on all nodes at the same moment.
func TestOwnerLacksOnePrefix(t *testing.T) {
	t.Parallel()
	for second, want := range map[string][]string{
		"2001:db8:2::7": nil,
		"2001:db8:2::8": {"b answers", "b claims", "a stops"}, // no renumbering, so perhaps another network
	} {
		withPair(t, func(t *testing.T, p *pair) {
			set := func(node model.NodeName, addrs ...string) {
				l := fake.Ethernet("eth0", true, "192.0.2.11/24")
				for _, a := range addrs {
					l.Addrs = append(l.Addrs, netip.MustParsePrefix(a))
				}
				p.nodes[node].engine.cfg.Links.(*fake.Links).Set(l)
			}
			set("a", "2001:db8:1::a/64", "2001:db8:2::a/64")
			set("b", "2001:db8:1::b/64", "2001:db8:2::b/64")
			p.expect(t, time.Second)
			p.plan(false, announce.Group{Candidates: candidates("a", "b"), Addresses: []netip.Addr{netip.MustParseAddr("2001:db8:1::7"), netip.MustParseAddr(second)}})
			p.expect(t, 5*time.Second, "a claims")
			set("a", "2001:db8:2::a/64")
			p.expect(t, 10*time.Second, want...)
		})
	}
}

func TestStopKeepsTheClaim(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		p.nodes["a"].stop()
		p.expect(t, 100*time.Millisecond, "a stops")
	})
}

// The only Pod of a Service with externalTrafficPolicy Local drains, and there is a new one on another node.
func TestDrainLimit(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		p.plan(false, announce.Group{Local: true, Candidates: candidates("b"), Draining: candidates("a")})
		p.expect(t, 29*time.Second)
		p.expect(t, 2*time.Second, "b answers", "b claims", "a stops")
	})
}

func TestUsable(t *testing.T) {
	t.Parallel()
	link := func(name, addr string, edit func(*netlink.Interface)) netlink.Interface {
		l := fake.Ethernet(name, true, addr)
		edit(&l)
		return l
	}
	veth := func(l *netlink.Interface) { l.Veth = true }
	excluded, err := LoadExclusions("")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, l := range usable([]netlink.Interface{
		link("bare", "fe80::1/64", func(l *netlink.Interface) { l.Addrs = nil }),
		link("down", "192.0.2.1/24", func(l *netlink.Interface) { l.Up = false }),
		link("port", "fe80::1/64", func(l *netlink.Interface) { l.NoARP = true }),
		link("tunnel", "10.0.0.1/24", func(l *netlink.Interface) { l.MAC = l2.MAC{} }),
		link("docker0", "172.17.0.1/16", func(*netlink.Interface) {}),
		link("br-0123456789ab", "172.18.0.1/16", func(*netlink.Interface) {}),
		link("pod", "fe80::1/64", veth), link("named", "fe80::1/64", veth), link("card", "10.0.0.1/24", veth),
	}, excluded, []string{"named", "port"}, nil, netip.MustParseAddr("10.0.0.1")) {
		got = append(got, l.Name)
	}
	if diff := cmp.Diff([]string{"card", "named", "down", "bare"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The address of the speaker and those in use stay among the first, however many others come.
func TestManyAddresses(t *testing.T) {
	t.Parallel()
	l := fake.Ethernet("eth0", true, "10.0.0.1/24")
	own, used := netip.MustParsePrefix("192.0.2.11/24"), netip.MustParsePrefix("198.51.100.11/24")
	l.Addrs = append(l.Addrs, netip.MustParsePrefix("192.0.2.5/24"), used, own)
	got := usable([]netlink.Interface{l}, Exclusions{}, nil, []replication.Interface{{Name: "eth0", Addrs: []netip.Prefix{used}}}, own.Addr())[0].Addrs
	if len(got) != 3 || got[0] != own || got[1] != used {
		t.Errorf("the order is %v", got)
	}
}
