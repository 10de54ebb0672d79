// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

const (
	// ipvsInterface is where kube-proxy adds the IPs of all Services in IPVS mode.
	ipvsInterface = "kube-ipvs0"
	// probesPerBatch gives 8 ARP requests per second. Dynamic ARP Inspection disables a port at 15 by default.
	probesPerBatch = 4
	// maxReportedAddresses keeps a report within the 4 KiB of a container's termination message.
	maxReportedAddresses = 64
	// maxReportedReplies does the same. A few conflicts are enough to reject a range.
	maxReportedReplies = 8
)

// Preflight inspects this node for heraldctl install, and changes nothing. apiServer is a URL with the API server's
// ClusterIP. probes are IPs of one attached subnet, which it looks up with ARP or NDP; that needs CAP_NET_RAW.
func Preflight(ctx context.Context, apiServer string, probes []netip.Addr) (preflight.Report, error) {
	node := healthcheck.NewDataPlane(apiServer).Inspect(ctx)
	report := preflight.Report{DataPlane: node.DataPlane, ProxyMode: node.ProxyMode, ServicesWork: node.HasRules}
	nics, err := net.Interfaces()
	if err != nil {
		return report, err
	}
	hasIPVS := slices.ContainsFunc(nics, func(nic net.Interface) bool { return nic.Name == ipvsInterface })
	usesIPVS := node.ProxyMode == "ipvs" || (node.ProxyMode == "" && hasIPVS)
	probeNIC := ""
	for _, nic := range nics {
		for _, address := range addressesOf(nic) {
			report.Addresses = append(report.Addresses, address)
			if usesIPVS && address.Addr().Is4() && !hasStrictARP(nic.Name) {
				report.NeedsStrictARP = true
			}
			if probeNIC == "" && slices.ContainsFunc(probes, address.Contains) {
				probeNIC = nic.Name
			}
		}
	}
	report.Addresses = report.Addresses[:min(len(report.Addresses), maxReportedAddresses)]
	report.Replies, err = findHosts(probeNIC, probes)
	return report, err
}

func hasStrictARP(nic string) bool {
	return netlink.ReadSysctls([]string{nic}).Interfaces[nic].StrictARP
}

// addressesOf returns the global addresses of an Ethernet NIC, including a VIP that Talos or kube-vip has added.
func addressesOf(nic net.Interface) (addresses []netip.Prefix) {
	if nic.Flags&net.FlagUp == 0 || len(nic.HardwareAddr) == 0 || nic.Name == ipvsInterface {
		return nil
	}
	all, _ := nic.Addrs() // none, if the NIC was just removed
	for _, a := range all {
		address, _ := netip.ParsePrefix(a.String())
		if address.Addr().IsGlobalUnicast() {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// findHosts returns a MAC address for each IP that replies.
func findHosts(nic string, ips []netip.Addr) (map[netip.Addr]string, error) {
	hosts := map[netip.Addr]string{}
	for batch := range slices.Chunk(ips, probesPerBatch) {
		replies, err := netcheck.Host{}.Resolve(nic, batch) // waits for half a second
		if err != nil {
			return nil, err
		}
		for ip, macs := range replies {
			hosts[ip] = macs[0]
		}
		if len(hosts) >= maxReportedReplies {
			break
		}
	}
	return hosts, nil
}
