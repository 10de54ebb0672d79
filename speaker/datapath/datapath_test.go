// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// withGateway runs a Reconciler in a new namespace, and returns when its table and routing rules are there.
func withGateway(t *testing.T) (*netns.NS, *Reconciler) {
	t.Helper()
	return start(t, ProbeKernel, ruleset.Inputs{})
}

// start is withGateway with the result of a probe, and with further inputs and roles.
func start(
	t *testing.T, probe func([]ruleset.Unsupported) []ruleset.Unsupported, in ruleset.Inputs, roles ...ruleset.Role,
) (*netns.NS, *Reconciler) {
	t.Helper()
	ns := netns.New(t)
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	subnet := netip.MustParsePrefix("192.0.2.11/24")
	ns.AddAddr(t, "eth0", subnet)
	eth0 := netlink.Device{Name: "eth0", Index: ns.Link(t, "eth0").Attrs().Index, Up: true}
	eth0.Addrs = []netip.Prefix{subnet}
	log := slog.New(slog.DiscardHandler)
	changed := latest.NewSignal()
	r := New(Config{
		Lease:        time.Minute,
		ForwardRate:  1000,
		Interfaces:   func() []netlink.Device { return []netlink.Device{eth0} },
		RulesChanged: changed,
		Probe:        probe,
		Changed:      func() {},
		Logger:       log,
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { ns.Do(t, func() error { return r.Run(ctx) }) })
	running.Go(func() { ns.Do(t, func() error { return netlink.WatchRules(ctx, changed, log) }) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	ad := &model.L2Advertisement{Gateways: [2]netip.Addr{netip.MustParseAddr("192.0.2.1")}}
	path := ruleset.ReturnPath{VIP: netip.MustParseAddr("192.0.2.128"), Advertisement: ad}
	in.ReturnPaths = []ruleset.ReturnPath{path}
	r.SetInputs(&in)
	r.newRoles.Put(ruleset.Roles{Version: 1, List: roles})
	<-r.Applied()
	return ns, r
}

// awaitWrite waits until the Reconciler has written its rules, and fails if only a renewal can have done that.
func awaitWrite(t *testing.T, r *Reconciler, cause string) {
	t.Helper()
	began := time.Now()
	select {
	case <-r.Applied():
		t.Logf("restored %v after %s", time.Since(began), cause)
	case <-time.After(renewInterval / 2):
		t.Fatalf("nothing is restored after %s", cause)
	}
}

func TestRestoresTable(t *testing.T) {
	t.Parallel()
	ns, r := withGateway(t)
	for _, damage := range []string{
		"flush ruleset", "flush table ip herald-speaker", "flush chain ip herald-speaker herald-mark-in",
	} {
		ns.NFT(t, damage)
		awaitWrite(t, r, damage)
		if got := ns.NFT(t, "list chain ip herald-speaker herald-mark-in"); !strings.Contains(got, "@herald-gateway0") {
			t.Errorf("after %s:\n%s", damage, got)
		}
	}
}

func TestRestoresRoutingRule(t *testing.T) {
	t.Parallel()
	ns, r := withGateway(t)
	before, err := ns.Handle.RuleList(0)
	if err != nil {
		t.Fatal(err)
	}
	// Delete one rule at a time: the Reconciler can restore the first before the second is deleted.
	var deleted int
	for _, rule := range before {
		if rule.Priority != 32001 {
			continue
		}
		if err := ns.Handle.RuleDel(&rule); err != nil {
			t.Fatal(err)
		}
		deleted++
		awaitWrite(t, r, "deleting "+rule.String())
		after, err := ns.Handle.RuleList(0)
		if err != nil {
			t.Fatal(err)
		}
		if len(after) != len(before) {
			t.Fatalf("before: %v\nafter: %v", before, after)
		}
	}
	if deleted == 0 {
		t.Errorf("no rule has priority 32001: %v", before)
	}
}

// TestRepeatedRestoresBackOff: restores slow down, and the status says why.
func TestRepeatedRestoresBackOff(t *testing.T) {
	t.Parallel()
	ns, r := withGateway(t)
	netns.Eventually(t, func() error {
		ns.NFT(t, "flush ruleset")
		awaitWrite(t, r, "a flush")
		if status := r.Status(); !strings.Contains(status.Problem, "keeps removing") {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
}

// TestScannerPauses: after a slow scan, and after one that has failed.
func TestScannerPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for pause, result := range map[time.Duration]scanResult{
			2 * time.Minute: {duration: time.Minute},
			checkInterval:   {err: errors.ErrUnsupported},
		} {
			s := newScanner(2)
			s.finish(result)
			time.Sleep(pause - 1)
			early := s.due()
			time.Sleep(time.Nanosecond)
			if early || !s.due() {
				t.Errorf("after %+v, the pause is not %v", result, pause)
			}
		}
	})
}

// TestUnsupported: the status names the feature that the kernel lacks, and only its rules are left out.
func TestUnsupported(t *testing.T) {
	t.Parallel()
	netns.RequirePacketRewriting(t)
	vip := netip.MustParseAddr("192.0.2.128")
	in := ruleset.Inputs{
		Egress: []ruleset.EgressRequest{{VIP: vip, Pods: []netip.Addr{netip.MustParseAddr("10.244.1.5")}}},
	}
	role := ruleset.Role{VIP: vip, Owner: true, Interfaces: []int{1}}
	role.After = []ruleset.Member{{Hop: ruleset.Hop{Interface: 1, Addr: vip.Next()}}}
	signs := map[model.Feature]string{
		model.ConnectionHandoff: "dup to",
		model.PolicyRouting:     "@herald-gateway0",
		model.EgressIP:          "snat to",
	}
	for missing := range signs {
		probe := func([]ruleset.Unsupported) []ruleset.Unsupported {
			unused := ruleset.Unsupported{Feature: model.PolicyRouting, Family: model.IPv6} // the node has no IPv6
			return append(ProbeKernel(nil), unused, ruleset.Unsupported{Feature: missing, Cause: "it needs more"})
		}
		ns, r := start(t, probe, in, role)
		netns.Eventually(t, func() error {
			got := r.Status()
			named := len(got.Unsupported) == 1 && got.Unsupported[0].Feature == string(missing)
			translates := len(got.Egress) > 0
			if !named || got.Problem != "" || translates == (missing == model.EgressIP) {
				return fmt.Errorf("without %s, the status is %+v", missing, got)
			}
			return nil
		})
		rules := ns.NFT(t, "list ruleset")
		for feature, sign := range signs {
			if strings.Contains(rules, sign) == (feature == missing) {
				t.Errorf("without %s, the rules for %s are unexpectedly present or missing:\n%s",
					missing, feature, rules)
			}
		}
	}
}

// TestModuleIsLoadedLater: after a reboot, the speaker may start before the program that loads a module.
func TestModuleIsLoadedLater(t *testing.T) {
	t.Parallel()
	probes := 0
	probe := func([]ruleset.Unsupported) []ruleset.Unsupported {
		probes++
		if probes > 1 {
			return nil
		}
		return []ruleset.Unsupported{{Feature: model.EgressIP, Cause: "it needs a module"}}
	}
	vip := netip.MustParseAddr("192.0.2.128")
	in := ruleset.Inputs{
		Egress: []ruleset.EgressRequest{{VIP: vip, Pods: []netip.Addr{netip.MustParseAddr("10.244.1.5")}}},
	}
	netns.RequirePacketRewriting(t)
	_, r := start(t, probe, in, ruleset.Role{VIP: vip, Owner: true, Interfaces: []int{1}})
	netns.Eventually(t, func() error {
		if got := r.Status(); len(got.Unsupported) > 0 || len(got.Egress) == 0 {
			return fmt.Errorf("the status is %+v", got)
		}
		return nil
	})
}

// TestInconclusiveProbe: an inconclusive probe neither disables nor enables a feature. Enabling an unsupported one
// would make the kernel reject all rules.
func TestInconclusiveProbe(t *testing.T) {
	t.Parallel()
	inconclusive := func(model.Feature, model.Family) error { return nft.ErrInconclusive }
	for _, before := range [][]ruleset.Unsupported{nil, {{Feature: model.EgressIP, Family: model.IPv6, Cause: "old"}}} {
		if got := probeAll(before, inconclusive); !slices.Equal(got, before) {
			t.Errorf("got %v, want %v", got, before)
		}
	}
}
