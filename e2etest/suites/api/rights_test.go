// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// request returns the status and the body of an answer. An empty token sends none.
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
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	} //nolint:gosec // certificates are made at start
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// gets waits until a GET has a status, and a body that matches all patterns. New rights count a moment after they were
// given.
func gets(t *testing.T, url, token string, want int, patterns ...string) {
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

// refused fails the test unless the first answer to a request has this status. It returns the body.
func refused(t *testing.T, want int, method, url, token, body string) string {
	t.Helper()
	code, text, err := request(t.Context(), method, url, token, body)
	if err != nil || code != want {
		t.Errorf("%s %s: status %d, want %d: %v %.300s", method, url, code, want, err, text)
	}
	return text
}

// TestSpeakerToken: a speaker may write what it reports of itself, and nothing on Services. So a stolen token neither
// deletes Services nor changes where their traffic goes. Of Secrets, a speaker reads only the passwords of BGP peers.
func TestSpeakerToken(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.start(t)
	c.quickstart(t)
	speaker := c.tokenOf(t, "herald-speaker")
	reports := c.config.Host + "/apis/metallb.io/v1beta1/namespaces/metallb-system/servicel2statuses"
	secrets := c.config.Host + "/api/v1/namespaces/metallb-system/secrets"
	status := c.config.Host + "/api/v1/namespaces/default/services/my-lb/status"
	forbidden := func(method, url, body string) {
		t.Helper()
		refused(t, http.StatusForbidden, method, url, speaker, body)
	}
	gets(t, reports, speaker, http.StatusOK) // the token is good

	// A false owner would have the Service deleted. Another address would draw the traffic of 8.8.8.8 to its Pods.
	forbidden(http.MethodPatch, status,
		`{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"x","uid":"x"}]}}`)
	forbidden(http.MethodPatch, status, `{"status":{"loadBalancer":{"ingress":[{"ip":"8.8.8.8"}]}}}`)
	forbidden(http.MethodDelete, reports, "")
	forbidden(http.MethodPost, c.config.Host+"/api/v1/namespaces/default/events",
		`{"metadata":{"name":"x"},"involvedObject":{"namespace":"default"}}`)

	// A speaker may read no Secret until a BGPPeer names one, and then only that Secret.
	forbidden(http.MethodGet, secrets, "")
	forbidden(http.MethodGet, secrets+"/herald-memberlist", "")
	forbidden(http.MethodGet, secrets+"/router-password", "")
	c.apply(t, `
{apiVersion: v1, kind: Secret, metadata: {name: router-password, namespace: metallb-system},
 type: kubernetes.io/basic-auth, stringData: {password: opensesame}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: router, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, passwordSecret: {name: router-password}}}`)
	gets(t, secrets+"/router-password", speaker, http.StatusOK)
	forbidden(http.MethodGet, secrets+"/herald-memberlist", "")
	rights, err := c.run(t, kubeProgram(t, "kubectl"), "auth", "can-i", "--list", "-n", herald, "--token", speaker)
	c.must(t, err)
	c.must(t, matches(rights, `^secrets +\[\] +\[router-password\] +\[get\]$`))
	if more := regexp.MustCompile(`(?m)^(secrets +\[\] +\[\]|roles).*`).FindString(rights); more != "" {
		t.Errorf("a speaker has this right: %s", more)
	}
	c.drop(t, bgpPeers, herald, "router")
	gets(t, secrets+"/router-password", speaker, http.StatusForbidden)

	// The token of the controller cannot give speakers more than the controller may do itself.
	_, err = c.as(t, "herald-controller").
		RbacV1().
		Roles(herald).
		Patch(t.Context(), "herald-speaker-passwords", types.MergePatchType,
			[]byte(`{"rules":[{"apiGroups":[""],"resources":["pods"],"verbs":["create"]}]}`), metav1.PatchOptions{})
	c.must(t, matches(fmt.Sprint(err), "attempting to grant RBAC permissions not currently held"))

	c.caughtUp(t)
	c.shows(t, "default", "my-lb", "192.168.2.128")
}

// TestReservationRights: who may edit a namespace may reserve addresses in it. Who may view it may only look.
func TestReservationRights(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	// This controller of Kubernetes adds the roles of the chart to the roles edit and view.
	background(t, kubeProgram(t, "kube-controller-manager"), "--kubeconfig", c.kubeconfig(t, token),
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
	may := func(user, verb, ns string) bool {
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
		jane := may("jane", "create", "shop")
		joe := may("joe", "list", "shop")
		if !jane || !joe {
			return fmt.Errorf("jane: %t, joe: %t", jane, joe)
		}
		return nil
	})
	if may("joe", "create", "shop") {
		t.Error("joe may only view, and may create reservations")
	}
	if may("jane", "create", "default") {
		t.Error("jane may create reservations in another namespace")
	}
}

// TestSecureMetrics: with prometheus.secure, the metrics of the controller need HTTPS, and the token of a user whom the
// API server lets get /metrics.
func TestSecureMetrics(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "prometheus.secure=true", "prometheus.serviceAccount=prometheus")
	for _, name := range []string{"prometheus", "other"} {
		c.apply(
			t,
			fmt.Sprintf(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: %s, namespace: metallb-system}}`,
				name),
		)
	}
	page := fmt.Sprintf("://127.0.0.1:%d/metrics", c.start(t).metrics)
	gets(t, "https"+page, c.tokenOf(t, "prometheus"), http.StatusOK, `^metallb_k8s_client_config_loaded_bool `)
	for _, r := range []struct {
		scheme, token string
		want          int
	}{
		{"https", c.tokenOf(t, "other"), http.StatusForbidden},
		{"https", "guessed", http.StatusUnauthorized},
		{"https", "", http.StatusUnauthorized},
		{"http", "", http.StatusBadRequest},
	} {
		if body := refused(t, r.want, http.MethodGet, r.scheme+page, r.token, ""); strings.Contains(body, "metallb_") {
			t.Errorf("the answer with status %d has metrics", r.want)
		}
	}
}
