// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/lab"
	"github.com/heraldlb/herald/e2etest/suites/everyday"
)

// Options say what to measure. Only Run, Events, NoLabs, Manifests and Images may be left out.
type Options struct {
	// Run selects measurements by name; nil is all.
	Run *regexp.Regexp
	// Events selects everyday events by name; nil is all.
	Events *regexp.Regexp
	// NoLabs leaves out the groups that need a lab.
	NoLabs bool
	// Nodes of the labs that do not need a certain number.
	Nodes int
	// Services to create in the burst; the names of the measurements say 1000.
	Services int
	// Many is how many Services the scale is measured with; the names of the measurements say 10k.
	Many int
	// Cuts is how often a cable is cut; a speaker is frozen and killed half as often.
	Cuts int
	// Load is how long all cores are kept busy to see whether an address moves. It also limits quietWindow.
	Load time.Duration
	// Manifests and Images install another implementation of the same API instead of the chart, into Namespace.
	Manifests []string
	Images    map[string]string
	Namespace string
	// Root is the top of the source tree.
	Root string
	// Progress receives what is being done.
	Progress io.Writer
}

// group is what is measured together, in one lab.
type group struct {
	title string
	names []string
	// lab is nil if the group measures this repository's own code, and says nothing about another implementation.
	lab *lab.Options
	// metallb measures MetalLB, to compare a later group with.
	metallb bool
	// heraldOnly marks a group whose results are recorded as Herald's.
	heraldOnly bool
	// fast are the names that are measured again with fast failover, in a lab of their own.
	fast []string
	run  func(context.Context, *cluster) ([]Result, error)
}

// fastPrefix begins the names of the values that are measured with fast failover.
const fastPrefix = "fast_"

func groups() []group {
	var all []group
	for _, g := range baseGroups() {
		all = append(all, g)
		if len(g.fast) > 0 {
			all = append(all, g.withFastFailover())
		}
	}
	return all
}

// withFastFailover returns the group that measures g.fast.
func (g group) withFastFailover() group {
	options := *g.lab
	options.ChartValues = slices.Concat(options.ChartValues, lab.FastFailover())
	fast := group{title: g.title + ", with fast failover", lab: &options, heraldOnly: true}
	for _, name := range g.fast {
		fast.names = append(fast.names, fastPrefix+name)
	}
	fast.run = func(ctx context.Context, c *cluster) ([]Result, error) {
		// g.run selects its measurements by their names without the prefix.
		unwanted := func(name string) bool { return !c.wantsAny(fastPrefix + name) }
		wanted := slices.DeleteFunc(slices.Clone(g.fast), unwanted)
		c.Run = regexp.MustCompile("^(" + strings.Join(wanted, "|") + ")$")
		results, err := g.run(ctx, c)
		for i := range results {
			results[i].Name = fastPrefix + results[i].Name
		}
		return results, err
	}
	return fast
}

func baseGroups() []group {
	large := netip.MustParsePrefix("10.60.0.0/16") // has room for all addresses
	fleetLab := &lab.Options{Nodes: 1, Subnet: large, MonitorGrace: "3h"}
	return []group{
		{
			title: "plans",
			names: []string{"plan_ipam_10k_ms", "plan_announce_10k_ms", "pool_fill_65k_ms", "big_machine_step_ms"},
			run:   plans,
		},
		{
			title: "1,000 Services of MetalLB",
			names: []string{
				"controller_rss_mb_1000_metallb",
				"speaker_rss_mb_1000_metallb",
				"controller_rss_ratio_1000",
				"speaker_rss_ratio_1000",
			},
			lab: &lab.Options{Subnet: large}, metallb: true,
			run: thousandOfMetalLB,
		},
		{
			title: "1,000 Services",
			names: []string{
				"alloc_burst_ratio_1000",
				"api_writes_per_service_1000",
				"controller_rss_mb_1000",
				"speaker_rss_mb_1000",
				"controller_rss_ratio_1000",
				"speaker_rss_ratio_1000",
				"idle_writes_per_minute",
			},
			lab: &lab.Options{Subnet: large},
			run: thousand,
		},
		{
			title: "10,000 Services",
			names: []string{"alloc_10k_create_seconds", "alloc_10k_seconds", "alloc_10k_ratio", "writes_per_service",
				"controller_rss_mb_10k", "leader_takeover_ms", "leader_takeover_over_lease_ms",
				"alloc_latency_p50_ms", "alloc_latency_p99_ms", "api_write_p99_ms", "alloc_latency_p99_over_api_ms"},
			lab: &lab.Options{Nodes: 1, NoClients: true, Subnet: large},
			run: tenThousand,
		},
		{
			title: "10,000 addresses at one node",
			names: []string{"arp_reply_ratio_p50", "arp_reply_ratio_p99", "arp_awake_ratio_p50", "arp_awake_ratio_p99",
				"speaker_rss_mb_10k", "bgp_full_table_10k_ms", "speaker_rss_mb_bgp_10k"},
			lab: &lab.Options{
				Nodes:   1,
				Subnet:  large,
				Routers: []lab.Router{{Name: bgpRouter, Daemon: "frr", Config: manyRouter}},
			},
			run: tenThousandAddresses,
		},
		{
			title: "1,000 addresses at one node",
			names: []string{"l2_cable_cut_p50_ms", "l2_cable_cut_p99_ms", "l2_cable_cut_client_p50_ms",
				"l2_freeze_p50_ms", "l2_freeze_p99_ms", "l2_freeze_client_p50_ms", "l2_kill_p50_ms", "l2_kill_p99_ms",
				"l2_kill_client_p50_ms",
				"l2_two_owner_ms_max", "l2_two_owner_healing_ms_max", "api_requests_per_failover",
				"l2_handover_failed_connections",
				"speaker_cpu_percent_idle", "speaker_cpu_percent_arp_storm", "l2_false_moves_under_load",
				"l2_load_machine_stall_ms_max"},
			fast: []string{"l2_cable_cut_p50_ms", "l2_cable_cut_p99_ms"},
			lab:  &lab.Options{Nodes: 3, Subnet: large, Audit: true},
			run:  failovers,
		},
		{
			title: "established connections",
			names: []string{"l2_broken_connections_hiccups", "l2_broken_connections_upgrade"},
			fast:  []string{"l2_broken_connections_hiccups", "l2_broken_connections_upgrade"},
			lab:   &lab.Options{Nodes: 3},
			run:   establishedL2,
		},
		{
			title: "rules in the kernel",
			names: []string{
				"l2_move_broken_connections",
				"connection_handoff_throughput_ratio",
				"rules_cost_percent",
			},
			lab: &lab.Options{Nodes: 3, ChartValues: []string{"speaker.netAdmin=true"}},
			run: kernelRules,
		},
		{
			title: "an IPv6 prefix that changes",
			names: []string{"prefix_change_s_max"},
			lab:   &lab.Options{Nodes: 3, Families: "dual"},
			run:   prefixChanges,
		},
		{
			title: "established connections through a router",
			names: []string{"bgp_broken_connections_upgrade"},
			lab: &lab.Options{
				Nodes: 2,
				Routers: []lab.Router{
					{
						Name:   bgpRouter,
						Daemon: "frr",
						Config: regexp.MustCompile(`.* bfd .*\n`).ReplaceAllString(bgpRouterConfig, ""),
					},
				},
			},
			run: establishedBGP,
		},
		{
			title: "a node dies with one of two Pods",
			names: []string{"node_death_client_s_p50", "node_death_client_s_max", "node_death_false",
				"node_death_marked_s", "node_death_marked_silent_api_s", "node_death_marked_made_up_pods_s"},
			fast: []string{"node_death_client_s_p50", "node_death_client_s_max"},
			lab:  &lab.Options{Nodes: 3},
			run:  deaths,
		},
		{
			title: "a node of MetalLB hangs",
			names: []string{"l2_hung_node_metallb_s"},
			lab:   &lab.Options{Nodes: 3}, metallb: true,
			run: hungMetalLB,
		},
		{
			title: "the owner dies or hangs",
			names: []string{"l2_dead_node_s", "l2_hung_node_s", "l2_hung_node_client_s"},
			fast:  []string{"l2_dead_node_s", "l2_hung_node_s"},
			lab:   &lab.Options{Nodes: 3},
			run:   ownerFailures,
		},
		{
			title: "everyday events with MetalLB",
			names: []string{"events_with_cost_metallb", worseEvents},
			lab:   everyday.LabOptions(), metallb: true,
			run: everydayEvents("events_with_cost_metallb", everyday.MetalLBRecord),
		},
		{
			title: "everyday events",
			names: []string{"events_with_cost", worseEvents},
			lab:   everyday.LabOptions(), heraldOnly: true,
			run: everydayEvents("events_with_cost", everyday.HeraldRecord),
		},
		{
			title: "everyday events, compared",
			names: []string{worseEvents},
			run:   compareEvents,
		},
		{
			title: "the address of the control plane",
			names: append(vipDeathNames(), "vip_apiserver_killed_ms_p50", "vip_apiserver_hung_ms_p50",
				"vip_hung_node_s", "vip_false_moves", "vip_rss_mb",
				"vip_all_leaders_client_s_p50", "vip_from_keepalived_gap_ms_p50"),
			lab: &lab.Options{Nodes: 3, Kubeadm: true},
			run: vip,
		},
		{
			title: "BGP with FRR",
			names: []string{
				"bgp_dead_node_p50_ms",
				"bgp_dead_node_max_ms",
				"bgp_announce_p50_ms",
				"bgp_announce_p99_ms",
				"bgp_burst_ratio_500",
				"bgp_drain_failed_connections",
				"bgp_upgrade_failed_connections",
				"bgp_session_resets_under_churn",
			},
			lab: &lab.Options{
				Nodes:   2,
				Routers: []lab.Router{{Name: bgpRouter, Daemon: "frr", Config: bgpRouterConfig}},
			},
			run: bgp,
		},
		{
			title: "an ECMP group of MetalLB changes",
			names: []string{"bgp_ecmp_broken_connections_metallb"},
			lab:   ecmpLab(5), metallb: true,
			run: ecmpBroken("bgp_ecmp_broken_connections_metallb"),
		},
		{
			title: "an ECMP group changes",
			names: []string{"bgp_ecmp_broken_connections"},
			lab:   ecmpLab(5),
			run:   ecmpBroken("bgp_ecmp_broken_connections"),
		},
		{
			title: "chains",
			names: chainNames(),
			lab:   ecmpLab(1),
			run:   chains,
		},
		{
			title: "10 speakers of MetalLB at rest",
			names: quietNames(metalLBSuffix),
			lab:   fleetLab, metallb: true,
			run: quiet(metalLBSuffix),
		},
		{
			title: "10 speakers at rest",
			names: quietNames(""),
			lab:   fleetLab,
			run:   quiet(""),
		},
		{
			title: "50 speakers of MetalLB",
			names: []string{"fleet_metallb_cold_start_s", "fleet_cold_start_ratio"},
			lab:   fleetLab, metallb: true,
			run: fleetOf(50, 200, "fleet_metallb_"),
		},
		{
			title: "50 speakers",
			names: []string{"fleet_cold_start_s", "fleet_cold_start_ratio", "fleet_idle_cpu_percent",
				"fleet_cut_1_s", "fleet_cut_10_s", "fleet_cut_25_s", "fleet_cut_other_moves", "fleet_pause_moves",
				"fleet_load_moves"},
			lab: fleetLab,
			run: fleetOf(50, 200, "fleet_"),
		},
		{
			title: "60 speakers",
			names: []string{"fleet_60_cold_start_s", "fleet_60_speaker_rss_mb", "fleet_60_failover_writes"},
			lab:   fleetLab,
			run:   fleetOf(60, 300, "fleet_60_"),
		},
		{
			title: "100 speakers",
			names: []string{"fleet_100_cold_start_s", "fleet_100_idle_cpu_percent",
				"fleet_100_cut_1_s", "fleet_100_cut_10_s", "fleet_100_cut_25_s", "fleet_100_cut_other_moves",
				"fleet_100_pause_moves", "fleet_100_load_moves"},
			lab: fleetLab,
			run: fleetOf(100, 200, "fleet_100_"),
		},
		{
			title: "1,000 nodes and 10,000 Services",
			names: []string{
				"big_controller_rss_mb",
				"big_speaker_rss_mb",
				"big_writes_per_service",
				"big_speaker_cpu_percent_churn",
				"big_step_ms_max",
				"big_status_s",
				"big_explain_s",
				"big_ui_s",
			},
			lab: &lab.Options{
				Nodes:        2,
				Subnet:       large,
				MonitorGrace: "3h",
				Routers:      []lab.Router{{Name: bgpRouter, Daemon: "frr", Config: bigRouter}},
			},
			run: big,
		},
	}
}

func (o Options) wants(g group) bool {
	if o.NoLabs && g.lab != nil {
		return false
	}
	return o.canMeasure(g) && o.wantsAny(g.names...)
}

// canMeasure reports whether a group works with what is installed: Herald, or the Manifests of another load balancer.
func (o Options) canMeasure(g group) bool {
	ownInstallation := g.metallb || g.heraldOnly
	supportsManifests := g.lab != nil && !ownInstallation && !g.lab.Kubeadm
	return len(o.Manifests) == 0 || supportsManifests
}

func (o Options) wantsAny(names ...string) bool {
	return o.Run == nil || slices.ContainsFunc(names, o.Run.MatchString)
}

func (o Options) say(format string, args ...any) {
	fmt.Fprintf(o.Progress, format+"\n", args...)
}

// Validate refuses options that would measure nothing.
func (o Options) Validate() error {
	var names []string
	for _, g := range groups() {
		if o.wants(g) {
			return nil
		}
		if o.canMeasure(g) {
			names = append(names, g.names...)
		}
	}
	return fmt.Errorf("%q matches no value; there are: %s", o.Run, strings.Join(names, ", "))
}

// Run measures, and returns what it has even if something failed.
func Run(ctx context.Context, o Options) ([]Result, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	var all, earlier []Result
	for _, g := range groups() {
		if !o.wants(g) {
			continue
		}
		o.say("--- %s", g.title)
		if busy := machineBusy(ctx); busy > quietMachine {
			o.say("NOISY: other programs keep %.1f of %d cores busy; times and ratios of times say little", busy,
				runtime.NumCPU())
		}
		rs, err := g.measure(ctx, o, earlier)
		earlier = append(earlier, rs...)
		for _, r := range rs {
			if o.Run == nil || o.Run.MatchString(r.Name) {
				all = append(all, r)
			}
		}
		if err != nil {
			return all, fmt.Errorf("%s: %w", g.title, err)
		}
	}
	return all, nil
}
