// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
)

// Metrics are the metrics of one program. This file defines all of them; `go
// generate` lists them in docs/metrics.md. Names that begin with metallb_ are
// those that existing dashboards and alerts know. Names of Herald's own begin
// with herald_.
type Metrics struct {
	Registry    *prometheus.Registry
	Definitions []Definition

	Client *ClientMetrics
	// Pools is what the pools have; set by the controller.
	Pools Latest[ipam.Usage]
	// Unreachable are Services that clients do not reach, and Invalid configuration
	// objects that are not in use as they are; set by the controller.
	Unreachable Latest[Unreachable]
	Invalid     Latest[Invalid]
	// Announced is what this node announces; set by the speaker.
	Announced Latest[Announcement]
}

// Unreachable is a Service that has no address, or that no node announces.
type Unreachable struct{ Service, Reason string }

// Invalid is a configuration object with an error.
type Invalid struct{ Kind, Name, Reason string }

// Announcement is an address of a Service that a node announces.
type Announcement struct{ Service, Protocol, Node, IP string }

// Sources are the states that the metrics of a speaker are read from. Prometheus
// may ask at any time, so the functions are called from other goroutines.
type Sources struct {
	L2          func() []l2.VIPState
	BGP         func() []bgp.SessionState
	BFD         func() []bfd.Status
	Speakers    func() []liveness.View // one: what this speaker knows of the others
	Takeovers   func() []uint64        // one: how often this node took over addresses
	LongestStep func() []time.Duration // one: the longest step of the fail-over engine
	Stale       func() bool            // the speaker cannot read the cluster
	// ControlPlane returns what this node does for the address of the control plane, or nil.
	ControlPlane func() *controlplane.Status
}

// NewControllerMetrics returns the metrics of the controller. behind reports whether it cannot read the cluster; nil: it can.
func NewControllerMetrics(behind func() bool) *Metrics {
	m := newMetrics(behind)
	type pool = ipam.Usage
	addGroup(m, &group[pool]{
		state: m.Pools.Get, labels: []string{"pool"}, values: func(p *pool) []string { return []string{p.Name} },
		metrics: []metric[pool]{
			{"metallb_allocator_addresses_total", gauge, "Addresses of the pool.",
				func(p *pool) float64 { return float64(p.IPv4.Total) + float64(p.IPv6.Total) }},
			{"metallb_allocator_ipv4_addresses_total", gauge, "IPv4 addresses of the pool.",
				func(p *pool) float64 { return float64(p.IPv4.Total) }},
			{"metallb_allocator_ipv6_addresses_total", gauge, "IPv6 addresses of the pool.",
				func(p *pool) float64 { return float64(p.IPv6.Total) }},
			{"metallb_allocator_addresses_in_use_total", gauge, "Addresses of the pool that Services have.",
				func(p *pool) float64 { return float64(p.IPv4.Assigned) + float64(p.IPv6.Assigned) }},
			{"metallb_allocator_ipv4_addresses_in_use_total", gauge, "IPv4 addresses of the pool that Services have.",
				func(p *pool) float64 { return float64(p.IPv4.Assigned) }},
			{"metallb_allocator_ipv6_addresses_in_use_total", gauge, "IPv6 addresses of the pool that Services have.",
				func(p *pool) float64 { return float64(p.IPv6.Assigned) }},
			{"metallb_allocator_services_allocated_total", gauge, "Services that have an address of the pool.",
				func(p *pool) float64 { return float64(p.Services) }},
		},
	})
	addGroup(m, &group[Unreachable]{
		state: m.Unreachable.Get, labels: []string{"service", "reason"}, values: func(u *Unreachable) []string { return []string{u.Service, u.Reason} },
		metrics: []metric[Unreachable]{
			{"herald_service_unreachable", gauge, "1 for each Service that has no address, or that no node announces. The reason is that of its condition.",
				func(*Unreachable) float64 { return 1 }},
		},
	})
	addGroup(m, &group[Invalid]{
		state: m.Invalid.Get, labels: []string{"kind", "name", "reason"}, values: func(i *Invalid) []string { return []string{i.Kind, i.Name, i.Reason} },
		metrics: []metric[Invalid]{
			{"herald_object_invalid", gauge, "1 for each configuration object whose condition Valid is False.",
				func(*Invalid) float64 { return 1 }},
		},
	})
	return m
}

// NewSpeakerMetrics returns the metrics of a speaker.
func NewSpeakerMetrics(from Sources) *Metrics {
	m := newMetrics(from.Stale)
	addGroup(m, &group[Announcement]{
		state: m.Announced.Get, labels: []string{"service", "protocol", "node", "ip"},
		values: func(a *Announcement) []string { return []string{a.Service, a.Protocol, a.Node, a.IP} },
		metrics: []metric[Announcement]{
			{"metallb_speaker_announced", gauge, "1 for each address that this node announces.",
				func(*Announcement) float64 { return 1 }},
		},
	})
	addGroup(m, &group[uint64]{
		state: from.Takeovers, values: func(*uint64) []string { return nil },
		metrics: []metric[uint64]{
			{"herald_l2_takeovers_total", counter, "How often this node took over addresses from another node. Several addresses at the same time count once.",
				func(n *uint64) float64 { return float64(*n) }},
		},
	})
	addGroup(m, &group[time.Duration]{
		state: from.LongestStep, values: func(*time.Duration) []string { return nil },
		metrics: []metric[time.Duration]{
			{"herald_l2_longest_step_seconds", gauge, "The longest time for which the fail-over loop was busy at a time. After 0.2 s, other nodes stand in.",
				(*time.Duration).Seconds},
		},
	})
	addL2(m, from.L2)
	addBGP(m, from.BGP)
	addBFD(m, from.BFD)
	addSpeakers(m, from.Speakers)
	addControlPlane(m, from.ControlPlane)
	return m
}

func addControlPlane(m *Metrics, state func() *controlplane.Status) {
	type status = controlplane.Status
	addGroup(m, &group[status]{
		state: func() []status {
			if state != nil {
				if s := state(); s != nil && len(s.Addresses) > 0 {
					return []status{*s}
				}
			}
			return nil
		},
		labels: []string{"ip"}, values: func(s *status) []string { return []string{s.Addresses[0].String()} },
		metrics: []metric[status]{
			{"herald_vip_serving_bool", gauge, "1 if this node serves the address of the control plane. Only nodes with speaker vip have these metrics.",
				func(s *status) float64 { return oneIf(s.Nodes[0].Serving) }},
			{"herald_vip_api_server_health", gauge, "How the API server of this node answers: 3 ready, 2 answering, 1 silent, 0 not listening.",
				func(s *status) float64 { return float64(s.Nodes[0].Best) }},
			{"herald_vip_backups", gauge, "Other nodes that are heard, and whose API servers answer.",
				func(s *status) float64 { return float64(s.Backups()) }},
			{"herald_vip_problem_bool", gauge, "1 if something is wrong with the address on this node. heraldctl status says what.",
				func(s *status) float64 { return oneIf(s.Problem() != "") }},
		},
	})
}

func addL2(m *Metrics, state func() []l2.VIPState) {
	type address = l2.VIPState
	addGroup(m, &group[address]{
		state: state, labels: []string{"ip"}, values: func(a *address) []string { return []string{a.IP.String()} },
		metrics: []metric[address]{
			{"metallb_layer2_requests_received", counter, "ARP requests and neighbour solicitations received for the address.",
				func(a *address) float64 { return float64(a.RequestsReceived) }},
			{"metallb_layer2_responses_sent", counter, "ARP replies and neighbour advertisements sent in answer.",
				func(a *address) float64 { return float64(a.ResponsesSent) }},
			{"metallb_layer2_gratuitous_sent", counter, "Gratuitous ARP packets and unsolicited neighbour advertisements sent.",
				func(a *address) float64 { return float64(a.GratuitousSent) }},
		},
	})
}

func addBGP(m *Metrics, state func() []bgp.SessionState) {
	type session = bgp.SessionState
	addGroup(m, &group[session]{
		state: state, labels: []string{"peer", "vrf"}, values: func(s *session) []string { return []string{s.Router, s.VRF} },
		metrics: []metric[session]{
			{"metallb_bgp_session_up", gauge, "1 if the session is established.",
				func(s *session) float64 { return oneIf(s.State == bgp.Established) }},
			{"metallb_bgp_announced_prefixes_total", gauge, "Prefixes that this node announces to the peer.",
				func(s *session) float64 { return float64(s.Prefixes) }},
			{"metallb_bgp_updates_total", counter, "UPDATE messages sent.",
				func(s *session) float64 { return float64(s.Sent[bgp.TypeUpdate]) }},
			{"metallb_bgp_updates_total_received", counter, "UPDATE messages received. Herald does not use the routes in them.",
				func(s *session) float64 { return float64(s.Received[bgp.TypeUpdate]) }},
			{"metallb_bgp_opens_sent", counter, "OPEN messages sent.",
				func(s *session) float64 { return float64(s.Sent[bgp.TypeOpen]) }},
			{"metallb_bgp_opens_received", counter, "OPEN messages received.",
				func(s *session) float64 { return float64(s.Received[bgp.TypeOpen]) }},
			{"metallb_bgp_notifications_sent", counter, "NOTIFICATION messages sent.",
				func(s *session) float64 { return float64(s.Sent[bgp.TypeNotification]) }},
			{"metallb_bgp_keepalives_sent", counter, "KEEPALIVE messages sent.",
				func(s *session) float64 { return float64(s.Sent[bgp.TypeKeepalive]) }},
			{"metallb_bgp_keepalives_received", counter, "KEEPALIVE messages received.",
				func(s *session) float64 { return float64(s.Received[bgp.TypeKeepalive]) }},
			{"metallb_bgp_route_refresh_sent", counter, "ROUTE-REFRESH messages sent. Always 0: Herald does not use the routes of its peers.",
				func(s *session) float64 { return float64(s.Sent[bgp.TypeRouteRefresh]) }},
			{"metallb_bgp_total_sent", counter, "Messages sent.",
				func(s *session) float64 { return float64(s.Sent.Total()) }},
			{"metallb_bgp_total_received", counter, "Messages received.",
				func(s *session) float64 { return float64(s.Received.Total()) }},
		},
	})
}

func addBFD(m *Metrics, state func() []bfd.Status) {
	type session = bfd.Status
	addGroup(m, &group[session]{
		state: state, labels: []string{"peer", "vrf"}, values: func(s *session) []string {
			if s.Key.Peer.Zone() != "" {
				return []string{s.Key.Peer.String(), ""} // the device is the interface of a link-local router
			}
			return []string{s.Key.Peer.String(), s.Key.Device}
		},
		metrics: []metric[session]{
			{"metallb_bfd_session_up", gauge, "1 if the BFD session is up.",
				func(s *session) float64 { return oneIf(s.State == bfd.Up) }},
			{"metallb_bfd_control_packet_input", counter, "BFD control packets received.",
				func(s *session) float64 { return float64(s.Received) }},
			{"metallb_bfd_control_packet_output", counter, "BFD control packets sent.",
				func(s *session) float64 { return float64(s.Sent) }},
			{"metallb_bfd_session_up_events", counter, "How often the BFD session came up.",
				func(s *session) float64 { return float64(s.Ups) }},
			{"metallb_bfd_session_down_events", counter, "How often the BFD session went down.",
				func(s *session) float64 { return float64(s.Downs) }},
		},
	})
}

func addSpeakers(m *Metrics, state func() []liveness.View) {
	type others = liveness.View
	addGroup(m, &group[others]{
		state: state, values: func(*others) []string { return nil },
		metrics: []metric[others]{
			{"herald_speakers_known", gauge, "Other speakers that are alive, or that disappeared and that this one still looks for.",
				func(o *others) float64 { return float64(len(o.Nodes)) }},
			{"herald_speakers_alive", gauge, "Other speakers that are alive.",
				func(o *others) float64 { return float64(alive(o.Nodes)) }},
			{"herald_speaker_isolated_bool", gauge, "1 if this speaker hears no other speaker: its node may be cut off, or all others are dead.",
				func(o *others) float64 { return oneIf(o.Isolated) }},
			{"herald_speaker_isolated_interfaces", gauge, "Interfaces that have a carrier, and on which no other node and no gateway answers any more.",
				func(o *others) float64 { return float64(len(o.IsolatedInterfaces)) }},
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

// ClientMetrics are about Herald and the Kubernetes API.
type ClientMetrics struct {
	updates, errors prometheus.Counter
	loaded          prometheus.Gauge
	failed          atomic.Bool // the last round
	rounds          prometheus.Observer
	// Writes counts requests by kind of object and result (ok, conflict, error).
	Writes *prometheus.CounterVec
}

func newMetrics(behind func() bool) *Metrics {
	m := &Metrics{Registry: prometheus.NewRegistry()}
	m.Registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.Client = &ClientMetrics{
		updates: m.counter("metallb_k8s_client_updates_total", "Rounds: the program reads the state of the cluster and applies it.").WithLabelValues(),
		errors:  m.counter("metallb_k8s_client_update_errors_total", "Rounds that ended with an error. The program tries again.").WithLabelValues(),
		loaded:  m.gauge("metallb_k8s_client_config_loaded_bool", "1 if the program has applied a configuration since it started.").WithLabelValues(),
		rounds:  m.histogram("herald_sync_duration_seconds", "Duration of a round.", prometheus.ExponentialBuckets(0.001, 4, 8)).WithLabelValues(),
		Writes:  m.counter("herald_api_writes_total", "Requests that change an object, by result: ok, conflict or error. A settled cluster causes none.", "kind", "result"),
	}
	addGroup(m, &group[bool]{
		state: func() []bool { return []bool{m.Client.failed.Load() || behind != nil && behind()} }, values: func(*bool) []string { return nil },
		metrics: []metric[bool]{
			{"metallb_k8s_client_config_stale_bool", gauge, "1 if the program cannot read or apply the newest configuration, and uses an older one.",
				func(stale *bool) float64 { return oneIf(*stale) }},
		},
	})
	return m
}

// ObserveReconcile records one round of the loop.
func (m *ClientMetrics) ObserveReconcile(d time.Duration, err error) {
	m.updates.Inc()
	m.rounds.Observe(d.Seconds())
	m.failed.Store(err != nil)
	if err != nil {
		m.errors.Inc()
		return
	}
	m.loaded.Set(1)
}
