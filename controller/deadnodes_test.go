// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// deadNodeFixture is a cluster of the nodes a, b and c with a Pod of the Service "web" on a and on c, as one replica
// sees it.
type deadNodeFixture struct {
	*deadNodeReconciler
	record.EventRecorder // nil: only Event is used

	stage       *announceFixture
	unreachable []string
	hung        string // only the kernel of this node answers
	refuses     error
	broken      bool // the containers of the Pods are not ready

	mu      sync.Mutex // guards what follows
	version string     // of the Pods
	patches []string
	sent    []string
}

func newDeadNodeFixture(t *testing.T) *deadNodeFixture {
	m := &deadNodeFixture{stage: newStage(t, "a", "b", "c"), version: "1"}
	pods := interceptor.NewClient(fake.NewFakeClient(), interceptor.Funcs{SubResourcePatch: m.patchStatus})
	elected := make(chan struct{})
	close(elected)
	m.deadNodeReconciler = &deadNodeReconciler{
		client:    &fakeCache{Client: pods, objs: &m.stage.objs},
		events:    m,
		elected:   elected,
		log:       slog.New(slog.DiscardHandler),
		history:   deadnode.History{},
		lastEvent: map[model.NodeName]reason.Code{},
	}
	m.probe = func(_ context.Context, node *corev1.Node, _ time.Duration, needsKubelet bool) bool {
		if node.Name == m.hung {
			return !needsKubelet
		}
		return !slices.Contains(m.unreachable, node.Name)
	}
	for _, node := range []string{"a", "c"} {
		m.stage.objs.EndpointSlices = append(m.stage.objs.EndpointSlices, &discoveryv1.EndpointSlice{
			AddressType: discoveryv1.AddressTypeIPv4,
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "shop",
				Labels:    map[string]string{discoveryv1.LabelServiceName: "web"},
			},
			Endpoints: []discoveryv1.Endpoint{{
				Addresses: []string{"10.1.0." + node},
				NodeName:  &node,
				TargetRef: &corev1.ObjectReference{Name: "web-" + node, UID: types.UID("uid-" + node)},
			}},
		})
	}
	return m
}

// patchStatus is an API server with one Pod. It compares versions.
func (m *deadNodeFixture) patchStatus(
	_ context.Context,
	_ client.Client,
	_ string,
	obj client.Object,
	request client.Patch,
	_ ...client.SubResourcePatchOption,
) error {
	patch, err := request.Data(obj)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refuses != nil {
		return m.refuses
	}
	var p corev1.Pod
	if err := json.Unmarshal(patch, &p); err != nil {
		return err
	}
	if p.ResourceVersion != "" && p.ResourceVersion != m.version {
		return apierrors.NewConflict(schema.GroupResource{Resource: "pods"}, obj.GetName(),
			errors.New("another version"))
	}
	m.version += "1"
	m.patches = append(m.patches,
		strings.TrimSpace(obj.GetName()+" "+string(p.Status.Conditions[0].Status)+" "+p.Status.Conditions[0].Reason))
	pod := obj.(*corev1.Pod)
	pod.UID = p.UID
	pod.ResourceVersion = m.version
	pod.Status.Conditions = p.Status.Conditions
	if !m.broken {
		pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{
			Type:   corev1.ContainersReady,
			Status: corev1.ConditionTrue,
		})
	}
	return nil
}

// Event notes an event about a node.
func (m *deadNodeFixture) Event(about runtime.Object, kind, why, _ string) {
	m.sent = append(m.sent, about.(*corev1.Node).Name+" "+kind+" "+why)
}

// reconcileOnce returns the patches and events of one reconcile.
func (m *deadNodeFixture) reconcileOnce(t *testing.T) []string {
	t.Helper()
	m.patches = nil
	m.sent = nil
	if _, err := reconcileOnce(t, m); err != nil {
		t.Error(err)
	}
	return append(m.patches, m.sent...)
}

func (m *deadNodeFixture) dies(node string) {
	m.unreachable = []string{node}
	for _, n := range []string{"a", "b", "c"} {
		if n != node {
			m.stage.reports(n, node)
		}
	}
}

// waitOutSilence lets the controller notice a failure, and waits until it may act. It needs a synctest bubble.
func (m *deadNodeFixture) waitOutSilence(t *testing.T) {
	t.Helper()
	for range deadnode.MaxSilence / recheckInterval {
		if got := m.reconcileOnce(t); len(got) > 0 {
			t.Errorf("the controller has acted on what may be a pause: %q", got)
		}
		time.Sleep(recheckInterval)
	}
}

func (m *deadNodeFixture) lives() {
	m.unreachable = nil
	for _, n := range []string{"a", "b", "c"} {
		m.stage.reports(n)
	}
}

// TestPodsThatStayReady: a mark would break the connections of these Pods if their node returns.
func TestPodsThatStayReady(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*snapshot.Objects){
		"Local": func(objs *snapshot.Objects) {
			objs.Services[0].Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
		},
		"UDP": func(objs *snapshot.Objects) {
			for _, slice := range objs.EndpointSlices {
				slice.Ports = []discoveryv1.EndpointPort{{}, {Protocol: new(corev1.ProtocolUDP)}}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newDeadNodeFixture(t)
				change(&m.stage.objs)
				m.dies("c")
				m.waitOutSilence(t)
				if got := m.reconcileOnce(t); len(got) > 0 {
					t.Errorf("the controller has acted: %q", got)
				}
			})
		})
	}
}

func TestDeadNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newDeadNodeFixture(t)
		steps := []struct {
			name string
			do   func()
			want []string
		}{
			{"all is well", func() {}, nil},
			{
				"the API server is unavailable",
				func() { m.dies("c"); m.waitOutSilence(t); m.refuses = errors.New("connection refused") },
				nil,
			},
			{"a node is dead", func() { m.refuses = nil }, []string{"web-c False NodeDead", "c Warning NodeDead"}},
			{"once is enough", func() {}, nil},
			{"it is back", m.lives, []string{"web-c True", "c Normal NodeRecovered"}},
			{
				"it dies again, and somebody else changes the Pod",
				func() { m.dies("c"); m.waitOutSilence(t) },
				[]string{"web-c False NodeDead", "c Warning NodeDead"},
			},
			{
				"so it is the kubelet that says whether the Pod is ready",
				func() { m.version = "99"; m.lives() },
				[]string{"c Normal NodeRecovered"},
			},
			{
				"it dies with a Pod that was not ready, of a Service with publishNotReadyAddresses",
				func() { m.broken = true; m.dies("c"); m.waitOutSilence(t) },
				[]string{"web-c False NodeDead", "c Warning NodeDead"},
			},
			{
				"so nobody says that this Pod is ready",
				func() { m.lives() },
				[]string{"c Normal NodeRecovered"},
			},
		}
		for _, s := range steps {
			s.do()
			var got []string
			if m.refuses != nil {
				if _, err := reconcileOnce(t, m); err == nil {
					t.Errorf("%s: want an error, so that the reconcile is retried", s.name)
				}
			} else {
				got = m.reconcileOnce(t)
			}
			if diff := cmp.Diff(s.want, got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", s.name, diff)
			}
		}
	})
}

func TestHungNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newDeadNodeFixture(t)
		m.dies("c")
		m.hung = "c"
		m.waitOutSilence(t)
		if got := m.reconcileOnce(t); got != nil {
			t.Errorf("got %q for a node whose kernel answers, and that nobody reports as hung", got)
		}
		for _, state := range m.stage.objs.ConfigurationStates {
			state.Status.Hung = state.Status.Unreachable
		}
		m.waitOutSilence(t)
		if diff := cmp.Diff([]string{"web-c False NodeDead", "c Warning NodeDead"}, m.reconcileOnce(t)); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// TestProbeNode probes real sockets: a closed port is an answer, silence is none.
func TestProbeNode(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node := &corev1.Node{
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}},
	}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(l.Addr().(*net.TCPAddr).Port)
	if !probeNode(t.Context(), node, 5*time.Second, false) {
		t.Error("an open port was not reached")
	}
	if probeNode(t.Context(), node, 0, true) {
		t.Error("a port on which no process accepts counts as a kubelet that responds")
	}
	kubelet := httptest.NewUnstartedServer(nil)
	kubelet.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	_ = kubelet.Listener.Close()
	kubelet.Listener = l
	kubelet.StartTLS()
	if !probeNode(t.Context(), node, 5*time.Second, true) {
		t.Error("a kubelet that responds was not reached")
	}
	kubelet.Close()
	for _, needsKubelet := range []bool{false, true} {
		if !probeNode(t.Context(), node, 5*time.Second, needsKubelet) {
			t.Errorf("a closed port does not count as an answer (needsKubelet: %t)", needsKubelet)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if probeNode(ctx, node, time.Second, false) {
		t.Error("something answered that was not asked")
	}
}
