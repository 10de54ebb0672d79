// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Result is one measured value.
type Result struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
}

// Target is the largest value that is good enough.
type Target struct {
	Name string
	Max  float64
}

// Targets returns what the project has promised, in the order of the table.
func Targets() []Target {
	return []Target{
		{"alloc_burst_ratio_1000", 1.10},
		{"api_writes_per_service_1000", 4},
		{"controller_rss_mb_1000", 60},
		{"controller_rss_ratio_1000", 1},
		{"speaker_rss_ratio_1000", 1},
		{"arp_reply_ratio_p50", 2.0},
		{"arp_reply_ratio_p99", 2.5},
		{"idle_writes_per_minute", 0},
		{"l2_move_broken_connections", 0},
		{"rules_cost_percent", 3},
		{"prefix_change_s_max", 5},
		{"vip_node_death_ms_p50", 500},
		{"vip_watch_resumes_ms_p50", 2000},
		{"vip_apiserver_killed_ms_p50", 1000},
		{"vip_apiserver_hung_ms_p50", 5000},
		{"vip_hung_node_s", 5},
		{"vip_false_moves", 0},
		{"vip_node_death_client_s_p50", 12},
		{"vip_rss_mb", 30},
		{"vip_from_keepalived_gap_ms_p50", 1000},
		{"plan_ipam_10k_ms", 50},
		{"plan_announce_10k_ms", 50},
		{"pool_fill_65k_ms", 200},
		{"alloc_10k_ratio", 1.10},
		{"writes_per_service", 1},
		{"controller_rss_mb_10k", 150},
		{"leader_takeover_ms", 17_000}, // the Lease, 13 s, and four more
		{"leader_takeover_over_lease_ms", 4000},
		{"alloc_latency_p99_over_api_ms", 50},
		{"l2_cable_cut_p50_ms", 2600},
		{"l2_cable_cut_p99_ms", 3100},
		{"fast_l2_cable_cut_p50_ms", 500},
		{"fast_l2_cable_cut_p99_ms", 1000},
		{"l2_freeze_p50_ms", 1500}, // only new clients wait for that
		{"l2_kill_p50_ms", 1500},
		{"l2_broken_connections_hiccups", 0},
		{"l2_broken_connections_upgrade", 0},
		{"fast_l2_broken_connections_hiccups", 0},
		{"fast_l2_broken_connections_upgrade", 0},
		{"bgp_broken_connections_upgrade", 0},
		{"events_with_cost", 0},
		{worseEvents, 0},
		{"l2_two_owner_ms_max", 100},
		{"l2_two_owner_healing_ms_max", 1000},
		{"l2_handover_failed_connections", 0},
		{"l2_false_moves_under_load", 0},
		{"api_requests_per_failover", 0},
		{"l2_dead_node_s", 2.4},
		{"fast_l2_dead_node_s", 0.4},
		{"l2_hung_node_s", 4},
		{"fast_l2_hung_node_s", 4},
		{"l2_hung_node_client_s", 6},
		{"node_death_client_s_p50", 9},
		{"node_death_client_s_max", 10},
		{"fast_node_death_client_s_p50", 7},
		{"fast_node_death_client_s_max", 8},
		{"node_death_false", 0},
		{"node_death_marked_made_up_pods_s", 8.7},
		{"node_death_marked_silent_api_s", 12.2}, // 8.2 s as usual, and four to notice the silence
		{"bgp_dead_node_p50_ms", 400},
		{"bgp_dead_node_max_ms", 600},
		{"bgp_announce_p99_ms", 150},
		{"bgp_burst_ratio_500", 1.10},
		{"bgp_full_table_10k_ms", 5000},
		{"bgp_drain_failed_connections", 0},
		{"bgp_upgrade_failed_connections", 0},
		{"bgp_session_resets_under_churn", 0},
		{"bgp_ecmp_broken_connections", 0},
		{"bgp_rules_cost_percent", 3},
		{"bgp_chain_dead_node_s_max", 3},
		{"speaker_cpu_percent_idle", 1},
		{"speaker_cpu_percent_arp_storm", 5},
		{"fleet_cold_start_ratio", 0.5},
		{"fleet_idle_cpu_percent", 1},
		{"fleet_cut_1_s", 2.6},
		{"fleet_cut_10_s", 3.1},
		{"fleet_cut_25_s", 4.1},
		{"fleet_cut_other_moves", 0},
		{"fleet_pause_moves", 0},
		{"fleet_load_moves", 0},
		{"quiet_speaker_cpu_ratio", 1},
		{"quiet_controller_cpu_ratio", 1},
		{"quiet_writes", 0},
		{"quiet_unreachable_writes", 0},
		{"fleet_60_cold_start_s", 15},
		{"fleet_60_speaker_rss_mb", 55},
		{"fleet_60_failover_writes", 50},
		{"big_controller_rss_mb", 250},
		{"big_speaker_rss_mb", 150},
		{"big_writes_per_service", 5},
		{"big_speaker_cpu_percent_churn", 3},
		{"big_machine_step_ms", 50},
		{"big_step_ms_max", 50},
		{"big_status_s", 5},
	}
}

// verdict says how a result compares with its target; missed is true if it does not reach it.
func verdict(r Result, targets []Target) (text string, missed bool) {
	for _, t := range targets {
		if t.Name != r.Name {
			continue
		}
		if r.Value > t.Max {
			return fmt.Sprintf("at most %s\tMISSED", number(t.Max)), true
		}
		return fmt.Sprintf("at most %s\tok", number(t.Max)), false
	}
	return "\t", false
}

// Table writes the results for people, and returns how many miss their target.
func Table(w io.Writer, results []Result, targets []Target) (missed int, err error) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "NAME\tVALUE\tUNIT\tTARGET\t")
	for _, r := range results {
		text, miss := verdict(r, targets)
		if miss {
			missed++
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\n", r.Name, number(r.Value), r.Unit, text)
	}
	return missed, tw.Flush()
}

// number writes a value with as many digits as anybody wants to read.
func number(v float64) string {
	switch {
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v == float64(int64(v)):
		return strconv.FormatFloat(v, 'f', -1, 64)
	default:
		return strings.TrimRight(strings.TrimRight(strconv.FormatFloat(v, 'f', 3, 64), "0"), ".")
	}
}

// WriteJSON writes one line per result.
func WriteJSON(w io.Writer, results []Result) error {
	enc := json.NewEncoder(w)
	for _, r := range results {
		if err := enc.Encode(r); err != nil {
			return fmt.Errorf("write the results: %w", err)
		}
	}
	return nil
}
