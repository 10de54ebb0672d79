// SPDX-License-Identifier: Apache-2.0

package preflight_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/preflight"
)

func span(from, to string) model.Range {
	return model.Range{From: netip.MustParseAddr(from), To: netip.MustParseAddr(to)}
}

func node(addresses ...string) preflight.Report {
	report := preflight.Report{DataPlane: model.DataPlaneKubeProxy, ProxyMode: "nftables", ServicesWork: true}
	for _, address := range addresses {
		report.Addresses = append(report.Addresses, netip.MustParsePrefix(address))
	}
	return report
}

func TestChecks(t *testing.T) {
	t.Parallel()
	healthy := preflight.Reports{"a": node("10.42.0.1/24", "192.168.2.11/24"), "b": node("192.168.2.12/24", "fd00::12/64")}
	broken := preflight.Reports{"a": node(), "b": {NeedsStrictARP: true}}
	pool := span("192.168.2.130", "192.168.2.140")
	printer := preflight.Probed{Hosts: map[netip.Addr]string{pool.To: "02:00:00:00:00:01"}}
	type held = map[string][]preflight.Port
	silence := preflight.Probed{}
	ports := []preflight.Port{{Network: "tcp", Number: 7946}, {Network: "udp", Number: 7946}}
	busy := preflight.Reports{"a": {BusyPorts: ports[1:]}, "b": {BusyPorts: ports[1:]}}
	for want, got := range map[string]preflight.Result{
		"ok: kube-proxy in nftables mode":           healthy.DataPlane(),
		"warning: service proxy on b":               broken.DataPlane(),
		"ok: not needed":                            healthy.StrictARP(true),
		"warning: without strictARP on b":           broken.StrictARP(false),
		"failed: without strictARP on b":            broken.StrictARP(true),
		"ok: subnet of a, b":                        healthy.Subnet(pool),
		"ok: subnet of b":                           healthy.Subnet(span("fd00::100", "fd00::1ff")),
		"failed: (192.168.2.0/24, 10.42.0.0/24,":    healthy.Subnet(span("192.168.2.250", "192.168.3.5")),
		"ok: probed: 11":                            healthy.Free(pool, preflight.ToProbe(pool, nil), silence),
		"failed: 192.168.2.140 (02:00:00:00:00:01)": healthy.Free(pool, nil, printer),
		"failed: use: 192.168.2.12 (node b)":        healthy.Free(span("192.168.2.12", "192.168.2.20"), nil, silence),
		"ok: only the gateway replied":              healthy.Free(pool, nil, preflight.Probed{Proxied: true}),
		"ok: 7946/tcp, 7946/udp are free":           healthy.Ports(ports, nil),
		"failed: 7946/udp is in use on a, b":        busy.Ports(ports, nil),
		"failed: 7946/udp is in use on b":           busy.Ports(ports, held{"a": ports, "b": ports[:1]}),
		"ok: running speakers":                      busy.Ports(ports, held{"a": ports, "b": ports}),
	} {
		severity, message, _ := strings.Cut(want, ": ")
		if string(got.Severity) != severity || !strings.Contains(got.Message, message) {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestProbesAreLimitedAndSkipServices(t *testing.T) {
	t.Parallel()
	ips := span("fd00::", "fd00::ffff:ffff:ffff")
	probes := preflight.ToProbe(ips, map[netip.Addr]bool{ips.From: true})
	if len(probes) != 64 || probes[0] != ips.From.Next() {
		t.Errorf("got %v", probes)
	}
}

func TestOnlyTheGatewayMayBeAProxy(t *testing.T) {
	t.Parallel()
	gateway := preflight.Reply{IP: netip.MustParseAddr("192.0.2.1"), MAC: "router"}
	vip := netip.MustParseAddr("192.0.2.9")
	for reply, isProxy := range map[preflight.Reply]bool{
		{IP: vip, MAC: "router"}:  true,
		{IP: vip, MAC: "printer"}: false,
		{IP: netip.MustParseAddr("fd00::1"), MAC: "router", Override: true}: false,
		gateway: false,
	} {
		var found preflight.Probed
		found.Add(reply, []preflight.Reply{gateway})
		if _, inUse := found.Hosts[reply.IP]; inUse == isProxy || found.Proxied != isProxy {
			t.Errorf("%+v: got %+v", reply, found)
		}
	}
}
