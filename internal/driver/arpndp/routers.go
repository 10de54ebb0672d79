// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/mdlayher/ndp"
	netipv6 "golang.org/x/net/ipv6"
)

// SolicitRouters sends one Router Solicitation on the named interface (RFC 4861 section 6.3.7). Until ctx
// ends, it calls advertised with the preferred prefixes of each Router Advertisement that arrives.
//
// It returns nil when ctx ends, and an error if the socket fails. It needs CAP_NET_RAW, and no Driver.
func SolicitRouters(ctx context.Context, iface string, advertised func(preferred []netip.Prefix)) error {
	if err := solicitRouters(ctx, iface, advertised); err != nil {
		return fmt.Errorf("solicit the routers on %s: %w", iface, err)
	}
	return nil
}

func solicitRouters(ctx context.Context, iface string, advertised func([]netip.Prefix)) error {
	ifi, err := net.InterfaceByName(iface)
	if err != nil {
		return err
	}
	conn, _, err := ndp.Listen(ifi, ndp.LinkLocal)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // this ends a blocked read
	defer stop()

	err = sendRouterSolicitation(conn, ifi.HardwareAddr)
	for err == nil {
		err = readRouterAdvertisement(conn, advertised)
	}
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// sendRouterSolicitation prepares conn for the answers, and sends the solicitation to all routers.
func sendRouterSolicitation(conn *ndp.Conn, mac net.HardwareAddr) error {
	const ethernetMACLength = 6
	var filter netipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(netipv6.ICMPTypeRouterAdvertisement)
	message := &ndp.RouterSolicitation{}
	if len(mac) == ethernetMACLength { // with this option, a router can answer by unicast, and at once
		message.Options = []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: mac}}
	}
	return errors.Join(
		conn.SetICMPFilter(&filter),
		conn.SetControlMessage(netipv6.FlagHopLimit, true),
		conn.WriteTo(message, nil, netip.IPv6LinkLocalAllRouters()),
	)
}

// readRouterAdvertisement reads one message. It calls advertised if that is a Router Advertisement
// from the local link (RFC 4861 section 6.1.2).
func readRouterAdvertisement(conn *ndp.Conn, advertised func([]netip.Prefix)) error {
	message, control, from, err := conn.ReadFrom()
	if err != nil {
		return err
	}
	onLink := from.IsLinkLocalUnicast() && control != nil && control.HopLimit == ndp.HopLimit
	if ad, ok := message.(*ndp.RouterAdvertisement); ok && onLink {
		advertised(preferredPrefixes(ad))
	}
	return nil
}

// preferredPrefixes returns the advertised prefixes whose preferred lifetime is not zero.
func preferredPrefixes(ad *ndp.RouterAdvertisement) []netip.Prefix {
	var out []netip.Prefix
	for _, option := range ad.Options {
		if p, ok := option.(*ndp.PrefixInformation); ok && p.PreferredLifetime > 0 {
			out = append(out, netip.PrefixFrom(p.Prefix, int(p.PrefixLength)))
		}
	}
	return out
}
