// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

var (
	earlier = metav1.NewTime(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	now     = metav1.NewTime(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))
	node1   = status.Speaker{Node: "node1", Namespace: "herald", Owners: owners, DaemonSet: owners}
	owners  = []metav1.OwnerReference{{Kind: "Pod", Name: "p", UID: "pod-1"}}
)

func announcing(node model.NodeName) reason.Reason {
	return reason.New(reason.Announcing, "%s", announce.AnnouncingText(node, "layer2"))
}

func web(conditions ...metav1.Condition) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", Generation: 3},
		Status:     corev1.ServiceStatus{Conditions: conditions},
	}
}

func announced(st metav1.ConditionStatus, r reason.Reason) metav1.Condition {
	return metav1.Condition{
		Type: api.ConditionAnnounced, Status: st, Reason: string(r.Code), Message: r.Text,
		LastTransitionTime: earlier, ObservedGeneration: 3,
	}
}

// One of two IPs is announced, and another host has the other one.
func TestPartiallyAnnounced(t *testing.T) {
	t.Parallel()
	svc := web(
		metav1.Condition{Type: "ip.heraldlb.io/192.0.2.1", Reason: string(reason.NeverAnnounced)},
		metav1.Condition{Type: "ip.heraldlb.io/2001-db8--1", Reason: string(reason.NeverAnnounced)})
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "2001:db8::1"}}
	for taken, want := range map[string]string{
		"2001:db8::1": "[2001:db8::1]",
		"2001:db8::9": "[192.0.2.1 2001:db8::1]",
	} {
		w, _ := writeOutcome(svc, announce.Outcome{
			Reason: reason.New(reason.AddressConflict, "text"),
		}, now.Time, netip.MustParseAddr(taken))
		if got := fmt.Sprint(tentative(afterPatch(t, svc, w))); got != want {
			t.Errorf("%s is taken: the tentative IPs become %s, want %s", taken, got, want)
		}
	}
}

func TestAnnounced(t *testing.T) {
	t.Parallel()
	noEndpoints := reason.New(reason.NoEndpoints, "no endpoint serves")
	noAdvertisement := reason.New(reason.NoAdvertisement, "nothing covers pool %q", "a")
	tests := []struct {
		name string
		have []metav1.Condition
		why  reason.Reason
		// want is the status that is written; empty: no write.
		want       metav1.ConditionStatus
		transition metav1.Time
		event      string
	}{
		{"a new owner is told once", nil, announcing("node1"), "True", now, api.EventNodeAssigned},
		{"nothing changed", []metav1.Condition{announced("True", announcing("node1"))}, announcing("node1"), "", now,
			""},
		{"the owner changed, the status did not", []metav1.Condition{announced("True", announcing("node2"))},
			announcing("node1"), "True", earlier, api.EventNodeAssigned},
		{"a failure", nil, noAdvertisement, "False", now, api.EventAnnounceFailed},
		{"no endpoints yet is no failure", nil, noEndpoints, "False", now, ""},
		{"no endpoints any more is one", []metav1.Condition{announced("True", announcing("node1"))}, noEndpoints,
			"False", now, api.EventAnnounceFailed},
		{"no address yet: the other condition says it", nil, reason.New(reason.NoAddress, "none"), "", now, ""},
		{"the same failure in other words is no change", []metav1.Condition{announced("False", noAdvertisement)},
			reason.New(reason.NoAdvertisement, "nothing covers pool %q", "b"), "False", earlier, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			svc := web(tt.have...)
			w, ok := writeOutcome(svc, announce.Outcome{Reason: tt.why}, now.Time)
			if ok != (tt.want != "") {
				t.Fatalf("write %t: %+v", ok, w)
			}
			if !ok {
				return
			}
			want := announced(tt.want, tt.why)
			want.LastTransitionTime = tt.transition
			if diff := cmp.Diff([]metav1.Condition{want}, patched(t, w)); diff != "" {
				t.Errorf("conditions (-want +got):\n%s", diff)
			}
			event := ""
			if len(w.Events) > 0 {
				event = w.Events[0].Reason
			}
			if event != tt.event || len(w.Events) > 1 {
				t.Errorf("events %+v, want %q", w.Events, tt.event)
			}
		})
	}
}

// patched returns the conditions in a patch, with their times in UTC.
func patched(t *testing.T, w status.Write) []metav1.Condition {
	t.Helper()
	var p struct {
		Status struct{ Conditions []metav1.Condition }
	}
	if err := json.Unmarshal(w.Patch, &p); err != nil {
		t.Fatal(err)
	}
	for i := range p.Status.Conditions {
		c := &p.Status.Conditions[i]
		c.LastTransitionTime = metav1.NewTime(c.LastTransitionTime.UTC())
	}
	return p.Status.Conditions
}

func l2Status(name types.UID, node, service, owner string, interfaces ...string) *v1beta1.ServiceL2Status {
	s := &v1beta1.ServiceL2Status{
		ObjectMeta: metav1.ObjectMeta{
			Name: string(name), UID: name, Namespace: "herald",
			Labels: map[string]string{
				api.LabelNode: node, api.LabelServiceName: service, api.LabelServiceNamespace: "default",
			},
			OwnerReferences: []metav1.OwnerReference{{Kind: "Pod", Name: "p", UID: types.UID(owner)}},
		},
		Status: v1beta1.ServiceL2StatusStatus{Node: node, ServiceName: service, ServiceNamespace: "default"},
	}
	for _, i := range interfaces {
		s.Status.Interfaces = append(s.Status.Interfaces, v1beta1.InterfaceInfo{Name: i})
	}
	return s
}

func checkCreatedL2Status(t *testing.T, w status.Write) {
	t.Helper()
	s := w.Object.(*v1beta1.ServiceL2Status)
	if s.GenerateName != "l2-" || len(s.OwnerReferences) != 1 || s.Labels[api.LabelNode] != "node1" {
		t.Errorf("created object: %+v", s.ObjectMeta)
	}
	if !w.Complete(s) || w.Complete(l2Status("a", "node1", "web", "pod-1")) {
		t.Error("Complete does not tell whether the status is there")
	}
}

func TestSpeakerL2Status(t *testing.T) {
	t.Parallel()
	type names struct{ Create, Delete []string }
	mislabeled := func(label string) []*v1beta1.ServiceL2Status {
		s := l2Status("a", "node1", "web", "pod-1", "eth0")
		s.Labels[label] = "other"
		return []*v1beta1.ServiceL2Status{s}
	}
	tests := []struct {
		name       string
		have       []*v1beta1.ServiceL2Status
		interfaces []string // of the report on default/web
		want       names
	}{
		{"first answer", nil, []string{"eth0"}, names{Create: []string{"web"}}},
		{"up to date", []*v1beta1.ServiceL2Status{l2Status("a", "node1", "web", "pod-1", "eth0")}, []string{"eth0"},
			names{}},
		{"another interface", []*v1beta1.ServiceL2Status{l2Status("a", "node1", "web", "pod-1", "eth0")},
			[]string{"eth0", "eth1"}, names{Create: []string{"web"}, Delete: []string{"a"}}},
		{"no longer the owner", []*v1beta1.ServiceL2Status{l2Status("a", "node1", "web", "pod-1", "eth0")}, nil,
			names{Delete: []string{"a"}}},
		{"left by an earlier Pod of this node", []*v1beta1.ServiceL2Status{
			l2Status("a", "node1", "web", "pod-0", "eth0"),
		}, []string{"eth0"},
			names{Create: []string{"web"}, Delete: []string{"a"}}},
		{"labeled with another name", mislabeled(api.LabelServiceName), []string{"eth0"},
			names{Create: []string{"web"}, Delete: []string{"a"}}},
		{"labeled with another namespace", mislabeled(api.LabelServiceNamespace), []string{"eth0"},
			names{Create: []string{"web"}, Delete: []string{"a"}}},
		{"one too many", []*v1beta1.ServiceL2Status{
			l2Status("b", "node1", "web", "pod-1", "eth0"), l2Status("a", "node1", "web", "pod-1", "eth0"),
		},
			[]string{"eth0"}, names{Delete: []string{"b"}}},
		{"one too many, in another order", []*v1beta1.ServiceL2Status{
			l2Status("a", "node1", "web", "pod-1", "eth0"), l2Status("b", "node1", "web", "pod-1", "eth0"),
		},
			[]string{"eth0"}, names{Delete: []string{"b"}}},
		{"of a Service that is gone", []*v1beta1.ServiceL2Status{l2Status("a", "node1", "old", "pod-1", "eth0")}, nil,
			names{Delete: []string{"a"}}},
		{"of another node", []*v1beta1.ServiceL2Status{l2Status("a", "node2", "web", "pod-1", "eth0")}, nil, names{}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var reports []v1beta1.ServiceL2StatusStatus
			if tt.interfaces != nil {
				reports = append(reports, l2Status("", "", "web", "", tt.interfaces...).Status)
			}
			writes := status.L2Statuses(node1, tt.have, reports)
			var got names
			for _, w := range writes {
				s := w.Object.(*v1beta1.ServiceL2Status)
				switch {
				case w.Create:
					got.Create = append(got.Create, s.Status.ServiceName)
					checkCreatedL2Status(t, w)
				case w.Delete:
					got.Delete = append(got.Delete, s.Name)
				}
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestL2StatusWithEmptyList checks that a report is not recreated forever because the API server omits an empty list.
func TestL2StatusWithEmptyList(t *testing.T) {
	t.Parallel()
	stored := l2Status("a", "node1", "web", "pod-1")
	report := stored.Status
	report.Interfaces = []v1beta1.InterfaceInfo{}
	writes := status.L2Statuses(node1, []*v1beta1.ServiceL2Status{stored}, []v1beta1.ServiceL2StatusStatus{report})
	if len(writes) > 0 {
		t.Errorf("got %d writes, want none", len(writes))
	}
}

// TestSpeakerStateResult checks that an advertisement that names a missing object does not make a speaker Invalid.
func TestSpeakerStateResult(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		kind string
		code reason.Code
		want string
	}{
		{snapshot.KindL2Advertisement, reason.MissingTarget, "Valid"},
		{snapshot.KindBGPAdvertisement, reason.MissingTarget, "Valid"},
		{snapshot.KindBGPAdvertisement, reason.UnknownCommunity, "Invalid"},
		{snapshot.KindPeer, reason.UnknownReference, "Invalid"},
	} {
		t.Run(tc.kind+" "+string(tc.code), func(t *testing.T) {
			t.Parallel()
			problems := []snapshot.Problem{{Kind: tc.kind, Name: "x", Reason: reason.New(tc.code, "wrong")}}
			w, _ := status.SpeakerState(node1, nil, problems, v1beta1.ConfigurationStateStatus{}, true, now.Time)
			var got v1beta1.ConfigurationState
			if err := json.Unmarshal(w.Patch, &got); err != nil {
				t.Fatal(err)
			}
			if string(got.Status.Result) != tc.want {
				t.Errorf("result %s (%s), want %s", got.Status.Result, got.Status.ErrorSummary, tc.want)
			}
		})
	}
}

func TestUnusableSecretMakesSpeakerInvalid(t *testing.T) {
	t.Parallel()
	observed := v1beta1.ConfigurationStateStatus{SecretErrors: map[string]string{"tor": "it does not exist"}}
	w, _ := status.SpeakerState(node1, nil, nil, observed, true, now.Time)
	var got v1beta1.ConfigurationState
	if err := json.Unmarshal(w.Patch, &got); err != nil {
		t.Fatal(err)
	}
	const want = "Secret tor: it does not exist"
	if got.Status.Result != v1beta1.ConfigurationInvalid || got.Status.ErrorSummary != want {
		t.Errorf("result %s (%s), want Invalid (%s)", got.Status.Result, got.Status.ErrorSummary, want)
	}
}

// TestSpeakerState checks that a speaker reports which peers are unreachable, once, and only if it knows.
func TestSpeakerState(t *testing.T) {
	t.Parallel()
	var have []*v1beta1.ConfigurationState
	var written []string
	step := func(who status.Speaker, synced bool, unreachable, interfaces []string) {
		t.Helper()
		reported := v1beta1.ConfigurationStateStatus{Unreachable: unreachable, Interfaces: interfaces}
		w, ok := status.SpeakerState(who, have, nil, reported, synced, now.Time)
		if !ok {
			written = append(written, "-")
			return
		}
		if w.Delete {
			have = nil
			written = append(written, "delete")
			return
		}
		s := w.Object.DeepCopyObject().(*v1beta1.ConfigurationState)
		if err := json.Unmarshal(w.Patch, s); err != nil { // lists are replaced
			t.Fatal(err)
		}
		written = append(written, fmt.Sprint(s.Status.Unreachable, s.Status.Interfaces))
		have = []*v1beta1.ConfigurationState{s}
	}
	eth0 := []string{"eth0"}
	node2 := []string{"node2"}
	step(node1, false, node2, nil)
	step(node1, true, node2, eth0)
	step(node1, true, node2, eth0)
	step(node1, false, nil, eth0) // it was paused, and does not know
	step(node1, true, nil, eth0)
	another := node1
	another.Owners = []metav1.OwnerReference{{Kind: "Pod", Name: "p", UID: "pod-2"}}
	step(another, false, nil, eth0)
	step(another, false, nil, eth0)
	want := []string{"[] []", "[node2] [eth0]", "-", "-", "[] [eth0]", "delete", "[] [eth0]"}
	if diff := cmp.Diff(want, written); diff != "" {
		t.Errorf("writes (-want +got):\n%s", diff)
	}
}

func TestSpeakerStateChanges(t *testing.T) {
	t.Parallel()
	type stateStatus = v1beta1.ConfigurationStateStatus
	change := func(before, after stateStatus) status.Write {
		w, _ := status.SpeakerState(node1, nil, nil, before, true, now.Time)
		have := w.Object.DeepCopyObject().(*v1beta1.ConfigurationState)
		if err := json.Unmarshal(w.Patch, have); err != nil {
			t.Fatal(err)
		}
		w, _ = status.SpeakerState(node1, []*v1beta1.ConfigurationState{have}, nil, after, true, now.Time)
		return w
	}
	if dead := (stateStatus{Unreachable: []string{"node2"}}); !change(stateStatus{}, dead).Urgent ||
		change(dead, stateStatus{}).Urgent {
		t.Error("only the report of a dead node is urgent")
	}
	w := change(stateStatus{
		ControlPlane: &v1beta1.ControlPlaneStatus{Serving: true, Problem: "old"},
	}, stateStatus{ControlPlane: &v1beta1.ControlPlaneStatus{}})
	if want := `"controlPlane":{"problem":null,"serving":null}`; !strings.Contains(string(w.Patch), want) {
		t.Errorf("the patch %s leaves what is over, want %s", w.Patch, want)
	}
}

func TestSpeakerBesideMetalLB(t *testing.T) {
	t.Parallel()
	pod := func(name string) []metav1.OwnerReference {
		return []metav1.OwnerReference{{Kind: "Pod", Name: name, UID: types.UID(name)}}
	}
	self := status.Speaker{Node: "node1", Namespace: "herald", Owners: pod("herald-speaker-bbbbb")}
	for owner, isMetalLB := range map[string]bool{"metallb-speaker-ccccc": true, "herald-speaker-ccccc": false} {
		observed := v1beta1.ConfigurationStateStatus{}
		created, _ := status.SpeakerState(self, nil, nil, observed, true, now.Time)
		created.Object.SetOwnerReferences(pod(owner))
		states := []*v1beta1.ConfigurationState{created.Object.(*v1beta1.ConfigurationState)}
		if w, _ := status.SpeakerState(self, states, nil, observed, true, now.Time); w.Delete == isMetalLB {
			t.Errorf("%s: deletes the ConfigurationState = %t", owner, w.Delete)
		}
		if got := self.SharesNode(states[0]); got != isMetalLB {
			t.Errorf("%s: SharesNode = %t", owner, got)
		}
	}
	for node, want := range map[string]bool{"node1": true, "node2": false} {
		report := l2Status("a", node, "web", "")
		report.OwnerReferences = pod("speaker-ccccc")
		if got := self.SharesNode(report); got != want {
			t.Errorf("MetalLB reports from %s: SharesNode = %t", node, got)
		}
	}
}
