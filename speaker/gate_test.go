// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
)

// servingPorts are the health check node ports of a kube-proxy that is never late.
type servingPorts struct{}

func (servingPorts) Set(map[uint16][]healthcheck.NodeIPs) {}
func (servingPorts) Health(uint16) readiness.PortState    { return readiness.Serving }
func (servingPorts) Changed() <-chan struct{}             { return nil }

// kube-proxy may listen at addresses of the node, or only at the loopback.
func TestHealthCheckHosts(t *testing.T) {
	t.Parallel()
	own := netip.MustParseAddr("192.0.2.1")
	s := &model.Snapshot{Nodes: []model.Node{
		{Name: "n1", Addresses: []netip.Addr{own}},
		{Name: "n2", Addresses: []netip.Addr{own.Next()}},
	}}
	want := []netip.Addr{own, netip.MustParseAddr("127.0.0.1")}
	if got := healthCheckHosts(s, "n1"); !slices.Equal(got, want) {
		t.Errorf("hosts %v, want %v", got, want)
	}
}
