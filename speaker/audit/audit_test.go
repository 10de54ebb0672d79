// SPDX-License-Identifier: Apache-2.0

package audit_test

import (
	"log/slog"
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
	return snap, &audit.State{
		Plan:       new(announce.Plan(snap, "n1")),
		VIPs:       []l2.VIPState{{IP: vip, Interfaces: []string{"eth0"}}},
		Interfaces: []string{"eth0", "eth1"},
		Routes: bgp.Desired{
			Sessions: []bgp.Session{{Peer: "tor", Key: bgp.Key{V6: true}}},
			Services: bgp.Services{}.With(web, &bgp.ServicePeers{Service: web, Addresses: []netip.Addr{vip}, Peers: []string{"tor"}}),
		},
		Sessions: []bgp.SessionState{{Peer: "tor", State: bgp.Established}},
	}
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
		"at rest": {node: func(s *audit.State) { s.VIPs[0].ResponsesSent++ }},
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
		"switched over": {node: func(s *audit.State) { s.VIPs = nil }, want: line("withdrew", "layer2", "NotElected")},
		"cable cut": {
			node: func(s *audit.State) {
				s.VIPs = nil
				s.Interfaces = []string{"eth1"}
			},
			want: line("withdrew", "layer2", "NoInterface"),
		},
		"session down": {
			node: func(s *audit.State) { s.Sessions[0].State = bgp.Idle },
			want: line("withdrew", "bgp", "NoSession"),
		},
		"eligible again, but held by the readiness gate": {
			node: func(s *audit.State) { s.Routes.Services = bgp.Services{} },
			want: line("withdrew", "bgp", "ProxyNotReady"),
		},
		"family not sent": {
			node: func(s *audit.State) { s.Sessions[0].Unsent[model.IPv6] = true },
			want: line("withdrew", "bgp", "NoSession"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log, expect := newLog(t)
			snap, state := announcing()
			log.Update(state)
			expect(bothProtocols("announced", "Announcing"))
			if c.cluster != nil {
				c.cluster(snap)
				state = &audit.State{Plan: new(announce.Plan(snap, "n1"))}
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
	log.Update(&audit.State{Plan: state.Plan, VIPs: []l2.VIPState{{IP: vip}}})
	expect(line("moved", "layer2", "NodeFailed from=n2") + line("moved", "layer2", "Switchover from=n3"))
	log.Update(state)
	expect(bothProtocols("announced", "Announcing"))
	log.Stop(state.Plan)
	expect(bothProtocols("withdrew", "SpeakerStopped"))
}
