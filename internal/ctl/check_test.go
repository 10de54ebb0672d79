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
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

// client is a machine from which all addresses look alike.
type client struct {
	from, link       string
	macs             []string // of the Service; each node has "its own"
	unrouted, noRoot bool
	refusal          error
	good             int32 // connections work in spite of that
	made             atomic.Int32
}

func (c *client) Route(netip.Addr) (netip.Addr, string, error) {
	if c.unrouted {
		return netip.Addr{}, "", syscall.ENETUNREACH
	}
	return netip.MustParseAddr(c.from), c.link, nil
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
	own, timeout := []string{"its own"}, os.ErrDeadlineExceeded
	for _, c := range []struct {
		client *client
		ranges []string
		failed bool
		want   string
	}{
		{&client{from: near, link: "eth0", macs: own}, nil, false, "ARP ok node2 answers with its own TCP/80 ok connected"},
		{&client{from: near, link: "eth0", noRoot: true}, nil, false, "ARP skipped needs root"},
		{&client{from: far}, nil, false, "route ok from 203.0.113.101 through a router TCP/80 ok"},
		{&client{from: "192.168.2.1", link: "eth0"}, nil, false, "route skipped this machine is a node"},
		{&client{unrouted: true}, nil, true, "route failed no route from here"},
		{&client{from: near, link: "eth0"}, nil, true, "ARP failed the answers of node2 do not arrive"},
		{&client{from: near, link: "eth0", macs: []string{"other"}}, nil, true, "node2 answers, but with another MAC address: other, and the node has its own"},
		{&client{from: near, link: "eth0", macs: []string{"its own", "other"}}, nil, true, "several machines answer: its own and other"},
		{&client{from: far, refusal: timeout}, []string{"10.0.0.0/8"}, true, "refused by loadBalancerSourceRanges, which do not have 203.0.113.101"},
		{&client{from: far, refusal: timeout}, []string{"10.0.0.0/8", " 203.0.113.0/24"}, true, "no answer See whether the routers on the way have a route to the network"},
		{&client{from: far, refusal: timeout}, []string{"2001:db8::/32"}, true, "no answer See whether the routers on the way"},
		{&client{from: near, link: "eth0", macs: own, refusal: timeout}, nil, true, "no answer See whether a firewall"},
		{&client{from: far, refusal: syscall.ECONNREFUSED}, []string{"10.0.0.0/8"}, true, "TCP/80 failed refused See whether the Pods listen"},
		{&client{from: far, refusal: timeout, good: 1}, nil, true, "some connections fail"},
	} {
		cluster := healthy(t)
		cluster.Services[0].Spec.LoadBalancerSourceRanges = c.ranges
		checks, err := ctl.NewView(cluster).Check(t.Context(), c.client, "", model.ServiceKey{})
		if err != nil || len(checks) != 1 {
			t.Fatal(checks, err)
		}
		var b strings.Builder
		if err := ctl.PrintChecks(&b, checks, "table"); err != nil || checks[0].Failed != c.failed || !strings.Contains(strings.Join(strings.Fields(b.String()), " "), c.want) {
			t.Errorf("want %q, failed: %t; got %v\n%s", c.want, c.failed, err, &b)
		}
	}
	if _, err := ctl.NewView(healthy(t)).Check(t.Context(), &client{}, "", key("shop/none")); !strings.Contains(fmt.Sprint(err), "there is no Service shop/none") {
		t.Errorf("a Service that does not exist: %v", err)
	}
}

// When Herald knows of a fault itself, check adds only what Herald does not know.
func TestCheckOfKnownFault(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*ctl.Cluster){
		"no machine answers, as Herald says": func(c *ctl.Cluster) { c.L2Statuses = nil },
		"the answers of node2 do not arrive": func(c *ctl.Cluster) {
			meta.SetStatusCondition(&c.Services[0].Status.Conditions, metav1.Condition{
				Type: api.ConditionAnnounced, Status: metav1.ConditionFalse, Reason: "NoEndpoints",
				Message: `announcing from node "node2" with protocol "layer2"; but no connection gets through`,
			})
		},
	} {
		cluster := healthy(t)
		change(cluster)
		near := &client{from: "192.168.2.101", link: "eth0", refusal: os.ErrDeadlineExceeded}
		checks, err := ctl.NewView(cluster).Check(t.Context(), near, "", model.ServiceKey{})
		if err != nil || checks[0].Steps[0].Result != ctl.Failed || checks[0].Steps[2].Text != want {
			t.Errorf("want %q, got %v, %v", want, checks, err)
		}
	}
}
