// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// repository has the manifests and chart values in TestDiffPredictsController, and changes them at random.
type repository struct {
	t       *testing.T
	random  *rand.Rand
	objects []*unstructured.Unstructured
	// values is the controller's --chart-objects flag.
	values  string
	history []string // all changes so far
}

func newRepository(t *testing.T, seed uint64) *repository {
	return &repository{t: t, random: rand.New(rand.NewPCG(seed, 0))}
}

const randomServices = 8

func randomServiceName(i int) (namespace, name string) {
	return []string{"a", "b"}[i%2], fmt.Sprint("s", i)
}

// infrastructure returns the objects that exist without the repository.
func (r *repository) infrastructure() (objects []*unstructured.Unstructured) {
	for _, name := range []string{"a", "b"} {
		objects = append(objects, r.object("v1", "Node", "", name, "", ""), r.object("v1", "Namespace", "", name, "", ""))
	}
	for i := range randomServices {
		namespace, name := randomServiceName(i)
		labels := "labels: {kubernetes.io/service-name: " + name + "}"
		endpoints := ", endpoints: [{addresses: [pod], nodeName: " + r.pick("a", "b") + "}]"
		for _, family := range []string{"IPv4", "IPv6"} {
			fields := "addressType: " + family + endpoints
			objects = append(objects, r.object("discovery.k8s.io/v1", "EndpointSlice", namespace, name+family, labels, fields))
		}
	}
	// Nodes and Namespaces are never pruned, so they stay in the files.
	for _, obj := range objects[:4] {
		r.put(r.object("v1", obj.GetKind(), "", obj.GetName(), "", ""))
	}
	return objects
}

// object returns an object whose metadata and other fields are given as the content of YAML flow mappings.
func (r *repository) object(apiVersion, kind, namespace, name, metadata, fields string) *unstructured.Unstructured {
	text := fmt.Sprintf("---\n{apiVersion: %s, kind: %s, %s}", apiVersion, kind, "metadata: {"+metadata+"}, "+fields)
	objects, err := manifest.Read(strings.NewReader(text), name)
	if err != nil {
		r.t.Fatal(err)
	}
	objects[0].SetNamespace(namespace)
	objects[0].SetName(name)
	return objects[0]
}

// render returns copies of the manifests, and the part of the rendered chart that has the values.
func (r *repository) render() (objects []*unstructured.Unstructured) {
	const labels = "labels: {repository: main, app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}"
	spec := "spec: {template: {spec: {containers: [{name: controller, args: ['--chart-objects=" + r.values + "']}]}}}"
	objects = append(objects, r.object("apps/v1", "Deployment", ns, "herald-controller", labels, spec))
	for _, obj := range r.objects {
		objects = append(objects, obj.DeepCopy())
	}
	return objects
}

func (r *repository) log(verb string, obj *unstructured.Unstructured) {
	r.history = append(r.history, fmt.Sprint(verb, " ", cluster.IDOf(obj.GetKind(), obj), obj.GetLabels(),
		obj.GetAnnotations(), obj.Object["spec"]))
}

// put replaces the manifest of an object, and moves it to the end.
func (r *repository) put(obj *unstructured.Unstructured) {
	if err := unstructured.SetNestedField(obj.Object, "main", "metadata", "labels", "repository"); err != nil {
		r.t.Fatal(err)
	}
	r.log("put", obj)
	r.objects = slices.DeleteFunc(r.objects, func(other *unstructured.Unstructured) bool {
		return other.GetKind() == obj.GetKind() && other.GetName() == obj.GetName()
	})
	r.objects = append(r.objects, obj)
}

func (r *repository) mergeRandomPullRequest() {
	r.history = append(r.history, "---")
	for range 1 + r.random.IntN(4) {
		switch n := r.random.IntN(20); {
		case n < 6:
			r.put(r.randomService())
		case n < 10:
			r.put(r.object("metallb.io/v1beta1", snapshot.KindPool, ns, r.pick("p", "q", "r"), "", r.randomPoolSpec()))
		case n < 17:
			r.put(r.randomOther())
		case n < 19:
			r.removeRandomObject()
		default:
			r.setRandomValues()
		}
	}
}

func (r *repository) removeRandomObject() {
	i := r.random.IntN(len(r.objects))
	if obj := r.objects[i]; obj.GetNamespace() != "" {
		r.log("remove", obj)
		r.objects = slices.Delete(r.objects, i, i+1)
	}
}

func (r *repository) setRandomValues() {
	pool := func(name string) string {
		return fmt.Sprintf(`[{"name": %q, "spec": {"addresses": [%q]}}]`, name, r.randomRange())
	}
	r.values = "{" + r.pick(``, `"addresses": []`, `"addresses": `+pool("default"),
		`"ipAddressPools": `+pool("listed")+`, "l2Advertisements": [{"name": "listed"}]`,
		`"ipAddressPools": [], "l2Advertisements": []`) + "}"
	r.history = append(r.history, "values "+r.values)
}

func (r *repository) pick(choices ...string) string { return choices[r.random.IntN(len(choices))] }

// rarely returns one of the fields, followed by a comma, in one of four calls. Otherwise it returns "".
func (r *repository) rarely(fields ...string) string {
	return r.pick("", "", "", r.pick(fields...)+", ")
}

func (r *repository) randomIP() string { return fmt.Sprint("192.0.2.", r.random.IntN(12)) }

func (r *repository) randomRange() string {
	first := r.random.IntN(10)
	return fmt.Sprintf("192.0.2.%d-192.0.2.%d", first, first+r.random.IntN(4))
}

func (r *repository) randomService() *unstructured.Unstructured {
	namespace, name := randomServiceName(r.random.IntN(randomServices))
	annotations := r.rarely("metallb.io/allow-shared-ip: key") + r.rarely(
		"metallb.io/address-pool: "+r.pick("p", "q", "r"),
		"metallb.io/loadBalancerIPs: "+r.randomIP(),
		fmt.Sprintf(`metallb.io/loadBalancerIPs: "%s,%s"`, r.randomIP(), r.randomIP()),
	)
	const (
		single = "clusterIPs: [10.96.0.1], ipFamilyPolicy: SingleStack"
		dual   = `clusterIPs: [10.96.0.1, "fd00::1"], ipFamilyPolicy: `
	)
	spec := fmt.Sprintf("spec: {%s type: %s, ports: [{port: %s}], %s}",
		r.rarely("externalTrafficPolicy: Local"),
		r.pick("LoadBalancer", "LoadBalancer", "LoadBalancer", "LoadBalancer", "ClusterIP"),
		r.pick("80", "443"),
		r.pick(single, single, dual+"PreferDualStack", dual+"RequireDualStack"))
	return r.object("v1", "Service", namespace, name, "annotations: {"+annotations+"}", spec)
}

func (r *repository) randomPoolSpec() string {
	addresses := r.randomRange() + r.pick("", fmt.Sprintf(`, "2001:db8::%d/127"`, 2*r.random.IntN(4)))
	options := r.rarely(
		"autoAssign: false",
		"serviceAllocation: {priority: 1, namespaces: [a]}",
		"serviceAllocation: {namespaceSelectors: [{matchLabels: {tier: gold}}]}",
		"quotas: [{ipv4: 1}]",
	)
	return "spec: {" + options + "addresses: [" + addresses + "]}"
}

func (r *repository) randomOther() *unstructured.Unstructured {
	const gold = "{matchLabels: {tier: gold}}"
	nodes := r.rarely("nodeSelectors: [" + gold + "]")
	pools := "ipAddressPools: [" + r.pick("", "", "p", "q, r") + "]"
	switch kind := r.pick("Node", "Namespace", "IPReservation", "BGPPeer", "L2Advertisement", "BGPAdvertisement"); kind {
	case "Node", "Namespace":
		return r.object("v1", kind, "", r.pick("a", "b"), r.pick("", "labels: {tier: gold}"), "")
	case "IPReservation":
		spec := "spec: {" + r.pick("addresses: ["+r.randomIP()+"]", "pool: p, ipv4: 1") + "}"
		return r.object("heraldlb.io/v1alpha1", kind, "a", "kept", "", spec)
	case snapshot.KindPeer:
		options := nodes + r.rarely("dualStackAddressFamily: true", "bfdProfile: missing")
		spec := fmt.Sprintf("spec: {%s myASN: %s, peerASN: 9, peerAddress: 172.16.0.%s}", options, r.pick("1", "2"), r.pick("1", "2"))
		return r.object("metallb.io/v1beta2", kind, ns, r.pick("left", "right"), "", spec)
	case snapshot.KindL2Advertisement:
		preferred := r.rarely("preferredNodeSelectors: [{weight: 1, preference: " + gold + "}]")
		return r.object("metallb.io/v1beta1", kind, ns, "ad", "", "spec: {"+nodes+preferred+pools+"}")
	default:
		return r.object("metallb.io/v1beta1", kind, ns, "ad", "", "spec: {"+nodes+r.rarely("peers: [left]")+pools+"}")
	}
}
