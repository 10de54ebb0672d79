// SPDX-License-Identifier: Apache-2.0

package chartobject

import (
	"strings"
	"testing"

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

// deleted returns what an upgrade from one set of values to another deletes.
func deleted(t *testing.T, before, after Values) string {
	t.Helper()
	var pools []*v1beta1.IPAddressPool
	for _, object := range before.Objects(Pools) {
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
	for _, advertisement := range before.Objects(l2Advertisements) {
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
	} {
		if got := deleted(t, parseYAML(t, tt.before), parseYAML(t, tt.after)); got != tt.want {
			t.Errorf("%s: deleted %q, want %q", name, got, tt.want)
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
