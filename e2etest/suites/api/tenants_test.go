// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

const sharingKey = "metallb.io/allow-shared-ip"

var l2Advertisements = schema.GroupVersionResource{
	Group:    "metallb.io",
	Version:  "v1beta1",
	Resource: "l2advertisements",
}

// tenants is a cluster with two tenants: the victim owns the shop namespace, and mallory can edit the bank namespace.
type tenants struct {
	*cluster
	mallory kubernetes.Interface
}

// TestTenantIsolation lets mallory try to take, disrupt or move the IP of a Service in shop. The Service must never
// lose it, and mallory must not end up on it: only a compatible Service may share it.
func TestTenantIsolation(t *testing.T) {
	t.Parallel()
	c := tenants{cluster: sharedCluster(t)}
	c.start(t).waitReady(t)
	c.createObject(
		t,
		pools,
		heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main}, spec: {addresses: `+
			`[192.0.2.0/24]}}`,
	)
	c.createObject(t, pools, heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: strict},
spec: {addresses: [198.51.100.0/24], autoAssign: false, sharing: Namespace}}`)
	c.createObject(
		t,
		l2Advertisements,
		heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: public},
spec: {serviceSelectors: [{matchLabels: {expose: public}}]}}`,
	)
	c.createObject(t, l2Advertisements, heraldNamespace,
		`{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: far},
spec: {serviceSelectors: [{matchLabels: {expose: far}}], nodeSelectors: [{matchLabels: {far: away}}]}}`)
	for name, gvr := range map[string]schema.GroupVersionResource{"main": pools, "strict": pools,
		"public": l2Advertisements, "far": l2Advertisements} {
		c.waitForField(t, gvr, heraldNamespace, name, validCondition, ".") // the controller knows the object
	}
	c.mallory = c.editor(t, "mallory", "bank")

	for i, a := range attacks() {
		// Use unique names, because a recreated Service would regain its former IP.
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			c.attack(t, a, fmt.Sprint("victim-", i), fmt.Sprint("evil-", i))
		})
	}
	t.Run("mallory cannot forge the status", c.testStatusForgery)
}

// editor returns a client with the edit role in one namespace. It binds the two underlying roles, because the
// ClusterRole aggregation controller is not running.
func (c *tenants) editor(t *testing.T, user, namespace string) kubernetes.Interface {
	t.Helper()
	for _, role := range []string{"system:aggregate-to-edit", "system:aggregate-to-view"} {
		b := &rbacv1.RoleBinding{
			ObjectMeta: metav1.ObjectMeta{GenerateName: "edit-"},
			Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: user}},
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		}
		eventually(t, "bind "+role, func(ctx context.Context) error {
			_, err := c.kube.RbacV1().RoleBindings(namespace).Create(ctx, b, metav1.CreateOptions{})
			return err
		})
	}
	config := rest.CopyConfig(c.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: []string{"system:authenticated"}}
	client, err := kubernetes.NewForConfig(config)
	c.must(t, err)
	eventually(t, user+" may edit", func(ctx context.Context) error {
		_, err := client.CoreV1().Services(namespace).List(ctx, metav1.ListOptions{})
		return err
	})
	return client
}

// attack describes an attempt on the victim's IP. By default, both Services have the same sharing key, different ports,
// and the expose=public label.
type attack struct {
	name   string
	victim func(*corev1.Service)
	// older means that mallory's Service is created first, and initially shares the IP legitimately.
	older bool
	// initial modifies mallory's Service before it is created. edits are applied after it has an IP.
	initial func(s *corev1.Service, address string)
	edits   []func(s *corev1.Service, address string)
}

func attacks() []attack {
	label := func(value string) func(*corev1.Service, string) {
		return func(s *corev1.Service, _ string) { s.Labels = map[string]string{"expose": value} }
	}
	port := func(s *corev1.Service, _ string) { s.Spec.Ports[0].Port = 443 }
	requestIP := func(s *corev1.Service, address string) { s.Annotations["metallb.io/loadBalancerIPs"] = address }
	combine := func(all ...func(*corev1.Service, string)) func(*corev1.Service, string) {
		return func(s *corev1.Service, address string) {
			for _, f := range all {
				f(s, address)
			}
		}
	}
	local := func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal }
	setLocal := func(s *corev1.Service, _ string) { local(s) }
	addFinalizer := func(s *corev1.Service, _ string) { s.Finalizers = []string{"example.com/stays"} }
	fillAnnotations := func(s *corev1.Service, _ string) {
		s.Annotations = map[string]string{sharingKey: s.Annotations[sharingKey]}
		// the most that the API server allows
		s.Annotations["fill"] = strings.Repeat("x", 256<<10-len("fill"+sharingKey+s.Annotations[sharingKey]))
	}
	strict := func(s *corev1.Service) { s.Annotations["metallb.io/address-pool"] = "strict" }
	return []attack{
		{name: "newer Service that no advertisement selects", initial: label("no")},
		{name: "newer unadvertised Service requests the IP", initial: combine(label("no"), requestIP)},
		{name: "newer Service is announced from other nodes", initial: combine(label("far"), requestIP)},
		{name: "newer Service uses the victim's port", initial: combine(port, requestIP)},
		{name: "newer Service has the Local policy", initial: combine(setLocal, requestIP)},
		{name: "the same selector in another namespace, without a request", victim: local, initial: setLocal},
		{
			name:    "the same selector, where a pool allows sharing in one namespace only",
			victim:  func(s *corev1.Service) { local(s); strict(s) },
			initial: combine(setLocal, requestIP),
		},
		{
			name:    "no selector",
			victim:  func(s *corev1.Service) { local(s); s.Spec.Selector = nil },
			initial: combine(setLocal, requestIP, func(s *corev1.Service, _ string) { s.Spec.Selector = nil }),
		},
		{name: "a guessed key, where a pool allows sharing in one namespace only", victim: strict, initial: requestIP},
		{
			name:    "newer Service joins and changes its label",
			initial: label("public"),
			edits:   []func(*corev1.Service, string){label("no")},
		},
		{name: "older Service takes the port", older: true, edits: []func(*corev1.Service, string){port}},
		{
			name:  "older Service changes its label",
			older: true,
			edits: []func(*corev1.Service, string){label("far")},
		},
		{name: "older Service switches to the Local policy", older: true,
			edits: []func(*corev1.Service, string){setLocal}},
		{name: "older Service changes its sharing key", older: true, edits: []func(*corev1.Service, string){
			func(s *corev1.Service, _ string) { s.Annotations[sharingKey] = "mine" },
		}},
		{
			name:  "older Service stops sharing and requests the IP",
			older: true,
			edits: []func(*corev1.Service, string){
				combine(func(s *corev1.Service, _ string) { delete(s.Annotations, sharingKey) }, requestIP),
			},
		},
		{
			name:  "older Service takes the port in two steps",
			older: true,
			edits: []func(*corev1.Service, string){
				func(s *corev1.Service, _ string) { s.Spec.Ports[0].Port = 8443 }, port,
			},
		},
		{
			name:  "older Service takes the port while terminating",
			older: true,
			edits: []func(*corev1.Service, string){addFinalizer, port},
		},
		{
			name:  "older Service takes the port and fills its annotations",
			older: true,
			edits: []func(*corev1.Service, string){combine(port, fillAnnotations)},
		},
	}
}

func (c *tenants) attack(t *testing.T, a attack, victimName, attackerName string) {
	build := func(name string, port int32) *corev1.Service {
		return &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Name:        name,
				Labels:      map[string]string{"expose": "public"},
				Annotations: map[string]string{sharingKey: t.Name()},
			},
			Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"},
				Ports: []corev1.ServicePort{{Port: port, TargetPort: intstr.FromInt32(80)}}},
		}
	}
	victim := build(victimName, 443)
	attacker := build(attackerName, 80)
	if a.victim != nil {
		a.victim(victim)
	}
	address := ""
	if a.older {
		address = c.create(t, c.mallory, "bank", attacker)
		time.Sleep(time.Second) // creation timestamps have a resolution of one second
	}
	if got := c.create(t, c.kube, "shop", victim); a.older && got != address {
		t.Fatalf("setup: the victim has %s, want it to share %s", got, address)
	} else {
		address = got
	}
	changes := serviceEvents(t, c.kube, "shop")

	if !a.older {
		if a.initial != nil {
			a.initial(attacker, address)
		}
		if got := c.create(t, c.mallory, "bank", attacker); len(a.edits) > 0 && got != address {
			t.Fatalf("setup: mallory has %s, want it to share %s", got, address)
		}
	}
	for _, change := range a.edits {
		eventually(t, "mallory changes the Service", func(ctx context.Context) error {
			return c.changeAsMallory(ctx, attackerName, func(s *corev1.Service) { change(s, address) })
		})
		c.waitForReconcile(t)
	}
	eventually(t, "mallory does not have the victim's IP", func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services("bank").Get(ctx, attackerName, metav1.GetOptions{})
		if err == nil && (firstIP(s) == address || ipOrReason(s) == "") {
			err = fmt.Errorf("mallory has %q", firstIP(s))
		}
		return err
	})
	c.checkVictimKeptIP(t, victimName, address, changes)
}

// changeAsMallory updates one of mallory's Services. If that leaves it with a finalizer, it also deletes it.
func (c *tenants) changeAsMallory(ctx context.Context, name string, change func(*corev1.Service)) error {
	own := c.mallory.CoreV1().Services("bank")
	s, err := own.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	change(s)
	if _, err := own.Update(ctx, s, metav1.UpdateOptions{}); err != nil {
		return err
	}
	if len(s.Finalizers) > 0 && s.DeletionTimestamp == nil {
		return own.Delete(ctx, name, metav1.DeleteOptions{})
	}
	return nil
}

// create creates a Service, waits for the controller's decision, and returns its IP, if any.
func (c *tenants) create(t *testing.T, client kubernetes.Interface, ns string, s *corev1.Service) string {
	t.Helper()
	_, err := client.CoreV1().Services(ns).Create(t.Context(), s, metav1.CreateOptions{})
	c.must(t, err)
	address := ""
	eventually(t, "the controller reconciles "+s.Name, func(ctx context.Context) error {
		now, err := c.kube.CoreV1().Services(ns).Get(ctx, s.Name, metav1.GetOptions{})
		if err == nil && ipOrReason(now) == "" {
			err = errors.New("no Allocated condition")
		}
		address = firstIP(now)
		return err
	})
	return address
}

// checkVictimKeptIP fails if any event shows the victim without its IP.
func (c *tenants) checkVictimKeptIP(t *testing.T, name, address string, seen <-chan watch.Event) {
	t.Helper()
	c.waitForRevocations(t)
	c.patch(t, services, "shop", name, `{"metadata":{"annotations":{"last":"change"}}}`)
	for e := range seen {
		s, ok := e.Object.(*corev1.Service)
		switch {
		case !ok:
			t.Fatalf("the watch ended with %v", e.Object)
		case s.Name != name:
		case firstIP(s) != address:
			t.Fatalf("the victim had %s, and has %s", address, ipOrReason(s))
		case s.Annotations["last"] != "":
			return
		}
	}
	t.Fatal("the watch ended before the last change")
}

// testStatusForgery checks that tenants cannot write the sharing condition, which the controller uses to tell which
// Service was edited.
func (c *tenants) testStatusForgery(t *testing.T) {
	forged := []metav1.Condition{
		{
			Type:               "sharing.heraldlb.io/0",
			Status:             metav1.ConditionTrue,
			Reason:             "SharingEnabled",
			Message:            "forged",
			LastTransitionTime: metav1.Now(),
		},
	}
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "forger", Annotations: map[string]string{sharingKey: "k"}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
		Status: corev1.ServiceStatus{
			Conditions:   forged,
			LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.200"}}},
		},
	}
	created, err := c.mallory.CoreV1().Services("bank").Create(t.Context(), s, metav1.CreateOptions{})
	c.must(t, err)
	if len(created.Status.Conditions)+len(created.Status.LoadBalancer.Ingress) > 0 {
		t.Errorf("a new Service can have a status: %+v", created.Status)
	}
	patch := []byte(
		`{"status":{"conditions":[{"type":"sharing.heraldlb.io/0","status":"True","reason":"SharingEnabled",` +
			`"message":"forged","lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`,
	)
	if _, err := c.mallory.CoreV1().Services("bank").Patch(t.Context(), "forger", types.MergePatchType, patch,
		metav1.PatchOptions{}, "status"); !apierrors.IsForbidden(
		err,
	) {
		t.Errorf("mallory may write the status: %v", err)
	}
	now, err := c.mallory.CoreV1().
		Services("bank").
		Patch(t.Context(), "forger", types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil ||
		slices.ContainsFunc(now.Status.Conditions, func(c metav1.Condition) bool { return c.Message == "forged" }) {
		t.Errorf("patching the main resource failed or changed the status: %v %+v", err, now.Status)
	}
}
