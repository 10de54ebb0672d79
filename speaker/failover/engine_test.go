// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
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
	"github.com/heraldlb/herald/internal/testing/fake"
)

var vip = netip.MustParseAddr("192.0.2.1")

// pair is two engines, and the order in which they did things.
type pair struct {
	network fake.Network
	nodes   map[model.NodeName]*testNode
	tap     Tap // may be nil

	mu     sync.Mutex // guards story
	events []string
}

// testNode is an Engine with a fake responder and gossip, which record events.
type testNode struct {
	*fake.Responder
	*fake.Member
	pair    *pair
	name    model.NodeName
	engine  *Engine
	stop    func()
	answers bool // with its own MAC address
	pods    fakePodPorts
	lease   atomic.Pointer[time.Time]
}

// fakePodPorts records the ports to probe as events of a node.
type fakePodPorts struct {
	node   *testNode
	failed chan netip.AddrPort
}

func (f fakePodPorts) Set(ports []netip.AddrPort) { f.node.write(fmt.Sprint("probes ", ports)) }

func (f fakePodPorts) Failed() <-chan netip.AddrPort { return f.failed }

func (n *testNode) write(what string) {
	n.pair.mu.Lock()
	defer n.pair.mu.Unlock()
	if line := string(n.name) + " " + what; !slices.Contains(n.pair.events, line) {
		n.pair.events = append(n.pair.events, line)
	}
}

func (n *testNode) Set(w l2.Desired) {
	was := n.answers
	vips := slices.Collect(w.AllVIPs)
	n.answers = len(vips) > 0 && vips[0].ProxyFor == l2.MAC{}
	switch is := n.answers; {
	case is && !was:
		n.write("answers")
	case was && !is:
		n.write("stops")
	}
	n.Responder.Set(w)
}

func (n *testNode) Lease(until time.Time) { n.lease.Store(&until) }

func (n *testNode) Send(to []model.NodeName, msg *replication.Message) {
	if len(msg.Claims) > 0 && msg.Claims[0].Owner == n.name && msg.Claims[0].OfferedTo == "" {
		n.write("claims")
	}
	n.Member.Send(to, msg)
}

func (p *pair) plan(g announce.Group) {
	g.Key = vip
	g.Addresses = append([]netip.Addr{vip}, g.Addresses...)
	g.IDs = []uint64{1}
	for name, n := range p.nodes {
		peers := map[model.NodeName]netip.AddrPort{"a": {}, "b": {}}
		delete(peers, name)
		groups := []announce.Group{g}
		if name != "a" {
			// A plan has these only for its own node.
			groups[0].KeepsTerminating = false
			groups[0].TerminatingPorts = nil
		}
		nodes := []model.NodeName{"a", "b"}
		plan := election.Plan{Groups: election.GroupsOf(groups...), Nodes: nodes, Speakers: peers}
		n.engine.SetPlan(Plan{Plan: plan})
	}
}

// expect compares what has happened within some time.
func (p *pair) expect(t *testing.T, d time.Duration, want ...string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if diff := cmp.Diff(want, p.events); diff != "" {
		t.Fatalf("(-want +got):\n%s", diff)
	}
	p.events = nil
}

func candidates(names ...model.NodeName) (out []announce.Candidate) {
	for _, name := range names {
		out = append(out, announce.Candidate{Node: name})
	}
	return out
}

// start runs the engine of a node until its stop is called. newer makes it send what a later version might.
func (p *pair) start(t *testing.T, name model.NodeName, newer bool) *testNode {
	n := &testNode{Responder: &fake.Responder{}, Member: p.network.Join(name), pair: p, name: name}
	n.Newer = newer
	n.pods = fakePodPorts{node: n, failed: make(chan netip.AddrPort)}
	n.engine = New(Config{
		Drivers: Drivers{
			Responder:  n,
			Gossip:     n,
			PodPorts:   n.pods,
			Tap:        p.tap,
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, "192.0.2.11/24")),
		},
		Election: election.Config{
			Self:         name,
			Liveness:     liveness.Config{Clock: uint64(len(p.nodes)+1) << 50},
			ProxyTimeout: time.Minute,
		},
		Changed: func() {},
		Alarm:   func() {},
		Logger:  slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { _ = n.engine.Run(ctx) }()
	n.stop = func() {
		cancel()
		<-n.engine.ended
	}
	p.nodes[name] = n
	return n
}

// withPair runs a test in which a owns the VIP at first. The nodes in newer act like a later version of Herald.
func withPair(t *testing.T, test func(*testing.T, *pair), newer ...model.NodeName) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pair{nodes: map[model.NodeName]*testNode{}}
		for _, name := range []model.NodeName{"a", "b"} {
			defer p.start(t, name, slices.Contains(newer, name)).stop()
		}
		p.plan(announce.Group{Candidates: candidates("a", "b"), Owner: "a"})
		p.expect(t, 5*time.Second, "a answers", "a claims")
		test(t, p)
	})
}

// expectSwitchover stops a while it is leaving. The new owner answers, then sends its claim, and only then the previous
// owner stops.
func expectSwitchover(t *testing.T, p *pair) {
	p.nodes["a"].engine.SetLeaving()
	p.nodes["a"].stop()
	p.expect(t, 0, "b answers", "b claims", "a stops")
	if n := p.nodes["b"].engine.Takeovers(); n != 1 || p.nodes["a"].engine.Query(func(*election.Machine) {}) {
		t.Errorf("%d takeovers, or the engine has not ended", n)
	}
}

func TestSwitchover(t *testing.T) {
	t.Parallel()
	withPair(t, expectSwitchover)
}

// A speaker that is busy with one step for longer than the dead interval stays reachable, and keeps its lease. If the
// step never ends, both stop.
func TestKeepalives(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		endStep := make(chan struct{})
		defer close(endStep)
		go p.nodes["a"].engine.Query(func(*election.Machine) { <-endStep })
		wantAlive := func(want bool) {
			t.Helper()
			synctest.Wait()
			p.nodes["b"].engine.Query(func(m *election.Machine) {
				if got := m.Liveness().Nodes[0].Up; got != want {
					t.Errorf("b sees a as alive: %v, want %v", got, want)
				}
			})
			if got := time.Now().Before(*p.nodes["a"].lease.Load()); got != want {
				t.Errorf("a has a lease: %v, want %v", got, want)
			}
		}
		time.Sleep(liveness.MaxStepTime - time.Second)
		wantAlive(true)
		time.Sleep(2 * time.Second)
		wantAlive(false)
	})
}

// During a rolling upgrade, a peer sends unknown fields and unknown types of messages. The two speakers still agree on
// one owner, stay reachable for each other, and switch the VIP over: from the newer one, and to it.
func TestPeerOfNewerVersion(t *testing.T) {
	t.Parallel()
	for _, newer := range []model.NodeName{"a", "b"} {
		withPair(t, func(t *testing.T, p *pair) {
			p.expect(t, time.Minute)
			for name, n := range p.nodes {
				n.engine.Query(func(m *election.Machine) {
					if s := m.Status(); !s.Synced || len(s.Unreachable) > 0 {
						t.Errorf("%s is newer, and %s has the status %+v", newer, name, s)
					}
				})
			}
			expectSwitchover(t, p)
		}, newer)
	}
}

// A prefix does not begin and end on all nodes at the same moment.
func TestOwnerLacksOnePrefix(t *testing.T) {
	t.Parallel()
	both := []string{"2001:db8:1::b/64", "2001:db8:2::b/64"}
	for _, tc := range []struct {
		secondVIP string
		a         string // the IPv6 addresses that the nodes are left with
		b         []string
		want      []string
	}{
		{"2001:db8:2::7", "2001:db8:2::a/64", both[:1], nil}, // renumbering: either prefix will do
		{"2001:db8:2::8", "2001:db8:2::a/64", both, nil},     // b shows that the prefixes share a segment
		{"2001:db8:2::8", "2001:db8:3::a/64", both, []string{"b answers", "b claims", "a stops"}},
	} {
		withPair(t, func(t *testing.T, p *pair) {
			set := func(node model.NodeName, addrs ...string) {
				l := fake.Ethernet("eth0", true, "192.0.2.11/24")
				for _, a := range addrs {
					l.Addrs = append(l.Addrs, netip.MustParsePrefix(a))
				}
				p.nodes[node].engine.cfg.Interfaces.(*fake.Interfaces).Set(l)
			}
			set("a", "2001:db8:1::a/64", "2001:db8:2::a/64")
			set("b", both...)
			p.expect(t, time.Second)
			p.plan(
				announce.Group{
					Candidates: candidates("a", "b"),
					Addresses:  []netip.Addr{netip.MustParseAddr("2001:db8:1::7"), netip.MustParseAddr(tc.secondVIP)},
				},
			)
			p.expect(t, 5*time.Second, "a claims")
			set("a", tc.a)
			set("b", tc.b...)
			p.expect(t, 10*time.Second, tc.want...)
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

var podPort = netip.MustParseAddrPort("10.1.0.1:80")

// rollout returns a group with externalTrafficPolicy Local, whose Pod on a is terminating. There is a new one on b.
func rollout(ports ...netip.AddrPort) announce.Group {
	return announce.Group{
		Local: true, Candidates: candidates("b"), Terminating: candidates("a"),
		KeepsTerminating: true, TerminatingPorts: ports,
	}
}

func TestTerminatingPodKeepsVIPUntilItIsGone(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		p.plan(rollout(podPort))
		p.expect(t, 2*time.Minute, "a probes [10.1.0.1:80]")
		p.plan(announce.Group{Local: true, Candidates: candidates("b")})
		synctest.Wait()
		p.forget("a probes []") // it races with b
		p.expect(t, 100*time.Millisecond, "b answers", "b claims", "a stops")
	})
}

func TestTerminatingPodRefuses(t *testing.T) {
	t.Parallel()
	for name, movedTo := range map[string]model.NodeName{"elected": "", "moved there by a user": "a"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withPair(t, func(t *testing.T, p *pair) {
				g := rollout(podPort)
				g.Move = model.Move{To: movedTo, At: time.Now()}
				p.plan(g)
				p.expect(t, time.Second, "a probes [10.1.0.1:80]")
				p.nodes["a"].pods.failed <- podPort
				synctest.Wait()
				p.forget("a probes []") // it races with b
				p.expect(t, 50*time.Millisecond, "b answers", "b claims", "a stops")
				p.expect(t, time.Minute)
			})
		})
	}
}

// The owner still serves the oldest Service on the VIP, but the Pod of a newer one has been replaced on b.
func TestTerminatingPodOfSharerKeepsVIP(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		g := announce.Group{
			Local: true, Candidates: candidates("a", "b"),
			KeepsTerminating: true, TerminatingPorts: []netip.AddrPort{podPort},
		}
		g.Candidates[1].Score = 1 << 16
		p.plan(g)
		p.expect(t, time.Minute, "a probes [10.1.0.1:80]")
		p.nodes["a"].pods.failed <- podPort
		synctest.Wait()
		p.forget("a probes []") // it races with b
		p.expect(t, 50*time.Millisecond, "b answers", "b claims", "a stops")
	})
}

// forget removes a recorded event.
func (p *pair) forget(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = slices.DeleteFunc(p.events, func(l string) bool { return l == line })
}

// Nothing shows that a UDP server has stopped, so it keeps the VIP until its endpoint no longer serves.
func TestTerminatingPodWithoutTCPPorts(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		p.plan(rollout())
		p.expect(t, 2*time.Minute)
		p.plan(announce.Group{Local: true, Candidates: candidates("b")})
		p.expect(t, 100*time.Millisecond, "b answers", "b claims", "a stops")
	})
}

// The ready Pods are on nodes that may not announce the Service, so a switchover would only break connections.
func TestRefusingPodKeepsVIPWithoutSuccessor(t *testing.T) {
	t.Parallel()
	withPair(t, func(t *testing.T, p *pair) {
		g := rollout(podPort)
		g.Candidates = nil
		g.Terminating = []announce.Candidate{{Node: "a"}, {Node: "b", Score: 100}}
		p.plan(g)
		p.expect(t, time.Second, "a probes [10.1.0.1:80]")
		p.nodes["a"].pods.failed <- podPort
		p.expect(t, 20*time.Second, "a probes []")
	})
}

func TestUsable(t *testing.T) {
	t.Parallel()
	iface := func(name, addr string, edit func(*netlink.Device)) netlink.Device {
		l := fake.Ethernet(name, true, addr)
		edit(&l)
		return l
	}
	veth := func(l *netlink.Device) { l.Veth = true }
	excluded, err := LoadExclusions("")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	selector := interfaceSelector{
		excluded:  excluded,
		named:     []string{"named", "port"},
		speakerIP: netip.MustParseAddr("10.0.0.1"),
	}
	for _, l := range selector.usable([]netlink.Device{
		iface("bare", "fe80::1/64", func(l *netlink.Device) { l.Addrs = nil }),
		iface("down", "192.0.2.1/24", func(l *netlink.Device) { l.Up = false }),
		iface("port", "fe80::1/64", func(l *netlink.Device) { l.NoARP = true }),
		iface("tunnel", "10.0.0.1/24", func(l *netlink.Device) { l.MAC = l2.MAC{} }),
		iface("docker0", "172.17.0.1/16", func(*netlink.Device) {}),
		iface("br-0123456789ab", "172.18.0.1/16", func(*netlink.Device) {}),
		iface("pod", "fe80::1/64", veth), iface("named", "fe80::1/64", veth), iface("nic", "10.0.0.1/24", veth),
	}) {
		got = append(got, l.Name)
	}
	if diff := cmp.Diff([]string{"nic", "named", "down", "bare"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The IP of the speaker and those in use stay among the first, however many others come.
func TestManyAddresses(t *testing.T) {
	t.Parallel()
	l := fake.Ethernet("eth0", true, "10.0.0.1/24")
	own := netip.MustParsePrefix("192.0.2.11/24")
	used := netip.MustParsePrefix("198.51.100.11/24")
	l.Addrs = append(l.Addrs, netip.MustParsePrefix("192.0.2.5/24"), used, own)
	selector := interfaceSelector{
		inUse:     []replication.NICRecord{{Name: "eth0", Addrs: []netip.Prefix{used}}},
		speakerIP: own.Addr(),
	}
	got := selector.usable([]netlink.Device{l})[0].Addrs
	if len(got) != 3 || got[0] != own || got[1] != used {
		t.Errorf("the order is %v", got)
	}
}
