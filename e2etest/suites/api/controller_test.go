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

const allocation = "metallb.io/ip-allocated-from-pool"

var pools = schema.GroupVersionResource{Group: "metallb.io", Version: "v1beta1", Resource: "ipaddresspools"}

// TestController runs the controller as a program against a real API server.
func TestController(t *testing.T) {
	t.Parallel()
	needHerald(t)
	c := clusterOn(t, startServer(t))
	// Started before its kinds exist: it has to wait for them.
	first := c.start(t)
	install(t, c.objects, "test", readCRDs(t))
	c.pool(t, "main", "192.0.2.0/30")
	first.ready(t)
	c.prints(t, pools, herald, "main", validCondition, "^True ") // the controller knows the pool

	// In this order, in one cluster: each begins as the one before ends.
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a Service gets an address in one request", c.assigns},
		{"a changed type gives the address to the one that waits", c.changesType},
		{"nothing is written in a converged cluster", func(t *testing.T) { c.rest(t, "default", "two") }},
		{"the next replica leads at once after a stop", func(t *testing.T) { c.hands(t, first) }},
		{"a broken journal is repaired", c.journalBreaks},
		{"pools that go with their definition keep their Services", c.definitionGoes},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (r *replica) ready(t *testing.T) {
	t.Helper()
	eventually(t, "the controller is ready", func(ctx context.Context) error {
		r.mustRun(t)
		_, err := get(ctx, r.live, "/readyz")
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

func (c *controllers) pool(t *testing.T, name, addresses string) {
	t.Helper()
	u := object(
		t,
		fmt.Sprintf(
			`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s, namespace: %s}, spec: `+
				`{addresses: [%s]}}`,
			name,
			herald,
			addresses,
		),
	)
	u.SetNamespace(herald)
	eventually(t, "make pool "+name, func(ctx context.Context) error {
		_, err := c.objects.Resource(pools).Namespace(herald).Create(ctx, u, metav1.CreateOptions{})
		return err
	})
}

func (c *controllers) service(t *testing.T, name string) {
	t.Helper()
	_, err := c.kube.CoreV1().Services("default").Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"mine": "kept"}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

// has waits until a Service shows the address and returns it.
func (c *controllers) has(t *testing.T, name, address string) *corev1.Service {
	t.Helper()
	var s *corev1.Service
	eventually(t, fmt.Sprintf("%s has %q", name, address), func(ctx context.Context) (err error) {
		if s, err = c.kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{}); err != nil {
			return err
		}
		if got := address0(s); got != address {
			return fmt.Errorf("it has %q", got)
		}
		return nil
	})
	return s
}

func address0(s *corev1.Service) string {
	if len(s.Status.LoadBalancer.Ingress) == 0 {
		return ""
	}
	return s.Status.LoadBalancer.Ingress[0].IP
}

func (c *controllers) assigns(t *testing.T) {
	changes := changesOf(t, c.kube, "default")
	c.service(t, "one")
	c.has(t, "one", "192.0.2.0")
	<-changes // as created
	s := (<-changes).Object.(*corev1.Service)
	if address0(s) != "192.0.2.0" || s.Annotations[allocation] != "main" || s.Annotations["mine"] != "kept" {
		t.Errorf("after the first change: address %q, annotations %v", address0(s), s.Annotations)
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
	eventually(t, "the event IPAllocated", func(ctx context.Context) error {
		// Kubernetes has events of its own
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
	eventually(t, "the key of gossip", func(ctx context.Context) error {
		_, err := c.kube.CoreV1().Secrets(herald).Get(ctx, "herald-memberlist", metav1.GetOptions{})
		return err
	})
}

func (c *controllers) changesType(t *testing.T) {
	for i, name := range []string{"two", "three", "four", "waiting"} {
		c.service(t, name)
		if i < 3 {
			c.has(t, name, fmt.Sprintf("192.0.2.%d", i+1))
		}
	}
	if _, err := c.kube.CoreV1().Services("default").Patch(t.Context(), "one", types.MergePatchType,
		[]byte(`{"spec":{"type":"ClusterIP"}}`), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	c.has(t, "waiting", "192.0.2.0")
	eventually(t, "nothing is left on the Service that changed", func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services("default").Get(ctx, "one", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if diff := cmp.Diff(map[string]string{"mine": "kept"}, s.Annotations); diff != "" ||
			len(s.Status.Conditions) > 0 ||
			address0(s) != "" {
			return fmt.Errorf("address %q, annotations %v, conditions %v", address0(s), s.Annotations,
				s.Status.Conditions)
		}
		return nil
	})
}

// writes returns the counters of requests that change something.
func (r *replica) writes(t *testing.T) []string {
	t.Helper()
	body, err := get(t.Context(), r.metrics, "/metrics")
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

func (c *controllers) hands(t *testing.T, first *replica) {
	leader := c.leader(t, "")
	second := c.start(t)
	second.ready(t)
	first.stop(t)
	if c.holder(t) == leader {
		t.Error("the first replica has ended, and has not released the Lease")
	}
	if err := c.kube.CoreV1().Services("default").Delete(t.Context(), "two", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	c.service(t, "five")
	c.has(t, "five", "192.0.2.1")
	eventually(t, "the second replica counts its writes", func(context.Context) error {
		if len(second.writes(t)) == 0 {
			return errors.New("it wrote nothing")
		}
		return nil
	})
}

// journalBreaks: somebody writes nonsense into the journal and makes it immutable, and the next leader finds it so.
func (c *controllers) journalBreaks(t *testing.T) {
	broken := `{"data":{"writes":"{\"namespace\":\"default\",\"name\":\"a/b\",\"uid\":\"u\",\"version\":\"1\",` +
		`\"addresses\":[\"192.0.2.1\"]}\n"},"immutable":true}`
	maps := c.kube.CoreV1().ConfigMaps(herald)
	if _, err := maps.Patch(t.Context(), "herald-allocations", types.MergePatchType, []byte(broken),
		metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	c.loseLease(t)
	c.start(t).ready(t)
	if err := c.kube.CoreV1().Services("default").Delete(t.Context(), "five", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	c.service(t, "five")
	c.has(t, "five", "192.0.2.1")
	if m, err := maps.Get(t.Context(), "herald-allocations", metav1.GetOptions{}); err != nil || m.Immutable != nil {
		t.Errorf("the journal: %v, error %v; want it mutable", m, err)
	}
}

func (c *controllers) definitionGoes(t *testing.T) {
	c.loseLease(t)
	last := c.start(t)
	last.ready(t)
	c.pool(t, "other", "198.51.100.0/24")
	eventually(t, "the new pool has been seen", func(ctx context.Context) error {
		body, err := get(ctx, last.metrics, "/metrics")
		if err == nil && !strings.Contains(body, `addresses_total{pool="other"}`) {
			err = errors.New("no metric of it")
		}
		return err
	})
	if err := c.objects.Resource(crdResource).Delete(t.Context(), "ipaddresspools.metallb.io",
		metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the definition is gone", func(ctx context.Context) error {
		_, err := c.objects.Resource(crdResource).Get(ctx, "ipaddresspools.metallb.io", metav1.GetOptions{})
		if err == nil {
			return errors.New("it is still there")
		}
		return nil
	})
	install(t, c.objects, "test", readCRDs(t))
	c.pool(t, "other", "198.51.100.0/24")
	c.prints(t, pools, herald, "other", validCondition, "^True ") // the controller works again
	for name, address := range map[string]string{"three": "192.0.2.2", "four": "192.0.2.3", "waiting": "192.0.2.0",
		"five": "192.0.2.1"} {
		s, err := c.kube.CoreV1().Services("default").Get(t.Context(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := address0(s); got != address {
			t.Errorf("%s moved from %s to %q", name, address, got)
		}
	}
	c.pool(t, "main", "192.0.2.0/30")
	c.has(t, "three", "192.0.2.2")
}
