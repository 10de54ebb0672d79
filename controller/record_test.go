// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// recordCluster has two nodes and two Services, "old" and "young". The tests below run two reconcilers
// on it, to see what their decisions depend on.
type recordCluster struct {
	t    *testing.T
	objs snapshot.Objects
}

const (
	oldService = iota
	youngService
)

// newRecordCluster returns a cluster in which both Services have got 192.0.2.0, which they share.
func newRecordCluster(t *testing.T) *recordCluster {
	t.Helper()
	c := &recordCluster{t: t}
	main := &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "main"}}
	main.Spec.Addresses = []string{"192.0.2.0/24"}
	c.objs.Pools = []*v1beta1.IPAddressPool{main}
	c.objs.L2Advertisements = []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "all"}}}
	for _, node := range []string{"a", "b"} {
		c.objs.Nodes = append(c.objs.Nodes, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}})
		c.objs.ConfigurationStates = append(c.objs.ConfigurationStates, &v1beta1.ConfigurationState{
			ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{api.LabelNodeName: node}},
		})
	}
	for i, name := range []string{"old", "young"} {
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}}
		svc.CreationTimestamp = metav1.Unix(int64(1+i), 0)
		svc.Annotations = map[string]string{api.AnnotationAllowSharedIP: "k"}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		svc.Spec.ClusterIP = "10.96.0.1"
		svc.Spec.Ports = []corev1.ServicePort{{Port: int32(80 + i)}}
		c.objs.Services = append(c.objs.Services, svc)
		c.objs.EndpointSlices = append(c.objs.EndpointSlices, &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "shop", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name},
			},
			AddressType: discoveryv1.AddressTypeIPv4,
			Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: new("a")}},
		})
	}
	c.reconcile()
	return c
}

// reconcile runs both reconcilers for long enough that everything is written.
func (c *recordCluster) reconcile() {
	c.t.Helper()
	now := time.Unix(1_800_000_000, 0)
	a := announcementReconciler{
		opts:       Options{Options: snapshot.Options{Namespace: ns}},
		rewordings: newRewordingBudget(),
	}
	for range 3 {
		snap, problems := snapshot.Build(c.objs, a.opts.Options)
		c.apply(status.Controller(c.objs, ipam.Plan(snap), problems, status.ControllerOptions{Namespace: ns, Now: now}))
		objs, tables := splitTables(c.objs, snapshot.Tables{})
		c.apply(a.decide(objs, tables, now).writes)
		now = now.Add(announce.Debounce)
	}
}

// apply carries out the writes to Services.
func (c *recordCluster) apply(writes []status.Write) {
	c.t.Helper()
	for _, w := range writes {
		if svc, ok := w.Object.(*corev1.Service); ok {
			c.objs.Services[slices.Index(c.objs.Services, svc)] = patchedService(c.t, w)
		}
	}
}

// patchedService returns the Service of a write after its patch.
func patchedService(t *testing.T, w status.Write) *corev1.Service {
	t.Helper()
	before, err := json.Marshal(w.Object)
	if err != nil {
		t.Fatal(err)
	}
	after, err := applyPatch(before, w)
	if err != nil {
		t.Fatal(err)
	}
	next := &corev1.Service{}
	if err := json.Unmarshal(after, next); err != nil {
		t.Fatal(err)
	}
	return next
}

func applyPatch(service []byte, w status.Write) ([]byte, error) {
	if w.PatchType != types.JSONPatchType {
		return strategicpatch.StrategicMergePatch(service, w.Patch, &corev1.Service{})
	}
	p, err := jsonpatch.DecodePatch(w.Patch)
	if err != nil {
		return nil, err
	}
	return p.Apply(service)
}

// report replaces the speakers' reports by one for each Service.
func (c *recordCluster) report(r v1beta1.ServiceL2StatusStatus) {
	c.objs.L2Statuses = nil
	for _, svc := range c.objs.Services {
		r.ServiceNamespace = svc.Namespace
		r.ServiceName = svc.Name
		report := &v1beta1.ServiceL2Status{ObjectMeta: metav1.ObjectMeta{Name: svc.Name}, Status: r}
		c.objs.L2Statuses = append(c.objs.L2Statuses, report)
	}
}

// announceFrom has a node announce both Services, and lets the controller record that.
func (c *recordCluster) announceFrom(node string) {
	c.t.Helper()
	c.report(v1beta1.ServiceL2StatusStatus{Node: node, Interfaces: []v1beta1.InterfaceInfo{{Name: "eth0"}}})
	c.reconcile()
}

// controlPlaneUsesIP has a speaker report that the IP of the Services is the control-plane VIP.
func (c *recordCluster) controlPlaneUsesIP() {
	state := &v1beta1.ConfigurationState{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "control-plane"}}
	state.Status.ControlPlane = &v1beta1.ControlPlaneStatus{Addresses: []string{"192.0.2.0"}}
	c.objs.ConfigurationStates = append(c.objs.ConfigurationStates, state)
}

// replaceMessages replaces every message that is meant for people.
func (c *recordCluster) replaceMessages(text string) {
	for _, svc := range c.objs.Services {
		for i := range svc.Status.Conditions {
			svc.Status.Conditions[i].Message = text
		}
	}
	for _, r := range c.objs.L2Statuses {
		r.Status.Message = text
	}
}

// inputs returns the Services as all planners see them, the speakers' included.
func (c *recordCluster) inputs() []model.Service {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: ns})
	return snap.Services
}

// results returns the IPs of each Service, followed by "@" and its last owner.
func (c *recordCluster) results() string {
	var out []string
	for _, s := range c.inputs() {
		out = append(out, fmt.Sprintf("%s@%s", s.Assigned[0], s.Owner))
	}
	return fmt.Sprint(out)
}

// state returns all that the controller has written on the Services, except messages for people.
func (c *recordCluster) state() []string {
	var out []string
	for _, svc := range c.objs.Services {
		out = append(out, fmt.Sprintf("%s %+v %s", svc.Name, snapshot.RecordOf(svc), status.Overwritten(svc)))
		for _, cond := range svc.Status.Conditions {
			out = append(out, fmt.Sprintf("%s %s=%s %s", svc.Name, cond.Type, cond.Status, cond.Reason))
		}
	}
	slices.Sort(out) // the order of conditions has no meaning
	return out
}

// stateCase is a situation in which the right decision depends on what the controller has recorded.
type stateCase struct {
	arrange func(c *recordCluster)
	want    string // recordCluster.results
}

func stateCases() map[string]stateCase {
	conflictAt := func(node string, conflicting ...string) v1beta1.ServiceL2StatusStatus {
		return v1beta1.ServiceL2StatusStatus{
			Node: node, Reason: string(reason.AddressConflict), Message: "text", ConflictingNodes: conflicting,
		}
	}
	return map[string]stateCase{
		"the Service that has changed loses a shared IP": {
			want: "[192.0.2.1@ 192.0.2.0@]",
			arrange: func(c *recordCluster) {
				c.objs.Services[oldService].Spec.Ports[0].Port = 81
			},
		},
		"both have changed, and the older one keeps the IP": {
			want: "[192.0.2.0@ 192.0.2.1@]",
			arrange: func(c *recordCluster) {
				c.objs.Services[oldService].Spec.Ports[0].Port = 81
				c.objs.Services[youngService].Spec.Ports = []corev1.ServicePort{{Port: 81}, {Port: 82}}
			},
		},
		"Herald's assignment wins over another controller's": {
			want: "[192.0.2.1@ 192.0.2.0@]",
			arrange: func(c *recordCluster) {
				c.objs.Services[oldService].Annotations[api.AnnotationAllowSharedIP] = ""
				c.reconcile()
				c.objs.Services[oldService].Status.LoadBalancer.Ingress[0].IP = "192.0.2.0"
			},
		},
		"an IP that was never announced is replaced": {
			want: "[192.0.2.1@ 192.0.2.1@]",
			arrange: func(c *recordCluster) {
				c.controlPlaneUsesIP()
			},
		},
		"an IP that was announced stays": {want: "[192.0.2.0@a 192.0.2.0@a]", arrange: func(c *recordCluster) {
			c.announceFrom("a")
			c.controlPlaneUsesIP()
		}},
		"an IP stays although another host uses it": {
			want: "[192.0.2.0@ 192.0.2.0@]",
			arrange: func(c *recordCluster) {
				report := conflictAt("a")
				report.Conflicts = []v1beta1.AddressConflict{{Address: "192.0.2.0", MAC: "02:00:00:00:00:99"}}
				c.report(report)
			},
		},
		"the owner is remembered while no speaker runs": {
			want: "[192.0.2.0@b 192.0.2.0@b]",
			arrange: func(c *recordCluster) {
				c.announceFrom("b")
				c.objs.L2Statuses = nil
				c.objs.ConfigurationStates = nil
			},
		},
		"a backup has found the owner on the network": {
			want: "[192.0.2.0@b 192.0.2.0@b]",
			arrange: func(c *recordCluster) {
				c.announceFrom("b")
				c.report(conflictAt("a", "b"))
			},
		},
		"a backup has found another host": {want: "[192.0.2.0@ 192.0.2.0@]", arrange: func(c *recordCluster) {
			c.announceFrom("b")
			c.report(conflictAt("a"))
		}},
	}
}

// TestMessagesDoNotAffectDecisions checks that human-readable messages affect neither the planners' input nor the state
// that the controller writes.
func TestMessagesDoNotAffectDecisions(t *testing.T) {
	t.Parallel()
	const misleading = `announcing from node "a" with protocol "layer2"; node "b" of this cluster; ` +
		`the last owner was node "a", ports TCP/80 TCP/81, 192.0.2.0, 192.0.2.1`
	for name, tt := range stateCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, nonsense := range []string{"", "colourless green ideas sleep furiously", misleading} {
				plain := newRecordCluster(t)
				tt.arrange(plain)
				garbled := newRecordCluster(t)
				tt.arrange(garbled)
				garbled.replaceMessages(nonsense)
				if diff := cmp.Diff(plain.inputs(), garbled.inputs(),
					cmpopts.EquateComparable(netip.Addr{})); diff != "" {
					t.Errorf("with the message %q, the planners' input differs (-want +got):\n%s", nonsense, diff)
				}
				plain.reconcile()
				garbled.reconcile()
				if diff := cmp.Diff(plain.state(), garbled.state()); diff != "" {
					t.Errorf("with the message %q, the state differs (-want +got):\n%s", nonsense, diff)
				}
				if got := garbled.results(); got != tt.want {
					t.Errorf("with the message %q, the Services have %s, want %s", nonsense, got, tt.want)
				}
			}
		})
	}
}

// TestMissingRecordRevokesNoIP: without a record, as after an upgrade, Services keep their IP even if the control plane
// uses it, nobody is blamed for it, and the controller writes a new record.
func TestMissingRecordRevokesNoIP(t *testing.T) {
	t.Parallel()
	c := newRecordCluster(t)
	c.controlPlaneUsesIP()
	for _, svc := range c.objs.Services {
		allocated := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated)
		svc.Status.Conditions = []metav1.Condition{*allocated}
		if blame := status.Overwritten(svc); blame != "" {
			t.Errorf("Service %s: %s", svc.Name, blame)
		}
	}
	c.reconcile()
	const want = "[192.0.2.0@ 192.0.2.0@]"
	if got := c.results(); got != want {
		t.Errorf("the Services have %s, want %s", got, want)
	}
	for _, svc := range c.objs.Services {
		if r := snapshot.RecordOf(svc); len(r.IPs) != 1 || r.SharingDigest == "" || len(r.Tentative) > 0 {
			t.Errorf("Service %s has the record %+v", svc.Name, r)
		}
	}
}
