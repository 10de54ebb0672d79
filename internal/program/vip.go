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
	"github.com/heraldlb/herald/internal/core/prose"
)

// VIPFlags returns the flags of "speaker vip". "heraldctl vip manifest" has them, too.
func VIPFlags(c *controlplane.Config) *pflag.FlagSet {
	f := pflag.NewFlagSet("vip", pflag.ContinueOnError)
	f.Var(addresses{list: &c.Addresses}, "address",
		"control-plane VIP, one per IP family")
	f.StringVar(&c.Interface, "interface", "",
		"interface on which clients reach the VIP (default: the one in the VIP's or router's subnet)")
	f.Var(addresses{list: &c.Peers}, "peer",
		"IPs of the control-plane nodes; needed only if broadcasts cannot reach them")
	f.Uint16Var(&c.APIPort, "api-port", controlplane.DefaultAPIPort,
		"API server port")
	c.NodePorts = controlplane.DefaultNodePorts()
	f.Var((*portRange)(&c.NodePorts), "node-ports",
		"NodePort range to expose on the VIP, or none")
	f.StringVar(&c.Credentials.CertFile, "readyz-cert-file", "",
		"client certificate, if /readyz requires authentication")
	f.StringVar(&c.Credentials.KeyFile, "readyz-key-file", "",
		"private key for --readyz-cert-file")
	f.StringVar(&c.Credentials.TokenFile, "readyz-token-file", "",
		"bearer token, if /readyz requires authentication")
	f.StringVar(&c.Credentials.CAFile, "readyz-ca-file", "",
		"CA certificate that verifies the API server; required with --readyz-token-file")
	f.Uint16Var(&c.Port, "port", controlplane.DefaultPort,
		"node-to-node TCP and UDP port; also uses the next UDP port")
	f.StringVar(&c.KeyFile, "key-file", controlplane.DefaultKeyFile,
		"file with the shared key that the nodes use to authenticate each other")
	f.DurationVar(&c.FailoverAfter, "failover-after", liveness.DefaultDeadInterval,
		"how long a node may be silent before the VIP moves, 250ms to 10s")
	f.Var(addresses{list: &c.Routers}, "bgp-router",
		"routers to advertise the VIP to (default: L2 mode)")
	f.Uint32Var(&c.MyASN, "bgp-my-asn", 0,
		"AS number of this node")
	f.Uint32Var(&c.PeerASN, "bgp-peer-asn", 0,
		"AS number of the routers")
	f.DurationVar(&c.HoldTime, "bgp-hold-time", controlplane.DefaultHoldTime,
		"BGP hold time")
	f.StringVar(&c.PasswordFile, "bgp-password-file", "",
		"BGP password file (default: none)")
	return f
}

// addresses is a pflag.Value. The flag may be repeated, or have a list with commas.
type addresses struct{ list *[]netip.Addr }

// Set implements pflag.Value.
func (a addresses) Set(text string) error {
	for one := range strings.SplitSeq(text, ",") {
		ip, err := netip.ParseAddr(one)
		if err != nil {
			return errors.New("expected IP addresses, without a prefix length or a port")
		}
		*a.list = append(*a.list, ip)
	}
	return nil
}

func (a addresses) String() string {
	return strings.Join(prose.Strings(*a.list), ",")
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
		return errors.New("expected a port range such as 30000-32767, or none")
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
