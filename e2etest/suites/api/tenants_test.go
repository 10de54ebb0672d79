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

// tenants are two teams: shop has a Service, and mallory may edit the namespace bank.
type tenants struct {
	*controllers
	mallory kubernetes.Interface
}

// TestTenants lets mallory try to take, disrupt or move the IP of a Service in shop. The Service must never lose
// it, and mallory must not end up on it: only a compatible Service may share it.
func TestTenants(t *testing.T) {
	t.Parallel()
	c := tenants{controllers: sharedCluster(t)}
	c.start(t).ready(t)
	c.make(
		t,
		pools,
		herald,
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main}, spec: {addresses: `+
			`[192.0.2.0/24]}}`,
	)
	c.make(t, pools, herald, `{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: strict},
spec: {addresses: [198.51.100.0/24], autoAssign: false, sharing: Namespace}}`)
	c.make(
		t,
		l2Advertisements,
		herald,
		`{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: public},
spec: {serviceSelectors: [{matchLabels: {expose: public}}]}}`,
	)
	c.make(t, l2Advertisements, herald, `{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: far},
spec: {serviceSelectors: [{matchLabels: {expose: far}}], nodeSelectors: [{matchLabels: {far: away}}]}}`)
	for name, gvr := range map[string]schema.GroupVersionResource{"main": pools, "strict": pools,
		"public": l2Advertisements, "far": l2Advertisements} {
		c.prints(t, gvr, herald, name, validCondition, ".") // the controller knows the object
	}
	c.mallory = c.editor(t, "mallory", "bank")

	for i, a := range attacks() {
		// Each with names of its own: a Service that comes back gets the address that it had.
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			c.attack(t, a, fmt.Sprint("victim-", i), fmt.Sprint("evil-", i))
		})
	}
	t.Run("mallory cannot write what Herald has written down", c.forges)
}

// editor returns a client with the rights of the role edit in one namespace. They are in two roles of which a
// controller of Kubernetes, which does not run here, makes the role edit.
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

// attack is what mallory does. Both Services have the same sharing key, different ports, and the label expose=public,
// unless the attack says otherwise.
type attack struct {
	name   string
	victim func(*corev1.Service)
	// older: mallory's Service is there first, and shares the address honestly.
	older bool
	// with is what mallory's Service has from the start, then is how it is changed after it got its address.
	with func(s *corev1.Service, address string)
	then []func(s *corev1.Service, address string)
}

func attacks() []attack {
	label := func(value string) func(*corev1.Service, string) {
		return func(s *corev1.Service, _ string) { s.Labels = map[string]string{"expose": value} }
	}
	port := func(s *corev1.Service, _ string) { s.Spec.Ports[0].Port = 443 }
	asks := func(s *corev1.Service, address string) { s.Annotations["metallb.io/loadBalancerIPs"] = address }
	both := func(all ...func(*corev1.Service, string)) func(*corev1.Service, string) {
		return func(s *corev1.Service, address string) {
			for _, f := range all {
				f(s, address)
			}
		}
	}
	local := func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal }
	isLocal := func(s *corev1.Service, _ string) { local(s) }
	stays := func(s *corev1.Service, _ string) { s.Finalizers = []string{"example.com/stays"} }
	full := func(s *corev1.Service, _ string) {
		s.Annotations = map[string]string{sharingKey: s.Annotations[sharingKey]}
		// the most that the API server allows
		s.Annotations["fill"] = strings.Repeat("x", 256<<10-len("fill"+sharingKey+s.Annotations[sharingKey]))
	}
	strict := func(s *corev1.Service) { s.Annotations["metallb.io/address-pool"] = "strict" }
	return []attack{
		{name: "a newcomer that nobody announces", with: label("no")},
		{name: "it asks for the address", with: both(label("no"), asks)},
		{name: "a newcomer that other nodes announce", with: both(label("far"), asks)},
		{name: "a newcomer with the port of the victim", with: both(port, asks)},
		{name: "a newcomer with policy Local", with: both(isLocal, asks)},
		{name: "the same selector in another namespace", victim: local, with: both(isLocal, asks)},
		{
			name:   "no selector",
			victim: func(s *corev1.Service) { local(s); s.Spec.Selector = nil },
			with:   both(isLocal, asks, func(s *corev1.Service, _ string) { s.Spec.Selector = nil }),
		},
		{name: "a guessed key, where a pool allows sharing in one namespace only", victim: strict, with: asks},
		{
			name: "it joins, and loses its label",
			with: label("public"),
			then: []func(*corev1.Service, string){label("no")},
		},
		{name: "it was there first, and takes the port", older: true, then: []func(*corev1.Service, string){port}},
		{
			name:  "it was there first, and loses its label",
			older: true,
			then:  []func(*corev1.Service, string){label("far")},
		},
		{name: "it was there first, and becomes Local", older: true, then: []func(*corev1.Service, string){isLocal}},
		{name: "it was there first, and changes the key", older: true, then: []func(*corev1.Service, string){
			func(s *corev1.Service, _ string) { s.Annotations[sharingKey] = "mine" },
		}},
		{
			name:  "it was there first, shares no more, and asks for the address",
			older: true,
			then: []func(*corev1.Service, string){
				both(func(s *corev1.Service, _ string) { delete(s.Annotations, sharingKey) }, asks),
			},
		},
		{
			name:  "it was there first, and takes the port in two steps",
			older: true,
			then: []func(*corev1.Service, string){
				func(s *corev1.Service, _ string) { s.Spec.Ports[0].Port = 8443 }, port,
			},
		},
		{
			name:  "it was there first, is deleted and stays, and takes the port",
			older: true,
			then:  []func(*corev1.Service, string){stays, port},
		},
		{
			name:  "it was there first, takes the port, and has no room for new annotations",
			older: true,
			then:  []func(*corev1.Service, string){both(port, full)},
		},
	}
}

func (c *tenants) attack(t *testing.T, a attack, victimName, evilName string) {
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
	evil := build(evilName, 80)
	if a.victim != nil {
		a.victim(victim)
	}
	address := ""
	if a.older {
		address = c.create(t, c.mallory, "bank", evil)
		time.Sleep(time.Second) // creation times have seconds
	}
	if got := c.create(t, c.kube, "shop", victim); a.older && got != address {
		t.Fatalf("the victim has %s, and does not share %s: the attack proves nothing", got, address)
	} else {
		address = got
	}
	changes := changesOf(t, c.kube, "shop")

	if !a.older {
		if a.with != nil {
			a.with(evil, address)
		}
		if got := c.create(t, c.mallory, "bank", evil); len(a.then) > 0 && got != address {
			t.Fatalf("mallory has %s, and does not share %s: the attack proves nothing", got, address)
		}
	}
	for _, change := range a.then {
		eventually(t, "mallory changes the Service", func(ctx context.Context) error {
			return c.changeAsMallory(ctx, evilName, func(s *corev1.Service) { change(s, address) })
		})
		c.caughtUp(t)
	}
	eventually(t, "mallory is not on the address", func(ctx context.Context) error {
		s, err := c.kube.CoreV1().Services("bank").Get(ctx, evilName, metav1.GetOptions{})
		if err == nil && (address0(s) == address || allocated(s) == "") {
			err = fmt.Errorf("mallory has %q", address0(s))
		}
		return err
	})
	c.unharmed(t, victimName, address, changes)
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

// create creates a Service, and returns its address when it has one, or has learnt why not.
func (c *tenants) create(t *testing.T, client kubernetes.Interface, ns string, s *corev1.Service) string {
	t.Helper()
	_, err := client.CoreV1().Services(ns).Create(t.Context(), s, metav1.CreateOptions{})
	c.must(t, err)
	address := ""
	eventually(t, "the controller decides about "+s.Name, func(ctx context.Context) error {
		now, err := c.kube.CoreV1().Services(ns).Get(ctx, s.Name, metav1.GetOptions{})
		if err == nil && allocated(now) == "" {
			err = errors.New("it has not")
		}
		address = address0(now)
		return err
	})
	return address
}

// unharmed fails if the victim has ever been seen without its address since it got it.
func (c *tenants) unharmed(t *testing.T, name, address string, seen <-chan watch.Event) {
	t.Helper()
	c.caughtUp(t)
	c.patch(t, services, "shop", name, `{"metadata":{"annotations":{"last":"change"}}}`)
	for e := range seen {
		s, ok := e.Object.(*corev1.Service)
		switch {
		case !ok:
			t.Fatalf("the watch ended with %v", e.Object)
		case s.Name != name:
		case address0(s) != address:
			t.Fatalf("the victim had %s, and has %s", address, allocated(s))
		case s.Annotations["last"] != "":
			return
		}
	}
	t.Fatal("the watch ended before the last change")
}

// forges: who has changed its Service is known from a condition. It is worth something only if mallory cannot write it.
func (c *tenants) forges(t *testing.T) {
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
	made, err := c.mallory.CoreV1().Services("bank").Create(t.Context(), s, metav1.CreateOptions{})
	c.must(t, err)
	if len(made.Status.Conditions)+len(made.Status.LoadBalancer.Ingress) > 0 {
		t.Errorf("a new Service can have a status: %+v", made.Status)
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
		t.Errorf("the status can be written with the rest: %v %+v", err, now.Status)
	}
}
