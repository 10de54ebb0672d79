// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/e2etest/lab"
)

func upCommand(name *string) *cobra.Command {
	var o lab.Options
	var subnet, subnet6 string
	var lists repeated
	foreground := false
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start a lab and install Herald into it",
		Long: `Starts a lab, waits until the cluster and Herald are ready, and returns. The lab keeps running until
'lab down'. With --foreground the command stays, and Ctrl-C ends the lab. If something does not start, the end of its
log is shown.

  lab up --nodes 5 --proxy-mode iptables
  lab up --families dual --set speaker.logLevel=debug
  lab up --second-subnet                                 a second NIC: pub0
  lab up --no-install                                    only a cluster
  lab up --manifests other.yaml --image example/speaker=bin/other-speaker
  lab up --router tor1=bird:tor1.conf --router tor2=frr:tor2.conf

Routers are additional hosts on the LAN, with the addresses .200, .201, ... and a daemon that runs the given file:

  lab exec tor1 birdc -s /run/lab/routers/tor1/bird.ctl show protocols
  lab exec tor2 vtysh -N tor2 -c 'show bgp summary'

Clients and routers can be behind a router instead (--behind client1=tor1), and nodes can have a point-to-point link
to a router (--link node1=tor1: interface tor1 on node1, interface node1 on tor1).`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Name = *name
			o.Progress = cmd.ErrOrStderr()
			if err := parseOptions(&o, subnet, subnet6, lists); err != nil {
				return err
			}
			return up(cmd, o, foreground)
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.Nodes, "nodes", 3, "number of nodes")
	f.IntVar(&o.Clients, "clients", 1, "number of clients on the LAN")
	f.BoolVar(&o.Kubeadm, "kubeadm", false, "make all nodes a control plane with kubeadm; Herald serves its VIP, .9")
	f.BoolVar(&o.ControlPlaneNode, "control-plane-node", false,
		"give node1 the label and taint of a control-plane node")
	f.String("runtime", "containerd", "")
	_ = f.MarkDeprecated("runtime", "all nodes run the kubelet and containerd")
	f.StringVar(&o.Kubernetes, "kubernetes", "",
		"directory with etcd, kubectl and the programs of Kubernetes (default bin/kubernetes)")
	f.BoolVar(&o.SecondSubnet, "second-subnet", false,
		"give nodes and clients a second NIC, pub0, in "+lab.SecondRange4+" and "+lab.SecondRange6)
	f.BoolVar(&o.NoCNIInterface, "no-cni-interface", false,
		"leave out mesh_host, which imitates a CNI's interface")
	f.StringVar(&o.ProxyMode, "proxy-mode", "nftables",
		"kube-proxy's mode: nftables or iptables; ebpf replaces kube-proxy with an imitation of Cilium")
	f.StringVar(&o.Families, "families", "ipv4", "address families: ipv4, ipv6 or dual")
	f.StringVar(&subnet, "subnet", "192.168.2.0/24", "IPv4 subnet of nodes and clients")
	f.StringVar(&subnet6, "subnet6", "fd00:2::/64", "IPv6 subnet of nodes and clients")
	f.StringArrayVar(&lists.routers, "router", nil,
		"NAME=bird:FILE or NAME=frr:FILE: a router, and its configuration (repeatable)")
	f.StringArrayVar(&lists.behind, "behind", nil,
		"HOST=ROUTER: a client or router that is not on the LAN but behind a router (repeatable)")
	f.StringArrayVar(&lists.links, "link", nil,
		"NODE=ROUTER: a point-to-point link between the two, without addresses (repeatable)")
	f.StringVar(&o.MonitorGrace, "node-monitor-grace", "",
		"how long a node without heartbeats counts as ready (default: Kubernetes' own)")
	f.BoolVar(&o.NoInstall, "no-install", false, "install no load balancer")
	f.StringVar(&o.Namespace, "namespace", "metallb-system", "namespace to install into")
	f.StringVar(&o.Chart, "chart", "", "Helm chart to install (default charts/herald)")
	f.StringArrayVar(&o.ChartValues, "set", nil, "chart value, KEY=VALUE, as for helm (repeatable)")
	f.StringArrayVar(&o.ChartFiles, "values", nil, "file of chart values, as for helm (repeatable)")
	f.StringArrayVar(&o.Manifests, "manifests", nil, "apply this file or directory instead of the chart (repeatable)")
	f.StringArrayVar(&lists.images, "image", nil,
		"NAME=PATH: a program to pack into the image of that name, or a .tar file with images (repeatable)")
	f.BoolVar(&foreground, "foreground", false, "run in the foreground until Ctrl-C")
	return cmd
}

// repeated are the flags that may be given several times.
type repeated struct{ images, routers, behind, links []string }

func parseOptions(o *lab.Options, subnet, subnet6 string, lists repeated) error {
	if o.Nodes < 1 { // to Options, none would mean the default
		return fmt.Errorf("--nodes %d: a cluster needs at least one", o.Nodes)
	}
	var err error
	if o.Subnet, err = netip.ParsePrefix(subnet); err != nil || !o.Subnet.Addr().Is4() {
		return fmt.Errorf("--subnet %q: want an IPv4 prefix such as 192.168.2.0/24", subnet)
	}
	if o.Subnet6, err = netip.ParsePrefix(subnet6); err != nil || !o.Subnet6.Addr().Is6() {
		return fmt.Errorf("--subnet6 %q: want an IPv6 prefix such as fd00:2::/64", subnet6)
	}
	for _, arg := range lists.routers {
		r, err := lab.ParseRouter(arg)
		if err != nil {
			return err
		}
		o.Routers = append(o.Routers, r)
	}
	var errs []error
	for _, arg := range lists.behind {
		errs = append(errs, o.ParseBehind(arg))
	}
	for _, arg := range lists.links {
		errs = append(errs, o.ParseLink(arg))
	}
	for _, arg := range lists.images {
		errs = append(errs, o.ParseImage(arg))
	}
	o.NoClients = o.Clients == 0
	return errors.Join(errs...)
}

func up(cmd *cobra.Command, o lab.Options, foreground bool) error {
	began := time.Now()
	o.Keep = !foreground
	l, err := lab.Up(cmd.Context(), o)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "lab: ready after %.1f s; logs in %s\n", time.Since(began).Seconds(), l.LogDir())
	if !foreground {
		return nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "lab: Ctrl-C ends it")
	waitErr := l.Wait(cmd.Context())
	// Ctrl-C has canceled the context, but the teardown must still run.
	if err := l.Down(context.WithoutCancel(cmd.Context())); err != nil {
		return err
	}
	if errors.Is(waitErr, context.Canceled) {
		return nil
	}
	return waitErr
}
