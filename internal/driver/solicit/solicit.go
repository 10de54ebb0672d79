// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package solicit asks the routers of a link for their IPv6 prefixes (RFC 4861 section 6.3.7). It needs CAP_NET_RAW.
package solicit

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/mdlayher/ndp"
	"golang.org/x/net/ipv6"
)

// Routers sends one Router Solicitation. Until ctx ends, it calls heard with the preferred prefixes of each Router Advertisement.
func Routers(ctx context.Context, link string, heard func(preferred []netip.Prefix)) error {
	ifi, err := net.InterfaceByName(link)
	if err != nil {
		return fmt.Errorf("ask the routers on %s: %w", link, err)
	}
	c, _, err := ndp.Listen(ifi, ndp.LinkLocal)
	if err != nil {
		return fmt.Errorf("ask the routers on %s: %w", link, err)
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPTypeRouterAdvertisement)
	ask := &ndp.RouterSolicitation{}
	if len(ifi.HardwareAddr) == 6 { // with it, a router can answer by unicast, and at once
		ask.Options = []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: ifi.HardwareAddr}}
	}
	err = errors.Join(c.SetICMPFilter(&filter), c.SetControlMessage(ipv6.FlagHopLimit, true), c.WriteTo(ask, nil, netip.IPv6LinkLocalAllRouters()))
	for err == nil {
		var m ndp.Message
		var control *ipv6.ControlMessage
		var from netip.Addr
		m, control, from, err = c.ReadFrom()
		if ad, ok := m.(*ndp.RouterAdvertisement); ok && from.IsLinkLocalUnicast() && control != nil && control.HopLimit == ndp.HopLimit {
			heard(preferred(ad))
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("ask the routers on %s: %w", link, err)
}

func preferred(ad *ndp.RouterAdvertisement) (out []netip.Prefix) {
	for _, o := range ad.Options {
		if p, ok := o.(*ndp.PrefixInformation); ok && p.PreferredLifetime > 0 {
			out = append(out, netip.PrefixFrom(p.Prefix, int(p.PrefixLength)))
		}
	}
	return out
}
