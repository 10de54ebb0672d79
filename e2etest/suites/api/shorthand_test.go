// SPDX-License-Identifier: Apache-2.0

package api

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
)

// TestShorthand moves a range between the lists and the addresses value, and omits each of them. The Service keeps its
// IP throughout, and the new advertisement exists before the old one is deleted.
func TestShorthand(t *testing.T) {
	t.Parallel()
	const (
		shorthand = "addresses: [192.0.2.1-192.0.2.9]"
		lists     = `
ipAddressPools: [{name: lan, spec: {addresses: [192.0.2.1-192.0.2.9]}}]
l2Advertisements: [{name: lan, spec: {ipAddressPools: [lan]}}]`
		defaultInLists = `
ipAddressPools: [{name: default, spec: {addresses: [192.0.2.1-192.0.2.9]}}]
l2Advertisements: [{name: all}]`
		otherInLists = `
ipAddressPools: [{name: other, spec: {addresses: [198.51.100.0/28]}}]
l2Advertisements: [{name: other, spec: {ipAddressPools: [other]}}]`
	)
	r := newRelease(t, binaryPath(t, "helm", "bin/helm"))
	r.requireStableIPs(t)
	r.runHelm(t, "install", chartDir, valuesFlag(t, lists))
	controller := r.rollOut(t)
	r.createService(t, "web")
	r.waitForIP(t, "web", "192.0.2.1")
	r.waitForNames(t, l2Advertisements, "lan")
	controller.stop(t)

	for _, step := range []struct {
		name, values string
		// pool is the Service's pool after the step.
		pool    string
		changes []string
	}{
		{"to the shorthand", shorthand + "\nl2Advertisements: []", "default", []string{
			"ADDED IPAddressPool default", "ADDED L2Advertisement default",
			"DELETED IPAddressPool lan", "DELETED L2Advertisement lan",
		}},
		{"back, with the same pool name", defaultInLists, "default", []string{
			"ADDED L2Advertisement all", "DELETED L2Advertisement default",
		}},
		{"to the shorthand, with empty lists", shorthand + "\nipAddressPools: []\nl2Advertisements: []", "default", []string{
			"ADDED L2Advertisement default", "DELETED L2Advertisement all",
		}},
		{"shorthand omitted", otherInLists, "default", []string{
			"ADDED IPAddressPool other", "ADDED L2Advertisement other",
		}},
		{"only the other shorthand", "dhcp: true", "default", []string{
			"ADDED IPAddressPool dhcp", "ADDED L2Advertisement dhcp",
		}},
		{"other shorthand turned off", "dhcp: false", "default", []string{
			"DELETED IPAddressPool dhcp", "DELETED L2Advertisement dhcp",
		}},
		{"lists emptied", "ipAddressPools: []\nl2Advertisements: []", "default", []string{
			"DELETED IPAddressPool other", "DELETED L2Advertisement other",
		}},
		{"back", lists, "lan", []string{
			"ADDED IPAddressPool lan", "ADDED L2Advertisement lan",
			"DELETED IPAddressPool default", "DELETED L2Advertisement default",
		}},
	} {
		poolEvents := r.watchFromNow(t, pools)
		advertisementEvents := r.watchFromNow(t, l2Advertisements)
		r.runHelm(t, "upgrade", chartDir, valuesFlag(t, step.values))
		controller := r.rollOut(t)
		got := creationsAndDeletions(t, len(step.changes), poolEvents, advertisementEvents)
		if diff := cmp.Diff(step.changes, got); diff != "" {
			t.Fatalf("%s: changes (-want +got):\n%s", step.name, diff)
		}
		r.waitForField(t, services, "default", "web", `{.metadata.annotations.metallb\.io/ip-allocated-from-pool}`,
			"^"+step.pool+"$")
		controller.stop(t)
	}
}

// An unchanged entry that moves to a shorthand belongs to it from then on, and keeps its manual edits. Earlier versions
// labeled the objects of a shorthand as list entries, so the same happens in an upgrade from them.
func TestShorthandAdoptsListEntry(t *testing.T) {
	t.Parallel()
	r := newRelease(t, binaryPath(t, "helm3", "bin/helm3"))
	r.runHelm(t, "install", chartDir, valuesFlag(t, "ipAddressPools: [{name: default, spec: {addresses: [192.0.2.0/28]}}]"))
	controller := r.rollOut(t)
	r.waitForPoolRanges(t, "192.0.2.0/28")
	controller.stop(t)
	r.patch(t, pools, heraldNamespace, "default", `{"spec": {"addresses": ["192.0.2.0/27"]}}`)

	r.runHelm(t, "upgrade", chartDir, "--set=addresses=192.0.2.0/28")
	controller = r.rollOut(t)
	r.waitForField(t, pools, heraldNamespace, "default", `{.metadata.labels.heraldlb\.io/chart-value}`, "^addresses$")
	r.waitForPoolRanges(t, "192.0.2.0/27")
	controller.stop(t)

	r.runHelm(t, "upgrade", chartDir, valuesFlag(t, "addresses: []"))
	defer r.rollOut(t).stop(t)
	r.waitForNames(t, pools, "")
	r.waitForNames(t, l2Advertisements, "")
}

// watchFromNow returns the future events of a resource in Herald's namespace.
func (r *release) watchFromNow(t *testing.T, resource schema.GroupVersionResource) <-chan watch.Event {
	t.Helper()
	objects := r.objects.Resource(resource).Namespace(heraldNamespace)
	list, err := objects.List(t.Context(), metav1.ListOptions{})
	r.must(t, err)
	w, err := objects.Watch(t.Context(), metav1.ListOptions{ResourceVersion: list.GetResourceVersion()})
	r.must(t, err)
	t.Cleanup(w.Stop)
	return w.ResultChan()
}

// creationsAndDeletions waits for n such events from two watches, and returns them in the order of etcd's revisions.
func creationsAndDeletions(t *testing.T, n int, a, b <-chan watch.Event) (ordered []string) {
	t.Helper()
	byRevision := map[int]string{}
	timeout := time.After(waitTimeout)
	for len(byRevision) < n {
		var event watch.Event
		select {
		case event = <-a:
		case event = <-b:
		case <-timeout:
			t.Fatalf("want %d changes, got %v", n, byRevision)
		}
		object, ok := event.Object.(*unstructured.Unstructured)
		if !ok {
			t.Fatalf("the watch ended: %v", event)
		}
		revision, err := strconv.Atoi(object.GetResourceVersion())
		if err != nil {
			t.Fatal(err)
		}
		if event.Type != watch.Modified {
			byRevision[revision] = string(event.Type) + " " + object.GetKind() + " " + object.GetName()
		}
	}
	for _, revision := range slices.Sorted(maps.Keys(byRevision)) {
		ordered = append(ordered, byRevision[revision])
	}
	return ordered
}
