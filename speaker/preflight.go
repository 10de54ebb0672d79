// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

const (
	// probesPerBatch gives 8 ARP requests per second. Dynamic ARP Inspection disables a port at 15 by default.
	probesPerBatch = 4
	// maxReportedAddresses keeps a report within the 4 KiB of a container's termination message.
	maxReportedAddresses = 64
	// maxReportedReplies also limits the size of a report. A few conflicts are enough to reject a range.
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
	hasIPVS := slices.ContainsFunc(nics, func(nic net.Interface) bool { return nic.Name == model.IPVSInterface })
	usesIPVS := node.ProxyMode == "ipvs" || (node.ProxyMode == "" && hasIPVS)
	var probeNIC net.Interface
	for _, nic := range nics {
		for _, address := range addressesOf(nic) {
			report.Addresses = append(report.Addresses, address)
			if usesIPVS && address.Addr().Is4() && !hasStrictARP(nic.Name) {
				report.NeedsStrictARP = true
			}
			if probeNIC.Name == "" && slices.ContainsFunc(probes, address.Contains) {
				probeNIC = nic
			}
		}
	}
	report.Addresses = report.Addresses[:min(len(report.Addresses), maxReportedAddresses)]
	report.Probed, err = findHosts(probeNIC, probes)
	return report, err
}

func hasStrictARP(nic string) bool {
	return netlink.ReadSysctls([]string{nic}).Interfaces[nic].StrictARP
}

// addressesOf returns the global addresses of an Ethernet NIC, including a VIP that Talos or kube-vip has added.
func addressesOf(nic net.Interface) (addresses []netip.Prefix) {
	if nic.Flags&net.FlagUp == 0 || len(nic.HardwareAddr) == 0 || nic.Name == model.IPVSInterface {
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

// findHosts probes IPs on a NIC. It first learns the default gateway's MAC address, to tell proxy ARP or NDP from hosts
// that use the IPs.
func findHosts(nic net.Interface, ips []netip.Addr) (found preflight.Probed, err error) {
	if len(ips) == 0 {
		return found, nil
	}
	var gateway []preflight.Reply
	if ip := netlink.GatewayOf(nic.Index); ip.IsValid() {
		// If this fails, the gateway's replies count as conflicts.
		gateway, _ = netcheck.Host{}.Probe(nic.Name, []netip.Addr{ip})
	}
	for batch := range slices.Chunk(ips, probesPerBatch) {
		replies, err := netcheck.Host{}.Probe(nic.Name, batch) // waits for half a second
		if err != nil {
			return found, err
		}
		for _, reply := range replies {
			found.Add(reply, gateway)
		}
		if len(found.Hosts) >= maxReportedReplies {
			break
		}
	}
	return found, nil
}

// BusyPorts tries to listen on addresses such as "udp/[192.0.2.1]:7946" or "tcp/:9120", and returns the ports that are
// in use.
func BusyPorts(ctx context.Context, addresses []string) (busy []preflight.Port, err error) {
	for _, text := range addresses {
		network, address, _ := strings.Cut(text, "/")
		_, port, _ := net.SplitHostPort(address)
		number, err := strconv.Atoi(port)
		if err != nil {
			return nil, fmt.Errorf("parse %q: %w", text, err)
		}
		err = tryListen(ctx, network, address)
		if errors.Is(err, syscall.EADDRINUSE) {
			busy = append(busy, preflight.Port{Network: network, Number: number})
		} else if err != nil {
			return nil, err
		}
	}
	return busy, nil
}

func tryListen(ctx context.Context, network, address string) (err error) {
	var config net.ListenConfig
	var socket io.Closer
	if network == "udp" {
		socket, err = config.ListenPacket(ctx, network, address)
	} else {
		socket, err = config.Listen(ctx, network, address)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}
