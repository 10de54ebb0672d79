// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"regexp"
	"strings"
)

// Options configure a lab. The zero value selects three nodes, one client, IPv4 and nftables, and installs Herald from
// this repository's chart. Status describes the running lab.
type Options struct {
	// Name tells labs on one host apart; default "lab".
	Name string
	// Nodes is the number of nodes, named node1, node2, ...; default 3.
	Nodes int
	// ControlPlaneNode gives node1 the label and the taint of a control-plane node.
	ControlPlaneNode bool
	// Kubeadm makes all nodes a control plane, with the real kubeadm. Herald serves its VIP, which is .9 on the LAN.
	// Such a lab cannot be reset.
	Kubeadm bool
	// K3s configures the cluster like k3s: the datastore is kine with SQLite, the API server denies anonymous requests,
	// kube-proxy binds port 10256 to loopback, and ProxyMode defaults to iptables. It does not run k3s itself.
	K3s bool
	// Kubernetes is the directory with etcd, kubectl, the kubelet and the other programs of Kubernetes; default
	// bin/kubernetes.
	Kubernetes string
	// NoCNIInterface omits mesh_host, which imitates a CNI's interface: it is on every node, always up, with an
	// address.
	NoCNIInterface bool
	// SecondSubnet gives each node, and each client on the LAN, the NIC pub0. Its addresses are in SecondRange4 and
	// SecondRange6, and end as those on the LAN. The switch has the bridge "pub" for it, with the ports NODE-pub0.
	SecondSubnet bool
	// ProxyMode is kube-proxy's: nftables (default) or iptables. With ebpf, an imitation of Cilium replaces kube-proxy.
	ProxyMode string
	// Families is ipv4 (default), ipv6 or dual.
	Families string
	// Subnet and Subnet6 are the LAN of control plane, nodes, clients and routers; default 192.168.2.0/24 and
	// fd00:2::/64. Addresses: gateway .1, control plane .10, nodes .11 and up, clients .101 and up, routers .200 and
	// up.
	Subnet, Subnet6 netip.Prefix
	// Clients is the number of hosts on the LAN that are not part of the cluster, named client1, client2, ...;
	// default 1. NoClients asks for none.
	Clients   int
	NoClients bool
	// Routers are additional hosts on the LAN that run a routing daemon.
	Routers []Router
	// Behind takes clients and routers off the LAN: a name here is connected to the router whose name is its value, and
	// to nothing else. Such a host's subnet is 10.99.N.0/24 and fd00:99:0:N::/64, where N is what would be the last
	// part of its address on the LAN (in hexadecimal for IPv6): the host has .2, the router .1, on an interface with
	// the host's name. All routers and nodes have routes to it.
	Behind map[string]string
	// Links are point-to-point links, each from a node to a router, with nothing but link-local addresses on them. At
	// both ends the interface has the name of the other end.
	Links []Link
	// MonitorGrace is kube-controller-manager's --node-monitor-grace-period, for example "10s"; empty is its default.
	MonitorGrace string

	// NoInstall leaves the cluster without any load balancer.
	NoInstall bool
	// Namespace to install into; default metallb-system. It exists also with NoInstall.
	Namespace string
	// Chart is the directory of the Helm chart; default charts/herald of this repository.
	Chart string
	// ChartValues are Helm's --set arguments.
	ChartValues []string
	// ChartFiles are Helm's --values arguments.
	ChartFiles []string
	// Manifests, if set, are applied instead of the chart: files, or directories with or without kustomization.yaml.
	Manifests []string
	// Images maps image names, ignoring registry host and tag, to a binary to package or to a .tar archive of images.
	// By default, the chart's controller and speaker images use the binaries in bin/.
	Images map[string]string

	// Keep leaves the lab running when this process ends: Detach is called for it once it is up.
	Keep bool
	// Progress receives one line per step, for people to read; may be nil.
	Progress io.Writer `json:"-"`
	// StateDir is the directory that holds one directory per lab; default $HERALD_LAB_DIR or /run/herald-lab.
	StateDir string
	// Root is the repository root; default: found from the working directory.
	Root string
}

// Router is a LAN host that runs a routing daemon with the caller's configuration. To query it, run:
//
//	lab exec router1 birdc -s /run/lab/routers/router1/bird.ctl show protocols
//	lab exec router1 vtysh -N router1 -c 'show bgp summary'
type Router struct {
	// Name is the host's name; default router1, router2, ... in the order of Options.Routers.
	Name string
	// Daemon is bird or frr.
	Daemon string
	// Config is the text of the daemon's configuration file.
	Config string
}

// Link is a point-to-point link between a node and a router.
type Link struct{ Node, Router string }

const (
	defaultName      = "lab"
	defaultNamespace = "metallb-system"
	// More would not fit between the addresses of the nodes (.11) and those of the clients (.101).
	maxNodes   = 80
	maxClients = 20
	maxRouters = 50
)

// The ranges of Pods, Services, hosts that are behind routers, and the second subnet, which the LAN must not overlap.
const (
	PodRange4     = "10.244.0.0/16"
	PodRange6     = "fd00:244::/48"
	ServiceRange4 = "10.96.0.0/16"
	ServiceRange6 = "fd00:96::/112"
	BehindRange4  = "10.99.0.0/16"
	BehindRange6  = "fd00:99::/48"
	SecondRange4  = "203.0.113.0/24"
	SecondRange6  = "2001:db8:113::/64"
)

// reservedName matches the host names that a router must not use.
var reservedName = regexp.MustCompile(`^(cp|lan|pub|gateway|switch|(node|client)[0-9]+)$`)

var namePattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,30}[a-z0-9])?$`)

// WithDefaults returns the options with every default filled in.
func (o Options) WithDefaults() Options {
	set := func(s *string, value string) {
		if *s == "" {
			*s = value
		}
	}
	set(&o.Name, defaultName)
	if o.K3s {
		set(&o.ProxyMode, "iptables")
	}
	set(&o.ProxyMode, "nftables")
	set(&o.Families, "ipv4")
	set(&o.Namespace, defaultNamespace)
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Clients == 0 && !o.NoClients {
		o.Clients = 1
	}
	if !o.Subnet.IsValid() {
		o.Subnet = netip.MustParsePrefix("192.168.2.0/24")
	}
	if !o.Subnet6.IsValid() {
		o.Subnet6 = netip.MustParsePrefix("fd00:2::/64")
	}
	o.Subnet = o.Subnet.Masked()
	o.Subnet6 = o.Subnet6.Masked()
	routers := make([]Router, len(o.Routers))
	for i, r := range o.Routers {
		set(&r.Name, fmt.Sprintf("router%d", i+1))
		routers[i] = r
	}
	o.Routers = routers
	return o
}

// Ranges returns those of two prefixes whose family the lab has, IPv4 first.
func (o Options) Ranges(v4, v6 string) []netip.Prefix {
	var out []netip.Prefix
	if o.Families != "ipv6" {
		out = append(out, netip.MustParsePrefix(v4))
	}
	if o.Families != "ipv4" {
		out = append(out, netip.MustParsePrefix(v6))
	}
	return out
}

// Cluster is the part of the options that is fixed when a lab starts. Labs with an equal Cluster can replace each
// other: see Reset.
type Cluster struct {
	Nodes                                                        int
	Kubernetes, ProxyMode, Families, MonitorGrace                string
	Subnet, Subnet6                                              netip.Prefix
	ControlPlaneNode, NoCNIInterface, SecondSubnet, Kubeadm, K3s bool
}

// Cluster returns the part of the options that Reset cannot change.
func (o Options) Cluster() Cluster {
	o = o.WithDefaults()
	return Cluster{
		Nodes:            o.Nodes,
		Kubernetes:       o.Kubernetes,
		ProxyMode:        o.ProxyMode,
		Families:         o.Families,
		MonitorGrace:     o.MonitorGrace,
		Subnet:           o.Subnet,
		Subnet6:          o.Subnet6,
		ControlPlaneNode: o.ControlPlaneNode,
		NoCNIInterface:   o.NoCNIInterface,
		SecondSubnet:     o.SecondSubnet,
		Kubeadm:          o.Kubeadm,
		K3s:              o.K3s,
	}
}

// validate expects defaults to have been applied.
func (o Options) validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(namePattern.MatchString(o.Name), "name %q: want up to 32 lower-case letters, digits and dashes", o.Name)
	check(o.Nodes >= 1 && o.Nodes <= maxNodes, "nodes %d: want 1 to %d", o.Nodes, maxNodes)
	check(o.Clients >= 0 && o.Clients <= maxClients, "clients %d: want 0 to %d", o.Clients, maxClients)
	check(o.ProxyMode == "nftables" || o.ProxyMode == "iptables" || o.ProxyMode == "ebpf",
		"proxy mode %q: want nftables, iptables or ebpf", o.ProxyMode)
	check(o.Families == "ipv4" || o.Families == "ipv6" || o.Families == "dual",
		"families %q: want ipv4, ipv6 or dual", o.Families)
	check(o.Subnet.Addr().Is4() && o.Subnet.Bits() <= 24, "subnet %s: want an IPv4 prefix of /24 or shorter", o.Subnet)
	check(o.Subnet6.Addr().Is6() && o.Subnet6.Bits() <= 64, "subnet %s: want an IPv6 prefix of /64 or shorter",
		o.Subnet6)
	check(!o.Kubeadm || o.MonitorGrace == "", "kubeadm: the node monitor grace period cannot be changed")
	check(!o.Kubeadm || !o.K3s, "kubeadm and k3s are mutually exclusive")
	errs = append(errs, o.overlaps()...)
	for name, path := range o.Images {
		check(name != "" && path != "", "image %q=%q: want NAME=PATH", name, path)
	}
	check(len(o.Routers) <= maxRouters, "routers %d: want up to %d", len(o.Routers), maxRouters)
	taken := map[string]bool{}
	for _, r := range o.Routers {
		check(!taken[r.Name] && !reservedName.MatchString(r.Name), "router %s: another place has this name", r.Name)
		taken[r.Name] = true
		check(r.Daemon == "bird" || r.Daemon == "frr", "router %s: daemon %q: want bird or frr", r.Name, r.Daemon)
		check(namePattern.MatchString(r.Name) && len(r.Name) <= 15, "router name %q: want up to 15 characters", r.Name)
	}
	errs = append(errs, o.checkCables()...)
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("lab options: %w", errors.Join(errs...))
}

// overlaps finds what addresses the LAN would share with Pods or Services.
func (o Options) overlaps() []error {
	var errs []error
	check := func(what, v4, v6 string) {
		for _, used := range o.Ranges(v4, v6) {
			for _, lan := range []netip.Prefix{o.Subnet, o.Subnet6} {
				if lan.Overlaps(used) {
					errs = append(errs, fmt.Errorf("subnet %s overlaps %s, the range of the %s", lan, used, what))
				}
			}
		}
	}
	check("Services", ServiceRange4, ServiceRange6)
	check("Pods", PodRange4, PodRange6)
	check("hosts behind routers", BehindRange4, BehindRange6)
	if o.SecondSubnet {
		check("second network", SecondRange4, SecondRange6)
	}
	return errs
}

// ParseRouter reads a NAME=DAEMON:CONFIGFILE argument, and the file.
func ParseRouter(arg string) (Router, error) {
	name, rest, _ := strings.Cut(arg, "=")
	daemon, path, ok := strings.Cut(rest, ":")
	knownDaemon := daemon == "bird" || daemon == "frr"
	complete := ok && name != "" && path != ""
	if !complete || !knownDaemon {
		return Router{}, fmt.Errorf("router %q: want NAME=bird:CONFIGFILE or NAME=frr:CONFIGFILE, for example "+
			"tor1=bird:tor1.conf", arg)
	}
	config, err := os.ReadFile(path)
	if err != nil {
		return Router{}, fmt.Errorf("router %s: %w", name, err)
	}
	return Router{Name: name, Daemon: daemon, Config: string(config)}, nil
}

// ParseImage reads a NAME=PATH argument into Images.
func (o *Options) ParseImage(arg string) error {
	name, path, ok := strings.Cut(arg, "=")
	if !ok || name == "" || path == "" {
		return fmt.Errorf("image %q: want NAME=PATH, for example heraldlb/speaker=bin/speaker", arg)
	}
	if o.Images == nil {
		o.Images = map[string]string{}
	}
	o.Images[name] = path
	return nil
}

// FastFailover returns the ChartValues of the setup in docs/net-admin.md#fast-failover.
func FastFailover() []string {
	return []string{"speaker.failoverAfter=250ms", "speaker.netAdmin=true"}
}
