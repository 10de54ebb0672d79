// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestEditsDoNotAffectOtherServices makes random edits that a Service's owner could make. No other Service may lose an
// IP or be announced from other nodes as a result, and no message may reveal a sharing key.
func TestEditsDoNotAffectOtherServices(t *testing.T) {
	t.Parallel()
	first := uint64(1)
	n := 4 * *clusters
	if testing.Short() {
		n = 1 + n/25
	}
	if *seed != 0 {
		first = *seed
		n = 1
	}
	for i := range n {
		h := newHarm(first + uint64(i))
		for range 40 {
			before := h.currentState()
			changed := h.editRandomService()
			h.check(t, changed, before, h.currentState()) // whether or not the controller is there
			plan := ipam.Plan(h.snapshot())
			h.assign(plan)
			h.check(t, changed, before, h.currentState())
			if strings.Contains(fmt.Sprint(plan), secret) {
				t.Error("the plan shows a sharing key")
			}
			if t.Failed() {
				t.Fatalf("repeat with: go test -run TestEditsDoNotAffectOtherServices -seed %d\n%s\n%s",
					first+uint64(i),
					strings.Join(h.done, "\n"), format(plan))
			}
		}
	}
}

// secret is a part of every sharing key.
const secret = "s3cr3t"

// sharingCluster is a cluster in which Services share addresses, and advertisements differ.
type sharingCluster struct {
	*rand.Rand
	cluster
	done []string
}

func newHarm(seed uint64) *sharingCluster {
	h := &sharingCluster{Rand: rand.New(rand.NewPCG(seed, seed))}
	h.do("pool four 10.0.0.0/29")
	h.do("pool six 2001:db8::/125")
	h.do("pool both 10.0.1.0/30 2001:db8:1::/126")
	for i := range 1 + h.IntN(4) {
		services := h.some("with=tier=a", "with=tier=b")
		nodes := h.some("nodes=side=l", "nodes=side=r")
		pools := h.some("pools=four", "pools=six,both")
		h.do(fmt.Sprintf("advertise ad%d", i) + services + nodes + pools)
	}
	return h
}

func (h *sharingCluster) do(line string) {
	h.done = append(h.done, line)
	must(h.edit(line))
}

// some returns one of the options, or none.
func (h *sharingCluster) some(options ...string) string {
	if i := h.IntN(len(options) + 1); i > 0 {
		return " " + options[i-1]
	}
	return ""
}

// editRandomService changes, creates or deletes one Service.
func (h *sharingCluster) editRandomService() model.ServiceKey {
	key := model.ServiceKey{Namespace: []string{"blue", "red"}[h.IntN(2)], Name: fmt.Sprint("s", h.IntN(4))}
	i := slices.IndexFunc(h.services, func(s model.Service) bool { return s.Key == key })
	if i >= 0 && h.IntN(5) == 0 {
		h.do("delete service " + key.String())
		return key
	}
	if i >= 0 && h.IntN(2) == 0 {
		h.editLists(&h.services[i])
		return key
	}
	line := "service " + key.String() + " key=" + []string{secret, secret, secret, secret + "2", ""}[h.IntN(5)]
	line += fmt.Sprintf(" ports=%d", 80+h.IntN(6))
	line += h.some("labels=tier=a", "labels=tier=b")
	line += h.some("pods=x", "pods=y", "local=x", "local=y", "local=")
	line += h.some("families=6",
		"families=4,6 policy=prefer", "families=6,4 policy=prefer", "families=4,6 policy=require")
	if i >= 0 && (h.services[i].Deleting || h.IntN(8) == 0) {
		line += " deleting"
	}
	if others := h.services; len(others) > 0 && h.IntN(3) == 0 && !strings.Contains(line, "families") {
		if had := others[h.IntN(len(others))].Assigned; len(had) > 0 && had[0].Is4() {
			line += " ask=" + had[0].String()
		}
	}
	h.do(line)
	i = slices.IndexFunc(h.services, func(s model.Service) bool { return s.Key == key })
	h.services[i].NoHealthChecks = key.Namespace == "red"
	if h.IntN(3) == 0 {
		h.services[i].Move = model.Move{To: "n1", At: time.Unix(int64(len(h.done)), 0)}
	}
	return key
}

// editLists changes only the IPs that a Service requests, so that its sharing properties stay as they were recorded.
// It drops one of its IPs, or requests some that others may have.
func (h *sharingCluster) editLists(svc *model.Service) {
	ips := slices.Clone(svc.Assigned)
	if len(ips) > 2 {
		drop := h.IntN(len(ips))
		ips = slices.Delete(ips, drop, drop+1)
	} else {
		for range h.IntN(4) {
			prefix := []string{"10.0.0.", "10.0.1.", "2001:db8::", "2001:db8:1::"}[h.IntN(4)]
			ips = append(ips, netip.MustParseAddr(fmt.Sprint(prefix, h.IntN(2))))
		}
	}
	svc.Request = model.Request{Addresses: sortedIPs(ips)}
	if h.IntN(4) == 0 {
		svc.Request = model.Request{ExternalIPs: ips}
	}
	h.done = append(h.done, fmt.Sprintf("%s requests %+v", svc.Key, svc.Request))
}

// clusterState holds the assigned IPs, and the nodes that may announce them.
type clusterState struct {
	services []model.Service
	plan     announce.Result
}

func (m *clusterState) service(key model.ServiceKey) *model.Service {
	if i := slices.IndexFunc(m.services, func(s model.Service) bool { return s.Key == key }); i >= 0 {
		return &m.services[i]
	}
	return &model.Service{}
}

// currentState plans the announcements. Pod placement depends only on the namespace and selector.
func (h *sharingCluster) currentState() clusterState {
	s := h.snapshot()
	for i, side := range []string{"l", "l", "r", "r"} {
		s.Nodes = append(s.Nodes,
			model.Node{Name: model.NodeName(fmt.Sprint("n", i)), Labels: map[string]string{"side": side}})
	}
	for i := range s.Services {
		svc := &s.Services[i]
		sum := fnv.New32a()
		sum.Write([]byte(svc.Key.Namespace + svc.BackendKey))
		for n := range s.Nodes {
			if sum.Sum32()>>(n+4)&1 == 1 || n == int(sum.Sum32()%4) {
				svc.Endpoints = append(svc.Endpoints, model.NodeEndpoints{Node: s.Nodes[n].Name, Count: 1})
			}
		}
	}
	return clusterState{s.Services, announce.Plan(&s, "")}
}

// check compares what the others had before with what they have now.
func (h *sharingCluster) check(t *testing.T, changed model.ServiceKey, before, after clusterState) {
	t.Helper()
	for i := range before.services {
		svc := &before.services[i]
		for _, ip := range svc.Assigned {
			if svc.Key != changed {
				unchangedService{Service: svc, changed: changed, before: &before, after: &after}.checkIP(t, ip)
			}
		}
	}
}

// unchangedService is a Service, before and after another Service has changed.
type unchangedService struct {
	*model.Service
	changed       model.ServiceKey
	before, after *clusterState
	was, is       *announce.Group // of the IP that is being checked
}

func (s unchangedService) checkIP(t *testing.T, ip netip.Addr) {
	t.Helper()
	assigned := s.after.service(s.Key).Assigned
	if !slices.Contains(assigned, ip) {
		t.Errorf("%s has lost %s", s.Key, ip)
		return
	}
	var ok bool
	if s.was, ok = s.before.plan.Group(s.before.plan.PartWith(s.Key, ip)); !ok || !s.was.Has(ip) {
		return
	}
	if s.is, ok = s.after.plan.Group(s.after.plan.PartWith(s.Key, ip)); !ok || !s.is.Has(ip) {
		t.Errorf("%s of %s is no longer announced", ip, s.Key)
		return
	}
	if len(assigned) > len(s.Assigned) && s.SharingKey == "" {
		return // it has waited for an IP of the other family, which may be announced differently
	}
	s.checkGroup(t)
}

// checkGroup fails if the IP has to move, or has lost a node that could announce it.
func (s unchangedService) checkGroup(t *testing.T) {
	t.Helper()
	for _, other := range s.before.plan.Groups { // core/election: the owner of the key owns the group
		if other.Key != s.was.Key && other.Has(s.is.Key) {
			t.Errorf("%s goes to the node that answered for %s only", s.Key, s.is.Key)
		}
	}
	if s.is.NoHealthChecks && !s.NoHealthChecks {
		t.Errorf("another namespace keeps %s on a hung node", s.Key)
	}
	lostLocal := s.was.Local && !s.is.Local && s.samePods(s.before, s.was)
	gainedLocal := s.is.Local && !s.was.Local && s.samePods(s.after, s.is)
	if lostLocal || gainedLocal {
		return // with the same Pods, some may have externalTrafficPolicy Local
	}
	if s.was.Local && s.was.Services[0] == s.changed && s.was.Services[1].Namespace != s.Key.Namespace {
		return // with equal selectors in several namespaces, the next oldest Service determines the nodes now
	}
	s.checkCandidates(t)
	requestsMove := func(key model.ServiceKey) bool {
		return key.Namespace == s.Key.Namespace && s.after.service(key).Move.To == s.is.Move.To
	}
	if s.is.Move.To != "" && !slices.ContainsFunc(s.is.Services, requestsMove) {
		t.Errorf("%s is moved to %s by another namespace", s.Key, s.is.Move.To)
	}
}

// samePods reports whether all Services of the group have the same Pods as s.
func (s unchangedService) samePods(at *clusterState, g *announce.Group) bool {
	return !slices.ContainsFunc(g.Services, func(key model.ServiceKey) bool {
		return key.Namespace != s.Key.Namespace || at.service(key).BackendKey != s.BackendKey
	})
}

// checkCandidates fails unless the nodes that could announce s still can, in the same way.
func (s unchangedService) checkCandidates(t *testing.T) {
	t.Helper()
	for _, c := range s.was.Candidates {
		hasPods := slices.ContainsFunc(s.Endpoints, func(e model.NodeEndpoints) bool { return e.Node == c.Node })
		if s.Local && !hasPods {
			continue // the node answered for others only
		}
		if got, _ := s.is.Candidate(c.Node); !cmp.Equal(c, got) {
			t.Errorf("%s is not announced from node %s as it was: %+v, %+v", s.Key, c.Node, c, got)
		}
	}
}
