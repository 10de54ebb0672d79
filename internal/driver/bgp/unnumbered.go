// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/ndp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/sleep"
)

// routerDiscovery finds the router on an interface, for unnumbered sessions. Routers send Router Advertisements (RFC
// 4861), and some (FRR) accept only neighbours that send them, too. Ours have the lifetime 0, so that no host uses this
// node as a router, and a marker, so that no other speaker does.
//
//	node: Router Solicitation, Router Advertisement ---> router
//	node: learns its address <-------------------------- Router Advertisement
//	node: connects after connectDelay
type routerDiscovery struct {
	router netip.Addr // the result: a link-local address with its zone
	conn   *ndp.Conn
	iface  *net.Interface
	ticker *time.Ticker   // paces advertise
	stop   chan struct{}  // ends advertise
	done   sync.WaitGroup // waits for advertise
}

const (
	// advertiseInterval is the time between our solicitations and advertisements once the router is found.
	advertiseInterval = 10 * time.Second
	// connectDelay is the time from our first advertisement to the connection. When FRR learns our address, it prepares
	// a session. If we connect at that time, it closes the new session again (seen with 8.4.4).
	connectDelay = 250 * time.Millisecond
)

// speakerMarker returns the option that tells a speaker's advertisements from a router's. The lifetime cannot, because
// many routers advertise 0 too. Its type is for experiments (RFC 4727), and others ignore it (RFC 4861, section 4.6).
func speakerMarker() *ndp.RawOption {
	return &ndp.RawOption{Type: 253, Length: 1, Value: []byte("herald")}
}

// isFromRouter reports whether a message is an advertisement that no speaker has sent.
func isFromRouter(msg ndp.Message) bool {
	marker := speakerMarker()
	isMarker := func(o ndp.Option) bool {
		raw, ok := o.(*ndp.RawOption)
		return ok && raw.Type == marker.Type && bytes.Equal(raw.Value, marker.Value)
	}
	advertisement, ok := msg.(*ndp.RouterAdvertisement)
	return ok && !slices.ContainsFunc(advertisement.Options, isMarker)
}

// discoverRouter waits for a router on the interface of that name, or for the end of ctx. The caller must close the
// result, which keeps advertising this node until then.
func discoverRouter(ctx context.Context, name string) (*routerDiscovery, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("this node has no interface %s", name)
	}
	conn, self, err := ndp.Listen(iface, ndp.LinkLocal)
	if err != nil {
		return nil, fmt.Errorf("interface %s has no usable IPv6 link-local address: %w", name, err)
	}
	d := &routerDiscovery{
		conn:   conn,
		iface:  iface,
		ticker: time.NewTicker(bgp.RetryInterval),
		stop:   make(chan struct{}),
	}
	d.done.Go(d.advertise)
	if err := d.awaitRouter(ctx, self); err != nil {
		d.close()
		return nil, err
	}
	d.ticker.Reset(advertiseInterval)
	return d, nil
}

// awaitRouter waits for an advertisement from an address other than self, sets d.router, and waits out connectDelay.
func (d *routerDiscovery) awaitRouter(ctx context.Context, self netip.Addr) error {
	if err := d.conn.JoinGroup(netip.IPv6LinkLocalAllNodes()); err != nil {
		return fmt.Errorf("listen for routers on %s: %w", d.iface.Name, err)
	}
	connectAt := time.Now().Add(connectDelay)
	stop := context.AfterFunc(ctx, func() { _ = d.conn.SetReadDeadline(time.Now()) })
	defer stop()
	for ctx.Err() == nil {
		msg, _, from, err := d.conn.ReadFrom()
		if err != nil {
			continue // a malformed packet, or the end of ctx
		}
		from = from.WithZone("")
		if isFromRouter(msg) && from != self.WithZone("") && from.IsLinkLocalUnicast() {
			d.router = from.WithZone(d.iface.Name)
			sleep.For(ctx, time.Until(connectAt))
			return ctx.Err()
		}
	}
	return fmt.Errorf("no router was found on %s: enable Router Advertisements on the router, "+
		"or also set peerAddress to its link-local address (and dualStackAddressFamily for IPv4)", d.iface.Name)
}

// advertise sends Router Solicitations and Router Advertisements until close. It ignores errors, for example while the
// link is down, because the next ones follow soon.
func (d *routerDiscovery) advertise() {
	source := &ndp.LinkLayerAddress{Direction: ndp.Source, Addr: d.iface.HardwareAddr}
	solicitation := &ndp.RouterSolicitation{Options: []ndp.Option{source}}
	advertisement := &ndp.RouterAdvertisement{Options: []ndp.Option{source, speakerMarker()}}
	for {
		_ = d.conn.WriteTo(solicitation, nil, netip.IPv6LinkLocalAllRouters())
		_ = d.conn.WriteTo(advertisement, nil, netip.IPv6LinkLocalAllNodes())
		select {
		case <-d.stop:
			return
		case <-d.ticker.C:
		}
	}
}

// close stops the advertisements and closes the socket. It does nothing if d is nil.
func (d *routerDiscovery) close() {
	if d == nil {
		return
	}
	d.ticker.Stop()
	close(d.stop)
	d.done.Wait()
	_ = d.conn.Close()
}
