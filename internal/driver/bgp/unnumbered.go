// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/mdlayher/ndp"
)

// finder finds the router at the other end of a link, for sessions without
// configured addresses. Routers send Router Advertisements (RFC 4861), and some
// (FRR) accept only neighbours that send them, too. Ours have the lifetime 0, so
// that no station uses this node as a router.
//
//	node: Router Solicitation, Router Advertisement ---> router
//	node: learns its address <-------------------------- Router Advertisement
//	node: connects after a short pause
type finder struct {
	router netip.Addr // with its zone
	conn   *ndp.Conn
	iface  *net.Interface
	ticker *time.Ticker // of the advertisements
	stop   chan struct{}
	done   sync.WaitGroup
}

const (
	// solicitEvery is the time between two solicitations until the router is
	// found. After that, advertiseEvery is the time between our advertisements.
	solicitEvery   = 500 * time.Millisecond
	advertiseEvery = 10 * time.Second
	// connectAfter is the time from our first advertisement to the connection. When FRR learns our address, it prepares a
	// session. If we connect at that time, it closes the new session again (seen with 8.4.4).
	connectAfter = 250 * time.Millisecond
)

// find waits for a router behind the interface.
func find(ctx context.Context, name string) (*finder, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("this node has no interface %s", name)
	}
	conn, self, err := ndp.Listen(iface, ndp.LinkLocal)
	if err != nil {
		return nil, fmt.Errorf("interface %s has no usable IPv6 link-local address: %w", name, err)
	}
	f := &finder{conn: conn, iface: iface, ticker: time.NewTicker(solicitEvery), stop: make(chan struct{})}
	f.done.Go(f.advertise)
	if err := f.search(ctx, self); err != nil {
		f.close()
		return nil, err
	}
	f.ticker.Reset(advertiseEvery)
	return f, nil
}

// search waits for an advertisement of the router.
func (f *finder) search(ctx context.Context, self netip.Addr) error {
	if err := f.conn.JoinGroup(netip.MustParseAddr("ff02::1")); err != nil {
		return fmt.Errorf("listen for routers on %s: %w", f.iface.Name, err)
	}
	connect := time.Now().Add(connectAfter)
	stop := context.AfterFunc(ctx, func() { _ = f.conn.SetReadDeadline(time.Now()) })
	defer stop()
	for ctx.Err() == nil {
		msg, _, from, err := f.conn.ReadFrom()
		if err != nil {
			continue // a malformed packet, or the end of ctx
		}
		from = from.WithZone("")
		if _, ok := msg.(*ndp.RouterAdvertisement); ok && from != self.WithZone("") && from.IsLinkLocalUnicast() {
			f.router = from.WithZone(f.iface.Name)
			return pause(ctx, time.Until(connect))
		}
	}
	return fmt.Errorf("no router was heard on %s: does it send Router Advertisements there?", f.iface.Name)
}

// pause waits. It returns an error if ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// advertise asks for routers, and advertises this node, as long as the session lasts. If sending fails, for example while the
// link is down, the next one follows soon.
func (f *finder) advertise() {
	source := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: f.iface.HardwareAddr}}
	routers, nodes := netip.MustParseAddr("ff02::2"), netip.MustParseAddr("ff02::1")
	for {
		_ = f.conn.WriteTo(&ndp.RouterSolicitation{Options: source}, nil, routers)
		_ = f.conn.WriteTo(&ndp.RouterAdvertisement{Options: source}, nil, nodes)
		select {
		case <-f.stop:
			return
		case <-f.ticker.C:
		}
	}
}

// close stops the advertisements. It may be called on a nil finder.
func (f *finder) close() {
	if f == nil {
		return
	}
	f.ticker.Stop()
	close(f.stop)
	f.done.Wait()
	_ = f.conn.Close()
}
