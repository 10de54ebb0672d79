// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/heraldlb/herald/internal/ctl/poll"
)

// awaitIn runs a wait in a cluster where one Pod is not ready on node1. setStatus gets each object that is read.
func awaitIn(t *testing.T, wait action, nodeIsDead bool, setStatus func(client.Object)) (output string, err error) {
	t.Helper()
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "lb", Name: name} }
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node1"}}
	if nodeIsDead {
		node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}}
	}
	all := &metav1.LabelSelector{}
	api := fake.NewClientBuilder().WithScheme(fakeScheme).WithObjects(
		node,
		&corev1.Pod{ObjectMeta: named("unready"), Spec: corev1.PodSpec{NodeName: node.Name}},
		&appsv1.DaemonSet{ObjectMeta: named("herald-speaker"), Spec: appsv1.DaemonSetSpec{Selector: all}},
		&appsv1.Deployment{
			ObjectMeta: named("herald-controller"),
			Spec:       appsv1.DeploymentSpec{Selector: all, Replicas: new(int32(2))},
			Status:     appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, AvailableReplicas: 1},
		},
	).WithInterceptorFuncs(interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, k client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			defer setStatus(o)
			return c.Get(ctx, k, o)
		},
	}).Build()
	var out strings.Builder
	err = wait.run(t.Context(), Cluster{Client: api, out: &out})
	return out.String(), err
}

// rollOutSlowly waits for 10 speakers, of which one per minute is updated until stopAt of them are.
func rollOutSlowly(t *testing.T, stopAt int32) (output string, err error) {
	t.Helper()
	start := time.Now()
	return awaitIn(t, release{namespace: "lb"}.awaitSpeakers(), false, func(o client.Object) {
		if set, ok := o.(*appsv1.DaemonSet); ok {
			set.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 10, CurrentNumberScheduled: 10, NumberAvailable: 10}
			set.Status.UpdatedNumberScheduled = min(int32(time.Since(start).Minutes()), stopAt)
		}
	})
}

func TestSlowRolloutDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if _, err := rollOutSlowly(t, 10); err != nil {
			t.Error(err)
		}
	})
}

func TestStuckRolloutIsExplainedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		output, err := rollOutSlowly(t, 2)
		if !errors.Is(err, poll.ErrTimeout) || output != "     waiting for the speaker on node1\n" {
			t.Errorf("got output %q and error %v", output, err)
		}
	})
}

func TestControllerIsAwaitedOnlyOnLiveNodes(t *testing.T) {
	t.Parallel()
	for nodeIsDead, want := range map[bool]error{true: nil, false: poll.ErrTimeout} {
		synctest.Test(t, func(t *testing.T) {
			_, err := awaitIn(t, release{namespace: "lb"}.awaitController(), nodeIsDead, func(client.Object) {})
			if !errors.Is(err, want) {
				t.Errorf("dead node: %t: got error %v, want %v", nodeIsDead, err, want)
			}
		})
	}
}
