// SPDX-License-Identifier: Apache-2.0

// Package controlplane decides which nodes serve the control-plane VIP. It makes the plan for core/election without an
// API server, from flags and from what the nodes tell each other. The code calls that election the failover engine.
// Both run in the "speaker vip" process, whereas "the speaker" is the separate process that announces the Services.
//
// It is a state machine: inputs and the time are arguments, and each Step returns one batch of Work.
//
//	API server ----Probed------------->  +---------+ --Work.Plan----> core/election: who answers ARP and NDP
//	other nodes ---Receive------------>  |         | --Work.BGP-----> sessions with routers
//	ARP and NDP ---SetL2-------------->  | Machine | --Work.Rules---> the kernel: nftables and routes
//	nftables ------SetKernel---------->  |         | --Work.Send----> other nodes
//	the speaker ---SetSpeakerSessions->  +---------+ --Work.Tickle--> clients
//
// The rules, which the code cites by number:
//
//  1. Nodes discover each other by hellos, which are authenticated with a shared key.
//  2. Health is a preference. A node loses the VIP only to one whose API server was healthier for the whole last
//     Window. An owner whose process is silent keeps it while its API server responds to the other nodes
//     (the user space check of core/liveness). Among equally healthy nodes, one that cannot set the local routes of
//     rule 3 comes last.
//  3. The VIP is on no interface. While a node serves, it has a local route for the VIP, and translates the NodePorts
//     to its own IP (DNAT). It translates the port of the API server, too: always for packets from the network, and
//     for its own processes and Pods while it serves.
//  4. When the set of serving nodes changes, clients get tickle ACKs (core/connreset). Their stale connections are
//     reset, and they connect again.
//  5. A router accepts one BGP session from a node. The speaker gets that session if it can use it, and then announces
//     the control-plane VIP, too.
package controlplane

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

// The defaults for the fields of Config.
const (
	DefaultPort     = 7947
	DefaultAPIPort  = 6443
	DefaultKeyFile  = "/etc/herald/vip.key"
	DefaultHoldTime = 9 * time.Second
)

// DefaultNodePorts returns the default of the API server's --service-node-port-range.
func DefaultNodePorts() model.PortRange { return model.PortRange{First: 30000, Last: 32767} }

// Config must be the same on all control-plane nodes. Validate's errors refer to its fields by their flag names.
type Config struct {
	// Addresses are the VIPs: at most one of each IP family. Required.
	Addresses []netip.Addr
	// Interface is the interface that faces the clients. If it is empty, Locate chooses one.
	Interface string
	// Peers are the IPs of nodes that a broadcast does not reach. This node may be among them.
	Peers []netip.Addr
	// Port is the TCP and UDP port of the failover engine. Hellos use the next UDP port. Required.
	Port uint16
	// APIPort is the port of the API servers. Required.
	APIPort uint16
	// NodePorts are the TCP and UDP ports on which the VIP is translated to the node's own IP. The range may be empty.
	NodePorts model.PortRange
	// KeyFile is the path of the key that authenticates all messages. Required.
	KeyFile string
	// FailoverAfter is the dead interval of the failover engine (liveness.Config.DeadInterval). Required.
	FailoverAfter time.Duration
	// Credentials are for the health check of the node's own API server.
	Credentials Credentials

	// Routers are the BGP peers to which the VIPs are announced. Without any, one node answers ARP and NDP, and the
	// remaining fields are not used.
	Routers        []netip.Addr
	MyASN, PeerASN uint32
	HoldTime       time.Duration
	// PasswordFile is the path of the TCP-MD5 password. It is empty if the sessions have none.
	PasswordFile string
}

// Credentials are the paths of the files with which a node authenticates at /readyz. All are optional.
type Credentials struct {
	// CertFile and KeyFile contain a PEM-encoded client certificate and its private key.
	CertFile, KeyFile string
	// TokenFile contains a bearer token. It requires CAFile.
	TokenFile string
	// CAFile contains PEM-encoded CA certificates. If it is set, credentials are only sent to a server whose
	// certificate one of these CAs has signed.
	CAFile string
}

// Validate returns an error that names every setting that cannot work, or nil.
func (c *Config) Validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(len(c.Addresses) > 0, "--address is required: specify an unused IP, for example in the nodes' subnet")
	for i, vip := range c.Addresses {
		connectable := vip.IsGlobalUnicast() && !vip.Is4In6() && vip.Zone() == ""
		require(connectable, "--address %s is not an address that clients can connect to", vip)
		require(!slices.ContainsFunc(c.Addresses[:i], sameFamily(vip)),
			"--address %s is the second one of its family: specify at most one IPv4 and one IPv6 address", vip)
		require(!slices.Contains(c.Peers, vip), "--peer %s is also the --address: specify the nodes' own addresses",
			vip)
	}
	require(c.Port > 0 && c.Port < 65535, "--port %d is not between 1 and 65534", c.Port)
	require(c.APIPort > 0, "--api-port must not be 0")
	require(c.APIPort != c.Port, "--port %d conflicts with --api-port: --port is for node-to-node traffic", c.Port)
	require(c.KeyFile != "", "--key-file is required: nodes use the key to authenticate each other")
	require(c.FailoverAfter >= liveness.MinDeadInterval && c.FailoverAfter <= liveness.MaxDeadInterval,
		"--failover-after %v is not between %v and %v",
		c.FailoverAfter, liveness.MinDeadInterval, liveness.MaxDeadInterval)
	hasCert := c.Credentials.CertFile != ""
	hasToken := c.Credentials.TokenFile != ""
	hasCA := c.Credentials.CAFile != ""
	require(hasCert == (c.Credentials.KeyFile != ""), "--readyz-cert-file and --readyz-key-file must be used together")
	require(hasCA || !hasToken, "--readyz-token-file requires --readyz-ca-file: "+
		"otherwise any process that listens on --api-port would get the token")
	require(hasCert || hasToken || !hasCA, "--readyz-ca-file requires --readyz-token-file or --readyz-cert-file")
	if c.usesBGP() {
		require(c.MyASN != 0 && c.PeerASN != 0, "--bgp-router requires --bgp-my-asn and --bgp-peer-asn")
		require(c.HoldTime >= 3*time.Second && c.HoldTime <= time.Hour,
			"--bgp-hold-time %v is not between 3s and 1h", c.HoldTime)
	} else {
		require(c.MyASN == 0 && c.PeerASN == 0 && c.PasswordFile == "",
			"--bgp-my-asn, --bgp-peer-asn and --bgp-password-file require --bgp-router")
	}
	return errors.Join(errs...)
}

// usesBGP reports whether the VIPs are announced with BGP, and not with ARP and NDP.
func (c *Config) usesBGP() bool { return len(c.Routers) > 0 }

// HelloPort returns the UDP port for hellos.
func (c *Config) HelloPort() uint16 { return c.Port + 1 }

// Sorted returns the VIPs in the order that all nodes use: IPv4 first.
func (c *Config) Sorted() []netip.Addr {
	return slices.SortedFunc(slices.Values(c.Addresses), netip.Addr.Compare)
}

// sameFamily returns a predicate for the IPs of the same family as a.
func sameFamily(a netip.Addr) func(netip.Addr) bool {
	return func(b netip.Addr) bool { return a.Is4() == b.Is4() }
}
