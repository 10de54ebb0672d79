// SPDX-License-Identifier: Apache-2.0

package install

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

func TestOverlap(t *testing.T) {
	t.Parallel()
	const (
		shorthand     = "addresses: [{name: default, spec: {addresses: [192.0.2.0/28]}}]\n"
		advertisement = "l2Advertisements: [{name: all}]\n"
		bothPools     = `192.0.2.0-192.0.2.15 of pool "lan" overlaps 192.0.2.0-192.0.2.15 of pool "default"`
	)
	lan := func(ranges string) string {
		return "ipAddressPools: [{name: lan, spec: {addresses: [" + ranges + "]}}]\n"
	}
	moved := lan("192.0.2.0/28")
	for name, tt := range map[string]struct {
		values       string
		usersPool    bool
		message, fix string // empty if the check passes
	}{
		"unchanged":               {values: shorthand},
		"adjacent":                {values: shorthand + lan("192.0.2.16/28")},
		"moved and advertised":    {values: moved + advertisement},
		"moved, addresses empty":  {values: moved + "addresses: []"},
		"moved, not advertised":   {values: moved, message: bothPools, fix: `define an advertisement for pool "lan"`},
		"moved, addresses reused": {values: moved + advertisement + shorthand, message: bothPools, fix: "reuses.\nTo replace it, set addresses: []"},
		"partly moved":            {values: lan("192.0.2.8/29") + advertisement, message: `pool "default"`, fix: "list all its IPs or set addresses: []"},
		"user's pool":             {values: moved + advertisement, usersPool: true, message: bothPools, fix: "kubectl"},
		"listed twice":            {values: lan("'fd00::/120', 'fd00::8/125'"), message: `fd00::8-fd00::f of pool "lan"`, fix: "List each IP once."},
	} {
		live := applied(t, decode[*cluster.State](t, clusterWithService), shorthand)
		if tt.usersPool {
			live.Pools[0].Labels = nil
		}
		got := listsOf(t, tt.values).checkOverlap(live)
		fails := got.Severity == preflight.Failure
		if fails != (tt.message != "") || !strings.Contains(got.Message, tt.message) || !strings.Contains(got.Fix, tt.fix) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
