// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/kube/servers"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// DefaultConnectionHandoffRate is the default of ConnectionHandoffRate: 1.2 Gbit/s at 1,500 bytes, and more where the
// NIC merges packets (GRO).
const DefaultConnectionHandoffRate = 100_000

// Options are the settings of a speaker. cmd/speaker/app fills them from flags.
type Options struct {
	snapshot.Options
	// NodeName is the node this speaker runs on. Required.
	NodeName string
	// PodName is the Pod this speaker runs in. The Pod or its DaemonSet owns the status objects, so that they are
	// garbage collected. They have no owner if PodName is empty, or if GossipLabels does not select the Pod.
	PodName string

	// Ports are for metrics, health checks and profiles.
	Ports servers.Ports

	// GossipBindAddr and GossipBindPort are where memberlist listens. The
	// other speakers must reach the same port. Required.
	GossipBindAddr string
	GossipBindPort int
	// GossipLabels selects the speaker Pods to gossip with. Empty means that
	// this speaker is alone.
	GossipLabels string
	// GossipSecretPath is the directory of the mounted Secret whose key
	// "secretkey" encrypts gossip. Required.
	GossipSecretPath string

	// FailoverAfter is the dead interval: how long a node may miss heartbeats before its VIPs fail over. Required: from
	// liveness.MinDeadInterval to liveness.MaxDeadInterval.
	FailoverAfter time.Duration

	// HealthChecks makes the speaker report clients that get no answer, and take over the VIPs of hung nodes.
	// It does not affect the readiness gate.
	HealthChecks bool

	// L2 holds the timers and the rate limit of ARP and NDP. Start from l2.DefaultConfig.
	L2 l2.Config
	// L2ProxyTimeout is how long a backup does proxy ARP/NDP for a healthy owner whose speaker is down, before it takes
	// over.
	L2ProxyTimeout time.Duration
	// L2AnswerPing makes the owner of a VIP answer ICMP echo requests for it. IPs from DHCP answer them anyway.
	L2AnswerPing bool

	// NetAdmin means that the speaker has the NET_ADMIN capability, and programs nftables and routing rules. Without
	// it, the connection handoff options, BGPLoopGuard and ClusterNetworks are ignored.
	NetAdmin bool
	// ConnectionHandoffTimeout is how long a node keeps serving established connections to a VIP that it no longer
	// announces; 0: no connection handoff.
	ConnectionHandoffTimeout time.Duration
	// ConnectionHandoffRate limits how many packets per second a node forwards to other nodes for connection handoff.
	ConnectionHandoffRate uint32
	// BGPLoopGuard drops the packets for an advertised VIP that would loop between the node and the router.
	BGPLoopGuard bool
	// ClusterNetworks are destinations that egress SNAT does not apply to, besides the IPs and podCIDRs of the Nodes.
	ClusterNetworks []netip.Prefix

	// AnnounceDelay is the shortest time that a new VIP waits, with L2 or BGP, so that kube-proxy can program it.
	AnnounceDelay time.Duration
	// BGPShutdownDelay is how long routers get to prefer other nodes before a stopping speaker withdraws its routes.
	BGPShutdownDelay time.Duration
	// BGPReadyTimeout is the longest time that a starting speaker stays unready because of its BGP sessions.
	BGPReadyTimeout time.Duration
	// BGPConflictHoldDown is how long a BGP session is left to another program on the node after its last connection.
	BGPConflictHoldDown time.Duration
	// BGPStatusLimit turns off ServiceBGPStatus objects in large clusters: they are only written while the number of
	// nodes times the number of BGP Services is within this limit.
	BGPStatusLimit int32
	// NoBFD leaves the UDP ports of BFD to another process on the node.
	NoBFD bool

	// SavedPlan is the file in which the speaker saves the input of its plan, for a restart while the API server is
	// unreachable. Empty: it saves nothing.
	SavedPlan string
	// StateDir is the directory for the small files that must outlive a reboot. Empty: they are next to SavedPlan.
	StateDir string
	// SavedPlanMaxAge is how long a saved plan stays valid after the speaker that read it from the API server has
	// stopped. With 0, it is never used.
	SavedPlanMaxAge time.Duration

	// ExclusionsFile lists interfaces on which nothing is announced; see failover.LoadExclusions.
	ExclusionsFile string
}

// Limits of the options.
const (
	maxProbe   = 10 * time.Second // RFC 5227 takes 5 to 7 seconds
	minRefresh = 5 * time.Second

	minConnectionHandoffRate = 100 // packets per second

	maxAnnounceDelay = time.Minute
	maxShutdownDelay = 20 * time.Second // within the grace period of the Pod
)

// secretKeyName is the key inside the memberlist Secret, as MetalLB names it.
const secretKeyName = "secretkey"

// Validate returns one joined error for all invalid options, or nil.
func (o *Options) Validate() error {
	var v validation
	v.require(o.Namespace != "", "--namespace is required (in a Pod: set METALLB_NAMESPACE with the downward API)")
	v.require(o.NodeName != "", "--node-name is required (in a Pod: set METALLB_NODE_NAME with the downward API)")
	o.validateGossip(&v)
	o.validateL2(&v)
	o.validateBGP(&v)
	o.validateConnectionHandoff(&v)
	v.require(o.SavedPlanMaxAge >= 0,
		"--saved-plan-max-age %v is negative (chart: speaker.savedPlanMaxAge)", o.SavedPlanMaxAge)
	return errors.Join(v.errs...)
}

// validation collects the errors of Validate.
type validation struct{ errs []error }

// require records an error unless ok is true.
func (v *validation) require(ok bool, format string, args ...any) {
	if !ok {
		v.errs = append(v.errs, fmt.Errorf(format, args...))
	}
}

func (o *Options) validateGossip(v *validation) {
	bind, err := netip.ParseAddr(o.GossipBindAddr)
	v.require(err == nil && !bind.IsUnspecified(),
		"--ml-bindaddr %q is not an IP address of this node (in a Pod: set METALLB_ML_BIND_ADDR to status.podIP)",
		o.GossipBindAddr)
	v.require(o.GossipBindPort > 0 && o.GossipBindPort < 65536,
		"--ml-bindport %d is not a port number (chart: speaker.memberlist.mlBindPort)", o.GossipBindPort)
	v.require(o.GossipSecretPath != "",
		"--ml-secret-key-path is required: speakers authenticate each other (mount the memberlist Secret there)")
	if _, err := labels.Parse(o.GossipLabels); err != nil {
		v.errs = append(v.errs, fmt.Errorf("--ml-labels %q: %w", o.GossipLabels, err))
	}
	v.require(o.FailoverAfter >= liveness.MinDeadInterval && o.FailoverAfter <= liveness.MaxDeadInterval,
		"--failover-after %v is not between %v and %v (chart: speaker.failoverAfter; omit it for the default)",
		o.FailoverAfter, liveness.MinDeadInterval, liveness.MaxDeadInterval)
}

func (o *Options) validateL2(v *validation) {
	v.require(o.L2.Probe >= 0 && o.L2.Probe <= maxProbe,
		"--l2-probe %v is not between 0 (off) and %v (chart: speaker.l2Probe)", o.L2.Probe, maxProbe)
	v.require(o.L2.MaxProbeBackoff >= 0,
		"--l2-probe-max-backoff %v is negative (chart: speaker.l2ProbeMaxBackoff)", o.L2.MaxProbeBackoff)
	v.require(o.L2.Refresh == 0 || o.L2.Refresh >= minRefresh,
		"--l2-refresh %v is neither 0 (off) nor at least %v (chart: speaker.l2Refresh)", o.L2.Refresh, minRefresh)
	v.require(o.L2ProxyTimeout >= 0,
		"--l2-proxy-timeout %v is negative (chart: speaker.l2ProxyTimeout)", o.L2ProxyTimeout)
	v.require(o.L2.Limit == 0 || o.L2.Limit >= l2.MinLimit,
		"--l2-rate-limit %d is neither 0 (off) nor at least %d (chart: speaker.l2RateLimit)", o.L2.Limit, l2.MinLimit)
}

func (o *Options) validateBGP(v *validation) {
	v.require(o.BGPShutdownDelay >= 0 && o.BGPShutdownDelay <= maxShutdownDelay,
		"--bgp-shutdown-delay %s must be between 0 and %s, to fit within the Pod's grace period "+
			"(chart: speaker.bgpShutdownDelay)",
		o.BGPShutdownDelay, maxShutdownDelay)
	v.require(o.AnnounceDelay >= 0 && o.AnnounceDelay <= maxAnnounceDelay,
		"--announce-delay %v is not between 0 and %v (chart: speaker.announceDelay)",
		o.AnnounceDelay, maxAnnounceDelay)
	v.require(o.BGPReadyTimeout >= 0,
		"--bgp-ready-timeout %v is negative (chart: speaker.bgpReadyTimeout)", o.BGPReadyTimeout)
	v.require(o.BGPConflictHoldDown >= 0,
		"--bgp-conflict-hold-down %v is negative (chart: speaker.bgpConflictHoldDown)", o.BGPConflictHoldDown)
	v.require(o.BGPStatusLimit >= 0,
		"--bgp-status-limit %d is negative (chart: speaker.bgpStatusLimit)", o.BGPStatusLimit)
}

func (o *Options) validateConnectionHandoff(v *validation) {
	v.require(o.ConnectionHandoffTimeout >= 0,
		"--connection-handoff-timeout %v is negative (chart: speaker.connectionHandoffTimeout)",
		o.ConnectionHandoffTimeout)
	if o.connectionHandoffTimeout() <= 0 {
		return
	}
	v.require(o.ConnectionHandoffRate >= minConnectionHandoffRate,
		"--connection-handoff-rate %d is less than %d (chart: speaker.connectionHandoffRate)",
		o.ConnectionHandoffRate, minConnectionHandoffRate)
}

// connectionHandoffTimeout returns ConnectionHandoffTimeout, or 0 if the speaker cannot hand off connections.
func (o *Options) connectionHandoffTimeout() time.Duration {
	if !o.NetAdmin {
		return 0
	}
	return o.ConnectionHandoffTimeout
}

// stateFile returns the path of a file that must outlive a reboot; empty if nothing is saved.
func (o *Options) stateFile(name string) string {
	if o.StateDir != "" {
		return filepath.Join(o.StateDir, name)
	}
	if o.SavedPlan == "" {
		return ""
	}
	return o.SavedPlan + "." + name
}

// bind returns the gossip address of this speaker. The options must be valid.
func (o *Options) bind() netip.AddrPort {
	ip, _ := netip.ParseAddr(o.GossipBindAddr)
	return netip.AddrPortFrom(ip, uint16(o.GossipBindPort))
}

// gossipKey reads the key that authenticates gossip. The error never contains the key.
func (o *Options) gossipKey() ([]byte, error) {
	path := filepath.Join(o.GossipSecretPath, secretKeyName)
	key, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the gossip key: %w "+
			"(the controller creates the Secret; is it mounted at --ml-secret-key-path?)", err)
	}
	if len(key) == 0 {
		return nil, fmt.Errorf("the gossip key in %s is empty: delete the Secret, and the controller will recreate it",
			path)
	}
	return key, nil
}
