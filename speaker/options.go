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
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Options are the settings of a speaker. cmd/speaker fills them from flags.
type Options struct {
	snapshot.Options
	// NodeName is the node this speaker runs on. Required.
	NodeName string
	// PodName is the Pod this speaker runs in. It or its DaemonSet owns the status
	// objects, so that they go with them. Empty, or not among the Pods that
	// GossipLabels selects: they have no owner.
	PodName string

	// Ports are for metrics, health checks and profiles.
	Ports kube.Ports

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

	// FailoverAfter is how long a node may be silent before its addresses move. Required: at least liveness.DefaultDeadInterval.
	FailoverAfter time.Duration

	// L2 are the times of ARP and NDP. Take l2.DefaultConfig and change what should differ.
	L2 l2.Config

	// L2SpreadAfter and L2ProxyTimeout are SpreadDelay and StandInLimit of election.Config. The first one is required.
	L2SpreadAfter, L2ProxyTimeout time.Duration
	// L2DrainLimit is warmup.Warmup.Drain.
	L2DrainLimit time.Duration

	// NetAdmin means that the speaker has that capability, and sets rules in the kernel. Only then do the next two fields count.
	NetAdmin bool
	// ConnectionDrainTimeout is that of election.Config.
	ConnectionDrainTimeout time.Duration
	// ClusterNetworks are inside the cluster, besides the addresses and podCIDRs of the Nodes.
	ClusterNetworks []netip.Prefix

	// BGPAnnounceDelay is how long a route is held back after its endpoint was
	// seen, so that kube-proxy can serve it. BGPDrainWait is how long routers
	// get to prefer other nodes before the routes of a speaker that ends are
	// withdrawn.
	BGPAnnounceDelay, BGPDrainWait time.Duration

	// BGPStatusLimit is that of report.Node.
	BGPStatusLimit int32

	// NoBFD leaves the UDP ports of BFD to another program on the node.
	NoBFD bool

	// SavedPlan is the file in which the speaker saves what its plan is made from, for a restart while the API server does not
	// answer. Empty: it saves nothing. SavedPlanMaxAge is how long such a plan counts after a speaker had a connection.
	SavedPlan       string
	SavedPlanMaxAge time.Duration

	// ExclusionsFile lists interfaces that never answer; see loadExclusions.
	ExclusionsFile string
}

const (
	maxProbe   = 10 * time.Second // RFC 5227 takes 5 to 7
	minRefresh = 5 * time.Second
	minRate    = 50
	minSpread  = time.Second

	maxAnnounceDelay = time.Minute
	maxDrainWait     = 20 * time.Second // within the grace period of the Pod
)

// secretKeyName is the key inside the memberlist Secret, as MetalLB names it.
const secretKeyName = "secretkey"

// Validate names every setting that cannot work.
func (o *Options) Validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(o.Namespace != "", "--namespace is required (in a Pod: set METALLB_NAMESPACE by the downward API)")
	require(o.NodeName != "", "--node-name is required (in a Pod: set METALLB_NODE_NAME by the downward API)")
	bind, err := netip.ParseAddr(o.GossipBindAddr)
	require(err == nil && !bind.IsUnspecified(), "--ml-bindaddr %q is not an IP address of this node (in a Pod: set METALLB_ML_BIND_ADDR to status.podIP)", o.GossipBindAddr)
	require(o.GossipBindPort > 0 && o.GossipBindPort < 65536, "--ml-bindport %d is not a port number", o.GossipBindPort)
	require(o.GossipSecretPath != "", "--ml-secret-key-path is required: speakers only believe who has the key (mount the memberlist Secret there)")
	require(o.FailoverAfter >= liveness.DefaultDeadInterval && o.FailoverAfter <= liveness.MaxDeadInterval,
		"--failover-after %v is not between %v and %v (chart: speaker.failoverAfter; take 1s to 3s if nodes pause, or leave it out)",
		o.FailoverAfter, liveness.DefaultDeadInterval, liveness.MaxDeadInterval)
	require(o.L2SpreadAfter >= minSpread,
		"--l2-spread-after %v is less than %v (chart: speaker.spreadAfter; take a longer time, or leave it out)", o.L2SpreadAfter, minSpread)
	require(o.L2.Probe >= 0 && o.L2.Probe <= maxProbe, "--l2-probe %v is not between 0 (off) and %v", o.L2.Probe, maxProbe)
	require(o.L2.MaxProbeBackoff >= 0, "--l2-probe-max-backoff %v is negative", o.L2.MaxProbeBackoff)
	require(o.L2.Refresh == 0 || o.L2.Refresh >= minRefresh, "--l2-refresh %v is neither 0 (off) nor at least %v", o.L2.Refresh, minRefresh)
	require(o.L2ProxyTimeout >= 0, "--l2-proxy-timeout %v is negative (chart: speaker.l2ProxyTimeout)", o.L2ProxyTimeout)
	require(o.L2DrainLimit >= 0, "--l2-drain-limit %v is negative (chart: speaker.l2DrainLimit)", o.L2DrainLimit)
	require(o.ConnectionDrainTimeout >= 0, "--connection-drain-timeout %v is negative (chart: speaker.connectionDrainTimeout)", o.ConnectionDrainTimeout)
	require(o.L2.Rate == 0 || o.L2.Rate >= minRate, "--l2-announce-rate %d is neither 0 (no limit) nor at least %d (chart: speaker.l2AnnounceRate)", o.L2.Rate, minRate)
	if _, err := labels.Parse(o.GossipLabels); err != nil {
		errs = append(errs, fmt.Errorf("--ml-labels %q: %w", o.GossipLabels, err))
	}
	require(o.BGPDrainWait >= 0 && o.BGPDrainWait <= maxDrainWait, "--bgp-drain-wait %s: want 0 to %s, which is within the grace period of the Pod", o.BGPDrainWait, maxDrainWait)
	require(o.BGPAnnounceDelay >= 0 && o.BGPAnnounceDelay <= maxAnnounceDelay, "--bgp-announce-delay %v is not between 0 and %v", o.BGPAnnounceDelay, maxAnnounceDelay)
	require(o.BGPStatusLimit >= 0, "--bgp-status-limit %d is negative (chart: speaker.bgpStatusLimit)", o.BGPStatusLimit)
	require(o.SavedPlanMaxAge >= 0, "--saved-plan-max-age %v is negative", o.SavedPlanMaxAge)
	return errors.Join(errs...)
}

// bind returns where the speaker listens for the others. Validate has checked it.
func (o *Options) bind() netip.AddrPort {
	ip, _ := netip.ParseAddr(o.GossipBindAddr)
	return netip.AddrPortFrom(ip, uint16(o.GossipBindPort))
}

// gossipKey reads the key of the gossip. The error never holds the key.
func (o *Options) gossipKey() ([]byte, error) {
	path := filepath.Join(o.GossipSecretPath, secretKeyName)
	key, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the gossip key: %w (the controller creates the Secret; is it mounted at --ml-secret-key-path?)", err)
	}
	if len(key) == 0 {
		return nil, fmt.Errorf("the gossip key in %s is empty: delete the Secret, the controller makes a new one", path)
	}
	return key, nil
}
