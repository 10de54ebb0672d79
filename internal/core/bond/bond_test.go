// SPDX-License-Identifier: Apache-2.0

package bond

import (
	"strings"
	"testing"
	"time"
)

func TestBond(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		settings string
		bond     Bond
		recovery time.Duration
		balances bool
		advice   string // a part of the warning; empty if there must be none
	}{
		{settings: ""},
		{
			settings: "active-backup, miimon 100",
			bond:     Bond{Mode: ActiveBackup, Members: 2, MIIMon: 100 * ms},
			recovery: 100 * ms,
		},
		{
			settings: "active-backup, miimon 100, downdelay 200",
			bond:     Bond{Mode: ActiveBackup, Members: 2, MIIMon: 100 * ms, DownDelay: 200 * ms},
			recovery: 300 * ms,
		},
		{
			settings: "active-backup, miimon 100, downdelay 5000",
			bond:     Bond{Mode: ActiveBackup, Members: 2, MIIMon: 100 * ms, DownDelay: 5000 * ms},
			advice:   "lower miimon and downdelay",
		},
		{
			settings: "active-backup, arp_interval 1000",
			bond:     Bond{Mode: ActiveBackup, Members: 2, ARPInterval: time.Second},
			recovery: 4 * time.Second,
		},
		{
			settings: "active-backup, arp_interval 2000",
			bond:     Bond{Mode: ActiveBackup, Members: 2, ARPInterval: 2 * time.Second},
			advice:   "lower arp_interval",
		},
		{
			settings: "active-backup",
			bond:     Bond{Mode: ActiveBackup, Members: 2},
			advice:   "set miimon 100",
		},
		{
			settings: "802.3ad, miimon 100, lacp_rate fast",
			bond:     Bond{Mode: LACP, Members: 2, MIIMon: 100 * ms, FastLACP: true},
			recovery: 3300 * ms,
			balances: true,
		},
		{
			settings: "802.3ad, miimon 100, lacp_rate slow",
			bond:     Bond{Mode: LACP, Members: 2, MIIMon: 100 * ms},
			recovery: 100 * ms,
			balances: true,
			advice:   "set lacp_rate fast",
		},
		{
			settings: "802.3ad, miimon 50, lacp_rate slow", // one member: there is nothing to wait for
			bond:     Bond{Mode: LACP, Members: 1, MIIMon: 50 * ms},
		},
		{
			settings: "balance-alb, miimon 100",
			bond:     Bond{Mode: "balance-alb", Members: 4, MIIMon: 100 * ms, FastLACP: true},
			recovery: 100 * ms,
			balances: true,
		},
		{
			settings: "broadcast, miimon 100",
			bond:     Bond{Mode: Broadcast, Members: 2, MIIMon: 100 * ms},
		},
	} {
		if got := tc.bond.Settings(); got != tc.settings {
			t.Errorf("settings %q, want %q", got, tc.settings)
		}
		if got := tc.bond.RecoveryTime(); got != tc.recovery {
			t.Errorf("%s: recovery time %v, want %v", tc.settings, got, tc.recovery)
		}
		if got := tc.bond.BalancesLoad(); got != tc.balances {
			t.Errorf("%s: balances load: %v", tc.settings, got)
		}
		if got := tc.bond.Warning(); (got == "") != (tc.advice == "") || !strings.Contains(got, tc.advice) {
			t.Errorf("%s: warning %q, want one with %q", tc.settings, got, tc.advice)
		}
	}
}
