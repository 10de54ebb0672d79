// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
)

// limits checks that the largest objects that the schema allows stay within the CEL cost budget.
func (s suite) limits(t *testing.T) {
	t.Run("pool", s.poolLimits)
	t.Run("communities", s.communityLimits)
}

// dryRunCreate creates an object with a server-side dry run.
func dryRunCreate(t *testing.T, client dynamic.Interface, manifest string) error {
	t.Helper()
	u := object(t, manifest)
	_, err := client.Resource(resourceOf(u)).Namespace("default").
		Create(t.Context(), u, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

func (s suite) communityLimits(t *testing.T) {
	const maxItems = 200
	var aliases, values []string
	for i := range maxItems {
		aliases = append(aliases, fmt.Sprintf(`{name: a%0127d, value: "large:4294967295:4294967295:%d"}`, i, i))
	}
	for i := range 250 {
		values = append(values, fmt.Sprintf(`"large:4294967295:4294967295:%d"`, i))
	}
	community := func(of []string) string {
		return "{apiVersion: metallb.io/v1beta1, kind: Community, metadata: {name: limit}, spec: " +
			"{communities: [" + strings.Join(
			of,
			", ",
		) + "]}}"
	}
	advertisement := func(of []string) string {
		return "{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: limit}, spec: " +
			"{communities: [" + strings.Join(
			of,
			", ",
		) + "]}}"
	}
	for name, manifest := range map[string]string{"aliases": community(aliases), "communities": advertisement(values)} {
		if err := dryRunCreate(t, s.client, manifest); err != nil {
			t.Errorf("maximum number of %s: %.600v", name, err)
		}
	}
	aliases[maxItems-1] = `{name: ` + fmt.Sprintf("a%0127d", 0) + `, value: "1:1"}`
	if err := dryRunCreate(t, s.client, community(aliases)); err == nil ||
		!strings.Contains(err.Error(), "is duplicated") {
		t.Errorf("want a duplicate name error for the last alias, got %.600v", err)
	}
}

func (s suite) poolLimits(t *testing.T) {
	// CEL checks up to maxCompared ranges for overlaps (api/internal/crdgen).
	const maxCompared, maxItems = 150, 1000
	prefix := func(i int) string { return fmt.Sprintf("10.%d.%d.0/24", i/250, i%250) }
	v4 := func(i int) string {
		return fmt.Sprintf("%15s - %15s", fmt.Sprintf("100.100.%d.0", i%250), fmt.Sprintf("100.100.%d.255", i%250))
	}
	v6 := func(i int) string {
		return fmt.Sprintf("2001:0db8:aaaa:bbbb:cccc:dddd:%04x:0000 - 2001:0db8:aaaa:bbbb:cccc:dddd:%04x:ffff", i, i)
	}
	v6prefix := func(i int) string { return fmt.Sprintf("2001:0db8:aaaa:bbbb:cccc:dddd:%04x:0001/117", i) }
	last := func(n int, of func(int) string, end string) func(int) string {
		return func(i int) string {
			if i == n-1 {
				return end
			}
			return of(i)
		}
	}

	for _, c := range []struct {
		name    string
		count   int
		at      func(int) string
		wantErr string // empty: accepted
	}{
		{"compared prefixes", maxCompared, prefix, ""},
		{"compared IPv6 ranges", maxCompared, v6, ""},
		{"compared IPv6 prefixes", maxCompared, v6prefix, ""},
		{"compared IPv4 ranges", maxCompared, v4, ""},
		{"first and last range overlap", maxCompared, last(maxCompared, v6, v6prefix(0)), "overlaps with"},
		{"an overlap in IPv4 at the end", maxCompared, last(maxCompared, prefix, "10.0.148.7/32"),
			`"10.0.148.0/24" overlaps with "10.0.148.7/32"`},
		// In larger pools, the controller reports overlaps in the status.
		{"too many ranges for the overlap check", maxCompared + 1, last(maxCompared+1, v6, v6(0)), ""},
		{"maximum number of ranges", maxItems, v6, ""},
		{"maximum number of prefixes", maxItems, prefix, ""},
		{"syntax error in a full list", maxItems, last(maxItems, v6, "wrong"), `"wrong" is neither`},
		{"reversed range in a full list", maxItems, last(maxItems, v6, "10.0.0.2-10.0.0.1"), `ends before it starts`},
		{"too many ranges", maxItems + 1, prefix, "must have at most 1000 items"},
	} {
		// Not parallel: each case takes the API server seconds, and requests time out after 34 s.
		t.Run(c.name, func(t *testing.T) {
			var addresses []string
			for i := range c.count {
				addresses = append(addresses, `"`+c.at(i)+`"`)
			}
			err := dryRunCreate(
				t,
				s.client,
				fmt.Sprintf(
					"{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: limit}, spec: "+
						"{addresses: [%s]}}",
					strings.Join(addresses, ", "),
				),
			)
			switch {
			case c.wantErr == "" && err != nil:
				t.Errorf("rejected: %.600v", err)
			case c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)):
				t.Errorf("want a message with %q, got %.600v", c.wantErr, err)
			}
		})
	}
}
