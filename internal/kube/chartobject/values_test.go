// SPDX-License-Identifier: Apache-2.0

package chartobject

import (
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

func parseYAML(t *testing.T, text string) Values {
	t.Helper()
	encoded, err := yaml.YAMLToJSON([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	values, err := Parse(string(encoded))
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// deleted returns which of the stored objects an upgrade to these values deletes.
func deleted(t *testing.T, storedPools, advertisements []*unstructured.Unstructured, after Values) string {
	t.Helper()
	var pools []*v1beta1.IPAddressPool
	for _, object := range storedPools {
		pool := &v1beta1.IPAddressPool{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, pool); err != nil {
			t.Fatal(err)
		}
		pools = append(pools, pool)
	}
	var names []string
	for _, pool := range pools {
		if after.Deletes(Pools, pool, pools) {
			names = append(names, "pool/"+pool.Name)
		}
	}
	for _, advertisement := range advertisements {
		if after.Deletes(l2Advertisements, advertisement, pools) {
			names = append(names, "l2/"+advertisement.GetName())
		}
	}
	return strings.Join(names, " ")
}

func TestDeletes(t *testing.T) {
	t.Parallel()
	const (
		ranges    = "192.0.2.0/28, 'fd00::/120'"
		addresses = "addresses: [{name: default, spec: {addresses: [" + ranges + "]}}]\n"
		dhcp      = "dhcp: [{name: dhcp, spec: {dhcp: {}}}]\n"
		off       = "addresses: []\n"
		l2        = "l2Advertisements: [{name: all}]\n"
		twin      = "l2Advertisements: [{name: default, spec: {ipAddressPools: [default]}}]\n"
		both      = "pool/default l2/default"
	)
	pool := func(name, ranges string) string {
		return "ipAddressPools: [{name: " + name + ", spec: {addresses: [" + ranges + "]}}]\n"
	}
	other := pool("other", "198.51.100.0/28")
	for name, tt := range map[string]struct{ before, after, want string }{
		"shorthands omitted":          {addresses + dhcp, other + l2, ""},
		"one shorthand omitted":       {addresses, dhcp, ""},
		"lists omitted":               {other + l2, addresses + dhcp, ""},
		"lists emptied":               {addresses + other + l2, "ipAddressPools: []\nl2Advertisements: []", "pool/other l2/all"},
		"addresses emptied":           {addresses + dhcp + other, off, both},
		"dhcp turned off":             {addresses + dhcp, "dhcp: []", "pool/dhcp l2/dhcp"},
		"moved":                       {addresses, pool("lan", ranges) + l2, both},
		"moved and split":             {addresses, pool("lan", "192.0.2.8/29, 'fd00::/64', 192.0.2.0/29") + l2, both},
		"moved in part":               {addresses, pool("lan", "192.0.2.0/29, 'fd00::/120'") + l2, ""},
		"moved without IPv6":          {addresses, pool("lan", "192.0.2.0/28") + l2, ""},
		"moved with its name":         {addresses, pool("default", ranges) + l2, "l2/default"},
		"moved without advertisement": {addresses, pool("default", ranges), ""},
		"the same, and emptied":       {addresses, off + pool("default", ranges), ""},
		"renamed, and not advertised": {addresses, pool("lan", ranges), ""},
		"renamed for BGP":             {addresses, pool("lan", ranges) + "bgpAdvertisements: [{name: all}]", "pool/default"},
		"moved to the shorthand":      {pool("lan", ranges) + l2, addresses, "pool/lan"},
		"lookalike entries removed":   {pool("default", ranges) + twin, other + l2, both},
	} {
		before := parseYAML(t, tt.before)
		got := deleted(t, before.Objects(Pools), before.Objects(l2Advertisements), parseYAML(t, tt.after))
		if got != tt.want {
			t.Errorf("%s: deleted %q, want %q", name, got, tt.want)
		}
	}
}

// b857e2fc labeled the objects of the shorthands as entries of the lists.
func TestDeletesObjectsOfEarlyBuild(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/b857e2fc.yaml")
	if err != nil {
		t.Fatal(err)
	}
	stored := map[string][]*unstructured.Unstructured{}
	for document := range strings.SplitSeq(string(text), "---\n") {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(document), object); err != nil {
			t.Fatal(err)
		}
		stored[object.GetKind()] = append(stored[object.GetKind()], object)
	}
	const lists = `
ipAddressPools: [{name: public, spec: {addresses: [203.0.113.0/28]}}]
l2Advertisements: [{name: public, spec: {ipAddressPools: [public]}}]`
	for after, want := range map[string]string{
		lists:                     "",
		lists + "\naddresses: []": "pool/default l2/default",
		"addresses: []":           "", // f4be7e6c gave the same labels to list entries with these names
		lists + "\ndhcp: []":      "pool/dhcp l2/dhcp",
		"{ipAddressPools: [], l2Advertisements: []}": "pool/public l2/public",
	} {
		if got := deleted(t, stored["IPAddressPool"], stored["L2Advertisement"], parseYAML(t, after)); got != want {
			t.Errorf("%s: deleted %q, want %q", after, got, want)
		}
	}
}

// If moving an entry changed its hash, the controller would overwrite edits that were made with kubectl.
func TestShorthandHasTheHashOfItsListEntry(t *testing.T) {
	t.Parallel()
	shorthand := parseYAML(t, "dhcp: [{name: dhcp, spec: {dhcp: {}}}]")
	lists := parseYAML(t, `
ipAddressPools: [{name: dhcp, spec: {dhcp: {}}}]
l2Advertisements: [{name: dhcp, spec: {ipAddressPools: [dhcp]}}]`)
	for _, list := range []string{Pools, l2Advertisements} {
		got := shorthand.Objects(list)[0]
		if !IsCurrent(lists.Objects(list)[0], got) || got.GetLabels()[api.LabelChartValue] != "dhcp" {
			t.Errorf("%s: got %v", list, got)
		}
	}
}
