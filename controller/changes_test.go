// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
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
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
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
		svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: h.anyIP()})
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
	h.objs.BGPSessions = replaced(h.objs.BGPSessions, session, !h.oneIn(10))
}

func (h *history) changeSpeaker() {
	h.reports(h.node)
	state := h.objs.ConfigurationStates[len(h.objs.ConfigurationStates)-1]
	switch h.IntN(8) {
	case 0:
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

// reconcile returns the writes of a reconciler, and a sorted description of all its effects.
func (h *history) reconcile(r *announcementReconciler) (writes []status.Write, effects []string) {
	writes, requeueAfter := r.decide(h.objs, h.now)
	effects = []string{fmt.Sprint(requeueAfter, r.health.unhealthyNodes(), r.health.unansweredServices())}
	for _, w := range writes {
		effects = append(effects, fmt.Sprint(w.Object.GetName(), w.Delete, string(w.Patch), w.Events))
	}
	for _, e := range r.health.takeEvents() {
		effects = append(effects, fmt.Sprint(e.about.GetName(), e.Event))
	}
	effects = append(effects, fmt.Sprint(r.health.owners), fmt.Sprint(r.unreachable))
	slices.Sort(effects)
	return writes, effects
}

// TestPlanningChangesEqualsFullPlan checks after each random change that planning only the scope has the same effects
// as planning all Services.
func TestPlanningChangesEqualsFullPlan(t *testing.T) {
	t.Parallel()
	seeds := uint64(90)
	if testing.Short() {
		seeds = 9
	}
	steps, shortcuts := 0, 0
	for seed := range seeds {
		h := newHistory(t, seed)
		full := announcementReconciler{opts: h.a.opts, rewordings: newRewordingBudget()}
		for step := range 150 {
			h.change()
			full.changes = changeTracker{}
			_, want := h.reconcile(&full)
			due := h.a.changes.fullPlanDue
			writes, got := h.reconcile(&h.a)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("seed %d, step %d (-full plan +shortcut):\n%s", seed, step, diff)
			}
			steps++
			if due.Equal(h.a.changes.fullPlanDue) {
				shortcuts++
			}
			h.apply(writes)
		}
	}
	if shortcuts < steps/2 {
		t.Errorf("only %d of %d reconciles took the shortcut", shortcuts, steps)
	}
}

func TestScopeOfRoutineChanges(t *testing.T) {
	t.Parallel()
	h := newHistory(t, 2)
	h.name, h.node, h.keep = "other", "a", true
	next := func() scope { return h.a.changes.next(h.objs, h.a.opts.Options, h.now) }
	if !next().all {
		t.Error("the first reconcile does not plan all Services")
	}
	h.changeEndpoints()
	counted := pool("main")
	counted.Status.AssignedIPv4 = 1
	h.objs.Pools = replaced(h.objs.Pools, counted, true)
	if got := next(); got.all || len(got.services) != 1 {
		t.Errorf("after a change of one Service's endpoints, and of a pool's counters, the scope is %v", got)
	}
	h.now = h.now.Add(fullPlanInterval)
	if !next().all {
		t.Error("the resync does not plan all Services")
	}
}
