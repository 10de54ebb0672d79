// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// sharers returns a cluster in which the Services web and mail share an IP. The arguments are words for parse.
func sharers(t *testing.T, web, mail string) *model.Snapshot {
	t.Helper()
	return parse(t, fmt.Sprintf(`
		node n1
		node n2
		node n3
		pool p 192.0.2.0-192.0.2.9
		l2 ad
		service a/web 192.0.2.1 %s
		service b/mail 192.0.2.1 %s`, web, mail))
}

func TestSharersWithBGP(t *testing.T) {
	t.Parallel()
	const all = "n1 n2 n3"
	for _, tt := range []struct {
		name, web, mail, sessions string
		want                      reason.Code
	}{
		{"a common node", "local consents eps=n1,n2", "local consents eps=n2,n3", all, reason.Announcing},
		{"it has no session", "local consents eps=n1,n2", "local consents eps=n2", "n1", reason.NoCommonNode},
		{"no common node", "local consents eps=n1,n2", "local consents eps=n3", all, reason.NoCommonNode},
		{"the oldest has one Pod", "local consents eps=n2", "local consents eps=n1,n2,n3", all, reason.Announcing},
		{"no consent", "local eps=n1,n2", "local consents eps=n2", all, reason.NoCommonNode},
		{"no consent, and Pods on each node", "local eps=n1,n2", "local eps=n1,n2", all, reason.Announcing},
		{"Cluster and Local", "consents eps=n1", "local consents eps=n3", all, reason.Announcing},
		{"Local and Cluster", "local consents eps=n1", "consents eps=n3", all, reason.Announcing},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := sharers(t, tt.web, tt.mail)
			byBGP(s)
			s.BGPAdvertisements = []model.BGPAdvertisement{hostRoutes("bgp")}
			reports := announce.Reports{
				Speakers: speakers("n1:", "n2:", "n3:"),
				Sessions: map[model.NodeName]announce.Sessions{},
			}
			for node := range strings.FieldsSeq(tt.sessions) {
				reports.Sessions[model.NodeName(node)] = announce.Sessions{Up: []string{"tor"}}
			}
			plan := announce.Plan(s, "")
			// Like the controller, ask about each Service alone: no answer may depend on an earlier question.
			for i, want := range []reason.Code{reason.Announcing, tt.want} {
				if got := plan.Outcomes(&reports).Outcome(s.Services[i].Key.Whole(), none).Reason; got.Code != want {
					t.Errorf("%s: %v, want %s", s.Services[i].Key, got, want)
				}
			}
		})
	}
}

func TestSharerWithoutCommonNodeInL2Mode(t *testing.T) {
	t.Parallel()
	s := sharers(t, "local consents eps=n1", "local consents eps=n2")
	mail := s.Services[1].Key.Whole()
	reports := announce.Reports{Services: map[model.Part][]announce.Report{mail: {{Node: "n1"}}}}
	plan := announce.Plan(s, "")
	got := plan.Outcomes(&reports).Outcome(mail, none).Reason
	if got.Code != reason.NoCommonNode || !strings.Contains(got.Text, `node "n1" answers for 192.0.2.1`) {
		t.Errorf("the newer Service reports %v", got)
	}
}

// The node of the oldest Service is out, so one that serves only the newer Service answers.
func TestOldestSharerOnLastResort(t *testing.T) {
	t.Parallel()
	s := sharers(t, "local consents eps=n1", "local consents eps=n1,n2")
	oldest := s.Services[0].Key.Whole()
	reports := announce.Reports{Services: map[model.Part][]announce.Report{oldest: {{Node: "n2"}}}}
	plan := announce.Plan(s, "")
	if got := plan.Outcomes(&reports).Outcome(oldest, none).Reason; got.Code != reason.NoCommonNode {
		t.Errorf("the oldest Service reports %v", got)
	}
}

func TestTerminatingPodOfNewerSharer(t *testing.T) {
	t.Parallel()
	ports := []netip.AddrPort{netip.MustParseAddrPort("10.1.0.1:25")}
	for _, tt := range []struct {
		name, web, mail string
		want            []netip.AddrPort
	}{
		{"it keeps the VIP", "local consents eps=n1,n2", "local consents eps=n1~,n2", ports},
		{"beside a ready Pod", "local consents eps=n1,n2", "local consents eps=n1,n1~,n2", nil},
		{"without consent", "local eps=n1,n2", "local consents eps=n1~,n2", nil},
		{"not away from the oldest", "local consents eps=n2", "local consents eps=n1~,n2", nil},
		{"not against the oldest", "local consents eps=n1~,n2", "local consents eps=n1~,n2", nil},
	} {
		s := sharers(t, tt.web, tt.mail)
		s.Services[1].TerminatingPorts = map[model.NodeName][]netip.AddrPort{"n1": ports}
		if got := announce.Plan(s, "n1").Groups[0].TerminatingPorts; !slices.Equal(got, tt.want) {
			t.Errorf("%s: the owner probes %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestKeepsTerminatingWithoutTCPPorts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, web, mail string
		want            bool
	}{
		{"the same Pods", "local eps=n1~,n2", "local eps=n1~,n2", true},
		{"beside a ready Pod", "local eps=n1,n1~,n2", "local eps=n1,n1~,n2", false},
		{"on another node", "local eps=n1,n2~", "local eps=n1,n2~", false},
		{"a newer sharer's Pod", "local consents eps=n1,n2", "local consents eps=n1~,n2", true},
		{"a newer sharer without a Pod here", "local consents eps=n1,n2", "local consents eps=n2", false},
	} {
		if got := announce.Plan(sharers(t, tt.web, tt.mail), "n1").Groups[0].KeepsTerminating; got != tt.want {
			t.Errorf("%s: KeepsTerminating is %t, want %t", tt.name, got, tt.want)
		}
	}
}

// hostRoutes returns an advertisement of all pools.
func hostRoutes(name string) model.BGPAdvertisement {
	return model.BGPAdvertisement{Name: name, Scope: model.Scope{AllPools: true}, AggregationLength: 32}
}

// A node without the Pods of the oldest Service advertises the IP only if routers will prefer the others.
func TestLastResortRoutes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, oldest string
		edit         func(*model.BGPAdvertisement)
		advertises   bool
	}{
		{"host routes", "local consents eps=n1", func(*model.BGPAdvertisement) {}, true},
		{"no consent", "local eps=n1", func(*model.BGPAdvertisement) {}, false},
		{"an aggregate", "local consents eps=n1", func(ad *model.BGPAdvertisement) { ad.AggregationLength = 29 }, false},
		{"another localPref", "local consents eps=n1", func(ad *model.BGPAdvertisement) { ad.LocalPref = 200 }, false},
		{"another AS path", "local consents eps=n1", func(ad *model.BGPAdvertisement) { ad.Prepend = 9 }, false},
		{"another MED", "local consents eps=n1", func(ad *model.BGPAdvertisement) { ad.MED = 500 }, false},
	} {
		s := sharers(t, tt.oldest, "local consents eps=n1,n2")
		byBGP(s)
		s.BGPAdvertisements = []model.BGPAdvertisement{hostRoutes("a"), hostRoutes("b")}
		tt.edit(&s.BGPAdvertisements[1])
		routes := announce.Plan(s, "n2").BGP
		if advertises := len(routes) > 0; advertises != tt.advertises {
			t.Errorf("%s: n2 advertises %+v", tt.name, routes)
		}
		for _, a := range routes {
			if a.Missing != announce.MissingOldest {
				t.Errorf("%s: n2 advertises %+v, want a last resort", tt.name, a)
			}
		}
		if len(announce.Plan(s, "n1").BGP) == 0 || len(announce.Plan(s, "n3").BGP) > 0 {
			t.Errorf("%s: n1 must advertise the IP, and n3 must not", tt.name)
		}
	}
}

func TestNoLastResortRoutes(t *testing.T) {
	t.Parallel()
	routesOfN2 := func(oldest, newer string, edit func(*model.Snapshot)) []announce.Announcement {
		s := sharers(t, oldest, newer)
		byBGP(s)
		s.BGPAdvertisements = []model.BGPAdvertisement{hostRoutes("bgp")}
		edit(s)
		return announce.Plan(s, "n2").BGP
	}
	otherRack := func(s *model.Snapshot) {
		s.Nodes[1].Labels = map[string]string{"rack": "b"}
		s.Peers = append(s.Peers, model.Peer{Name: "b", NodeSelectors: []model.Selector{parseSelector("rack:b")}})
	}
	if routes := routesOfN2("local consents eps=n1", "local consents eps=n1,n2", otherRack); len(routes) > 0 {
		t.Errorf("n2 advertises %+v to a router that has no better route", routes)
	}
	aggregate := func(s *model.Snapshot) {
		s.Services[1].Key.Namespace = "a"
		s.BGPAdvertisements[0].AggregationLength = 29
	}
	if routes := routesOfN2("consents pods=web eps=n1", "local consents pods=web eps=n1", aggregate); len(routes) > 0 {
		t.Errorf("n2 advertises %+v without the Pods that both Services select", routes)
	}
}

// The readiness gate waits for the oldest Service that a node serves.
func TestHealthPortOfSharers(t *testing.T) {
	t.Parallel()
	s := sharers(t, "local consents eps=n1", "local consents eps=n1,n2")
	s.Services[0].HealthPort = 30001
	s.Services[1].HealthPort = 30002
	for node, want := range map[model.NodeName]uint16{"n1": 30001, "n2": 30002} {
		plan := announce.Plan(s, node)
		if got := plan.LocalVIPs()[s.Services[0].Assigned[0]]; got != want {
			t.Errorf("%s waits for port %d, want %d", node, got, want)
		}
	}
}

// A node that has just booted waits for Cilium only if another one serves the oldest Service meanwhile.
func TestLastResortDoesNotCover(t *testing.T) {
	t.Parallel()
	s := sharers(t, "local consents eps=n1", "local consents eps=n1,n2")
	plan := announce.Plan(s, "")
	for node, want := range map[model.NodeName]bool{"n1": true, "n2": false} {
		if got := plan.MayBeServing(s.Services[0].Assigned[0], node); got != want {
			t.Errorf("%s may be serving the VIP: %t, want %t", node, got, want)
		}
	}
}
