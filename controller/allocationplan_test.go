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
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// describeWrites returns all that the Writer sends or records for each write.
func describeWrites(writes []status.Write) (lines []string) {
	for i := range writes {
		w := &writes[i]
		line := fmt.Sprintf("%T %s: %s %v %q %v", w.Object, snapshot.NameOf(w.Object), w.Patch, w.Addresses, w.Drift, w.Events)
		if w.Fallback != nil {
			line += " or " + string(w.Fallback.Patch)
		}
		lines = append(lines, line)
	}
	return lines
}

// hostedCluster is edited at random in the ways that TestModel omits: it has nodes with IPs in the pool, ClusterIPs and
// external IPs in the pool, another load balancer, and announcements.
type hostedCluster struct {
	*rand.Rand
	objs    snapshot.Objects
	now     time.Time
	version int
}

func newHostedCluster(seed uint64) *hostedCluster {
	c := &hostedCluster{Rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1_800_000_000, 0)}
	c.objs.Pools = []*v1beta1.IPAddressPool{pool("main")}
	c.objs.Namespaces = []*corev1.Namespace{{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}}
	own, _ := status.ControllerState(nil, nil, nil, status.ControllerOptions{Namespace: ns})
	state := own.Object.(*v1beta1.ConfigurationState)
	state.Status.Result = v1beta1.ConfigurationValid
	state.Status.Conditions = []metav1.Condition{
		{Type: api.ConditionPoolReconcilerValid, Status: metav1.ConditionTrue, Reason: api.ReasonReconciled},
	}
	c.objs.ConfigurationStates = []*v1beta1.ConfigurationState{state}
	return c
}

func (c *hostedCluster) ip() string { return fmt.Sprint("192.0.2.", c.IntN(12)) }

// withObject returns a copy of a list with obj in the place of the object with its name. If keep is false, it has neither.
func withObject[T snapshot.Object](list []T, obj T, keep bool) []T {
	list = slices.DeleteFunc(slices.Clone(list), func(old T) bool { return old.GetName() == obj.GetName() })
	if keep {
		list = append(list, obj)
	}
	slices.SortFunc(list, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
	return list
}

func (c *hostedCluster) edit() {
	c.version++
	node := fmt.Sprint("node", c.IntN(2))
	switch n := c.IntN(20); {
	case n < 1:
		edited := c.objs.Pools[0].DeepCopy()
		edited.Spec.Addresses = [][]string{{"192.0.2.0/28"}, {"192.0.2.0/29", "192.0.2.9/32"}}[c.IntN(2)]
		c.objs.Pools = []*v1beta1.IPAddressPool{edited}
	case n < 3:
		obj := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}}
		kind := []corev1.NodeAddressType{corev1.NodeInternalIP, corev1.NodeExternalIP}[c.IntN(2)]
		obj.Status.Addresses = []corev1.NodeAddress{{Type: kind, Address: []string{"192.0.2.9", c.ip()}[c.IntN(2)]}}
		obj.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		c.objs.Nodes = withObject(c.objs.Nodes, obj, c.IntN(3) > 0)
	case n < 5:
		state := &v1beta1.ConfigurationState{
			ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{api.LabelNodeName: node}},
			Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}, NodeIPs: []string{"192.0.2.9", c.ip()}},
		}
		c.objs.ConfigurationStates = withObject(c.objs.ConfigurationStates, state, c.IntN(3) > 0)
	case n < 11 || len(c.objs.Services) == 0:
		svc := service(fmt.Sprint("web", c.IntN(12)), "")
		svc.UID = types.UID(fmt.Sprint(c.version))
		svc.CreationTimestamp = metav1.NewTime(c.now)
		c.objs.Services = withObject(c.objs.Services, svc, c.IntN(5) > 0)
	default:
		svc := c.objs.Services[c.IntN(len(c.objs.Services))].DeepCopy()
		svc.ResourceVersion = fmt.Sprint(c.version)
		c.editService(svc)
		c.objs.Services = withObject(c.objs.Services, svc, true)
	}
}

func (c *hostedCluster) editService(svc *corev1.Service) {
	switch c.IntN(10) {
	case 0:
		svc.Spec.Type = corev1.ServiceTypeClusterIP
		svc.Status.LoadBalancer.Ingress = nil
	case 1:
		svc.Spec.ClusterIPs = []string{c.ip()}
	case 2:
		svc.Spec.ExternalIPs = []string{c.ip()}
	case 3:
		svc.Spec.LoadBalancerClass = new("other")
	case 4:
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: c.ip()}}
	case 5:
		delete(svc.Annotations, api.AnnotationAllocatedFromPool)
	case 6:
		svc.Spec.LoadBalancerIP = c.ip()
	default:
		announced := metav1.Condition{Type: api.ConditionAnnounced, Message: svc.ResourceVersion}
		meta.SetStatusCondition(&svc.Status.Conditions, announced)
	}
}

// advance makes up to two edits, and lets time pass.
func (c *hostedCluster) advance() {
	for range c.IntN(3) {
		c.edit()
	}
	c.now = c.now.Add(5 * time.Second)
}

// TestPlannerEqualsFullPlan compares the writes of each reconcile with those of a plan of the whole cluster. Some
// writes are lost, some versions are never read, and the caches are relisted.
func TestPlannerEqualsFullPlan(t *testing.T) {
	t.Parallel()
	opts := snapshot.Options{Namespace: ns}
	var partial, skipped int
	for seed := range uint64(20) {
		c := newHostedCluster(seed)
		planner := NewPlanner(opts).planner
		remembering := memory.New(time.Minute, &memoStore{})
		var tables snapshot.Tables
		for step := range 100 {
			c.advance()
			if c.IntN(20) == 0 { // a relist that replaces every object
				tables = snapshot.Tables{}
				c.objs.Services = deepCopies(c.objs.Services)
			}
			in := allocationInput{now: c.now}
			in.objs, tables = splitTables(c.objs, tables)
			in.services = tables.Services
			in.memos = remembering.Track(in.services, c.now)
			got := planner.plan(in)

			snap, problems, accepted := snapshot.BuildAndAccept(c.objs, opts)
			snap.Remembered = remembering.Update(c.objs.Services, c.now)
			plan := ipam.Plan(snap)
			options := status.ControllerOptions{Namespace: ns, Now: c.now, Pools: snap.Pools, Accepted: accepted}
			want := status.Controller(c.objs, plan, problems, options)
			if diff := cmp.Diff(describeWrites(want), describeWrites(got.writes)); diff != "" {
				t.Fatalf("seed %d, step %d (-full +planner):\n%s", seed, step, diff)
			}
			if got == planner.done {
				skipped++
			} else if len(got.services) < len(snap.Services) {
				partial++
			}
			if c.IntN(5) > 0 {
				c.objs, _, _ = status.Preview(c.objs, plan, problems, options)
			}
		}
	}
	if partial < 100 || skipped < 10 {
		t.Errorf("only %d plans left out Services, and %d were skipped", partial, skipped)
	}
}

func deepCopies(services []*corev1.Service) (copies []*corev1.Service) {
	for _, svc := range services {
		copies = append(copies, svc.DeepCopy())
	}
	return copies
}

// If the bookkeeping has lost a Service, a request for /debug/plan shows it, and the next reconcile makes up for it.
func TestFullPlanCorrectsThePlanner(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{objs: snapshot.Objects{
		Pools:    []*v1beta1.IPAddressPool{pool("main")},
		Services: []*corev1.Service{service("web", "")},
	}}
	r := newController(f)
	check := func(step string, wantDifferences float64) {
		t.Helper()
		if page := planPage(r); !strings.Contains(page, string(reason.AddressAssigned)) {
			t.Errorf("%s: the page has no decision:\n%s", step, page)
		}
		f.take()
		if _, err := reconcileOnce(t, r); err != nil || !slices.Contains(f.written, "web") {
			t.Errorf("%s: wrote %v, error %v; want a write to the Service", step, f.written, err)
		}
		got := testutil.ToFloat64(r.metrics.Client.PlanDifferences.WithLabelValues("allocation"))
		if got != wantDifferences {
			t.Errorf("%s: %v differences, want %v", step, got, wantDifferences)
		}
	}
	if _, err := reconcileOnce(t, r); err != nil {
		t.Fatal(err)
	}
	check("intact", 0)
	r.planner.services = model.Services{}
	check("lost", 3) // the writes to the Service and to the pool, and the usage
	check("corrected", 3)
}
