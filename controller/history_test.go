// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

// fieldValues lists alternative values for one field of an object.
type fieldValues struct {
	object, field string
	values        []string
}

// usableEdits are edits that MetalLB applies, including those that look like mistakes.
func usableEdits() []fieldValues {
	const l2, routed = "L2Advertisement/lan", "BGPAdvertisement/routed"
	selectors := []string{"null", "[{matchLabels: {rack: one}}]", "[{matchLabels: {rack: two}}]"}
	pools := []string{"[older]", "[newer]", "[older, newer, future]", "[future]"}
	return []fieldValues{
		{l2, "ipAddressPools", pools},
		{l2, "nodeSelectors", selectors},
		{l2, "serviceSelectors", selectors},
		{l2, "interfaces", []string{"null", "[eth0]", "[eth0, future]"}},
		{routed, "ipAddressPools", pools},
		{routed, "nodeSelectors", selectors},
		{routed, "peers", []string{"null", "[tor]", "[inline, future]", "[future]"}},
		{routed, "communities", []string{"null", "[one]", "[two, no-export]"}},
		{routed, "aggregationLength", []string{"24", "28", "32"}},
		{"BGPPeer/tor", "nodeSelectors", selectors},
		{"IPAddressPool/older", "addresses", []string{"[192.0.2.0/24]", "[10.0.0.0/24]"}},
	}
}

// TestHistoryDoesNotMatter checks after each random edit that routes and eligible nodes are the same as if the
// configuration had been created afresh. TestModel checks that no Service loses an IP that it may still have.
func TestHistoryDoesNotMatter(t *testing.T) {
	t.Parallel()
	edits := usableEdits()
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := newServingCluster(t)
		var history []string
		for range 20 {
			edit := edits[r.IntN(len(edits))]
			object := edit.object
			patch := fmt.Sprintf("{spec: {%s: %s}}", edit.field, edit.values[r.IntN(len(edit.values))])
			if r.IntN(5) == 0 {
				object = []string{"Node/a", "Node/b"}[r.IntN(2)]
				patch = fmt.Sprintf("{metadata: {labels: {rack: %s}}}", []string{"one", "two", "null"}[r.IntN(3)])
			}
			history = append(history, object+" "+patch)
			c.patch(object, patch)
			c.reconcile()
			c.expectTraffic("compared with a new cluster", c.recreated().traffic())
			if t.Failed() {
				t.Fatalf("seed %d:\n%s", seed, strings.Join(history, "\n"))
			}
		}
	}
}

// recreated returns a copy of the cluster whose configuration objects have no past. Services keep their IPs.
func (c *servingCluster) recreated() *servingCluster {
	fresh := &servingCluster{t: c.t, stored: maps.Clone(c.stored)}
	for object := range c.stored {
		if c.valid(object) != nil {
			fresh.patch(object, "{status: null}")
		}
	}
	fresh.reconcile()
	return fresh
}
