// SPDX-License-Identifier: Apache-2.0

package check_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/check"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// fakeNetwork is a check.Network that gives the same results for all IPs.
type fakeNetwork struct {
	from, iface      string
	macs             []string // of the Service; each node has "its own"
	unrouted, noRoot bool
	besideNodes      bool // the nodes are on-link, whatever iface says of the Service
	refusal          error
	good             int32 // this many connections succeed despite refusal
	made             atomic.Int32
}

func (c *fakeNetwork) Route(to netip.Addr) (netip.Addr, string, error) {
	if c.besideNodes && netip.MustParsePrefix("192.168.2.0/29").Contains(to) {
		return netip.MustParseAddr(c.from), "eth0", nil
	}
	if c.unrouted {
		return netip.Addr{}, "", syscall.ENETUNREACH
	}
	return netip.MustParseAddr(c.from), c.iface, nil
}

func (c *fakeNetwork) Resolve(_ string, addresses []netip.Addr) (map[netip.Addr][]string, error) {
	if c.noRoot {
		return nil, os.ErrPermission
	}
	return map[netip.Addr][]string{addresses[0]: c.macs, netip.MustParseAddr("192.168.2.2"): {"its own"}}, nil
}

func (c *fakeNetwork) Connect(context.Context, netip.AddrPort) error {
	if c.made.Add(1) <= c.good {
		return nil
	}
	return c.refusal
}

func TestCheck(t *testing.T) {
	t.Parallel()
	const near, far = "192.168.2.101", "203.0.113.101"
	own := []string{"its own"}
	timeout := os.ErrDeadlineExceeded
	for _, c := range []struct {
		client *fakeNetwork
		ranges []string
		failed bool
		want   string
	}{
		{
			client: &fakeNetwork{from: near, iface: "eth0", macs: own},
			want:   "ARP ok node2 answers with its own TCP/80 ok connected",
		},
		{client: &fakeNetwork{from: near, iface: "eth0", noRoot: true}, want: "ARP skipped needs root"},
		{client: &fakeNetwork{from: far}, want: "route ok from 203.0.113.101 through a router TCP/80 ok"},
		{client: &fakeNetwork{from: "192.168.2.1", iface: "eth0"}, want: "route skipped this host is a node"},
		{client: &fakeNetwork{unrouted: true}, failed: true, want: "route failed no route from this host"},
		{
			client: &fakeNetwork{from: near, iface: "eth0"},
			failed: true,
			want:   "ARP failed no reply from node2",
		},
		{
			client: &fakeNetwork{from: near, iface: "eth0", macs: []string{"other"}},
			failed: true,
			want:   "node2 answers, but with a different MAC address: other, and the node has its own",
		},
		{
			client: &fakeNetwork{from: near, iface: "eth0", macs: []string{"its own", "other"}},
			failed: true,
			want:   "several hosts answer: its own and other",
		},
		{
			client: &fakeNetwork{from: far, refusal: timeout},
			ranges: []string{"10.0.0.0/8"},
			failed: true,
			want:   "refused by loadBalancerSourceRanges, which does not include 203.0.113.101",
		},
		{
			client: &fakeNetwork{from: far, refusal: timeout},
			ranges: []string{"10.0.0.0/8", " 203.0.113.0/24"},
			failed: true,
			want:   "no answer Check that the routers on the path have a route to the subnet",
		},
		{
			client: &fakeNetwork{from: far, refusal: timeout},
			ranges: []string{"2001:db8::/32"},
			failed: true,
			want:   "no answer Check that the routers on the path",
		},
		{
			client: &fakeNetwork{from: near, iface: "eth0", macs: own, refusal: timeout},
			failed: true,
			want:   "no answer Check that no firewall",
		},
		{
			client: &fakeNetwork{from: far, refusal: syscall.ECONNREFUSED},
			ranges: []string{"10.0.0.0/8"},
			failed: true,
			want:   "TCP/80 failed refused Check that the Pods listen",
		},
		{client: &fakeNetwork{from: far, refusal: timeout, good: 1}, failed: true, want: "some connections fail"},
		{
			client: &fakeNetwork{from: near, besideNodes: true, refusal: tcpip.ErrStalled},
			failed: true,
			want:   "TCP/80 failed connects, but then hangs: this host is in the nodes' subnet",
		},
		{
			client: &fakeNetwork{from: far, refusal: tcpip.ErrStalled, good: 1},
			failed: true,
			want:   "connects, but then hangs: replies probably bypass a stateful firewall",
		},
		{
			client: &fakeNetwork{from: near, iface: "eth0", macs: own, refusal: tcpip.ErrStalled},
			failed: true,
			want:   "connects, but then hangs: nothing after the handshake is acknowledged",
		},
	} {
		live := ctltest.Healthy(t)
		live.Services[0].Spec.LoadBalancerSourceRanges = c.ranges
		checks, err := check.Run(t.Context(), ctl.NewView(live), c.client, "", model.ServiceKey{})
		if err != nil || len(checks) != 1 {
			t.Fatal(checks, err)
		}
		var b strings.Builder
		err = check.Print(&b, checks, render.Format{})
		printed := strings.Join(strings.Fields(b.String()), " ")
		if err != nil || checks[0].Failed != c.failed || !strings.Contains(printed, c.want) {
			t.Errorf("want %q, failed: %t; got %v\n%s", c.want, c.failed, err, &b)
		}
	}
	if _, err := check.Run(t.Context(), ctl.NewView(ctltest.Healthy(t)), &fakeNetwork{}, "", ctltest.Key("shop/none")); !strings.Contains(
		fmt.Sprint(err),
		"there is no Service shop/none",
	) {
		t.Errorf("a Service that does not exist: %v", err)
	}
}

// When Herald knows of a fault itself, check adds only what Herald does not know.
func TestCheckWithKnownFault(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*cluster.State){
		"no host answers, which matches Herald's status": func(c *cluster.State) { c.L2Statuses = nil },
		"no reply from node2": func(c *cluster.State) {
			meta.SetStatusCondition(&c.Services[0].Status.Conditions, metav1.Condition{
				Type: api.ConditionAnnounced, Status: metav1.ConditionFalse, Reason: "NoEndpoints",
				Message: `announcing from node "node2" with protocol "layer2"; but connections fail`,
			})
		},
	} {
		live := ctltest.Healthy(t)
		change(live)
		near := &fakeNetwork{from: "192.168.2.101", iface: "eth0", refusal: os.ErrDeadlineExceeded}
		checks, err := check.Run(t.Context(), ctl.NewView(live), near, "", model.ServiceKey{})
		if err != nil || checks[0].Steps[0].Result != check.Failed || checks[0].Steps[2].Text != want {
			t.Errorf("want %q, got %v, %v", want, checks, err)
		}
	}
}

// A balance-alb bond answers for the node's IP with the MAC address of a member, and for the VIP with its own.
func TestCheckOnBalanceALB(t *testing.T) {
	t.Parallel()
	for mode, failed := range map[string]bool{"balance-alb": false, "802.3ad": true} {
		live := ctltest.Healthy(t)
		state := &v1beta1.ConfigurationState{}
		state.Labels = map[string]string{api.LabelNodeName: "node2"}
		state.Status.Failover = &v1beta1.FailoverStatus{Bonds: []v1beta1.BondStatus{{Mode: mode}}}
		live.ConfigurationStates = []*v1beta1.ConfigurationState{state}
		near := &fakeNetwork{from: "192.168.2.101", iface: "eth0", macs: []string{"the bond's"}}
		checks, err := check.Run(t.Context(), ctl.NewView(live), near, "", model.ServiceKey{})
		if err != nil || checks[0].Failed != failed {
			t.Errorf("%s: got %v, %v", mode, checks, err)
		}
	}
}

// Herald knows only which routes it has sent, so check points to the router's policy.
func TestCheckWithFilteredRoute(t *testing.T) {
	t.Parallel()
	live := ctltest.Read(t, ctltest.ReadSection(t, "../cli/testdata/bgp.txtar", "cluster"))
	far := &fakeNetwork{from: "203.0.113.101", refusal: os.ErrDeadlineExceeded}
	checks, err := check.Run(t.Context(), ctl.NewView(live), far, "", ctltest.Key("shop/local"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"has sent a route", "ebgp-requires-policy"} {
		if got := fmt.Sprint(checks[0].Steps); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
