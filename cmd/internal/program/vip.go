// SPDX-License-Identifier: Apache-2.0

package program

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

// VIPFlags returns the flags of "speaker vip". "heraldctl vip manifest" has them, too.
func VIPFlags(c *controlplane.Config) *pflag.FlagSet {
	f := pflag.NewFlagSet("vip", pflag.ContinueOnError)
	f.Var(addresses{list: &c.Addresses}, "address",
		"control-plane VIP; one IPv4 address, one IPv6 address, or both")
	f.StringVar(&c.Interface, "interface", "",
		"interface towards the clients (default: the one on the subnet of the VIP, or of the router)")
	f.Var(addresses{list: &c.Peers}, "peer",
		"IPs of the control-plane nodes, if a broadcast does not reach them all")
	f.Uint16Var(&c.APIPort, "api-port", controlplane.DefaultAPIPort,
		"port of the API servers: it is translated to the node's own IP, where /readyz is probed")
	c.NodePorts = controlplane.DefaultNodePorts()
	f.Var((*portRange)(&c.NodePorts), "node-ports",
		"range of NodePorts, which are translated to the node's own IP, or none")
	f.StringVar(&c.Credentials.CertFile, "readyz-cert-file", "",
		"file with a client certificate for /readyz, where the API server denies anonymous requests")
	f.StringVar(&c.Credentials.KeyFile, "readyz-key-file", "",
		"file with the private key of --readyz-cert-file")
	f.StringVar(&c.Credentials.TokenFile, "readyz-token-file", "",
		"file with a bearer token for /readyz, in place of a client certificate")
	f.StringVar(&c.Credentials.CAFile, "readyz-ca-file", "",
		"file with the CA of the API server's certificate; required for --readyz-token-file")
	f.Uint16Var(&c.Port, "port", controlplane.DefaultPort,
		"port for messages between the nodes (TCP and UDP); they use the next one (UDP), too")
	f.StringVar(&c.KeyFile, "key-file", controlplane.DefaultKeyFile,
		"file with the key for messages between the nodes, the same on all of them")
	f.DurationVar(&c.FailoverAfter, "failover-after", liveness.DefaultDeadInterval,
		"dead interval: how long a node may miss heartbeats before the VIP fails over; from 250ms to 10s")
	f.Var(addresses{list: &c.Routers}, "bgp-router",
		"routers to which the VIP is advertised with BGP (default: a node answers ARP and NDP)")
	f.Uint32Var(&c.MyASN, "bgp-my-asn", 0,
		"AS number of the nodes")
	f.Uint32Var(&c.PeerASN, "bgp-peer-asn", 0,
		"AS number of the routers")
	f.DurationVar(&c.HoldTime, "bgp-hold-time", controlplane.DefaultHoldTime,
		"how long a router keeps the route of a node that has died")
	f.StringVar(&c.PasswordFile, "bgp-password-file", "",
		"file with the password of the sessions (default: none)")
	return f
}

// addresses is a pflag.Value. The flag may be repeated, or have a list with commas.
type addresses struct{ list *[]netip.Addr }

// Set implements pflag.Value.
func (a addresses) Set(text string) error {
	for one := range strings.SplitSeq(text, ",") {
		ip, err := netip.ParseAddr(one)
		if err != nil {
			return errors.New("want IP addresses, without a prefix length or a port")
		}
		*a.list = append(*a.list, ip)
	}
	return nil
}

func (a addresses) String() string {
	var all []string
	for _, ip := range *a.list {
		all = append(all, ip.String())
	}
	return strings.Join(all, ",")
}

// Type implements pflag.Value.
func (addresses) Type() string { return "IP,..." }

// portRange is a pflag.Value: two ports with a dash between them, or noPorts.
type portRange model.PortRange

const noPorts = "none"

// Set implements pflag.Value.
func (r *portRange) Set(text string) error {
	if text == noPorts {
		*r = portRange{}
		return nil
	}
	firstText, lastText, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseUint(firstText, 10, 16)
	last, lastErr := strconv.ParseUint(lastText, 10, 16)
	if errors.Join(firstErr, lastErr) != nil || first == 0 || first > last {
		return errors.New("want a range of ports such as 30000-32767, or none")
	}
	*r = portRange{First: uint16(first), Last: uint16(last)}
	return nil
}

func (r *portRange) String() string {
	if *r == (portRange{}) {
		return noPorts
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// Type implements pflag.Value.
func (*portRange) Type() string { return "FIRST-LAST" }
