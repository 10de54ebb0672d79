// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
)

// Metrics holds the metrics of one component. `go generate` lists them in docs/reference/metrics.md. Names that begin
// with metallb_ are MetalLB's, for existing dashboards and alerts. Herald's own begin with herald_.
type Metrics struct {
	Registry    *prometheus.Registry
	Definitions []Definition

	Client *ClientMetrics
	// Pools is the usage of each pool; set by the controller.
	Pools Latest[ipam.Usage]
	// Unreachable lists the Services that clients cannot reach; set by the controller.
	Unreachable Latest[Unreachable]
	// UnhealthyNodes lists the nodes that are down or fail a health check; set by the controller.
	UnhealthyNodes Latest[UnhealthyNode]
	// HealthFailovers counts the Services that were moved off a hung node; nil in a speaker.
	HealthFailovers prometheus.Counter
	// Unanswered lists the Services and nodes on which most new TCP connections get no answer; set by the controller.
	Unanswered Latest[Unanswered]
	// NoBackup lists the Services that only one node can announce; set by the controller.
	NoBackup Latest[NoBackup]
	// Invalid lists the configuration objects whose condition Valid is False; set by the controller.
	Invalid Latest[Invalid]
	// Announced lists the IPs that this node announces; set by the speaker.
	Announced Latest[Announcement]
	// UnusedPeers names the BGPPeers that no BGPAdvertisement uses; set by the speaker.
	UnusedPeers Latest[string]
	// SaveFailing reports whether the last attempt to save the plan has failed; set by the speaker.
	SaveFailing atomic.Bool
}

// Unreachable is a Service that has no LoadBalancer IP, that no node announces, or whose node is hung: its kernel
// responds, but its processes do not.
type Unreachable struct{ Service, Reason string }

// UnhealthyNode is a node that is down or fails a health check.
type UnhealthyNode struct{ Node, Reason string }

// Unanswered is a Service whose clients get no answer on a node that announces it.
type Unanswered struct{ Service, Node string }

// NoBackup is a Service that only one node can announce, although its Pods would allow more.
type NoBackup struct{ Service, Node string }

// Invalid is a configuration object with an error.
type Invalid struct{ Kind, Name, Reason string }

// Announcement is a LoadBalancer IP that a node announces.
type Announcement struct{ Service, Protocol, Node, IP string }

// Sources are the functions from which the metrics of a speaker are read. They are called at each scrape, from other
// goroutines. A nil function yields no series.
type Sources struct {
	L2  func() []l2.VIPState
	BGP func() []bgp.SessionState
	BFD func() []bfd.Status
	// Speakers returns one element: the liveness of the peers as this speaker sees it.
	Speakers func() []liveness.View
	// Clients returns the connections that clients have opened through this node.
	Clients func() []health.Counts
	// SkippedSYNs returns one element: how many SYNs of clients were not examined.
	SkippedSYNs func() []uint64
	// Takeovers returns one element: how often this node has taken over VIPs.
	Takeovers func() []uint64
	// LongestStep returns one element: the duration of the longest iteration of the failover loop.
	LongestStep func() []time.Duration
	// Stale reports whether the speaker cannot read the current state of the cluster.
	Stale func() bool
	// ControlPlane returns the state of the control-plane VIP on this node, or nil.
	ControlPlane func() *controlplane.Status
}

// NewControllerMetrics returns the metrics of the controller. stale reports whether the controller cannot read the
// current state of the cluster; it may be nil.
func NewControllerMetrics(stale func() bool) *Metrics {
	m := newMetrics(stale)
	addPools(m)
	addPoolFamilies(m)
	addGroup(m, &group[Unreachable]{
		state:  m.Unreachable.Get,
		labels: []string{"service", "reason"},
		values: func(u *Unreachable) []string { return []string{u.Service, u.Reason} },
		metrics: presence[Unreachable]("herald_service_unreachable",
			"1 per Service that is unallocated, unannounced or on a hung node."),
	})
	addGroup(m, &group[Invalid]{
		state:   m.Invalid.Get,
		labels:  []string{"kind", "name", "reason"},
		values:  func(i *Invalid) []string { return []string{i.Kind, i.Name, i.Reason} },
		metrics: presence[Invalid]("herald_object_invalid", "1 per invalid configuration object."),
	})
	addHealth(m)
	return m
}

func addHealth(m *Metrics) {
	addGroup(m, &group[UnhealthyNode]{
		state:   m.UnhealthyNodes.Get,
		labels:  []string{"node", "reason"},
		values:  func(u *UnhealthyNode) []string { return []string{u.Node, u.Reason} },
		metrics: presence[UnhealthyNode]("herald_node_unhealthy", "1 per node that is down or failing a health check."),
	})
	addGroup(m, &group[Unanswered]{
		state:  m.Unanswered.Get,
		labels: []string{"service", "node"},
		values: func(u *Unanswered) []string { return []string{u.Service, u.Node} },
		metrics: presence[Unanswered]("herald_service_clients_unanswered",
			"1 per Service and announcing node where most new TCP connections get no answer."),
	})
	addGroup(m, &group[NoBackup]{
		state:  m.NoBackup.Get,
		labels: []string{"service", "node"},
		values: func(n *NoBackup) []string { return []string{n.Service, n.Node} },
		metrics: presence[NoBackup]("herald_service_no_backup",
			"1 per Service that only this node can announce, although its Pods would allow more."),
	})
	failovers := m.counter("herald_health_check_failovers_total", "Services moved off a hung node.")
	m.HealthFailovers = failovers.WithLabelValues()
}

// NewSpeakerMetrics returns the metrics of a speaker.
func NewSpeakerMetrics(from Sources) *Metrics {
	m := newMetrics(from.Stale)
	m.Client.loaded.WithLabelValues().Set(0)
	addGroup(m, &group[Announcement]{
		state:   m.Announced.Get,
		labels:  []string{"service", "protocol", "node", "ip"},
		values:  func(a *Announcement) []string { return []string{a.Service, a.Protocol, a.Node, a.IP} },
		metrics: presence[Announcement]("metallb_speaker_announced", "1 per IP that this node announces."),
	})
	addScalar(m, from.Takeovers, metric[uint64]{
		name: "herald_l2_takeovers_total", kind: counter,
		help:  "VIP takeovers. Simultaneous ones count once.",
		value: func(n *uint64) float64 { return float64(*n) },
	})
	addScalar(m, from.LongestStep, metric[time.Duration]{
		name: "herald_l2_longest_step_seconds", kind: gauge,
		help:  "Longest failover loop iteration. Above 0.2s, backups answer for this node.",
		value: (*time.Duration).Seconds,
	})
	addScalar(m, func() []bool { return []bool{m.SaveFailing.Load()} }, metric[bool]{
		name: "herald_plan_save_failing_bool", kind: gauge,
		help:  "1 if the speaker cannot save its plan for a restart without the API server.",
		value: func(failing *bool) float64 { return oneIf(*failing) },
	})
	addClients(m, from.Clients, from.SkippedSYNs)
	addL2(m, from.L2)
	addBGP(m, from.BGP)
	addBFD(m, from.BFD)
	addSpeakers(m, from.Speakers)
	addControlPlane(m, from.ControlPlane)
	return m
}

func addClients(m *Metrics, state func() []health.Counts, skipped func() []uint64) {
	type counts = health.Counts
	addGroup(m, &group[counts]{
		state:  state,
		labels: []string{"service"},
		values: func(c *counts) []string { return []string{c.Service.String()} },
		metrics: []metric[counts]{
			{
				name: "herald_client_connections_answered_total", kind: counter,
				help:  "Connection attempts without a SYN retransmit: accepted, refused or abandoned.",
				value: func(c *counts) float64 { return float64(c.Answered) },
			},
			{
				name: "herald_client_connections_unanswered_total", kind: counter,
				help:  "Connection attempts whose SYN was retransmitted.",
				value: func(c *counts) float64 { return float64(c.Unanswered) },
			},
			{
				name: "herald_client_last_answered_timestamp_seconds", kind: gauge,
				help:  "Unix time of the last answered attempt, or 0.",
				value: func(c *counts) float64 { return float64(max(0, c.LastAnswered.Unix())) },
			},
		},
	})
	addScalar(m, skipped, metric[uint64]{
		name: "herald_client_syns_skipped_total", kind: counter,
		help: "SYNs not examined: over 1,000 per second per NIC, or over 10,000 pending attempts. " +
			"While it grows, the other client metrics are incomplete.",
		value: func(n *uint64) float64 { return float64(*n) },
	})
}

func addControlPlane(m *Metrics, state func() *controlplane.Status) {
	type status = controlplane.Status
	addGroup(m, &group[status]{
		state: func() []status {
			if state == nil {
				return nil
			}
			s := state()
			if s == nil || len(s.Addresses) == 0 {
				return nil
			}
			return []status{*s}
		},
		labels: []string{"ip"},
		values: func(s *status) []string { return []string{s.Addresses[0].String()} },
		metrics: []metric[status]{
			{
				name: "herald_vip_serving_bool", kind: gauge,
				help:  "1 if this node serves the control-plane VIP.",
				value: func(s *status) float64 { return oneIf(s.Nodes[0].Serving) },
			},
			{
				name: "herald_vip_api_server_health", kind: gauge,
				help:  "Local API server: 3 ready, 2 not ready, 1 timing out, 0 not listening.",
				value: func(s *status) float64 { return float64(s.Nodes[0].Best) },
			},
			{
				name: "herald_vip_backups", kind: gauge,
				help:  "Other reachable nodes with a responding API server.",
				value: func(s *status) float64 { return float64(s.Backups()) },
			},
			{
				name: "herald_vip_problem_bool", kind: gauge,
				help:  "1 if the control-plane VIP has a problem on this node.",
				value: func(s *status) float64 { return oneIf(s.Problem() != "") },
			},
		},
	})
}

func addL2(m *Metrics, state func() []l2.VIPState) {
	type address = l2.VIPState
	addGroup(m, &group[address]{
		state:  state,
		labels: []string{"ip"},
		values: func(a *address) []string { return []string{a.IP.String()} },
		metrics: []metric[address]{
			{
				name: "metallb_layer2_requests_received", kind: counter,
				help:  "ARP and NDP requests received.",
				value: func(a *address) float64 { return float64(a.RequestsReceived) },
			},
			{
				name: "metallb_layer2_responses_sent", kind: counter,
				help:  "ARP and NDP replies sent.",
				value: func(a *address) float64 { return float64(a.ResponsesSent) },
			},
			{
				name: "metallb_layer2_gratuitous_sent", kind: counter,
				help:  "Gratuitous ARP and NDP packets sent.",
				value: func(a *address) float64 { return float64(a.GratuitousSent) },
			},
		},
	})
}

func addBGP(m *Metrics, state func() []bgp.SessionState) {
	type session = bgp.SessionState
	addGroup(m, &group[session]{
		state:  state,
		labels: []string{"peer", "vrf"},
		values: func(s *session) []string { return []string{s.Router, s.VRF} },
		metrics: []metric[session]{
			{
				name: "metallb_bgp_session_up", kind: gauge,
				help:  "1 if the session is established.",
				value: func(s *session) float64 { return oneIf(s.State == bgp.Established) },
			},
			{
				name: "herald_bgp_peer_unused_bool", kind: gauge,
				help: "1 if no BGPAdvertisement uses the session's BGPPeer.",
				value: func(s *session) float64 {
					peer, _ := bgp.SplitName(s.Peer)
					return oneIf(slices.Contains(m.UnusedPeers.Get(), peer))
				},
			},
			{
				name: "metallb_bgp_announced_prefixes_total", kind: gauge,
				help:  "Prefixes advertised.",
				value: func(s *session) float64 { return float64(s.Prefixes) },
			},
			{
				name: "metallb_bgp_updates_total", kind: counter,
				help:  "UPDATE messages sent.",
				value: func(s *session) float64 { return float64(s.Sent[bgp.TypeUpdate]) },
			},
			{
				name: "metallb_bgp_updates_total_received", kind: counter,
				help:  "UPDATE messages received and ignored.",
				value: func(s *session) float64 { return float64(s.Received[bgp.TypeUpdate]) },
			},
			{
				name: "metallb_bgp_opens_sent", kind: counter,
				help:  "OPEN messages sent.",
				value: func(s *session) float64 { return float64(s.Sent[bgp.TypeOpen]) },
			},
			{
				name: "metallb_bgp_opens_received", kind: counter,
				help:  "OPEN messages received.",
				value: func(s *session) float64 { return float64(s.Received[bgp.TypeOpen]) },
			},
			{
				name: "metallb_bgp_notifications_sent", kind: counter,
				help:  "NOTIFICATION messages sent.",
				value: func(s *session) float64 { return float64(s.Sent[bgp.TypeNotification]) },
			},
			{
				name: "metallb_bgp_keepalives_sent", kind: counter,
				help:  "KEEPALIVE messages sent.",
				value: func(s *session) float64 { return float64(s.Sent[bgp.TypeKeepalive]) },
			},
			{
				name: "metallb_bgp_keepalives_received", kind: counter,
				help:  "KEEPALIVE messages received.",
				value: func(s *session) float64 { return float64(s.Received[bgp.TypeKeepalive]) },
			},
			{
				name: "metallb_bgp_route_refresh_sent", kind: counter,
				help:  "ROUTE-REFRESH messages sent. Always 0.",
				value: func(s *session) float64 { return float64(s.Sent[bgp.TypeRouteRefresh]) },
			},
			{
				name: "metallb_bgp_total_sent", kind: counter,
				help:  "Messages sent.",
				value: func(s *session) float64 { return float64(s.Sent.Total()) },
			},
			{
				name: "metallb_bgp_total_received", kind: counter,
				help:  "Messages received.",
				value: func(s *session) float64 { return float64(s.Received.Total()) },
			},
		},
	})
}

func addBFD(m *Metrics, state func() []bfd.Status) {
	type session = bfd.Status
	addGroup(m, &group[session]{
		state:  state,
		labels: []string{"peer", "vrf"},
		values: func(s *session) []string {
			if s.Key.Peer.Zone() != "" {
				return []string{s.Key.Peer.String(), ""} // the device is the interface of a link-local router
			}
			return []string{s.Key.Peer.String(), s.Key.Device}
		},
		metrics: []metric[session]{
			{
				name: "metallb_bfd_session_up", kind: gauge,
				help:  "1 if the BFD session is up.",
				value: func(s *session) float64 { return oneIf(s.State == bfd.Up) },
			},
			{
				name: "metallb_bfd_control_packet_input", kind: counter,
				help:  "BFD control packets received.",
				value: func(s *session) float64 { return float64(s.Received) },
			},
			{
				name: "metallb_bfd_control_packet_output", kind: counter,
				help:  "BFD control packets sent.",
				value: func(s *session) float64 { return float64(s.Sent) },
			},
			{
				name: "metallb_bfd_session_up_events", kind: counter,
				help:  "BFD up transitions.",
				value: func(s *session) float64 { return float64(s.Ups) },
			},
			{
				name: "metallb_bfd_session_down_events", kind: counter,
				help:  "BFD down transitions.",
				value: func(s *session) float64 { return float64(s.Downs) },
			},
		},
	})
}

func addSpeakers(m *Metrics, state func() []liveness.View) {
	type others = liveness.View
	addGroup(m, &group[others]{
		state: state,
		metrics: []metric[others]{
			{
				name: "herald_speakers_known", kind: gauge,
				help:  "Other speakers, alive or still monitored.",
				value: func(o *others) float64 { return float64(len(o.Nodes)) },
			},
			{
				name: "herald_speakers_alive", kind: gauge,
				help:  "Other live speakers.",
				value: func(o *others) float64 { return float64(alive(o.Nodes)) },
			},
			{
				name: "herald_speaker_isolated_bool", kind: gauge,
				help:  "1 if no other speaker is reachable.",
				value: func(o *others) float64 { return oneIf(o.Isolated) },
			},
			{
				name: "herald_speaker_isolated_interfaces", kind: gauge,
				help:  "Interfaces with a carrier but no reachable node or gateway.",
				value: func(o *others) float64 { return float64(len(o.IsolatedInterfaces)) },
			},
		},
	})
}

func alive(nodes []liveness.PeerView) int {
	n := 0
	for _, node := range nodes {
		if node.Up {
			n++
		}
	}
	return n
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// ClientMetrics are the metrics of the reconcile loop and of the requests to the Kubernetes API.
type ClientMetrics struct {
	updates, errors prometheus.Counter
	loaded          *prometheus.GaugeVec // has no series in a standby controller, which never reconciles
	failed          atomic.Bool          // whether the last reconcile returned an error
	duration        prometheus.Observer
	// Rejected reports whether part of the configuration is not in effect because it is invalid.
	Rejected atomic.Bool
	// Writes counts requests by kind of object and result (ok, conflict, error).
	Writes *prometheus.CounterVec
	// FullPlans counts the periodic full plans by reconciler, and PlanDifferences what they have had to correct.
	FullPlans, PlanDifferences *prometheus.CounterVec
}

func newMetrics(stale func() bool) *Metrics {
	m := &Metrics{Registry: prometheus.NewRegistry()}
	m.Client = &ClientMetrics{
		updates: m.counter("metallb_k8s_client_updates_total",
			"Reconciles run.").WithLabelValues(),
		errors: m.counter("metallb_k8s_client_update_errors_total",
			"Failed reconciles.").WithLabelValues(),
		loaded: m.gauge("metallb_k8s_client_config_loaded_bool",
			"1 once a configuration has been applied. Absent on a standby controller."),
		duration: m.histogram("herald_sync_duration_seconds",
			"Reconcile duration.", prometheus.ExponentialBuckets(0.001, 4, 8)).WithLabelValues(),
		Writes: m.counter("herald_api_writes_total",
			"API writes by result: ok, conflict or error.",
			"kind", "result"),
		FullPlans: m.counter("herald_full_plans_total",
			"Plans of all Services that have checked the plans of only the changed ones.",
			"reconciler"),
		PlanDifferences: m.counter("herald_full_plan_differences_total",
			"Entries that a full plan has had to correct. Anything but 0 is a bug: please report it.",
			"reconciler"),
	}
	addGroup(m, &group[bool]{
		state: func() []bool {
			cacheStale := stale != nil && stale()
			return []bool{m.Client.failed.Load() || cacheStale}
		},
		metrics: []metric[bool]{
			{
				name: "metallb_k8s_client_config_stale_bool", kind: gauge,
				help:  "1 if the latest configuration cannot be read or applied, or is partly invalid.",
				value: func(failing *bool) float64 { return oneIf(*failing || m.Client.Rejected.Load()) },
			},
			{
				name: "herald_sync_failing_bool", kind: gauge,
				help:  "1 if the cluster cannot be read, or the last reconcile failed.",
				value: func(failing *bool) float64 { return oneIf(*failing) },
			},
		},
	})
	return m
}

// ObserveReconcile records the duration and the result of one reconcile.
func (m *ClientMetrics) ObserveReconcile(d time.Duration, err error) {
	m.updates.Inc()
	m.duration.Observe(d.Seconds())
	m.failed.Store(err != nil)
	loaded := m.loaded.WithLabelValues() // the first call creates the series, with the value 0
	if err != nil {
		m.errors.Inc()
		return
	}
	loaded.Set(1)
}
