// SPDX-License-Identifier: Apache-2.0

package report

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Series returns the series of metallb_speaker_announced.
func (in *Input) Series() []telemetry.Announcement { return append(in.l2Series(), in.bgpSeries()...) }

// l2Series returns a series for each IP for which the node answers ARP or NDP.
func (in *Input) l2Series() (series []telemetry.Announcement) {
	for ip, vip := range in.Node.L2.VIPs.All() {
		unit := in.Plan.At(ip)
		for _, svc := range unit.ServicesAt(ip) {
			if len(vip.Interfaces) > 0 && isAnnounceable(unit, unit.PartWith(svc.Key, ip)) {
				series = append(series, announcement(in.Self.Node, svc.Key, announce.ProtocolL2, ip))
			}
		}
	}
	return series
}

// bgpSeries returns a series for each IP that the node advertises on at least one established session.
func (in *Input) bgpSeries() (series []telemetry.Announcement) {
	established := map[string]bool{}
	for _, s := range in.Node.Sessions.States {
		established[s.Peer] = s.State == bgp.Established
	}
	for svc := range in.Node.Routes.Services.Values() {
		if !slices.ContainsFunc(svc.Peers, func(peer string) bool { return established[peer] }) {
			continue
		}
		for _, ip := range svc.Addresses {
			series = append(series, announcement(in.Self.Node, svc.Service, announce.ProtocolBGP, ip))
		}
	}
	return series
}

// announcement returns a series of metallb_speaker_announced.
func announcement(self model.NodeName, key model.ServiceKey, protocol string, ip netip.Addr) telemetry.Announcement {
	return telemetry.Announcement{Service: key.String(), Protocol: protocol, Node: string(self), IP: ip.String()}
}
