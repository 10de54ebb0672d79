// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

var validatingWebhooks = schema.GroupVersionResource{
	Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingwebhookconfigurations",
}

// TestWebhookDown checks that the journal stops growing while a webhook on the status of some Services is down, that
// other Services still get IPs, and that all have their own IP afterward.
func TestWebhookDown(t *testing.T) {
	t.Parallel()
	const dryRunThreshold = 100
	c := sharedCluster(t)
	for i := range dryRunThreshold {
		c.must(t, c.createLoadBalancer(t.Context(), "shop", fmt.Sprint("early-", i)))
	}
	webhook := &failingWebhook{written: map[string]bool{}}
	repair := c.installWebhook(t, webhook, "shop", "early-0")
	c.createPool(t, "main", "192.0.2.0/24")
	c.start(t)
	// The journal cannot show this: it also lists the writes of a batch for which there was no time.
	eventually(t, "all assignments are in flight", func(context.Context) error {
		if n := webhook.writtenServices(); n != dryRunThreshold {
			return fmt.Errorf("%d have been sent", n)
		}
		return nil
	})

	c.must(t, c.createLoadBalancer(t.Context(), "shop", "late"))
	c.createObject(t, corev1.SchemeGroupVersion.WithResource("services"), "default", `{apiVersion: v1, kind: Service,
metadata: {name: unmatched}, spec: {type: LoadBalancer, loadBalancerIP: 192.0.2.200, ports: [{port: 80}]}}`)
	c.waitForIP(t, "unmatched", "192.0.2.200")
	if journal, err := c.journaledWrites(t.Context()); err != nil || strings.Contains(journal, `"late"`) {
		t.Errorf("the journal has a write whose dry run fails, or cannot be read (%v):\n%s", err, journal)
	}

	repair()
	eventually(t, "each Service has its own IP", func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Services("").List(ctx, metav1.ListOptions{FieldSelector: "spec.type=LoadBalancer"})
		if err != nil {
			return err
		}
		ips := map[string]bool{}
		for i := range list.Items {
			ip := firstIP(&list.Items[i])
			if ip == "" || ips[ip] {
				return fmt.Errorf("%s has %q", list.Items[i].Name, ip)
			}
			ips[ip] = true
		}
		return nil
	})
}

// failingWebhook answers every request with a server error.
type failingWebhook struct {
	mu      sync.Mutex      // guards written
	written map[string]bool // the names in the requests that were not dry runs
}

func (h *failingWebhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review struct {
		Request struct {
			Name   string
			DryRun bool
		}
	}
	if json.NewDecoder(r.Body).Decode(&review) == nil && !review.Request.DryRun {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.written[review.Request.Name] = true
	}
	w.WriteHeader(http.StatusServiceUnavailable)
}

func (h *failingWebhook) writtenServices() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.written)
}

// installWebhook installs a webhook on the status of a namespace's Services. It returns when writes to the given
// Service fail.
func (c *cluster) installWebhook(t *testing.T, webhook *failingWebhook, ns, service string) (repair func()) {
	t.Helper()
	server := httptest.NewTLSServer(webhook)
	t.Cleanup(server.Close)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	c.createObject(t, validatingWebhooks, "", fmt.Sprintf(`
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: down}
webhooks:
- name: down.example.com
  clientConfig: {url: %q, caBundle: %q}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [services/status]}]
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %s}}
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]`, server.URL, base64.StdEncoding.EncodeToString(certificate), ns))
	repair = func() {
		ctx := context.WithoutCancel(t.Context())
		err := c.objects.Resource(validatingWebhooks).Delete(ctx, "down", metav1.DeleteOptions{})
		if !apierrors.IsNotFound(err) {
			c.must(t, err)
		}
	}
	t.Cleanup(repair)
	eventually(t, "the webhook takes effect", func(ctx context.Context) error {
		dryRun := metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}
		_, err := c.kube.CoreV1().Services(ns).Patch(ctx, service, types.MergePatchType, []byte("{}"), dryRun, "status")
		if !apierrors.IsInternalError(err) {
			return errors.Join(errors.New("no server error"), err)
		}
		return nil
	})
	return repair
}

// journaledWrites returns the writes in the journal, one on each line.
func (c *cluster) journaledWrites(ctx context.Context) (string, error) {
	m, err := c.kube.CoreV1().ConfigMaps(heraldNamespace).Get(ctx, "herald-allocations", metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	return m.Data["writes"], nil
}
