// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

const allocatedFromPool = "metallb.io/ip-allocated-from-pool"

var pools = schema.GroupVersionResource{Group: "metallb.io", Version: "v1beta1", Resource: "ipaddresspools"}

// TestController runs the controller binary against a real API server.
func TestController(t *testing.T) {
	t.Parallel()
	requireBinaries(t)
	c := clusterOn(t, startServer(t))
	// The controller starts before its CRDs exist, and must wait for them.
	first := c.start(t)
	installCRDs(t, c.objects, "test", readCRDs(t))
	c.createPool(t, "main", "192.0.2.0/30")
	first.waitReady(t)
	c.waitForField(t, pools, heraldNamespace, "main", validCondition, "^True ") // the controller knows the pool

	// The steps share a cluster, and each depends on the previous one.
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a Service is assigned an IP in one request", c.testAssignment},
		{"a type change releases the IP to a pending Service", c.testTypeChange},
		{"nothing is written in a converged cluster", func(t *testing.T) { c.waitForIdle(t, "default", "two") }},
		{"a stopping leader releases its Lease", func(t *testing.T) { c.testLeaseRelease(t, first) }},
		{"a corrupt journal is replaced", c.testCorruptJournal},
		{"Services keep their IPs when the pool CRD is deleted", c.testCRDDeletion},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (r *replica) waitReady(t *testing.T) {
	t.Helper()
	eventually(t, "the controller is ready", func(ctx context.Context) error {
		r.requireRunning(t)
		_, err := get(ctx, r.healthPort, "/readyz")
		return err
	})
}

func get(ctx context.Context, port int, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d%s", port, path), nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

func (c *cluster) createPool(t *testing.T, name, addresses string) {
	t.Helper()
	u := object(
		t,
		fmt.Sprintf(
			`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s, namespace: %s}, spec: `+
				`{addresses: [%s]}}`,
			name,
			heraldNamespace,
			addresses,
		),
	)
	u.SetNamespace(heraldNamespace)
	eventually(t, "create pool "+name, func(ctx context.Context) error {
		_, err := c.objects.Resource(pools).Namespace(heraldNamespace).Create(ctx, u, metav1.CreateOptions{})
		return err
	})
}

func (c *cluster) createService(t *testing.T, name string) {
	t.Helper()
	_, err := c.kube.CoreV1().Services("default").Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"mine": "kept"}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

// waitForIP waits until a Service in the default namespace has the IP, and returns the Service.
func (c *cluster) waitForIP(t *testing.T, name, address string) *corev1.Service {
	t.Helper()
	var s *corev1.Service
	eventually(t, fmt.Sprintf("%s has %q", name, address), func(ctx context.Context) (err error) {
		if s, err = c.kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{}); err != nil {
			return err
		}
		if got := firstIP(s); got != address {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	return s
}

func firstIP(s *corev1.Service) string {
	if len(s.Status.LoadBalancer.Ingress) == 0 {
		return ""
	}
	return s.Status.LoadBalancer.Ingress[0].IP
}

func (c *cluster) testAssignment(t *testing.T) {
	changes := serviceEvents(t, c.kube, "default")
	c.createService(t, "one")
	c.waitForIP(t, "one", "192.0.2.0")
	<-changes // as created
	s := (<-changes).Object.(*corev1.Service)
	if firstIP(s) != "192.0.2.0" || s.Annotations[allocatedFromPool] != "main" || s.Annotations["mine"] != "kept" {
		t.Errorf("after the first change: address %q, annotations %v", firstIP(s), s.Annotations)
	}
	var found []string
	for _, cond := range s.Status.Conditions {
		found = append(found, fmt.Sprintf("%s %s %s %s", cond.Type, cond.Status, cond.Reason, cond.Message))
	}
	want := []string{
		`heraldlb.io/Allocated True AddressAssigned 192.0.2.0 from pool "main"`,
		"ip.heraldlb.io/192.0.2.0 True NeverAnnounced no node has announced 192.0.2.0 yet",
	}
	if diff := cmp.Diff(want, found); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
	eventually(t, "the IPAllocated event", func(ctx context.Context) error {
		// Ignore events from other sources.
		l, err := c.kube.CoreV1().
			Events("default").
			List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=one,source=metallb-controller"})
		if err != nil {
			return err
		}
		if len(l.Items) != 1 || l.Items[0].Reason != "IPAllocated" ||
			l.Items[0].Message != `Assigned IP ["192.0.2.0"]` {
			return fmt.Errorf("events are %v", l.Items)
		}
		return nil
	})
	eventually(t, "the memberlist Secret", func(ctx context.Context) error {
		_, err := c.kube.CoreV1().Secrets(heraldNamespace).Get(ctx, "herald-memberlist", metav1.GetOptions{})
		return err
	})
}

func (c *cluster) testTypeChange(t *testing.T) {
	for i, name := range []string{"two", "three", "four", "waiting"} {
		c.createService(t, name)
		if i < 3 {
			c.waitForIP(t, name, fmt.Sprintf("192.0.2.%d", i+1))
		}
	}
	if _, err := c.kube.CoreV1().Services("default").Patch(t.Context(), "one", types.MergePatchType,
		[]byte(`{"spec":{"type":"ClusterIP"}}`), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	c.waitForIP(t, "waiting", "192.0.2.0")
	eventually(t, "the former LoadBalancer is cleaned up", func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services("default").Get(ctx, "one", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if diff := cmp.Diff(map[string]string{"mine": "kept"}, s.Annotations); diff != "" ||
			len(s.Status.Conditions) > 0 ||
			firstIP(s) != "" {
			return fmt.Errorf("address %q, annotations %v, conditions %v", firstIP(s), s.Annotations,
				s.Status.Conditions)
		}
		return nil
	})
}

// writeCounters returns the replica's herald_api_writes_total samples.
func (r *replica) writeCounters(t *testing.T) []string {
	t.Helper()
	body, err := get(t.Context(), r.metricsPort, "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "herald_api_writes_total{") {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}

func (c *cluster) testLeaseRelease(t *testing.T, first *replica) {
	leader := c.waitForLeader(t, "")
	second := c.start(t)
	second.waitReady(t)
	first.stop(t)
	if c.leaseHolder(t) == leader {
		t.Error("the first replica exited without releasing the Lease")
	}
	if err := c.kube.CoreV1().Services("default").Delete(t.Context(), "two", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	c.createService(t, "five")
	c.waitForIP(t, "five", "192.0.2.1")
	eventually(t, "the second replica counts its writes", func(context.Context) error {
		if len(second.writeCounters(t)) == 0 {
			return errors.New("no writes counted")
		}
		return nil
	})
}

// testCorruptJournal checks that a new leader recovers from a journal that is corrupt and immutable.
func (c *cluster) testCorruptJournal(t *testing.T) {
	broken := `{"data":{"writes":"{\"namespace\":\"default\",\"name\":\"a/b\",\"uid\":\"u\",\"version\":\"1\",` +
		`\"addresses\":[\"192.0.2.1\"]}\n"},"immutable":true}`
	maps := c.kube.CoreV1().ConfigMaps(heraldNamespace)
	if _, err := maps.Patch(t.Context(), "herald-allocations", types.MergePatchType, []byte(broken),
		metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	c.deleteLease(t)
	c.start(t).waitReady(t)
	if err := c.kube.CoreV1().Services("default").Delete(t.Context(), "five", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	c.createService(t, "five")
	c.waitForIP(t, "five", "192.0.2.1")
	if m, err := maps.Get(t.Context(), "herald-allocations", metav1.GetOptions{}); err != nil || m.Immutable != nil {
		t.Errorf("the journal: %v, error %v; want it mutable", m, err)
	}
}

func (c *cluster) testCRDDeletion(t *testing.T) {
	c.deleteLease(t)
	last := c.start(t)
	last.waitReady(t)
	c.createPool(t, "other", "198.51.100.0/24")
	eventually(t, "the controller observes the new pool", func(ctx context.Context) error {
		body, err := get(ctx, last.metricsPort, "/metrics")
		if err == nil && !strings.Contains(body, `addresses_total{pool="other"}`) {
			err = errors.New("no metric for the pool")
		}
		return err
	})
	if err := c.objects.Resource(crdResource).Delete(t.Context(), "ipaddresspools.metallb.io",
		metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the CRD is deleted", func(ctx context.Context) error {
		_, err := c.objects.Resource(crdResource).Get(ctx, "ipaddresspools.metallb.io", metav1.GetOptions{})
		if err == nil {
			return errors.New("the CRD still exists")
		}
		return nil
	})
	installCRDs(t, c.objects, "test", readCRDs(t))
	c.createPool(t, "other", "198.51.100.0/24")
	c.waitForField(t, pools, heraldNamespace, "other", validCondition, "^True ") // the controller works again
	for name, address := range map[string]string{"three": "192.0.2.2", "four": "192.0.2.3", "waiting": "192.0.2.0",
		"five": "192.0.2.1"} {
		s, err := c.kube.CoreV1().Services("default").Get(t.Context(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := firstIP(s); got != address {
			t.Errorf("%s moved from %s to %q", name, address, got)
		}
	}
	c.createPool(t, "main", "192.0.2.0/30")
	c.waitForIP(t, "three", "192.0.2.2")
}
