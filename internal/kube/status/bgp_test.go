// SPDX-License-Identifier: Apache-2.0

package status

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func bgpSpeaker() Speaker {
	return Speaker{
		Node: "n1", Namespace: "herald",
		Owners:    []metav1.OwnerReference{{Kind: "Pod", Name: "speaker-1", UID: types.UID("u1")}},
		DaemonSet: []metav1.OwnerReference{{Kind: "DaemonSet", Name: "speaker", UID: types.UID("set")}},
	}
}

func upSince(t time.Time) bgp.SessionState {
	return bgp.SessionState{
		Peer: "tor", State: bgp.Established, Since: t, Address: netip.MustParseAddr("192.0.2.254"), Prefixes: 3,
		LastError: "no route to 192.0.2.254", HoldTime: time.Minute,
	}
}

// applyBGP writes what is to be written into lists of objects, as the API server
// would, and returns the writes.
func applyBGP(t *testing.T, services *[]*v1beta1.ServiceBGPStatus, sessions *[]*v1alpha1.BGPSession, w bgp.Desired,
	states []bgp.SessionState) []Write {
	t.Helper()
	writes := append(BGPStatuses(bgpSpeaker(), *services, w.Services),
		BGPSessions(bgpSpeaker(), *sessions, Sessions{States: states, BFD: map[string]BFD{"tor": {State: "Up"}}})...)
	for _, x := range writes {
		switch obj := x.Object.(type) {
		case *v1beta1.ServiceBGPStatus:
			*services = except(*services, obj)
			if !x.Delete {
				made := obj.DeepCopy()
				if x.Create {
					made.Name = made.GenerateName + "x"
				}
				apply(t, x.Patch, &made.Status)
				*services = append(*services, made)
			}
		case *v1alpha1.BGPSession:
			*sessions = except(*sessions, obj)
			if !x.Delete {
				made := obj.DeepCopy()
				apply(t, x.Patch, &made.Status)
				*sessions = append(*sessions, made)
			}
		}
	}
	return writes
}

func except[T comparable](list []T, gone T) []T {
	var out []T
	for _, x := range list {
		if x != gone {
			out = append(out, x)
		}
	}
	return out
}

func apply(t *testing.T, patch []byte, status any) {
	t.Helper()
	var p struct {
		Status json.RawMessage `json:"status"`
	}
	if err := json.Unmarshal(patch, &p); err != nil {
		t.Fatal(err)
	}
	before, err := json.Marshal(status)
	if err != nil {
		t.Fatal(err)
	}
	after, err := jsonpatch.MergePatch(before, p.Status)
	if err != nil {
		t.Fatal(err)
	}
	reflect.ValueOf(status).Elem().SetZero()
	if err := json.Unmarshal(after, status); err != nil {
		t.Fatal(err)
	}
}

func TestBGPReports(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 0, 0, 0, 700, time.UTC)
	var services []*v1beta1.ServiceBGPStatus
	var sessions []*v1alpha1.BGPSession
	web := bgp.ServicePeers{Service: model.ServiceKey{Namespace: "d", Name: "web"}, Peers: []string{"tor"}}
	alone := bgp.ServicePeers{Service: model.ServiceKey{Namespace: "d", Name: "alone"}} // no router wants it
	desired := bgp.Desired{Services: bgp.Services{}.With(alone.Service, &alone).With(web.Service, &web)}
	states := []bgp.SessionState{upSince(now)}

	step := func(what string, want int) {
		t.Helper()
		writes := applyBGP(t, &services, &sessions, desired, states)
		if len(writes) != want {
			t.Fatalf("%s: %d writes, want %d: %+v", what, len(writes), want, writes)
		}
		if again := applyBGP(t, &services, &sessions, desired, states); len(again) != 0 {
			t.Fatalf("%s: written again: %+v", what, again)
		}
	}
	step("first", 2)
	want := v1alpha1.BGPSessionStatus{
		Node: "n1", Peer: "tor", PeerAddress: "192.0.2.254", State: v1alpha1.SessionEstablished,
		LastError: "no route to 192.0.2.254", PrefixesSent: 3, BFDState: "Up",
		HoldTime: &metav1.Duration{Duration: time.Minute},
	}
	got := sessions[0].Status
	got.Since = nil
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("session (-want +got):\n%s", diff)
	}
	if sessions[0].Name != "n1.tor" || sessions[0].Labels[api.LabelPeer] != "tor" ||
		sessions[0].OwnerReferences[0].UID != "u1" {
		t.Errorf("session %+v", sessions[0].ObjectMeta)
	}
	if diff := cmp.Diff(v1beta1.ServiceBGPStatusStatus{
		Node: "n1", ServiceName: "web", ServiceNamespace: "d", Peers: []string{"tor"},
	}, services[0].Status); diff != "" {
		t.Errorf("service (-want +got):\n%s", diff)
	}

	states[0].Prefixes = 4
	step("one more prefix", 1)
	states[0].LastError = ""
	states[0].State = bgp.Idle
	states[0].Prefixes = 0
	step("down", 1)
	if sessions[0].Status.LastError != "" {
		t.Errorf("session %+v", sessions[0].Status)
	}
	states[0].State = bgp.Established
	states[0].Notice = "no IPv6"
	step("notice", 1)
	if sessions[0].Status.LastError != "no IPv6" {
		t.Errorf("session %+v", sessions[0].Status)
	}
	web.Peers = []string{"other", "tor"}
	step("another peer", 2)                   // one object is replaced by another
	sessions[0].OwnerReferences[0].UID = "u0" // of the Pod before this one
	writes := BGPSessions(bgpSpeaker(), sessions, Sessions{States: states, BFD: map[string]BFD{"tor": {State: "Up"}}})
	if len(writes) != 1 || !writes[0].Delete {
		t.Errorf("session of another Pod: %+v, want it deleted first", writes)
	}
	sessions[0].OwnerReferences[0].UID = "u1"
	foreign := &v1alpha1.BGPSession{
		Name:   "n2.tor",
		Labels: map[string]string{api.LabelNode: "n2"},
	}
	sessions = append(sessions, foreign)
	desired = bgp.Desired{}
	states = nil
	step("gone", 2)
	if len(sessions) != 1 || sessions[0] != foreign || len(services) != 0 {
		t.Errorf("left: %+v, %+v", sessions, services)
	}
}

// TestBGPSessionReportsBFDProblem checks that the BGPSession reports why BFD is down, unless BGP itself has a problem.
func TestBGPSessionReportsBFDProblem(t *testing.T) {
	t.Parallel()
	const why = "packet with TTL 254, expected 255: is the router directly connected?"
	up := upSince(time.Unix(0, 0))
	noticed := up
	down := up
	noticed.Notice = "no IPv6"
	down.State = bgp.Active
	down.LastError = "no route"
	for _, tt := range []struct {
		name  string
		state bgp.SessionState
		bfd   BFD
		want  string
	}{
		{"BFD is up", up, BFD{State: "Up"}, "no route to 192.0.2.254"},
		{"BFD does not come up", up, BFD{State: "Down", Problem: why}, "BFD is not up: " + why},
		{"and no cause is known", up, BFD{State: "Init"}, "BFD is not up: its state is Init"},
		{"no route is taken either", noticed, BFD{State: "Down", Problem: why}, "no IPv6"},
		{"BGP is down", down, BFD{State: "AdminDown", Problem: why}, "no route"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := tt.state
			got := bgpSpeaker().bgpSession(&s, tt.bfd).Status
			if got.LastError != tt.want || got.BFDState != tt.bfd.State {
				t.Errorf("last error %q, BFD %s; want %q", got.LastError, got.BFDState, tt.want)
			}
		})
	}
}

func TestBGPSessionReportsConflict(t *testing.T) {
	t.Parallel()
	for _, conflict := range []bool{false, true} {
		s := bgp.SessionState{Peer: "tor", State: bgp.Active, Conflict: conflict}
		if got := bgpSpeaker().bgpSession(&s, BFD{}).Status.InUse; got != conflict {
			t.Errorf("inUse = %t, want %t", got, conflict)
		}
	}
}

func TestBGPSessionReportsHoldTime(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		session bgp.SessionState
		want    *metav1.Duration
	}{
		{bgp.SessionState{State: bgp.Established, HoldTime: time.Minute}, &metav1.Duration{Duration: time.Minute}},
		{bgp.SessionState{State: bgp.Established}, &metav1.Duration{}},
		{bgp.SessionState{State: bgp.Active, HoldTime: time.Minute}, nil},
	} {
		got := bgpSpeaker().bgpSession(&tt.session, BFD{}).Status.HoldTime
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("holdTime in %s (-want +got):\n%s", tt.session.State, diff)
		}
	}
}

func TestUnsentFamilies(t *testing.T) {
	t.Parallel()
	s := upSince(time.Unix(0, 0))
	s.Unsent[model.IPv6] = true
	got := snapshot.Reports(snapshot.Objects{
		BGPSessions: []*v1alpha1.BGPSession{bgpSpeaker().bgpSession(&s, BFD{})},
	}).Sessions["n1"].Unsent
	if len(got[model.IPv4]) != 0 || !slices.Equal(got[model.IPv6], []string{"tor"}) {
		t.Errorf("the controller reads %v", got)
	}
}

// TestIneffectiveFieldsAreReported: fields without effect are named on objects that are in use.
func TestIneffectiveFieldsAreReported(t *testing.T) {
	t.Parallel()
	yes := true
	for _, tt := range []struct {
		obj  snapshot.Object
		want string // part of it; empty: nothing
	}{
		{&v1beta1.BFDProfile{}, ""},
		{&v1beta1.BFDProfile{Spec: v1beta1.BFDProfileSpec{EchoMode: &yes}}, "echoMode has no effect"},
		{&v1beta2.BGPPeer{}, ""},
		{&v1beta2.BGPPeer{Spec: v1beta1.BGPPeerSpec{DisableMP: true}}, "disableMP is deprecated"},
	} {
		c := validity(nil, ineffectiveFields(tt.obj))
		rest, ok := strings.CutPrefix(c.Text, "The object is in use.")
		wrongRemark := !strings.HasPrefix(strings.TrimPrefix(rest, " "), tt.want) || (tt.want == "") != (rest == "")
		if !ok || !c.Good() || wrongRemark {
			t.Errorf("%T: %s, want %q", tt.obj, c, tt.want)
		}
	}
}

func TestSessionNames(t *testing.T) {
	t.Parallel()
	who := Speaker{Node: model.NodeName(strings.Repeat("n", 63) + "." + strings.Repeat("m", 60))}
	a := who.sessionName(strings.Repeat("p", 200) + "1")
	b := who.sessionName(strings.Repeat("p", 200) + "2")
	for _, name := range []string{a, b, who.sessionName("tor")} {
		if errs := validation.IsDNS1123Subdomain(name); len(errs) > 0 {
			t.Errorf("%s: %v", name, errs)
		}
	}
	if a == b {
		t.Error("two peers have one name")
	}
}

// TestGatewayReports checks that each default gateway has a BGPSession with a name that the API server accepts. All
// reports name the BGPPeer.
func TestGatewayReports(t *testing.T) {
	t.Parallel()
	names := []string{"tor/fe80::1%eth1", "tor/fe80::1%eth2"}
	var services []*v1beta1.ServiceBGPStatus
	var sessions []*v1alpha1.BGPSession
	key := model.ServiceKey{Namespace: "d", Name: "a"}
	applyBGP(t, &services, &sessions, bgp.Desired{
		Services: bgp.Services{}.With(key, &bgp.ServicePeers{Service: key, Peers: names}),
	},
		[]bgp.SessionState{{Peer: names[0], State: bgp.Established}, {Peer: names[1], State: bgp.Active}})
	if len(sessions) != 2 || sessions[0].Name == sessions[1].Name ||
		!slices.Equal(services[0].Status.Peers, []string{"tor"}) {
		t.Fatalf("sessions %v, and peers %v; want two with different names, and tor", sessions,
			services[0].Status.Peers)
	}
	for i, s := range sessions {
		wrongName := !strings.HasPrefix(s.Name, "n1.tor-") || len(validation.IsDNS1123Subdomain(s.Name)) > 0
		wrongPeer := s.Labels[api.LabelPeer] != "tor" || s.Status.Peer+"/"+s.Status.Gateway != names[i]
		if wrongName || wrongPeer {
			t.Errorf("session %s is reported as %+v", names[i], s)
		}
	}
}

func TestBGPSessionReportsRejectedHoldTime(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		session bgp.SessionState
		want    *metav1.Duration
	}{
		{bgp.SessionState{State: bgp.Established, RejectedHoldTime: time.Second}, &metav1.Duration{Duration: time.Second}},
		{bgp.SessionState{State: bgp.Established}, nil},
		{bgp.SessionState{State: bgp.Active, RejectedHoldTime: time.Second}, nil},
	} {
		got := bgpSpeaker().bgpSession(&tt.session, BFD{}).Status.RejectedHoldTime
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", tt.session, diff)
		}
	}
}
