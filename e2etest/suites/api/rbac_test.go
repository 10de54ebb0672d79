// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// request sends an HTTP request, and returns the response's status and body. The token is optional.
func request(ctx context.Context, method, url, token, body string) (int, string, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	// Herald lets clients on 127.0.0.1 in without a token.
	remote := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	transport := &http.Transport{
		DialContext:     remote.DialContext,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	} //nolint:gosec // self-signed certificate
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// waitForResponse polls a URL until the status and all patterns match. RBAC changes take a moment to take effect.
func waitForResponse(t *testing.T, url, token string, want int, patterns ...string) {
	t.Helper()
	eventually(t, "GET "+url, func(ctx context.Context) error {
		code, body, err := request(ctx, http.MethodGet, url, token, "")
		if err != nil {
			return err
		}
		if code != want {
			return fmt.Errorf("status %d, want %d: %.300s", code, want, body)
		}
		return matches(body, patterns...)
	})
}

// expectStatus sends a request once, checks the response's status, and returns its body.
func expectStatus(t *testing.T, want int, method, url, token, body string) string {
	t.Helper()
	code, text, err := request(t.Context(), method, url, token, body)
	if err != nil || code != want {
		t.Errorf("%s %s: status %d, want %d: %v %.300s", method, url, code, want, err, text)
	}
	return text
}

// TestSpeakerToken checks that a speaker cannot write to Services, so a stolen token cannot delete them or redirect
// their traffic. The only Secrets that it can read are BGP passwords.
func TestSpeakerToken(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.start(t)
	c.applyQuickstart(t)
	speaker := c.tokenOf(t, "herald-speaker")
	reports := c.config.Host + "/apis/metallb.io/v1beta1/namespaces/metallb-system/servicel2statuses"
	secrets := c.config.Host + "/api/v1/namespaces/metallb-system/secrets"
	status := c.config.Host + "/api/v1/namespaces/default/services/my-lb/status"
	forbidden := func(method, url, body string) {
		t.Helper()
		expectStatus(t, http.StatusForbidden, method, url, speaker, body)
	}
	waitForResponse(t, reports, speaker, http.StatusOK) // the token is valid

	// A bogus owner would get the Service garbage-collected. A forged IP would hijack traffic to 8.8.8.8.
	forbidden(http.MethodPatch, status,
		`{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"x","uid":"x"}]}}`)
	forbidden(http.MethodPatch, status, `{"status":{"loadBalancer":{"ingress":[{"ip":"8.8.8.8"}]}}}`)
	forbidden(http.MethodDelete, reports, "")
	forbidden(http.MethodPost, c.config.Host+"/api/v1/namespaces/default/events",
		`{"metadata":{"name":"x"},"involvedObject":{"namespace":"default"}}`)

	// A speaker may read no Secret until a BGPPeer names one, and then only that Secret.
	const watch = "&watch=true&timeoutSeconds=1"
	password := secrets + "?fieldSelector=metadata.name%3Drouter-password"
	gossipKey := secrets + "?fieldSelector=metadata.name%3Dherald-memberlist"
	forbidden(http.MethodGet, secrets, "")
	forbidden(http.MethodGet, gossipKey, "")
	forbidden(http.MethodGet, password, "")
	c.apply(t, `
{apiVersion: v1, kind: Secret, metadata: {name: router-password, namespace: metallb-system},
 type: kubernetes.io/basic-auth, stringData: {password: opensesame}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: router, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, passwordSecret: {name: router-password}}}`)
	waitForResponse(t, password, speaker, http.StatusOK)
	expectStatus(t, http.StatusOK, http.MethodGet, password+watch, speaker, "")
	forbidden(http.MethodGet, secrets, "")
	forbidden(http.MethodGet, secrets+"?"+watch, "")
	forbidden(http.MethodGet, gossipKey, "")
	forbidden(http.MethodGet, gossipKey+watch, "")
	forbidden(http.MethodGet, secrets+"/herald-memberlist", "")
	permissions, err := c.run(t, kubeBinary(t, "kubectl"), "auth", "can-i", "--list", "-n", heraldNamespace, "--token",
		speaker)
	c.must(t, err)
	c.must(t, matches(permissions, `^secrets +\[\] +\[router-password\] +\[list watch\]$`))
	if extra := regexp.MustCompile(`(?m)^(secrets +\[\] +\[\]|roles).*`).FindString(permissions); extra != "" {
		t.Errorf("unexpected speaker permission: %s", extra)
	}
	c.delete(t, bgpPeers, heraldNamespace, "router")
	waitForResponse(t, password, speaker, http.StatusForbidden)

	// The controller cannot grant speakers a permission that it lacks itself.
	_, err = c.clientFor(t, "herald-controller").
		RbacV1().
		Roles(heraldNamespace).
		Patch(t.Context(), "herald-speaker-passwords", types.MergePatchType,
			[]byte(`{"rules":[{"apiGroups":[""],"resources":["pods"],"verbs":["create"]}]}`), metav1.PatchOptions{})
	c.must(t, matches(fmt.Sprint(err), "attempting to grant RBAC permissions not currently held"))

	c.waitForReconcile(t)
	c.waitForAllocation(t, "default", "my-lb", "192.168.2.128")
}

// TestReservationRBAC checks that the edit role can create IPReservations in its namespace, and that the view role can
// only read them.
func TestReservationRBAC(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	// Aggregate the chart's ClusterRoles into edit and view.
	startProcess(t, kubeBinary(t, "kube-controller-manager"), "--kubeconfig", c.kubeconfig(t, adminToken),
		"--controllers", "clusterrole-aggregation", "--leader-elect=false", "--secure-port", "0")
	for user, role := range map[string]string{"jane": "edit", "joe": "view"} {
		c.apply(
			t,
			fmt.Sprintf(
				`{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: %[1]s, namespace: shop},
subjects: [{kind: User, name: %[1]s}], roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[2]s}}`,
				user,
				role,
			),
		)
	}
	allowed := func(user, verb, ns string) bool {
		r, err := c.kube.AuthorizationV1().
			SubjectAccessReviews().
			Create(t.Context(), &authorizationv1.SubjectAccessReview{
				Spec: authorizationv1.SubjectAccessReviewSpec{
					User: user,
					ResourceAttributes: &authorizationv1.ResourceAttributes{
						Namespace: ns, Verb: verb, Group: ipReservations.Group, Resource: ipReservations.Resource,
					},
				},
			}, metav1.CreateOptions{})
		c.must(t, err)
		return r.Status.Allowed
	}
	eventually(t, "jane may create, and joe may list", func(context.Context) error {
		jane := allowed("jane", "create", "shop")
		joe := allowed("joe", "list", "shop")
		if !jane || !joe {
			return fmt.Errorf("jane: %t, joe: %t", jane, joe)
		}
		return nil
	})
	if allowed("joe", "create", "shop") {
		t.Error("joe can create reservations with the view role")
	}
	if allowed("jane", "create", "default") {
		t.Error("jane may create reservations in another namespace")
	}
}

// TestSecureMetrics checks that by default, scraping the controller requires HTTPS and a token that is authorized for
// /metrics.
func TestSecureMetrics(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "prometheus.serviceAccount=prometheus")
	for _, name := range []string{"prometheus", "other"} {
		c.apply(
			t,
			fmt.Sprintf(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: %s, namespace: metallb-system}}`,
				name),
		)
	}
	page := fmt.Sprintf("://127.0.0.1:%d/metrics", c.start(t).metricsPort)
	waitForResponse(t, "https"+page, c.tokenOf(t, "prometheus"), http.StatusOK,
		`^metallb_k8s_client_config_loaded_bool `)
	for _, r := range []struct {
		scheme, token string
		want          int
	}{
		{"https", c.tokenOf(t, "other"), http.StatusForbidden},
		{"https", "guessed", http.StatusUnauthorized},
		{"https", "", http.StatusUnauthorized},
		{"http", "", http.StatusBadRequest},
	} {
		if body := expectStatus(t, r.want, http.MethodGet, r.scheme+page, r.token, ""); strings.Contains(body,
			"metallb_") {
			t.Errorf("the %d response contains metrics", r.want)
		}
	}
}
