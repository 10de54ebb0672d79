// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/util/jsonpath"
)

var (
	services       = corev1.SchemeGroupVersion.WithResource("services")
	endpointSlices = schema.GroupVersionResource{Group: "discovery.k8s.io", Version: "v1", Resource: "endpointslices"}
	roleBindings   = schema.GroupVersionResource{
		Group:    "rbac.authorization.k8s.io",
		Version:  "v1",
		Resource: "rolebindings",
	}
	bgpPeers = schema.GroupVersionResource{Group: "metallb.io", Version: "v1beta2", Resource: "bgppeers"}
)

// JSONPath expressions for waitForField.
const (
	validCondition     = `{range .status.conditions[?(@.type=="Valid")]}{.status} {.reason} {.message}{end}`
	allocatedCondition = `{range .status.conditions[?(@.type=="heraldlb.io/Allocated")]}{.status} {.reason} ` +
		`{.message}{end}`
)

// matches reports an error unless text matches all patterns. ^ and $ match at each line.
func matches(text string, patterns ...string) error {
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			return fmt.Errorf("no match for %q in:\n%s", p, text)
		}
	}
	return nil
}

// waitForField waits until a JSONPath of an object matches a pattern.
func (c *cluster) waitForField(t *testing.T, gvr schema.GroupVersionResource, ns, name, path, pattern string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s %s/%s", gvr.Resource, ns, name), func(ctx context.Context) error {
		u, err := c.objects.Resource(gvr).Namespace(ns).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		j := jsonpath.New("").AllowMissingKeys(true)
		c.must(t, j.Parse(path))
		var out strings.Builder
		if err := j.Execute(&out, u.Object); err != nil {
			return err
		}
		return matches(out.String(), pattern)
	})
}

// waitForEvent waits for an event of an object whose "TYPE REASON MESSAGE" matches a pattern.
func (c *cluster) waitForEvent(t *testing.T, ns, name, pattern string) {
	t.Helper()
	eventually(t, "an event for "+name, func(ctx context.Context) error {
		list, err := c.kube.CoreV1().
			Events(ns).
			List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=" + name})
		if err != nil {
			return err
		}
		var out strings.Builder
		for _, e := range list.Items {
			fmt.Fprintln(&out, e.Type, e.Reason, e.Message)
		}
		return matches(out.String(), pattern)
	})
}

// waitForOutput runs a kubectl or heraldctl command until its output matches all patterns.
func (c *cluster) waitForOutput(t *testing.T, command string, patterns ...string) {
	t.Helper()
	name, args, _ := strings.Cut(command, " ")
	path := kubeBinary(t, "kubectl")
	if name != "kubectl" {
		path = binaryPath(t, name, "build")
	}
	eventually(t, command, func(context.Context) error {
		out, err := c.run(t, path, strings.Fields(args)...)
		if err != nil {
			return err
		}
		return matches(out, patterns...)
	})
}

func (c *cluster) patch(
	t *testing.T,
	gvr schema.GroupVersionResource,
	ns, name, patch string,
	subresource ...string,
) {
	t.Helper()
	_, err := c.objects.Resource(gvr).
		Namespace(ns).
		Patch(t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresource...)
	c.must(t, err)
}

func (c *cluster) delete(t *testing.T, gvr schema.GroupVersionResource, ns, name string) {
	t.Helper()
	c.must(t, c.objects.Resource(gvr).Namespace(ns).Delete(t.Context(), name, metav1.DeleteOptions{}))
}

// changePool patches a pool, and waits until the controller has seen the change.
func (c *cluster) changePool(t *testing.T, name, patch string) {
	t.Helper()
	u, err := c.objects.Resource(pools).
		Namespace(heraldNamespace).
		Patch(t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	c.must(t, err)
	c.waitForField(t, pools, heraldNamespace, name, `{.status.conditions[?(@.type=="Valid")].observedGeneration}`,
		fmt.Sprintf("^%d$", u.GetGeneration()))
}

const markerPrefix = "marker-"

// markers numbers the Services that createMarker creates.
var markers atomic.Int32

// createMarker creates a Service that gets no IP, and returns its name.
func (c *cluster) createMarker(t *testing.T) string {
	t.Helper()
	name := fmt.Sprint(markerPrefix, markers.Add(1))
	c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %s, annotations: {metallb.io/address-pool: none}},
spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, ports: [{port: 80}]}}`, name))
	return name
}

// waitForReconcile waits until the controller has processed all Service changes so far. Use it instead of sleeping
// before asserting that something did not happen. It creates two marker Services, which get no IP. Events arrive in
// order and reconciles do not overlap, so the reconcile that handles the first marker sees all earlier changes, and has
// finished once the second marker has a condition.
func (c *cluster) waitForReconcile(t *testing.T) {
	t.Helper()
	for range 2 {
		name := c.createMarker(t)
		c.waitForField(t, services, "default", name, allocatedCondition, "^False ")
		c.delete(t, services, "default", name)
	}
}

// waitForRevocations is waitForReconcile, but also waits out the grace period of all revocations so far. It gives a
// marker Service an IP outside all pools, and waits until that is revoked. At least one pool must exist.
func (c *cluster) waitForRevocations(t *testing.T) {
	t.Helper()
	name := c.createMarker(t)
	c.patch(t, services, "default", name, ingressPatch("198.18.0.1"), "status")
	c.waitForIP(t, name, "")
	c.delete(t, services, "default", name)
	c.waitForReconcile(t)
}

// requireStableIPs fails the test if any Service's assigned IPs change from now on, even briefly.
func (c *cluster) requireStableIPs(t *testing.T) {
	t.Helper()
	had := map[types.UID][]string{}
	onServiceEvent(t, c.kube, "", func(_ watch.EventType, s *corev1.Service) {
		has := addressesOf(s)
		if strings.HasPrefix(s.Name, markerPrefix) {
			return
		}
		if before := had[s.UID]; len(before) > 0 && !slices.Equal(before, has) {
			t.Errorf("the IPs of %s changed from %v to %v", key(s), before, has)
		}
		had[s.UID] = has
	})
}

// writeRequests returns the controllers' write requests from the audit log.
func (s *server) writeRequests(t *testing.T) []string {
	t.Helper()
	log, err := os.ReadFile(s.auditLog())
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for line := range strings.Lines(string(log)) {
		var r struct{ Verb, RequestURI string }
		if json.Unmarshal([]byte(line), &r) == nil { // the last line may be incomplete
			out = append(out, r.Verb+" "+r.RequestURI)
		}
	}
	return out
}

// waitForIdle triggers a reconcile by labelling a Service, and waits for a period without writes. A late write restarts
// the wait, so only a controller that never stops writing fails the test.
func (c *cluster) waitForIdle(t *testing.T, ns, service string) {
	t.Helper()
	const quiet = 6 * time.Second // longer than the controller delays any write
	var since time.Time
	seen := -1
	eventually(t, "the controller stops writing", func(context.Context) error {
		all := c.server.writeRequests(t)
		if len(all) != seen {
			c.patch(t, services, ns, service, fmt.Sprintf(`{"metadata":{"labels":{"wake":"%d"}}}`, len(all)))
			seen = len(all)
			since = time.Now()
		}
		if time.Since(since) < quiet {
			return fmt.Errorf("the last writes are %q", all[max(0, len(all)-5):])
		}
		return nil
	})
}

// waitForLeader waits until the Lease has a holder other than previous, and returns it.
func (c *cluster) waitForLeader(t *testing.T, previous string) string {
	t.Helper()
	var holder string
	eventually(t, "a new leader", func(context.Context) error {
		holder = c.leaseHolder(t)
		if holder == "" || holder == previous {
			return fmt.Errorf("the holder of the Lease is %q", holder)
		}
		return nil
	})
	return holder
}

// leaseHolder returns the current holder of the Lease, or "".
func (c *cluster) leaseHolder(t *testing.T) string {
	t.Helper()
	list, err := c.kube.CoordinationV1().
		Leases(heraldNamespace).
		List(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=herald-controller"})
	c.must(t, err)
	if len(list.Items) == 0 || list.Items[0].Spec.HolderIdentity == nil {
		return ""
	}
	return *list.Items[0].Spec.HolderIdentity
}

// stop sends SIGTERM, and waits for a clean exit.
func (r *replica) stop(t *testing.T) {
	t.Helper()
	if err := r.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-r.exited:
		if r.err != nil {
			t.Errorf("the controller exited with %v", r.err)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the controller did not exit after SIGTERM")
	}
}
