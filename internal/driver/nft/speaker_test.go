// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft_test

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// everything has all kinds of rules, for so many VIPs of each family.
func everything(n int) *ruleset.Desired {
	w := &ruleset.Desired{}
	for i, text := range []string{"10.0.0.0/8", "fd00::/8"} {
		subnet := netip.MustParsePrefix(text)
		all := []netip.Addr{subnet.Addr().Next()}
		for len(all) < n {
			all = append(all, all[len(all)-1].Next())
		}
		to := ruleset.Hop{Interface: 1, Addr: all[0]}
		w.ToNext = append(w.ToNext, ruleset.Forward{To: to, VIPs: all})
		w.ToEntryNode = append(w.ToEntryNode, ruleset.FanOut{To: slices.Repeat([]ruleset.Hop{to}, 31), VIPs: all})
		w.Gateways = append(
			w.Gateways,
			ruleset.Gateway{To: to, Mark: ruleset.FirstMark + uint32(i), VIPs: all, Pods: all[:1]},
		)
		request := ruleset.EgressRequest{VIP: all[0], Pods: all[:1]}
		w.Egress = append(w.Egress, ruleset.Egress{EgressRequest: request, Interfaces: []int{1}, Exits: []int{1}})
		w.DropUnsettled = append(w.DropUnsettled, all...)
		w.DropUntranslated = append(w.DropUntranslated, all...)
		w.Nodes = append(w.Nodes, all[0])
		w.ClusterPrefixes = append(w.ClusterPrefixes, subnet)
	}
	w.PathProbes = [2]bool{true, true}
	w.ToHead = w.ToNext
	return w
}

func write(t *testing.T, ns *netns.NS, w *ruleset.Desired, tables int) (written nft.Written) {
	t.Helper()
	netns.RequirePacketRewriting(t)
	intact := false
	ns.Do(t, func() (err error) {
		written, err = nft.Write(w, nft.Settings{Lease: 150 * time.Second, ForwardRate: 1000})
		intact = written.Intact()
		return err
	})
	if written.Tables() != tables || !intact {
		t.Errorf("%d tables are written, want %d; intact: %v", written.Tables(), tables, intact)
	}
	return written
}

func TestOnlyOwnTables(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	ns.NFT(t, "table ip other { chain in { type filter hook input priority 0; tcp dport 1 drop; }; }")
	before := ns.NFT(t, "list ruleset")
	write(t, ns, everything(10_000), 2)
	write(t, ns, &ruleset.Desired{}, 0)
	if after := ns.NFT(t, "list ruleset"); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// TestRulesExpire: each rule that does anything to a packet needs an element of a set that expires with the lease.
func TestRulesExpire(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	write(t, ns, everything(1), 2)
	all := ns.NFT(t, "list ruleset")
	// Regular nftables chains are only reachable through a goto, so it is enough that the goto expires.
	all = regexp.MustCompile(`(?s)chain herald-(unknown|copies\d) \{.*?\n\t}`).ReplaceAllString(all, "")
	acts := regexp.MustCompile(`.*\b(goto|drop|dup|reject|snat|mark set .* \|)\b.*`).FindAllString(all, -1)
	for _, rule := range acts {
		set := regexp.MustCompile(`[^=] @(\S+) meta time <`).FindStringSubmatch(rule)
		if set == nil || !regexp.MustCompile(`set `+set[1]+` \{[^}]*timeout 2m30s[^}]*expires`).MatchString(all) {
			t.Errorf("for ever: %s", strings.TrimSpace(rule))
		}
	}
	if len(acts) < 10 {
		t.Errorf("only %d rules act:\n%s", len(acts), all)
	}
}

// TestUpdateKeepsChains: nft lists chains in the order of their creation, so a recreated one would follow the marker.
func TestUpdateKeepsChains(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	all := everything(1)
	written := write(t, ns, all, 2)
	update := func(desired *ruleset.Desired) {
		ns.Do(t, func() (err error) {
			written, err = written.Update(desired, nft.Settings{Lease: time.Hour, ForwardRate: 1000})
			return err
		})
	}
	listChains := func() []string {
		return regexp.MustCompile(`chain \S+|policy drop`).FindAllString(ns.NFT(t, "list table ip herald-speaker"), -1)
	}
	ns.NFT(t, "add chain ip herald-speaker marker")
	before := listChains()

	ns.NFT(t, "add chain ip herald-speaker herald-untranslated { policy drop; }")
	update(all)
	if got := listChains(); !slices.Equal(got, before) {
		t.Errorf("with the same rules: got %q, want %q", got, before)
	}

	update(&ruleset.Desired{DropUntranslated: all.DropUntranslated})
	want := []string{"chain herald-untranslated", "chain marker"}
	if got := listChains(); !slices.Equal(got, want) {
		t.Errorf("with fewer rules: got %q, want %q", got, want)
	}
}

// The kernel takes a batch only if it fits into the socket's send buffer. Left to the library, that fails for batches
// within 64 bytes of the default buffer size.
func TestBatchSizes(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	const (
		defaultBuffer = 212_992
		elementSize   = 16 // of an IPv4 address in a batch
		otherMessages = 2048
	)
	ips := everything(defaultBuffer / elementSize).ToNext[0].VIPs
	for n := len(ips) - otherMessages/elementSize; n <= len(ips); n += 4 {
		ns.Do(t, func() error {
			desired := &ruleset.Desired{DropUntranslated: ips[:n]}
			if _, err := nft.Write(desired, nft.Settings{Lease: time.Minute, ForwardRate: 1}); err != nil {
				t.Errorf("%d IPs: %v", n, err)
			}
			return nil
		})
	}
}
