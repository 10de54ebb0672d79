// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// TestPodReadinessPolicy checks that the controller's token can change only the Ready condition of a Pod.
func TestPodReadinessPolicy(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.apply(t, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}`)
	admin := c.kube
	controller := c.clientFor(t, "herald-controller")
	eventually(t, "create a Pod", func(ctx context.Context) error {
		_, err := admin.CoreV1().Pods("default").Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "web", Labels: map[string]string{"app": "web"}},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}, metav1.CreateOptions{})
		return err
	})
	patch := func(ctx context.Context, client kubernetes.Interface, change string, dryRun ...string) error {
		_, err := client.CoreV1().
			Pods("default").
			Patch(ctx, "web", types.StrategicMergePatchType, []byte(change), metav1.PatchOptions{DryRun: dryRun},
				"status")
		return err
	}
	const running = `{"status":{"phase":"Running","podIP":"10.1.0.1",
		"podIPs":[{"$patch":"replace"},{"ip":"10.1.0.1"}],"conditions":[
		{"type":"Initialized","status":"True"},{"type":"Ready","status":"True"},
		{"type":"ContainersReady","status":"True"}]}}`
	if err := patch(t.Context(), admin, running); err != nil {
		t.Fatal(err)
	}
	refused := map[string]string{
		`{"status":{"podIP":"10.9.9.9","podIPs":[{"$patch":"replace"},{"ip":"10.9.9.9"}]}}`: "may change only the " +
			"conditions in the status",
		`{"metadata":{"labels":{"app":"other"}}}`: "may not change " +
			"metadata.labels",
		`{"status":{"phase":"Failed"}}`: "may change only the " +
			"conditions in the status",
		`{"status":{"resize":"Infeasible"}}`: "may change only the " +
			"conditions in the status",
		`{"status":{"conditions":[{"type":"Initialized","status":"False"}]}}`: "may change only the " +
			"Ready condition",
	}
	for change, wantErr := range refused {
		// A new admission policy takes a moment to take effect.
		eventually(t, "refuse "+change, func(ctx context.Context) error {
			if err := patch(ctx, controller, change, metav1.DryRunAll); err == nil ||
				!strings.Contains(err.Error(), wantErr) {
				return errors.Join(errors.New("want: "+wantErr), err)
			}
			return nil
		})
	}
	for _, status := range []string{"False", "True"} {
		change := `{"status":{"conditions":[{"type":"Ready","status":"` + status + `","reason":"NodeDead",` +
			`"lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`
		if err := patch(t.Context(), controller, change); err != nil {
			t.Errorf("Ready=%s: %v", status, err)
		}
	}
}
