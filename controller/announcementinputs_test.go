// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// replaced returns a list in which the object of that name is replaced by obj, or removed.
func replaced[T snapshot.Object](list []T, obj T, keep bool) []T {
	list = slices.DeleteFunc(slices.Clone(list), func(x T) bool { return x.GetName() == obj.GetName() })
	if keep {
		list = append(list, obj)
	}
	return list
}

// history changes a cluster of three nodes and eight Services, which often share IPs, one object at a time.
type history struct {
	*announceFixture
	*rand.Rand
	// name and node are the Service and the node of the next change, and keep is false if it is a deletion.
	name, node string
	keep       bool
}

// newHistory returns a cluster in L2 mode, in BGP mode, or in both, depending on the seed.
func newHistory(t *testing.T, seed uint64) *history {
	h := &history{announceFixture: newStage(t, "a", "b", "c"), Rand: rand.New(rand.NewPCG(seed, 0))}
	meta := metav1.ObjectMeta{Namespace: ns, Name: "tor"}
	if seed%3 != 0 {
		h.objs.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: meta}}
		spec := v1beta1.BGPPeerSpec{MyASN: 64512, PeerASN: 64600, PeerAddress: "198.51.100.1"}
		h.objs.Peers = []*v1beta2.BGPPeer{{ObjectMeta: meta, Spec: spec}}
	}
	if seed%3 == 1 {
		h.objs.L2Advertisements = nil
	}
	return h
}

func (h *history) oneIn(n int) bool { return h.IntN(n) == 0 }

func (h *history) anyIP() string { return fmt.Sprint("192.0.2.", 1+h.IntN(7)) }

func (h *history) change() {
	h.name = fmt.Sprint("s", h.IntN(8))
	h.node = string(rune('a' + h.IntN(3)))
	h.keep = !h.oneIn(5)
	h.now = h.now.Add(time.Duration(h.IntN(3000)) * time.Millisecond)
	switch n := h.IntN(50); {
	case n < 12:
		h.changeService()
	case n < 24:
		h.changeEndpoints()
	case n < 34:
		h.changeL2Status()
	case n < 40:
		h.changeSession()
	case n < 42:
		h.changeSpeaker()
	case n == 42:
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.node}}
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: h.anyIP()}}[:h.IntN(2)]
		h.objs.Nodes = replaced(h.objs.Nodes, node, h.keep)
	case n == 43:
		h.objs.Pools = replaced(h.objs.Pools, pool("main"), h.keep)
	}
}

func (h *history) changeService() {
	svc := service(h.name, "main")
	svc.CreationTimestamp = metav1.Unix(h.Int64N(3), 0)
	svc.Status.LoadBalancer.Ingress = nil
	for range h.IntN(3) {
		ingress := corev1.LoadBalancerIngress{IP: h.anyIP()}
		svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, ingress)
	}
	if !h.oneIn(3) {
		svc.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	if h.oneIn(2) {
		svc.Annotations[api.AnnotationAllowSharedIP] = "key"
		svc.Annotations[api.AnnotationDifferentPods] = "true"
	}
	h.objs.Services = replaced(h.objs.Services, svc, h.keep)
}

func (h *history) changeEndpoints() {
	labels := map[string]string{discoveryv1.LabelServiceName: h.name}
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("slice", h.IntN(16)), Labels: labels},
		AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: new(h.node)}},
	}
	h.objs.EndpointSlices = replaced(h.objs.EndpointSlices, slice, h.keep)
}

func (h *history) changeL2Status() {
	report := &v1beta1.ServiceL2Status{
		ObjectMeta: metav1.ObjectMeta{
			Name:              h.name + h.node,
			Labels:            map[string]string{api.LabelNode: h.node},
			CreationTimestamp: metav1.NewTime(h.now),
		},
		Status: v1beta1.ServiceL2StatusStatus{
			Node:             h.node,
			ServiceName:      h.name,
			ServiceNamespace: "shop",
			Interfaces:       []v1beta1.InterfaceInfo{{Name: "eth0"}},
		},
	}
	h.objs.L2Statuses = replaced(h.objs.L2Statuses, report, h.oneIn(2))
}

func (h *history) changeSession() {
	session := &v1alpha1.BGPSession{
		ObjectMeta: metav1.ObjectMeta{Name: h.node, Labels: map[string]string{api.LabelNode: h.node}},
		Status:     v1alpha1.BGPSessionStatus{Node: h.node, Peer: "tor", State: v1alpha1.SessionEstablished},
	}
	if h.oneIn(2) {
		session.Status.Waiting = []string{"shop/" + h.name}
	}
	if h.oneIn(10) {
		session.Status.UnsentFamilies = []string{model.IPv4.String()}
	}
	h.objs.BGPSessions = replaced(h.objs.BGPSessions, session, !h.oneIn(10))
}

func (h *history) changeSpeaker() {
	h.reports(h.node)
	state := h.objs.ConfigurationStates[len(h.objs.ConfigurationStates)-1]
	switch h.IntN(8) {
	case 0, 4:
		state.Status.Unreachable = []string{"a"}
	case 1:
		state.Status.Hung = []string{"b"}
	case 2, 3:
		state.Status.Health = &v1beta1.HealthStatus{}
		for i := range 7 {
			port := v1beta1.UnansweredPort{Service: "shop/" + h.name, Target: fmt.Sprintf("192.0.2.%d:80", 1+i)}
			state.Status.Health.Unanswered = append(state.Status.Health.Unanswered, port)
		}
	}
	h.objs.ConfigurationStates = replaced(h.objs.ConfigurationStates, state, h.keep)
}

// apply applies the writes, but loses some.
func (h *history) apply(writes []status.Write) {
	for _, w := range writes {
		if h.oneIn(4) {
			continue
		}
		switch obj := w.Object.(type) {
		case *v1beta1.ServiceL2Status:
			h.objs.L2Statuses = replaced(h.objs.L2Statuses, obj, false)
		case *v1alpha1.BGPSession:
			h.objs.BGPSessions = replaced(h.objs.BGPSessions, obj, false)
		default:
			h.objs.Services = replaced(h.objs.Services, patchedService(h.t, w), true)
		}
	}
}

// effectsOf returns a description of all that a reconciler has decided.
func effectsOf(r *announcementReconciler, decided *announcementWrites) []string {
	unhealthy := r.health.unhealthyNodes()
	slices.SortFunc(unhealthy, func(a, b telemetry.UnhealthyNode) int { return strings.Compare(a.Node, b.Node) })
	effects := []string{fmt.Sprint(decided.requeueAfter, unhealthy, r.health.unansweredServices())}
	for _, w := range decided.writes {
		effects = append(effects, fmt.Sprint(w.Object.GetName(), w.Delete, string(w.Patch), w.Events))
	}
	for _, e := range r.health.takeEvents() {
		effects = append(effects, fmt.Sprint(e.about.GetName(), e.Event))
	}
	return append(effects, fmt.Sprint(r.health.owners), fmt.Sprint(slices.Collect(r.inputs.unreachable.Values())))
}

// TestAnnouncementsEqualFreshStart checks after random changes that a reconciler which follows them has the same
// effects as one which builds its inputs from nothing, and evaluates all Services.
func TestAnnouncementsEqualFreshStart(t *testing.T) {
	t.Parallel()
	seeds := uint64(30)
	if testing.Short() {
		seeds = 9
	}
	for seed := range seeds {
		h := newHistory(t, seed)
		fresh := announcementReconciler{opts: h.a.opts, rewordings: newRewordingBudget()}
		var tables snapshot.Tables
		for step := range 150 {
			h.change()
			var objs snapshot.Objects
			objs, tables = splitTables(h.objs, tables)
			if h.oneIn(4) {
				continue // the reconcilers skip this version
			}
			inFull, differences := fresh.decideAfresh(objs, tables, h.now)
			if len(differences) > 0 {
				t.Fatalf("seed %d, step %d: the full plan differs in %q", seed, step, differences)
			}
			decided := h.a.decide(objs, tables, h.now)
			if diff := cmp.Diff(effectsOf(&fresh, inFull), effectsOf(&h.a, decided)); diff != "" {
				t.Fatalf("seed %d, step %d (-afresh +following):\n%s", seed, step, diff)
			}
			h.apply(decided.writes)
		}
	}
}

// A full plan makes up for a change that was overlooked, and names it.
func TestFullPlanCorrectsAnnouncements(t *testing.T) {
	t.Parallel()
	s := ownedByA(t)
	s.answers("b")
	objs, tables := s.cached()
	s.a.inputs.reports.updateL2(tables.L2Statuses, serviceSet{}) // nobody learns which Service has changed
	if decided := s.a.decide(objs, tables, s.now); len(decided.writes) > 0 {
		t.Fatalf("the report was not overlooked: %v", decided.writes)
	}

	decided, differences := s.a.decideAfresh(objs, tables, s.now)
	if diff := cmp.Diff([]string{"the conditions of shop/web"}, differences); diff != "" {
		t.Errorf("differences (-want +got):\n%s", diff)
	}
	if len(decided.writes) != 1 {
		t.Errorf("the full plan has %d writes, want 1", len(decided.writes))
	}
	s.want("the write is lost, and sent again", s.after(0), fromB, api.EventNodeAssigned)
}

// While a node holds back the route of one Service, routers send the traffic of those that share its IP elsewhere.
func TestWaitingRouteConcernsSharers(t *testing.T) {
	t.Parallel()
	h := newHistory(t, 1)
	for name, ip := range map[string]string{"s0": "192.0.2.6", "s1": "192.0.2.6", "s2": "192.0.2.7"} {
		svc := service(name, "main")
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}}
		h.objs.Services = replaced(h.objs.Services, svc, true)
	}
	var inputs announcementInputs
	var tables snapshot.Tables
	reportWaiting := func(services ...string) serviceSet {
		session := &v1alpha1.BGPSession{
			ObjectMeta: metav1.ObjectMeta{Name: "a", Labels: map[string]string{api.LabelNode: "a"}},
			Status:     v1alpha1.BGPSessionStatus{Node: "a", Peer: "tor", State: v1alpha1.SessionEstablished},
		}
		session.Status.Waiting = services
		h.objs.BGPSessions = replaced(h.objs.BGPSessions, session, true)
		var objs snapshot.Objects
		objs, tables = splitTables(h.objs, tables)
		return inputs.update(objs, tables, h.a.opts.Options, newDebouncer(nil, h.now))
	}
	reportWaiting()
	want := serviceSet{{Namespace: "shop", Name: "s0"}: true, {Namespace: "shop", Name: "s1"}: true}
	if diff := cmp.Diff(want, reportWaiting("shop/s0")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
