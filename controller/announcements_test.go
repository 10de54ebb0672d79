// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// announceFixture is the leader's view of a cluster with one Service. It applies the leader's writes.
type announceFixture struct {
	t    *testing.T
	a    announcementReconciler
	objs snapshot.Objects
	// tables are those that cached has returned last.
	tables snapshot.Tables
	now    time.Time
	again  time.Duration
}

func newStage(t *testing.T, nodes ...string) *announceFixture {
	s := &announceFixture{
		t: t,
		a: announcementReconciler{
			opts:       Options{Options: snapshot.Options{Namespace: ns}},
			rewordings: newRewordingBudget(),
		},
		now: time.Unix(1_800_000_000, 0),
	}
	s.objs = snapshot.Objects{
		Pools:            []*v1beta1.IPAddressPool{pool("main")},
		L2Advertisements: []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "all"}}},
		Services:         []*corev1.Service{service("web", "main")},
	}
	s.objs.Services[0].Status.LoadBalancer.Ingress[0].IP = "192.0.2.1"
	for _, n := range nodes {
		s.objs.Nodes = append(s.objs.Nodes, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n}})
		s.reports(n)
	}
	return s
}

// reports sets the status that the speaker of a node reports.
func (s *announceFixture) reports(node string, unreachable ...string) {
	s.objs.ConfigurationStates = slices.DeleteFunc(slices.Clone(s.objs.ConfigurationStates),
		func(x *v1beta1.ConfigurationState) bool { return x.Name == node })
	s.objs.ConfigurationStates = append(s.objs.ConfigurationStates, &v1beta1.ConfigurationState{
		ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{api.LabelNodeName: node}},
		Status:     v1beta1.ConfigurationStateStatus{Unreachable: unreachable, Interfaces: []string{"eth0"}},
	})
}

func (s *announceFixture) endpoint() {
	s.objs.EndpointSlices = []*discoveryv1.EndpointSlice{{
		AddressType: discoveryv1.AddressTypeIPv4,
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop",
			Name:      "web-1",
			Labels:    map[string]string{discoveryv1.LabelServiceName: "web"},
		},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: new("a")}},
	}}
}

// answers has a node report that it answers for the Service.
func (s *announceFixture) answers(node string) {
	s.objs.L2Statuses = append(slices.Clone(s.objs.L2Statuses), &v1beta1.ServiceL2Status{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:         ns,
			Name:              "l2-" + node,
			Labels:            map[string]string{api.LabelNode: node},
			CreationTimestamp: metav1.NewTime(s.now),
		},
		Status: v1beta1.ServiceL2StatusStatus{
			Node:             node,
			ServiceName:      "web",
			ServiceNamespace: "shop",
			Interfaces:       []v1beta1.InterfaceInfo{{Name: "eth0"}},
		},
	})
}

// cached returns a copy of the objects in the form of a cache. Unlike a cache, the tests modify objects in place.
func (s *announceFixture) cached() (objs snapshot.Objects, tables snapshot.Tables) {
	objs = s.objs
	for _, list := range objs.Lists() {
		items := list.Items()
		for i, item := range items {
			items[i] = item.DeepCopyObject().(snapshot.Object)
		}
		list.Set(items)
	}
	objs, s.tables = splitTables(objs, s.tables)
	return objs, s.tables
}

// decide runs the reconciler, but does not apply its writes.
func (s *announceFixture) decide(now time.Time) (writes []status.Write, requeueAfter time.Duration) {
	objs, tables := s.cached()
	decided := s.a.decide(objs, tables, now)
	return decided.writes, decided.requeueAfter
}

// after lets time pass, and returns what the leader writes then: the message of the condition, events, and what it
// deletes.
func (s *announceFixture) after(d time.Duration) []string {
	s.t.Helper()
	s.now = s.now.Add(d)
	writes, again := s.decide(s.now)
	s.again = again
	var out []string
	for _, w := range writes {
		if w.Delete {
			out = append(out, "delete "+w.Object.GetName())
			s.objs.L2Statuses = slices.DeleteFunc(slices.Clone(s.objs.L2Statuses),
				func(x *v1beta1.ServiceL2Status) bool { return x.Name == w.Object.GetName() })
			continue
		}
		next := patchedService(s.t, w)
		s.objs.Services = []*corev1.Service{next}
		c := meta.FindStatusCondition(next.Status.Conditions, api.ConditionAnnounced)
		if c == nil {
			out = append(out, "no condition")
			continue
		}
		out = append(out, fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message))
		for _, e := range w.Events {
			out = append(out, e.Reason)
		}
	}
	if more, _ := s.decide(s.now); len(more) > 0 {
		s.t.Errorf("written again: %+v", more)
	}
	return out
}

func (s *announceFixture) want(what string, got []string, want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("%s: written (-want +got):\n%s", what, diff)
	}
}

const (
	fromA = `True Announcing: announcing from node "a" with protocol "layer2"`
	fromB = `True Announcing: announcing from node "b" with protocol "layer2"`
)

// Missing speakers make a Service count as unreachable, which raises an alert. Disabled speakers do not.
func TestDisabledSpeakersAreNotMissing(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a")
	s.endpoint()
	s.objs.ConfigurationStates = nil
	s.after(0)
	s.after(time.Minute)
	if got := slices.Collect(s.a.inputs.unreachable.Values()); len(got) != 1 {
		t.Errorf("unreachable with missing speakers: %v, want one Service", got)
	}

	s.a = announcementReconciler{opts: s.a.opts} // the controller restarts with the flag
	s.a.opts.NoSpeakers = true
	s.want("speakers disabled", s.after(0), "no condition")
	s.want("later", s.after(time.Minute))
	if got := slices.Collect(s.a.inputs.unreachable.Values()); len(got) != 0 {
		t.Errorf("unreachable with disabled speakers: %v, want none", got)
	}
}

// TestAnnouncedOnce checks that a new Service causes a single write, once it is announced.
func TestAnnouncedOnce(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.want("no endpoints", s.after(0))
	s.want("still none", s.after(announce.Debounce-time.Millisecond))
	if s.again != time.Millisecond {
		t.Errorf("requeued after %v", s.again)
	}
	s.endpoint()
	s.want("nobody has it yet", s.after(time.Second))
	s.answers("a")
	s.want("a has it", s.after(time.Second), fromA, "nodeAssigned")
	s.want("nothing happens", s.after(time.Hour))

	s.objs.EndpointSlices = nil
	s.objs.L2Statuses = nil
	s.want("no endpoints any more", s.after(0))
	s.want("for a while", s.after(announce.Debounce),
		"False NoEndpoints: the Service has no serving endpoints", "announceFailed")
}

// TestTakeOver checks that a takeover is recorded immediately, even while the old owner's report still exists. The
// reports of a dead node are deleted after a delay.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b", "c")
	s.endpoint()
	s.answers("a")
	s.want("start", s.after(0), fromA, "nodeAssigned")

	s.reports("b", "a")
	s.want("b misses a, which may have restarted", s.after(time.Second))
	s.reports("b")
	s.want("it has", s.after(time.Second))

	s.reports("b", "a")
	s.now = s.now.Add(time.Second)
	s.answers("b")
	s.want("a is dead, and b has taken over", s.after(0), fromB, "nodeAssigned")
	s.reports("c", "a")
	s.want("c says the same", s.after(announce.Debounce), "delete l2-a")
	s.want("nothing happens", s.after(time.Hour))

	s.reports("b")
	s.reports("c")
	s.answers("a")
	s.want("a is back, and takes it by a switchover", s.after(0), fromA, "nodeAssigned")
}

// TestPartition: two nodes answer for the same address, because they cannot reach each other. Both are named, and
// nothing is deleted.
func TestPartition(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("start", s.after(0), fromA, "nodeAssigned")
	s.now = s.now.Add(time.Second)
	s.answers("b")
	s.reports("b", "a")
	s.want("b has cut in first", s.after(0), fromB, "nodeAssigned")
	s.reports("a", "b")
	s.want("a says the same", s.after(time.Second))
	s.want("it lasts", s.after(announce.Debounce),
		`True Announcing: announcing from nodes "a" and "b" with protocol "layer2": `+
			`their speakers cannot reach each other: `+
			"open the memberlist port (TCP and UDP) between the nodes; "+
			"if it is open, check that both speakers have the same key", "nodeAssigned")
	s.reports("a")
	s.reports("b")
	s.want("they have met again", s.after(time.Second), fromB, "nodeAssigned")
}

// TestOneWayLoss: b receives nothing from a, which is alive and receives from b. What a reports is deleted once; when a
// reports it again, it counts.
func TestOneWayLoss(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.answers("b")
	s.reports("b", "a")
	s.want("a seems to be dead", s.after(0), fromB, "nodeAssigned")
	s.want("for a while", s.after(announce.Debounce), "delete l2-a")
	s.now = s.now.Add(time.Second)
	s.answers("a")
	s.want("it lives", s.after(0))
	s.want("it lasts", s.after(announce.Debounce),
		`True Announcing: announcing from nodes "a" and "b" with protocol "layer2": `+
			`their speakers cannot reach each other: `+
			"open the memberlist port (TCP and UDP) between the nodes; "+
			"if it is open, check that both speakers have the same key", "nodeAssigned")
	s.want("nothing happens", s.after(time.Hour))
}

// TestSpeakerReplaced: a report outlives the Pod of its speaker, but it counts only while there is one.
func TestSpeakerReplaced(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("start", s.after(0), fromA, "nodeAssigned")
	onlyB := s.objs.ConfigurationStates[1:]
	s.objs.ConfigurationStates = onlyB
	s.want("the Pod is gone", s.after(time.Second))
	s.reports("a")
	s.want("the next one is there", s.after(time.Second))
	s.objs.ConfigurationStates = onlyB
	s.want("it is gone for good", s.after(time.Second))
	s.want("for a while", s.after(announce.Debounce),
		`False NoCandidate: no node answers for 192.0.2.1; the last owner was node "a"; `+
			`no speaker on node "a" is reachable; node "b" is eligible to answer for 192.0.2.1, which has no owner yet`,
		"announceFailed")
	s.answers("b")
	s.want("b has taken over", s.after(0), "delete l2-a", fromB, "nodeAssigned")
}

// TestMessageUpdatesAreRateLimited checks that in a large cluster, only a few unannounced Services at a time get a new
// message. The limit does not delay a transition to Announced.
func TestMessageUpdatesAreRateLimited(t *testing.T) {
	t.Parallel()
	nodes := []string{"a"}
	for i := range 99 {
		nodes = append(nodes, fmt.Sprint("n", i))
	}
	s := newStage(t, nodes...)
	s.endpoint()
	s.after(0)
	s.after(announce.Debounce)
	web := s.objs.Services[0]
	for i := range 30 { // they have its condition, but no endpoints
		other := web.DeepCopy()
		other.Name = fmt.Sprint("other-", i)
		other.Status.LoadBalancer.Ingress[0].IP = fmt.Sprint("192.0.2.", 2+i)
		s.objs.Services = append(s.objs.Services, other)
	}
	s.decide(s.now)
	s.now = s.now.Add(announce.Debounce)
	writes, again := s.decide(s.now)
	if want := rewordingBurst / len(nodes); len(writes) != want || again == 0 {
		t.Errorf("%d writes, and the next reconcile after %v; want %d, and another reconcile", len(writes), again, want)
	}
	s.answers("a")
	s.want("announced", s.after(0), fromA, "nodeAssigned")
}

// answersFor has a node report that it answers for one IP of the Service.
func (s *announceFixture) answersFor(node, ip string) {
	s.answers(node)
	report := s.objs.L2Statuses[len(s.objs.L2Statuses)-1]
	report.Name += "-" + ip
	report.Status.Address = ip
}

// TestSeveralIPs: the owner of each IP is recorded, so that it survives a restart of all speakers. An IP without an
// owner makes the condition False, and is named first.
func TestSeveralIPs(t *testing.T) {
	t.Parallel()
	const second = "192.0.2.2"
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("one IP", s.after(0), fromA, "nodeAssigned")
	wantOwners := func(what string, want ...model.NodeName) {
		t.Helper()
		snap, _ := snapshot.Build(s.objs, s.a.opts.Options)
		var got []model.NodeName
		for _, g := range announce.Plan(&snap, "").Groups {
			got = append(got, g.Owner)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the recorded owners are %q, want %q", what, got, want)
		}
	}

	status := &s.objs.Services[0].Status
	status.LoadBalancer.Ingress = append(status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: second})
	status.Conditions = append(status.Conditions,
		metav1.Condition{Type: api.ConditionPrefixIP + second, Reason: string(reason.NeverAnnounced)})
	wantOwners("a second IP is assigned", "a", "")
	s.want("the second IP is not announced yet", s.after(0), "no condition")

	s.objs.L2Statuses = nil
	s.answersFor("a", "192.0.2.1")
	s.answersFor("b", second)
	s.want("both have an owner", s.after(time.Second), `True Announcing: `+
		`192.0.2.1: announcing from node "a" with protocol "layer2". `+
		`192.0.2.2: announcing from node "b" with protocol "layer2"`, "nodeAssigned")
	wantOwners("both have an owner", "a", "b")
	if tentative := snapshot.RecordOf(s.objs.Services[0]).Tentative; len(tentative) > 0 {
		t.Errorf("still tentative: %v", tentative)
	}

	s.objs.L2Statuses = s.objs.L2Statuses[:1]
	s.want("b has stopped answering", s.after(0))
	got := s.after(announce.Debounce)
	if len(got) != 2 || !strings.HasPrefix(got[0], "False NoCandidate: 192.0.2.2: no node answers") {
		t.Errorf("written: %q", got)
	}
	wantOwners("b has stopped answering", "a", "b")

	status = &s.objs.Services[0].Status
	status.LoadBalancer.Ingress = status.LoadBalancer.Ingress[1:]
	wantOwners("the first IP is removed", "b")
	s.objs.L2Statuses = nil
	s.answers("b")
	s.want("b reports the whole Service", s.after(time.Second), fromB, "nodeAssigned")
	if byIP := snapshot.RecordOf(s.objs.Services[0]).AnnouncerByIP; byIP != nil {
		t.Errorf("owners of single IPs are still recorded: %v", byIP)
	}
}

// loseKubelet sets the Ready condition of the i-th node to Unknown.
func (s *announceFixture) loseKubelet(i int) {
	s.objs.Nodes[i].Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
}

// The owner's report counts while another speaker is left to report its death, and no longer.
func TestAllNodesDown(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("start", s.after(0), fromA, "nodeAssigned")
	s.loseKubelet(0)
	s.want("only the owner's kubelet has stopped", s.after(0))
	s.want("for a while", s.after(time.Minute))
	s.loseKubelet(1)
	s.want("all nodes are down", s.after(0))
	s.want("for a while", s.after(announce.Debounce),
		`False NoSpeaker: no node answers for 192.0.2.1; the last owner was node "a"; `+
			`no speaker on node "a" is reachable; no speaker on node "b" is reachable`, "announceFailed")
	s.objs.Nodes[0].Status.Conditions = nil
	s.want("the owner is back", s.after(0), fromA, "nodeAssigned")
}

// A node outside the VIP's subnet is not eligible, even after the only node in that subnet has died.
func TestOnlyNodeInSubnetDies(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.reports("b", "a")
	s.objs.ConfigurationStates[0].Status.Subnets = []string{"192.0.2.0/24"}
	s.objs.ConfigurationStates[1].Status.Subnets = []string{"203.0.113.0/24"}
	s.after(0)
	s.want("a is dead", s.after(announce.Debounce),
		`False NoCandidate: no node answers for 192.0.2.1 yet; no speaker on node "a" is reachable; `+
			`node "b" has no interface in the subnet of 192.0.2.1`, "announceFailed")
}

// A speaker that has crashed cannot report the death of the others, even if its kubelet is alive.
func TestCrashedSpeakerIsNoWitness(t *testing.T) {
	t.Parallel()
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.reports("a", "b")
	s.want("the speaker of b has crashed", s.after(0), fromA, "nodeAssigned")
	s.want("for a while", s.after(time.Minute))
	s.loseKubelet(0)
	s.want("a is down", s.after(0))
	s.want("for a while", s.after(announce.Debounce),
		`False NoSpeaker: no node answers for 192.0.2.1; the last owner was node "a"; `+
			`no speaker on node "a" is reachable; no speaker on node "b" is reachable`,
		"announceFailed")
}
