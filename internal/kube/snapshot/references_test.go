// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Each field that names something else reports a name that cannot exist. With a valid name, it reports nothing, even
// though no such namespace or interface exists.
func TestImpossibleNames(t *testing.T) {
	t.Parallel()
	inPool := func(text string) snapshot.Objects {
		return snapshot.Objects{Pools: []*v1beta1.IPAddressPool{pool(t, "x", 1, `{addresses: [192.0.2.0/28], `+text+`}`)}}
	}
	inL2 := func(text string) snapshot.Objects {
		return snapshot.Objects{L2Advertisements: []*v1beta1.L2Advertisement{l2(t, "x", text)}}
	}
	inPeer := func(text string) snapshot.Objects {
		return snapshot.Objects{Peers: []*v1beta2.BGPPeer{peer(t, "x", `{`+text+`}`)}}
	}
	const router = `peerAddress: 192.0.2.1, `
	for field, tc := range map[string]struct {
		objects func(string) snapshot.Objects
		spec    string
	}{
		"spec.quotas[0].namespaces[1]":         {inPool, `quotas: [{namespaces: [bank, %q], ipv4: 1}]`},
		"spec.serviceAllocation.namespaces[0]": {inPool, `serviceAllocation: {namespaces: [%q]}`},
		"spec.interfaces[1]":                   {inL2, `interfaces: [eth0.100, %q]`},
		"spec.interface":                       {inPeer, `interface: %q`},
		"spec.vrf":                             {inPeer, router + `vrf: %q`},
		"spec.passwordSecret.name":             {inPeer, router + `passwordSecret: {name: %q}`},
		"spec.defaultGateways.interfaces[0]":   {inPeer, `defaultGateways: {within: [10.0.0.0/8], interfaces: [%q]}`},
		"spec.fromNode.peerAddress.key":        {inPeer, `fromNode: {peerAddress: {key: %q, within: [10.0.0.0/8]}}`},
		"spec.fromNode.myASN.key":              {inPeer, router + `fromNode: {myASN: {key: %q, min: 1, max: 2}}`},
	} {
		if got := build(tc.objects(fmt.Sprintf(tc.spec, "team-1"))).problems; len(got) > 0 {
			t.Errorf("%s with a valid name: %v", field, lines(got))
		}
		for _, name := range []string{"default, shop", "a,b", "team-*", "default ", "sh\u200bop"} {
			got := build(tc.objects(fmt.Sprintf(tc.spec, name))).problems
			want := fmt.Sprintf("%s: %s %q: no ", reason.InvalidName, field, name)
			if len(got) != 1 || !strings.HasPrefix(got[0].Reason.String(), want) || !got[0].Reason.Good() {
				t.Errorf("got %q, want one warning that begins with %q", lines(got), want)
			}
		}
	}
}

func TestPoolWithImpossibleNameStaysInUse(t *testing.T) {
	t.Parallel()
	lan := pool(t, "lan", 1, `{addresses: [192.0.2.0/28], quotas: [{namespaces: [Default], ipv4: 1}]}`)
	got := build(snapshot.Objects{Pools: []*v1beta1.IPAddressPool{lan}})
	want := []string{`IPAddressPool lan: InvalidName: spec.quotas[0].namespaces[0] "Default": no namespace can have ` +
		`this name, so it matches nothing: use one exact name (lowercase letters, digits and hyphens)`}
	if diff := cmp.Diff(want, lines(got.problems)); diff != "" || got.Pools[0].Frozen {
		t.Errorf("frozen: %v; problems (-want +got):\n%s", got.Pools[0].Frozen, diff)
	}
}

func TestReservationWithImpossibleName(t *testing.T) {
	t.Parallel()
	spec := v1alpha1.IPReservationSpec{Addresses: []string{"192.0.2.1"}, Services: []string{"web", "shop/mail"}}
	got := build(snapshot.Objects{Reservations: []*v1alpha1.IPReservation{reserve("r", 1, spec)}}).Reservations[0]
	const want = `spec.services[1] "shop/mail": no Service can have this name`
	if got.Invalid != "" || !strings.HasPrefix(got.InvalidNames, want) {
		t.Errorf("got the error %q and the warning %q, want only a warning: %s", got.Invalid, got.InvalidNames, want)
	}
}
