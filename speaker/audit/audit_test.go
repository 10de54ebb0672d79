// SPDX-License-Identifier: Apache-2.0

package audit_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/announcedtest"
	"github.com/heraldlb/herald/internal/testing/seeds"
	"github.com/heraldlb/herald/speaker/announced"
	"github.com/heraldlb/herald/speaker/audit"
)

var (
	vip = netip.MustParseAddr("fd00::1")
	web = model.ServiceKey{Namespace: "shop", Name: "web"}
)

// announcing returns a cluster in which node n1 announces one Service with both protocols.
func announcing() (*model.Snapshot, *audit.State) {
	all := model.Scope{AllPools: true}
	snap := &model.Snapshot{
		Nodes:             []model.Node{{Name: "n1"}},
		Pools:             []model.Pool{{Name: "pool", Ranges: []model.Range{{From: vip, To: vip}}}},
		L2Advertisements:  []model.L2Advertisement{{Scope: all}},
		BGPAdvertisements: []model.BGPAdvertisement{{Scope: all}},
		Peers:             []model.Peer{{Name: "tor"}},
		Services: []model.Service{{
			Key: web, Assigned: []netip.Addr{vip}, Endpoints: []model.NodeEndpoints{{Node: "n1", Count: 1}},
		}},
	}
	state := stateOf(snap)
	state.L2 = state.L2.With(vip, &l2.VIPStatus{IP: vip, Interfaces: []string{"eth0"}})
	state.BGP = state.BGP.With(web, &bgp.ServicePeers{Service: web, Addresses: []netip.Addr{vip}, Peers: []string{"tor"}})
	state.Interfaces = []string{"eth0", "eth1"}
	state.Carriers = carriers(bgp.SessionState{State: bgp.Established})
	return snap, state
}

// stateOf returns a node that announces nothing.
func stateOf(snap *model.Snapshot) *audit.State {
	return &audit.State{State: announced.State{Plan: *(&announce.Units{Self: "n1"}).Update(snap.Split())}}
}

// carriers returns the Carriers of a node whose only session is in a state.
func carriers(state bgp.SessionState) audit.Carriers {
	state.Peer = "tor"
	return audit.CarriersOf([]bgp.Session{{Peer: "tor", Key: bgp.Key{V6: true}}}, []bgp.SessionState{state})
}

// newLog returns a Log, and a function that checks what it has written since the last check.
func newLog(t *testing.T) (*audit.Log, func(want string)) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if slices.Contains([]string{slog.TimeKey, slog.LevelKey, "component"}, a.Key) {
				return slog.Attr{}
			}
			return a
		},
	}))
	return audit.New("n1", log), func(want string) {
		t.Helper()
		if diff := cmp.Diff(want, out.String()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		out.Reset()
	}
}

func line(verb, protocol, reason string) string {
	return `msg="` + verb + ` IP" service=shop/web ip=fd00::1 node=n1 protocol=` + protocol + " reason=" + reason + "\n"
}

func bothProtocols(verb, reason string) string {
	return line(verb, "bgp", reason) + line(verb, "layer2", reason)
}

func TestWithdrawals(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cluster func(*model.Snapshot)
		node    func(*audit.State)
		want    string
	}{
		"at rest": {node: func(s *audit.State) { s.L2 = s.L2.With(vip, new(*s.L2.Get(vip))) }},
		"deleted": {
			cluster: func(s *model.Snapshot) { s.Services = nil },
			want:    bothProtocols("withdrew", "AddressReleased"),
		},
		"drained": {
			cluster: func(s *model.Snapshot) { s.Nodes[0].Drained = true },
			want:    bothProtocols("withdrew", "NodeDrained"),
		},
		"no Pods": {
			cluster: func(s *model.Snapshot) { s.Services[0].Endpoints = nil },
			want:    bothProtocols("withdrew", "NoEndpoints"),
		},
		"switched over": {
			node: func(s *audit.State) { s.L2 = s.L2.With(vip, nil) },
			want: line("withdrew", "layer2", "NotElected"),
		},
		"cable cut": {
			node: func(s *audit.State) {
				s.L2 = s.L2.With(vip, nil)
				s.Interfaces = []string{"eth1"}
			},
			want: line("withdrew", "layer2", "NoInterface"),
		},
		"session down": {
			node: func(s *audit.State) { s.Carriers = carriers(bgp.SessionState{State: bgp.Idle}) },
			want: line("withdrew", "bgp", "NoSession"),
		},
		"eligible again, but held by the readiness gate": {
			node: func(s *audit.State) { s.BGP = bgp.Services{} },
			want: line("withdrew", "bgp", "ProxyNotReady"),
		},
		"family not sent": {
			node: func(s *audit.State) {
				s.Carriers = carriers(bgp.SessionState{State: bgp.Established, Unsent: [2]bool{model.IPv6: true}})
			},
			want: line("withdrew", "bgp", "NoSession"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log, expect := newLog(t)
			_, state := announcing()
			log.Update(state)
			expect(bothProtocols("announced", "Announcing"))
			if c.cluster != nil {
				snap, _ := announcing()
				c.cluster(snap)
				state = stateOf(snap)
			} else {
				c.node(state)
			}
			log.Update(state)
			log.Update(state)
			expect(c.want)
		})
	}
}

// Each takeover is logged, but not by the caller of AddTakeovers. A VIP that is being probed is not announced yet.
func TestTakeoversAndStop(t *testing.T) {
	t.Parallel()
	log, expect := newLog(t)
	_, state := announcing()
	log.AddTakeovers([]election.Takeover{{Key: vip, From: "n2", Cause: election.CauseNodeFailed}})
	log.AddTakeovers([]election.Takeover{{Key: vip, From: "n3", Cause: election.CauseSwitchover}})
	expect("")
	log.Update(&audit.State{State: announced.State{Plan: state.Plan, L2: state.L2.With(vip, &l2.VIPStatus{IP: vip})}})
	expect(line("moved", "layer2", "NodeFailed from=n2") + line("moved", "layer2", "Switchover from=n3"))
	log.Update(state)
	expect(bothProtocols("announced", "Announcing"))
	log.Stop(&state.Plan)
	expect(bothProtocols("withdrew", "SpeakerStopped"))
}

// replay keeps the announcements that a log has begun and not ended.
type replay map[string]bool

// Write implements io.Writer, for one line.
func (r replay) Write(line []byte) (int, error) {
	var entry struct{ Msg, Service, IP, Protocol string }
	err := json.Unmarshal(line, &entry)
	key := fmt.Sprint(entry.Service, " ", entry.IP, " ", entry.Protocol)
	switch begins := entry.Msg == "announced IP"; {
	case begins == r[key]:
		r["repeated: "+string(line)] = true
	case begins:
		r[key] = true
	default:
		delete(r, key)
	}
	return len(line), err
}

func (r replay) newLog() *audit.Log {
	return audit.New(announcedtest.Node, slog.New(slog.NewJSONHandler(r, nil)))
}

// TestLogEqualsNewOne checks that the lines of a random history add up to those of a Log that sees only its last state.
// An update covers up to three changes.
func TestLogEqualsNewOne(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 60) {
		h := announcedtest.New(seed)
		got := replay{}
		following := got.newLog()
		var state audit.State
		for step := range 100 {
			for range h.IntN(4) {
				h.Step()
			}
			state.State = h.State
			if h.IntN(10) == 0 {
				state.Carriers = audit.Carriers{"tor0": {h.IntN(2) == 0}, "tor1": {h.IntN(2) == 0}}
			}
			want := replay{}
			want.newLog().Update(&state)
			following.Update(&state)
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, step %d: the log has %v, want %v", seed, step, got, want)
			}
		}
		if following.Stop(&state.Plan); len(got) > 0 {
			t.Errorf("seed %d: after Stop, the log still has %v", seed, got)
		}
	}
}
