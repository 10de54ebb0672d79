// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// attempt is an API request. Its response must contain wantErr or, if that is empty, be successful.
type attempt struct{ method, path, body, wantErr string }

// checkAttempts sends each request as a dry run. It polls, because new admission policies take a moment to take effect.
func (c *cluster) checkAttempts(t *testing.T, token string, all ...attempt) {
	t.Helper()
	for _, a := range all {
		eventually(t, fmt.Sprint(a), func(ctx context.Context) error {
			code, body, err := request(ctx, a.method, c.config.Host+a.path+"?dryRun=All", token, a.body)
			if err == nil && ((code < 300) != (a.wantErr == "") || !strings.Contains(body, a.wantErr)) {
				err = fmt.Errorf("status %d: %.500s", code, body)
			}
			return err
		})
	}
}

// speakerToken returns the token of a speaker Pod on a node.
func (c *cluster) speakerToken(t *testing.T, node string) string {
	t.Helper()
	c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: %s}}`, node))
	var pod *corev1.Pod
	eventually(t, "create a Pod", func(ctx context.Context) (err error) {
		pod, err = c.kube.CoreV1().Pods(heraldNamespace).Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "speaker-" + node},
			Spec: corev1.PodSpec{
				NodeName: node, ServiceAccountName: "herald-speaker", TerminationGracePeriodSeconds: new(int64),
				Containers: []corev1.Container{{Name: "speaker", Image: "speaker"}},
			},
		}, metav1.CreateOptions{})
		return err
	})
	r, err := c.kube.CoreV1().
		ServiceAccounts(heraldNamespace).
		CreateToken(t.Context(), "herald-speaker", &authenticationv1.TokenRequest{
			Spec: authenticationv1.TokenRequestSpec{
				BoundObjectRef: &authenticationv1.BoundObjectReference{
					APIVersion: "v1",
					Kind:       "Pod",
					Name:       pod.Name,
					UID:        pod.UID,
				},
			},
		}, metav1.CreateOptions{})
	c.must(t, err)
	return r.Status.Token
}

// TestSpeakerNodeRestriction checks that a speaker can write only the status objects of its own node.
func TestSpeakerNodeRestriction(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	const (
		metallb    = "/apis/metallb.io/v1beta1/namespaces/metallb-system/"
		states     = metallb + "configurationstates"
		l2Statuses = metallb + "servicel2statuses"
		session    = "/apis/heraldlb.io/v1alpha1/namespaces/metallb-system/bgpsessions"
		wrongNode  = "may write only the status objects of that node"
	)
	state := func(name, node string) string {
		return fmt.Sprintf(
			`{"apiVersion": "metallb.io/v1beta1", "kind": "ConfigurationState", "metadata": {"name": %q, `+
				`"namespace": %q, "labels": {"metallb.io/node-name": %q}}}`,
			name,
			heraldNamespace,
			node,
		)
	}
	l2Status := func(label, node, more string) string {
		return fmt.Sprintf(
			`{"apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2Status", "metadata": {"name": "x", "labels": `+
				`{"metallb.io/node": %q}%s}, "status": {"node": %q}}`,
			label,
			more,
			node,
		)
	}
	peering := func(name string) string {
		return fmt.Sprintf(
			`{"apiVersion": "heraldlb.io/v1alpha1", "kind": "BGPSession", "metadata": {"name": %q, "labels": `+
				`{"metallb.io/node": "a"}}}`,
			name,
		)
	}
	c.apply(t, state("speaker-a", "a")+"\n---\n"+state("speaker-b", "b"))
	const unreachablePatch = `{"status": {"unreachable": ["c"]}}`
	c.checkAttempts(t, c.speakerToken(t, "a"),
		attempt{http.MethodPatch, states + "/speaker-b/status", unreachablePatch, wrongNode},
		attempt{http.MethodDelete, states + "/speaker-b", "", wrongNode},
		attempt{http.MethodPost, states, state("speaker-c", "a"), wrongNode},
		attempt{http.MethodPost, l2Statuses, l2Status("b", "b", ""), wrongNode},
		attempt{http.MethodPost, l2Statuses, l2Status("a", "b", ""), wrongNode},
		attempt{http.MethodPost, l2Statuses, l2Status("a", "a", `, "finalizers": ["example.com/stay"]`),
			"have finalizers"},
		attempt{http.MethodPost, session, peering("b.tor"), "must start with the node name"},
		attempt{http.MethodPatch, states + "/speaker-a/status", unreachablePatch, ""},
		attempt{http.MethodDelete, states + "/speaker-a", "", ""},
		attempt{http.MethodPost, l2Statuses, l2Status("a", "a", ""), ""},
		attempt{http.MethodPost, session, peering("a.tor"), ""},
	)
	c.checkAttempts(t, c.tokenOf(t, "herald-speaker"),
		attempt{http.MethodPost, l2Statuses, l2Status("a", "a", ""), "must use a Pod-bound token"})
}

// TestControllerToken checks that admission policies restrict each of the controller's write permissions to what it
// needs. The other tests show that the permissions are sufficient.
func TestControllerToken(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.apply(t, `
{apiVersion: v1, kind: Service, metadata: {name: ours}, spec: {type: LoadBalancer, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: theirs}, spec: {type: LoadBalancer, loadBalancerClass: example.com/lb, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: inner}, spec: {ports: [{port: 80}]}}`)
	many := map[string]string{}
	for i := range 40_000 {
		many[strconv.FormatInt(int64(i), 36)] = ""
	}
	_, err := c.kube.CoreV1().Services("default").Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "large", Annotations: many},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	c.must(t, err)
	const (
		own     = "/namespaces/metallb-system/"
		ours    = "/api/v1/namespaces/default/services/ours/status"
		address = `{"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}`
	)
	c.checkAttempts(
		t,
		c.tokenOf(t, "herald-controller"),
		attempt{
			http.MethodPatch,
			ours,
			`{"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "x", "uid": "x"}]}}`,
			"metadata.ownerReferences",
		},
		attempt{http.MethodPatch, ours, `{"metadata": {"finalizers": ["example.com/stay"]}}`, "metadata.finalizers"},
		attempt{http.MethodPatch, ours, `{"metadata": {"labels": {"a": "b"}}}`, "the labels of a Service"},
		attempt{
			http.MethodPatch,
			ours,
			`{"metadata": {"annotations": {"metallb.io/address-pool": "x"}}}`,
			"only its own annotations",
		},
		attempt{
			http.MethodPatch,
			ours,
			`{"status": {"conditions": [{"type": "Other", "status": "True", "reason": "R", "message": "", ` +
				`"lastTransitionTime": "2026-01-01T00:00:00Z"}]}}`,
			"only its own conditions",
		},
		attempt{http.MethodPatch, strings.Replace(ours, "ours", "theirs", 1), address, "of its class"},
		attempt{http.MethodPatch, strings.Replace(ours, "ours", "inner", 1), address, "LoadBalancer"},
		attempt{http.MethodPatch, ours, address, ""},
		attempt{http.MethodPatch, strings.Replace(ours, "ours", "large", 1), address, ""},
		attempt{http.MethodPost, "/api/v1" + own + "secrets",
			`{"metadata": {"name": "herald-memberlist", "annotations": {"kubernetes.io/service-account.name": ` +
				`"default"}}, "type": "kubernetes.io/service-account-token"}`, "only the Secret"},
		attempt{
			http.MethodPost,
			"/api/v1" + own + "secrets",
			`{"metadata": {"name": "router-password"}}`,
			"only the Secret",
		},
		attempt{
			http.MethodPost,
			"/api/v1" + own + "configmaps",
			`{"metadata": {"name": "x"}}`,
			"only herald-allocations",
		},
		attempt{
			http.MethodPost,
			"/apis/coordination.k8s.io/v1" + own + "leases",
			`{"metadata": {"name": "x"}}`,
			"only herald-controller",
		},
		attempt{http.MethodPost, "/apis/metallb.io/v1beta1" + own + "configurationstates",
			`{"apiVersion": "metallb.io/v1beta1", "kind": "ConfigurationState", "metadata": {"name": "speaker-a"}}`,
			"only controller"},
		attempt{http.MethodPost, "/apis/metallb.io/v1beta1" + own + "configurationstates",
			`{"apiVersion": "metallb.io/v1beta1", "kind": "ConfigurationState", "metadata": {"name": "controller", ` +
				`"labels": {"metallb.io/node-name": "a"}}}`, "status of a node"},
		attempt{http.MethodPatch, "/apis/rbac.authorization.k8s.io/v1" + own + "roles/herald-speaker-passwords",
			`{"rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["list", "watch"]}]}`,
			"read access to named Secrets"},
		attempt{http.MethodPost, "/api/v1/namespaces/default/events",
			`{"metadata": {"name": "x"}, "involvedObject": {"namespace": "default"}, "source": ` +
				`{"component": "kubelet"}}`, "only its own events"},
	)
}

// TestUnreadableObject checks that the controller tolerates an object that the API server accepts but Go cannot decode.
func TestUnreadableObject(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	createUndecodable := func(name string) {
		c.apply(
			t,
			fmt.Sprintf(
				`{apiVersion: heraldlb.io/v1alpha1, kind: IPReservation, metadata: {name: %s, namespace: shop}, `+
					`spec: {pool: none, ipv4: 1}}`,
				name,
			),
		)
		c.patch(
			t,
			ipReservations,
			"shop",
			name,
			`{"status": {"conditions": [{"type": "Valid", "status": "True", "reason": "R", "message": "", `+
				`"lastTransitionTime": "2026-12-25t10:00:00z"}]}}`,
			"status",
		)
	}
	createUndecodable("listed")
	c.start(t)
	c.applyQuickstart(t)
	createUndecodable("watched")
	for _, name := range []string{"listed", "watched"} {
		c.waitForField(t, ipReservations, "shop", name, "{.status.conditions[0].reason}", "^UnknownReference$")
	}
}

// TestTwoInstallations checks that objects in another installation's namespace are not rejected as misplaced.
func TestTwoInstallations(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "otherInstallations={blue}")
	const pool = `{"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "p"}, "spec": ` +
		`{"addresses": ["192.0.2.0/24"]}}`
	c.checkAttempts(
		t,
		adminToken,
		attempt{
			http.MethodPost,
			"/apis/metallb.io/v1beta1/namespaces/green/ipaddresspools",
			pool,
			"add green to the otherInstallations value of Helm release herald",
		},
		attempt{http.MethodPost, "/apis/metallb.io/v1beta1/namespaces/blue/ipaddresspools", pool, ""},
	)
}
