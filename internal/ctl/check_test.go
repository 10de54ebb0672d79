// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/ctl"
)

// client is a ctl.Network that gives the same results for all IPs.
type client struct {
	from, iface      string
	macs             []string // of the Service; each node has "its own"
	unrouted, noRoot bool
	besideNodes      bool // the nodes are on-link, whatever iface says of the Service
	refusal          error
	good             int32 // this many connections succeed despite refusal
	made             atomic.Int32
}

func (c *client) Route(to netip.Addr) (netip.Addr, string, error) {
	if c.besideNodes && netip.MustParsePrefix("192.168.2.0/29").Contains(to) {
		return netip.MustParseAddr(c.from), "eth0", nil
	}
	if c.unrouted {
		return netip.Addr{}, "", syscall.ENETUNREACH
	}
	return netip.MustParseAddr(c.from), c.iface, nil
}

func (c *client) Resolve(_ string, addresses []netip.Addr) (map[netip.Addr][]string, error) {
	if c.noRoot {
		return nil, os.ErrPermission
	}
	return map[netip.Addr][]string{addresses[0]: c.macs, netip.MustParseAddr("192.168.2.2"): {"its own"}}, nil
}

func (c *client) Connect(context.Context, netip.AddrPort) error {
	if c.made.Add(1) <= c.good {
		return nil
	}
	return c.refusal
}

// healthy returns the cluster of that case: node2 answers for shop/web.
func healthy(t *testing.T) *ctl.Cluster {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/healthy.txtar")
	if err != nil {
		t.Fatal(err)
	}
	return read(t, threeNodes(t)+"---\n"+string(archive.Files[1].Data), []string{"status"})
}

func TestCheck(t *testing.T) {
	t.Parallel()
	const near, far = "192.168.2.101", "203.0.113.101"
	own := []string{"its own"}
	timeout := os.ErrDeadlineExceeded
	for _, c := range []struct {
		client *client
		ranges []string
		failed bool
		want   string
	}{
		{
			client: &client{from: near, iface: "eth0", macs: own},
			want:   "ARP ok node2 answers with its own TCP/80 ok connected",
		},
		{client: &client{from: near, iface: "eth0", noRoot: true}, want: "ARP skipped needs root"},
		{client: &client{from: far}, want: "route ok from 203.0.113.101 through a router TCP/80 ok"},
		{client: &client{from: "192.168.2.1", iface: "eth0"}, want: "route skipped this host is a node"},
		{client: &client{unrouted: true}, failed: true, want: "route failed no route from here"},
		{
			client: &client{from: near, iface: "eth0"},
			failed: true,
			want:   "ARP failed no reply from node2",
		},
		{
			client: &client{from: near, iface: "eth0", macs: []string{"other"}},
			failed: true,
			want:   "node2 answers, but with a different MAC address: other, and the node has its own",
		},
		{
			client: &client{from: near, iface: "eth0", macs: []string{"its own", "other"}},
			failed: true,
			want:   "several hosts answer: its own and other",
		},
		{
			client: &client{from: far, refusal: timeout},
			ranges: []string{"10.0.0.0/8"},
			failed: true,
			want:   "refused by loadBalancerSourceRanges, which does not include 203.0.113.101",
		},
		{
			client: &client{from: far, refusal: timeout},
			ranges: []string{"10.0.0.0/8", " 203.0.113.0/24"},
			failed: true,
			want:   "no answer Check that the routers on the path have a route to the subnet",
		},
		{
			client: &client{from: far, refusal: timeout},
			ranges: []string{"2001:db8::/32"},
			failed: true,
			want:   "no answer Check that the routers on the path",
		},
		{
			client: &client{from: near, iface: "eth0", macs: own, refusal: timeout},
			failed: true,
			want:   "no answer Check that no firewall",
		},
		{
			client: &client{from: far, refusal: syscall.ECONNREFUSED},
			ranges: []string{"10.0.0.0/8"},
			failed: true,
			want:   "TCP/80 failed refused Check that the Pods listen",
		},
		{client: &client{from: far, refusal: timeout, good: 1}, failed: true, want: "some connections fail"},
		{
			client: &client{from: near, besideNodes: true, refusal: tcpip.ErrStalled},
			failed: true,
			want:   "TCP/80 failed connects, but then hangs: this host is in the nodes' subnet",
		},
		{
			client: &client{from: far, refusal: tcpip.ErrStalled, good: 1},
			failed: true,
			want:   "connects, but then hangs: replies probably bypass a stateful firewall",
		},
		{
			client: &client{from: near, iface: "eth0", macs: own, refusal: tcpip.ErrStalled},
			failed: true,
			want:   "connects, but then hangs: nothing after the handshake is acknowledged",
		},
	} {
		cluster := healthy(t)
		cluster.Services[0].Spec.LoadBalancerSourceRanges = c.ranges
		checks, err := ctl.NewView(cluster).Check(t.Context(), c.client, "", model.ServiceKey{})
		if err != nil || len(checks) != 1 {
			t.Fatal(checks, err)
		}
		var b strings.Builder
		err = ctl.PrintChecks(&b, checks, "table")
		printed := strings.Join(strings.Fields(b.String()), " ")
		if err != nil || checks[0].Failed != c.failed || !strings.Contains(printed, c.want) {
			t.Errorf("want %q, failed: %t; got %v\n%s", c.want, c.failed, err, &b)
		}
	}
	if _, err := ctl.NewView(healthy(t)).Check(t.Context(), &client{}, "", key("shop/none")); !strings.Contains(
		fmt.Sprint(err),
		"there is no Service shop/none",
	) {
		t.Errorf("a Service that does not exist: %v", err)
	}
}

// When Herald knows of a fault itself, check adds only what Herald does not know.
func TestCheckOfKnownFault(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*ctl.Cluster){
		"no host answers, as Herald reports": func(c *ctl.Cluster) { c.L2Statuses = nil },
		"no reply from node2": func(c *ctl.Cluster) {
			meta.SetStatusCondition(&c.Services[0].Status.Conditions, metav1.Condition{
				Type: api.ConditionAnnounced, Status: metav1.ConditionFalse, Reason: "NoEndpoints",
				Message: `announcing from node "node2" with protocol "layer2"; but no connection gets through`,
			})
		},
	} {
		cluster := healthy(t)
		change(cluster)
		near := &client{from: "192.168.2.101", iface: "eth0", refusal: os.ErrDeadlineExceeded}
		checks, err := ctl.NewView(cluster).Check(t.Context(), near, "", model.ServiceKey{})
		if err != nil || checks[0].Steps[0].Result != ctl.Failed || checks[0].Steps[2].Text != want {
			t.Errorf("want %q, got %v, %v", want, checks, err)
		}
	}
}

// A balance-alb bond answers for the node's IP with the MAC address of a member, and for the VIP with its own.
func TestCheckOnBalanceALB(t *testing.T) {
	t.Parallel()
	for mode, failed := range map[string]bool{"balance-alb": false, "802.3ad": true} {
		cluster := healthy(t)
		state := &v1beta1.ConfigurationState{}
		state.Labels = map[string]string{api.LabelNodeName: "node2"}
		state.Status.Failover = &v1beta1.FailoverStatus{Bonds: []v1beta1.BondStatus{{Mode: mode}}}
		cluster.States = []*v1beta1.ConfigurationState{state}
		near := &client{from: "192.168.2.101", iface: "eth0", macs: []string{"the bond's"}}
		checks, err := ctl.NewView(cluster).Check(t.Context(), near, "", model.ServiceKey{})
		if err != nil || checks[0].Failed != failed {
			t.Errorf("%s: got %v, %v", mode, checks, err)
		}
	}
}
