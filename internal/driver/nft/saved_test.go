// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// load loads a saved ruleset from a file.
func load(t *testing.T, ns *netns.NS, saved string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	ns.NFT(t, "--file="+path)
}

// expectLoads checks that the ruleset of a namespace loads on top of itself, and on a node that has no interfaces yet.
func expectLoads(t *testing.T, ns *netns.NS) {
	t.Helper()
	saved := ns.NFT(t, "list ruleset")
	for _, match := range regexp.MustCompile(`(?m)^\t\w+ (\S+) \{`).FindAllStringSubmatch(saved, -1) {
		if !strings.HasPrefix(match[1], "herald-") {
			t.Errorf("the name %s may become a keyword", match[1])
		}
	}
	load(t, netns.New(t), saved)
	load(t, ns, saved)
}

func TestSavedSpeakerTablesLoad(t *testing.T) {
	t.Parallel()
	for _, feature := range model.Features() {
		for _, family := range []model.Family{model.IPv4, model.IPv6} {
			t.Run(fmt.Sprint(feature, " ", family), func(t *testing.T) {
				t.Parallel()
				ns := netns.New(t)
				write(t, ns, &ruleset.Desired{}, 0) // skips the test without root
				// The examples use the interface with index 1. Give it a name that other namespaces lack.
				ns.Down(t, "lo")
				if err := ns.Handle.LinkSetName(ns.Link(t, "lo"), "bond0"); err != nil {
					t.Fatal(err)
				}
				ns.Do(t, func() error {
					settings := nft.Settings{Lease: time.Minute, ForwardRate: 1000}
					_, err := nft.Write(new(ruleset.Example(feature, family)), settings)
					return err
				})
				expectLoads(t, ns)
			})
		}
	}
}

// controlPlaneTable returns a table with the rules for both IP families.
func controlPlaneTable(template controlplane.Translation) *nft.ControlPlaneTable {
	template.APIPort = 6443
	template.NodePorts = model.PortRange{First: 30000, Last: 32767}
	template.Interface = "bond0"
	template.MAC = l2.MAC{2, 0, 0, 0, 0, 1}
	var translations []controlplane.Translation
	for _, vip := range []string{"192.0.2.9", "2001:db8::9"} {
		template.From = netip.MustParseAddr(vip)
		template.To = template.From.Next()
		translations = append(translations, template)
	}
	return nft.NewControlPlaneTable(translations, controlplane.Unsupported{})
}

func arpTable() *nft.ARPTable {
	vip := netip.MustParseAddr("192.0.2.9")
	return nft.NewARPTable(vip, vip.Next())
}

func TestSavedControlPlaneTablesLoad(t *testing.T) {
	t.Parallel()
	for _, template := range []controlplane.Translation{
		{Local: controlplane.ToSelf}, {Local: controlplane.ToOwner}, {Local: controlplane.ToSelfTemporarily},
	} {
		ns := netns.New(t)
		write(t, ns, &ruleset.Desired{}, 0) // skips the test without root
		ns.Do(t, controlPlaneTable(template).Write)
		ns.Do(t, arpTable().Write)
		ns.NFT(t, "add element inet herald herald-clients4 { 192.0.2.1 . 40000 . 6443 }")
		ns.NFT(t, "add element inet herald herald-clients6 { 2001:db8::1 . 40000 . 6443 }")
		expectLoads(t, ns)
	}
}

// TestSavedCopyIsDetected: an old copy has as many rules as the current table, or appears where there should be none.
func TestSavedCopyIsDetected(t *testing.T) {
	t.Parallel()
	for _, preamble := range []string{"", "flush ruleset\n"} {
		ns := netns.New(t)
		controlPlane := controlPlaneTable(controlplane.Translation{Local: controlplane.ToSelf})
		arp := arpTable()
		var written nft.Written
		expectIntact := func(want bool) {
			ns.Do(t, func() error {
				got := [3]bool{written.Intact(), controlPlane.Present(), arp.Present()}
				if got != [3]bool{want, want, want} {
					return fmt.Errorf("with preamble %q: intact: %v, want %v", preamble, got, want)
				}
				return nil
			})
		}
		writeAll := func(desired *ruleset.Desired, tables int) {
			written = write(t, ns, desired, tables)
			ns.Do(t, controlPlane.Write)
			ns.Do(t, arp.Write)
			expectIntact(true)
		}
		writeAll(everything(1), 2)
		saved := preamble + ns.NFT(t, "list ruleset")

		writeAll(everything(2), 2)
		load(t, ns, saved)
		expectIntact(false)

		writeAll(&ruleset.Desired{}, 0)
		load(t, ns, saved)
		expectIntact(false)
	}
}

// TestSavedCopyExpires: after a boot, another Pod may have the IP of an egress Pod.
func TestSavedCopyExpires(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		write(t, n.node, n.egress(true), 1)
		saved := "flush ruleset\n" + n.node.NFT(t, "list ruleset")
		load(t, n.node, saved)
		n.flow(n.pod)("within the lease")
		n.expect("within the lease", n.vip)

		old := regexp.MustCompile(`meta time < "\d+`).ReplaceAllString(saved, `meta time < "2020`)
		load(t, n.node, old)
		n.flow(n.pod)("years later")
		n.expect("years later", n.nodeIP)
	})
}
