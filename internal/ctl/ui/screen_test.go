// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// wantRows compares the text of each row with want.
func wantRows[T any](t *testing.T, rows []T, text func(T) string, want ...string) {
	t.Helper()
	var got []string
	for _, row := range rows {
		got = append(got, strings.TrimSpace(text(row)))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func serviceText(s *service) string { return s.Name + " " + s.Problem }
func nodeText(n *node) string       { return n.Name + " (" + n.Load + ") " + n.Problem }

func cardText(c card) string {
	var names []string
	for _, s := range c.Subjects.Items {
		names = append(names, s.Name)
	}
	return c.Kind + ": " + strings.Join(names, ", ")
}

// diagramText lists the columns. Faulty boxes have an exclamation mark.
func diagramText(d diagram) string {
	columns := []string{d.Protocol}
	for _, c := range d.Columns {
		var boxes []string
		for _, b := range c.Boxes {
			text := b.Title + b.Service
			if b.Faulty {
				text += "!"
			}
			boxes = append(boxes, text)
		}
		columns = append(columns, strings.Join(boxes, ", "))
	}
	return strings.Join(columns, " | ")
}

func TestSearch(t *testing.T) {
	t.Parallel()
	c := l2Cluster(60, 120)
	c.service("six", "fd00::a", "node1")
	c.owner("six", "node1")
	for _, tc := range []struct {
		search         string
		first          string
		total, similar int
	}{
		{"", "shop/web1", 121, 0},
		{"10.0.0.1", "shop/web1", 1, 31},
		{"10.0.0.1*", "shop/web1", 32, 0},
		{"shop/web1", "shop/web1", 1, 31},
		{" WEB11 ", "shop/web11", 1, 10},
		{"eb11", "shop/web11", 11, 0},
		{"FD00:0:0::A", "shop/six", 1, 0},
		{"10.0.0.1:443", "shop/web1", 1, 31},
		{"[fd00::a]:80", "shop/six", 1, 0},
		{"node2", "shop/web2", 2, 20},
		{"lan", "shop/web1", 121, 0},
		{"nothing", "", 0, 0},
	} {
		t.Run(tc.search, func(t *testing.T) {
			t.Parallel()
			s := c.screen(t, "search="+tc.search)
			first := ""
			if s.Services.Total > 0 {
				first = s.Services.Items[0].Name
			}
			if first != tc.first || s.Services.Total != tc.total || s.Similar != tc.similar {
				t.Errorf("got %d Services from %q on, and %d similar; want %+v", s.Services.Total, first, s.Similar, tc)
			}
			if wantDiagram := tc.total == 1 || tc.total == 2; wantDiagram != (len(s.Diagrams) == 1) {
				t.Errorf("got %d diagrams for %d Services", len(s.Diagrams), tc.total)
			}
		})
	}
}

func TestPages(t *testing.T) {
	t.Parallel()
	c := l2Cluster(3, 27)
	c.service("web20", "10.0.0.20")
	delete(c.lists["serviceL2Statuses"], "web20")
	for _, offset := range []string{"", "0", "-1", "x"} {
		first := c.screen(t, "from.services="+offset).Services.Items[:2]
		wantRows(t, first, serviceText, "shop/web20 NoEndpoints", "shop/web1")
	}
	for _, offset := range []string{"25", "99"} {
		wantRows(t, c.screen(t, "from.services="+offset).Services.Items, serviceText, "shop/web26", "shop/web27")
	}
}

// A row keeps its position on the page while faulty rows move ahead of it, and back.
func TestPageFollowsRow(t *testing.T) {
	t.Parallel()
	c := l2Cluster(3, 60)
	wantAt := func(query string, offset, position int, name string) {
		t.Helper()
		p := c.screen(t, query).Services
		if p.Offset != offset || p.Items[position].Name != name {
			t.Errorf("%s: row %d from offset %d is %s, want %s from %d",
				query, position, p.Offset, p.Items[position].Name, name, offset)
		}
	}
	wantAt("from.services=20&keep.services=12,shop/web13", 0, 12, "shop/web13")
	for i := 41; i <= 60; i++ {
		delete(c.lists["serviceL2Statuses"], fmt.Sprint("web", i))
	}
	wantAt("keep.services=12,shop/web13", 20, 12, "shop/web13")
	wantAt("from.services=25&keep.services=16,shop/web42", 0, 1, "shop/web42")
	wantAt("from.services=25&keep.services=3,shop/deleted", 25, 0, "shop/web6")
	wantAt("keep.services=999,shop/web13", 8, 24, "shop/web13")
	wantAt("", 0, 0, "shop/web41")
}

// After a Service is deleted, a search for it must not pass off a similar one as the result.
func TestSearchWithoutExactMatch(t *testing.T) {
	t.Parallel()
	c := l2Cluster(3, 10)
	for _, inexact := range []bool{false, true} {
		for _, text := range []string{"shop/web1", "10.0.0.1"} {
			s := c.screen(t, "search="+text)
			if s.Services.Total != 1 || s.Inexact != inexact || (len(s.Diagrams) == 0) != inexact {
				t.Errorf("%s: got %d Services and %d diagrams, inexact: %t",
					text, s.Services.Total, len(s.Diagrams), s.Inexact)
			}
		}
		delete(c.lists["services"], "web1")
	}
	if c.screen(t, "search=web1*").Inexact || c.screen(t, "search=nothing").Inexact {
		t.Error("a search that asks for partial matches, or has none, is marked as inexact")
	}
}

// Every finding can be read, however many share a card.
func TestCardPages(t *testing.T) {
	t.Parallel()
	c := bgpCluster(13, 1)
	for i := range 13 {
		c.session(fmt.Sprint("node", i+1), "Idle")
	}
	c.set("services", "web1", "%s", strings.Replace(c.lists["services"]["web1"], "status: {",
		"status: {conditions: [{type: heraldlb.io/Announced, status: 'False', reason: NoSession}], ", 1))
	cards := c.screen(t, "").Cards
	if fix := cards[0].Fix; !strings.Contains(fix, "heraldctl bgp explain shop/web1 ") {
		t.Errorf("the fix does not name the Service: %s", fix)
	}
	second := c.screen(t, "from."+cards[1].Subjects.ID+"=12")
	wantRows(t, second.Cards, cardText, "Service: shop/web1", "BGP session: node9 to tor")
}

func TestFaultyNodesComeFirst(t *testing.T) {
	t.Parallel()
	c := bgpCluster(16, 1)
	c.session("node2", "Idle")
	c.session("node15", "Idle")
	s := c.screen(t, "")
	wantRows(t, s.Nodes.Items[:4], nodeText, "node2 (0 VIPs) no BGP session with tor",
		"node15 (0 VIPs) no BGP session with tor", "node1 (1 VIP)", "node3 (1 VIP)")
	wantRows(t, s.Diagrams, diagramText, "BGP | shop/web1 | tor | node2!, node15!, 14 nodes | 1 Pod")

	// A click on a faulty node searches for it.
	s = c.screen(t, "search=node2")
	wantRows(t, s.Cards, cardText, "BGP session: node2 to tor")
	if s.OtherProblems != 1 {
		t.Errorf("the search hides %d problems, want 1", s.OtherProblems)
	}

	for _, node := range []string{"node3", "node4", "node5", "node6"} {
		c.session(node, "Idle")
	}
	wantRows(t, c.screen(t, "").Diagrams, diagramText,
		"BGP | shop/web1 | tor | node2!, node3!, node4!, node5!, 2 nodes!, 10 nodes | 1 Pod")
}

func TestEachProtocolHasItsDiagram(t *testing.T) {
	t.Parallel()
	c := bgpCluster(2, 1)
	c.set("bgpAdvertisements", "all", "{metadata: {name: all, namespace: lb}, spec: {ipAddressPools: [lan]}}")
	c.set("ipAddressPools", "local", "{metadata: {name: local, namespace: lb}, spec: {addresses: [10.9.0.0/24]}}")
	c.set("l2Advertisements", "local", "{metadata: {name: local, namespace: lb}, spec: {ipAddressPools: [local]}}")
	c.service("dns", "10.9.0.1", "node1", "node2")
	c.owner("dns", "node2")
	wantRows(t, c.screen(t, "").Diagrams, diagramText,
		"L2 | shop/dns | node2 | 2 Pods", "BGP | shop/web1 | tor | node1, node2 | 1 Pod")
}

func TestPodsOnDeadNode(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, report string
		podNodes     []string
		headline     string
	}{
		{"the only Pod", "{unreachable: [node3]}", []string{"node3"}, "The Service is unreachable"},
		{
			"another Pod lives", "{unreachable: [node3]}", []string{"node2", "node3"},
			"The Service is announced, but there is 1 problem",
		},
		{
			"only the speaker is down", "{unreachable: [node3], proxyingFor: [node3]}", []string{"node3"},
			"The Service is announced, but there is 1 problem",
		},
		{"the node lives", "{}", []string{"node3"}, "The Service is announced"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := l2Cluster(3, 1)
			c.service("web1", "10.0.0.1", tc.podNodes...)
			c.report("node1", tc.report)
			if got := c.screen(t, "").Headline.Text; got != tc.headline {
				t.Errorf("got the headline %q, want %q", got, tc.headline)
			}
		})
	}
}

func TestNodesAndPools(t *testing.T) {
	t.Parallel()
	c := l2Cluster(4, 2)
	c.service("shared", "10.0.0.1", "node1")
	c.owner("shared", "node1")
	c.service("six", "fd00::1", "node2")
	c.owner("six", "node2")
	c.set("nodes", "node3", "{metadata: {name: node3, annotations: {heraldlb.io/drain: 'true'}}}")
	delete(c.lists["pods"], "node4")
	s := c.screen(t, "")
	wantRows(t, s.Nodes.Items, nodeText, "node3 (drained, 0 VIPs)", "node1 (1 VIP)", "node2 (2 VIPs)", "node4 (no speaker)")
	wantRows(t, s.Pools.Items, func(p *pool) string { return p.Usage }, "IPv4: 2 of 1,024 in use", "IPv6: 1 in use")

	// A node counts all its VIPs, whatever the search.
	wantRows(t, c.screen(t, "search=six").Diagrams[0].Columns[1].Boxes, func(b *box) string { return b.Note }, "2 VIPs")
}

func TestHistory(t *testing.T) {
	t.Parallel()
	c := l2Cluster(3, 5)
	var o *overview
	step := func(want ...string) {
		t.Helper()
		var err error
		if o, err = newOverview(c.view(t), o, time.Time{}); err != nil {
			t.Fatal(err)
		}
		wantRows(t, o.history.events, func(e event) string { return e.Text }, want...)
		o.history.events = nil
	}
	step()

	// A new Service is unreachable at first. That is no event, and neither is its start.
	c.service("new", "10.0.0.9", "node1")
	step()
	c.owner("new", "node1")
	step()

	c.owner("web1", "node2")
	step("shop/web1 (10.0.0.1) moved from node1 to node2")

	delete(c.lists["serviceL2Statuses"], "web1")
	step("shop/web1 (10.0.0.1) became unreachable")
	c.owner("web1", "node3")
	step("shop/web1 (10.0.0.1) moved from node2 to node3", "shop/web1 (10.0.0.1) is announced again")

	for _, name := range []string{"web1", "web2", "web3", "web5"} {
		c.owner(name, "node1")
	}
	step("4 Services moved to other nodes")
}
