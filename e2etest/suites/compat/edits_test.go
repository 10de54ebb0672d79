// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// hostRouteLocalPref is shared by all advertisements of host routes, because both an unset localPref ("BGP mode") and
// conflicting values ("Validation") are documented differences.
const hostRouteLocalPref = 50

// aggregationLengths are distinct, so that the attributes of two advertisements' aggregates never conflict.
var aggregationLengths = map[string]int{"bgp1": 28, "bgp2": 30}

// edit applies or deletes an object.
type edit struct {
	object  object
	deleted bool
}

// history generates edits that both load balancers must accept. They depend only on the seed.
type history struct {
	rand    *rand.Rand
	edits   []edit
	objects map[string]object // the result of the edits, by name
}

func newHistory(seed uint64) *history {
	return &history{rand: rand.New(rand.NewPCG(seed, 0)), objects: map[string]object{}}
}

// generator creates random versions of the objects of one kind.
type generator struct {
	names    []string
	generate func(name string) object
}

func (h *history) generators() []generator {
	return []generator{
		{nodes, h.node},
		{pools, h.pool},
		{routers, h.peer},
		{[]string{"arp1", "arp2"}, h.l2Advertisement},
		{[]string{"bgp1", "bgp2"}, h.bgpAdvertisement},
		{services, h.service},
	}
}

// createAll returns the edits that create the initial objects.
func (h *history) createAll() []edit {
	for _, g := range h.generators() {
		for _, name := range g.names {
			h.record(edit{object: g.generate(name)})
		}
	}
	return h.edits
}

// next returns a random edit.
func (h *history) next() edit {
	g := oneOf(h, h.generators()...)
	name := oneOf(h, g.names...)
	e := edit{object: g.generate(name)}
	if current, exists := h.objects[name]; exists && current.kind != nodeKind {
		e.deleted = h.chance(0.15)
	}
	h.record(e)
	return e
}

// deleteAll returns the edits that delete everything except the Nodes.
func (h *history) deleteAll() []edit {
	first := len(h.edits)
	for _, name := range slices.Sorted(maps.Keys(h.objects)) {
		if o := h.objects[name]; o.kind != nodeKind {
			h.record(edit{object: o, deleted: true})
		}
	}
	return h.edits[first:]
}

func (h *history) record(e edit) {
	h.edits = append(h.edits, e)
	if e.deleted {
		delete(h.objects, e.object.name)
	} else {
		h.objects[e.object.name] = e.object
	}
}

func (h *history) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, "edits:")
	for _, e := range h.edits {
		if e.deleted {
			fmt.Fprintf(&b, "  delete %s %s\n", e.object.kind.name, e.object.name)
		} else {
			fmt.Fprintf(&b, "  apply %s\n", e.object.manifest())
		}
	}
	fmt.Fprintln(&b, "current objects:")
	for _, name := range slices.Sorted(maps.Keys(h.objects)) {
		fmt.Fprintf(&b, "  %s\n", h.objects[name].manifest())
	}
	return b.String()
}

func (h *history) node(name string) object {
	node := object{kind: nodeKind, name: name, labels: h.label("zone"), spec: fields{"unschedulable": h.chance(0.2)}}
	// One node must remain eligible to announce the marker.
	if name != "node3" && h.chance(0.3) {
		node.labels[corev1.LabelNodeExcludeBalancers] = ""
	}
	return node
}

func (h *history) pool(name string) object {
	allocation := fields{"priority": 1}
	h.maybeSet(allocation, "namespaces", h.someOf("default", "other"))
	h.maybeSet(allocation, "serviceSelectors", h.selectors("team"))
	pool := newPool(name)
	pool.labels = h.label("tier")
	h.maybeSet(pool.spec, "autoAssign", false)
	h.maybeSet(pool.spec, "serviceAllocation", allocation)
	return pool
}

func (h *history) peer(name string) object {
	spec := fields{"myASN": clusterASN, "peerASN": routerASNs[name], "peerAddress": routerIPs[name]}
	h.maybeSet(spec, "nodeSelectors", h.selectors("zone"))
	return object{kind: peerKind, name: name, spec: spec}
}

// advertisementSpec returns the fields that both kinds of advertisement have.
func (h *history) advertisementSpec() fields {
	// An empty list is the same as none, but keeps server-side apply from turning an emptied spec into an invalid null.
	spec := fields{"ipAddressPools": []string{}}
	h.maybeSet(spec, "ipAddressPools", h.someOf("pool1", "pool2", "pool3", "missing"))
	h.maybeSet(spec, "ipAddressPoolSelectors", h.selectors("tier"))
	h.maybeSet(spec, "nodeSelectors", h.selectors("zone"))
	h.maybeSet(spec, "serviceSelectors", h.selectors("team"))
	return spec
}

func (h *history) l2Advertisement(name string) object {
	spec := h.advertisementSpec()
	// A list without any existing interface is a documented difference ("L2 mode").
	h.maybeSet(spec, "interfaces", oneOf(h, []string{"eth0"}, []string{"eth0", "missing"}))
	return object{kind: l2Kind, name: name, spec: spec}
}

func (h *history) bgpAdvertisement(name string) object {
	spec := h.advertisementSpec()
	spec["localPref"] = hostRouteLocalPref
	h.maybeSet(spec, "peers", h.someOf("ebgp", "ibgp", "missing"))
	h.maybeSet(spec, "communities", h.someOf("1:1", "1:2", "1:3"))
	// The CRD does not allow aggregation together with serviceSelectors.
	if spec["serviceSelectors"] == nil && h.chance(0.5) {
		spec["aggregationLength"] = aggregationLengths[name]
		spec["localPref"] = oneOf(h, 70, 200)
	}
	return object{kind: bgpKind, name: name, spec: spec}
}

func (h *history) service(name string) object {
	app := oneOf(h, "single", "single", "replicated", "replicated", "missing")
	service := newService(name, h.requestedIP(name), app)
	service.labels = h.label("team")
	service.spec["externalTrafficPolicy"] = oneOf(h, "Cluster", "Local")
	return service
}

// requestedIP avoids two documented differences ("IP allocation"). Every Service requests an IP, because the automatic
// choice differs. An existing Service only moves to an unrestricted pool, because Herald keeps the current IP if the
// new one is not allowed.
func (h *history) requestedIP(service string) string {
	target := oneOf(h, pools...)
	pool, poolExists := h.objects[target]
	unrestricted := poolExists && pool.spec["serviceAllocation"] == nil
	if current, exists := h.objects[service]; exists && !unrestricted {
		return current.annotations[ipAnnotation]
	}
	return serviceIP(target, service).String()
}

// serviceIP returns the IP that a Service uses in a pool. Each /30 aggregate covers two Services.
func serviceIP(pool, service string) netip.Addr {
	return poolIP(pool, 2*slices.Index(services, service))
}

func (h *history) label(key string) labels.Set { return labels.Set{key: oneOf(h, "x", "y")} }

func (h *history) selectors(key string) []metav1.LabelSelector {
	var selectors []metav1.LabelSelector
	for _, value := range h.someOf("x", "y", "missing") {
		operator := oneOf(h, metav1.LabelSelectorOpIn, metav1.LabelSelectorOpIn, metav1.LabelSelectorOpNotIn)
		expressions := []metav1.LabelSelectorRequirement{{Key: key, Operator: operator, Values: []string{value}}}
		selectors = append(selectors, metav1.LabelSelector{MatchExpressions: expressions})
	}
	return selectors
}

func (h *history) chance(probability float64) bool { return h.rand.Float64() < probability }

func (h *history) maybeSet(f fields, key string, value any) {
	if h.chance(0.35) {
		f[key] = value
	}
}

// someOf returns one or two distinct values.
func (h *history) someOf(values ...string) []string {
	return slices.Compact([]string{oneOf(h, values...), oneOf(h, values...)})
}

func oneOf[T any](h *history, values ...T) T { return values[h.rand.IntN(len(values))] }
