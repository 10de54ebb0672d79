// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/poll"
)

func TestOnlyNamedChecksAreIgnored(t *testing.T) {
	t.Parallel()
	failure := preflight.Result{Severity: preflight.Failure}
	warning := preflight.Result{Severity: preflight.Warning}
	in := Installer{Out: io.Discard, IgnoredChecks: []string{"subnet", "nodes"}}

	in.report(subnetCheck, failure)
	in.report(nodesCheck, warning)
	if err := in.stopOnFailure(); err != nil || in.warned {
		t.Errorf("ignored checks: got %v, warned: %t", err, in.warned)
	}

	in.report(freeIPsCheck, failure)
	in.report(freeIPsCheck, failure)
	in.report(bgpCheck, warning)
	if err := in.stopOnFailure(); err == nil || !strings.HasSuffix(err.Error(), "=free-ips") || !in.warned {
		t.Errorf("other checks: got %v, warned: %t", err, in.warned)
	}
}

// failingClient returns a different error each time, like a connection whose source port changes.
type failingClient struct{ client.Client }

func (failingClient) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return fmt.Errorf("connection reset at %s", time.Now())
}

func (failingClient) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return fmt.Errorf("connection reset at %s", time.Now())
}

func TestAPIErrorsDoNotExtendTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := Installer{Out: io.Discard, Cluster: Cluster{Client: failingClient{}, Timeout: time.Minute}}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if err := in.awaitRollout(ctx, &Plan{workloads: &newDeadNode().workloads}); !errors.Is(err, poll.ErrTimeout) {
			t.Errorf("got %v", err)
		}
	})
}

// podClient lists these Pods, and no other objects.
type podClient struct {
	client.Client
	pods []corev1.Pod
}

func (c podClient) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if pods, ok := list.(*corev1.PodList); ok {
		pods.Items = c.pods
	}
	return nil
}

func TestTimeoutNamesTheStuckPod(t *testing.T) {
	t.Parallel()
	var ready corev1.Pod
	ready.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	terminating := corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "old", DeletionTimestamp: new(metav1.Now())},
		Spec:       corev1.PodSpec{NodeName: "node1"},
	}
	pending := corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "new"},
		Spec:       corev1.PodSpec{NodeName: "node2"},
		Status:     corev1.PodStatus{Phase: corev1.PodPending},
	}
	crashing := *pending.DeepCopy()
	crashing.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: "speaker",
		LastTerminationState: corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", Message: "a\nb\nc\nin use\n"},
		},
	}}
	for _, tt := range []struct {
		pods []corev1.Pod
		want string
	}{
		{[]corev1.Pod{ready}, "timed out"},
		{[]corev1.Pod{pending, crashing}, "container speaker exited with code 1 (Error)\n  b\n  c\n  in use"},
		{[]corev1.Pod{ready, terminating}, "Pod old is still terminating; check node node1"},
		{[]corev1.Pod{ready, terminating, pending}, `Pod new is not ready: it is Pending on node "node2"`},
	} {
		cluster := Cluster{Client: podClient{pods: tt.pods}}
		if err := cluster.explainTimeout(t.Context(), poll.ErrTimeout, nil); !strings.HasSuffix(err.Error(), tt.want) {
			t.Errorf("got %q, want %q at the end", err, tt.want)
		}
	}
}

func TestPodSecurityAdviceDependsOnTheNamespace(t *testing.T) {
	t.Parallel()
	forbidden := apierrors.NewForbidden(corev1.Resource("pods"), "check", errors.New("denied"))
	for _, tt := range []struct {
		level     string
		rejection error
		advises   bool
	}{
		{"baseline", forbidden, true},
		{"privileged", forbidden, false},
		{"baseline", errors.New("connection reset"), false},
	} {
		labels := map[string]string{labelPodSecurity: tt.level}
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "lb", Labels: labels}}
		cluster := Cluster{Client: fake.NewClientBuilder().WithObjects(namespace).Build(), Namespace: "lb"}
		err := cluster.explainRejection(t.Context(), tt.rejection)
		if strings.Contains(err.Error(), "kubectl label") != tt.advises {
			t.Errorf("%s: got %v", tt.level, err)
		}
	}
}
