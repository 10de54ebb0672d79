// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/nftables"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestProbeFindsRefusal: no kernel allows "reject" in postrouting. It refuses that as Linux 5.8 does in prerouting: at
// the commit, when it follows the "goto".
func TestProbeFindsRefusal(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	probe := func(hook *nftables.ChainHook) (err error) {
		table := newSpeakerTables()[0]
		target := table.addChain("target", "", nil, 0)
		table.addFilter("base", hook, 0).addRule(goTo(target))
		target.addRule(matchTCP(), rejectWithReset())
		ns.Do(t, func() error {
			err = table.probe(nil, modules("nft_a", "nft_b"))
			return nil
		})
		return err
	}
	if err := probe(nftables.ChainHookInput); err != nil {
		t.Errorf("in the hook input: %v", err)
	}
	const want = "the modules nft_a, nft_b (CONFIG_NFT_A, CONFIG_NFT_B)"
	if err := probe(nftables.ChainHookPostrouting); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("in the hook postrouting: got %v, want %q", err, want)
	}
	if left := ns.NFT(t, "list ruleset"); left != "" {
		t.Errorf("the probes have left:\n%s", left)
	}
}

// TestControlPlaneOmitsUnsupportedRules: the translation does not depend on the rules that a kernel may lack.
func TestControlPlaneOmitsUnsupportedRules(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.9")
	desired := []controlplane.Translation{{From: vip, To: vip.Next(), APIPort: 6443}}
	missing := errors.ErrUnsupported
	for absent, unsupported := range map[string]controlplane.Unsupported{
		"reject":  {LocalReset: missing},
		"notrack": {ClientReset: missing},
	} {
		ns := netns.New(t)
		ns.Do(t, NewControlPlaneTable(desired, unsupported).Write)
		rules := ns.NFT(t, "list ruleset")
		for _, word := range []string{"dnat", "reject", "notrack"} {
			if strings.Contains(rules, word) == (word == absent) {
				t.Errorf("without %s, %s is unexpectedly present or missing:\n%s", absent, word, rules)
			}
		}
	}
}
