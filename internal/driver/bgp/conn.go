// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// conn is a TCP connection with a router.
type conn struct {
	tcp    *net.TCPConn
	reader *reader
	local  bgp.Local // this end
	// addresses are those of the interface of this end, the oldest first.
	addresses []netip.Prefix
	finder    *finder // nil unless the session is unnumbered
}

func newConn(tcp *net.TCPConn, f *finder) *conn {
	c := &conn{tcp: tcp, reader: newReader(tcp), local: bgp.Local{Address: endOf(tcp.LocalAddr()), Remote: endOf(tcp.RemoteAddr())}, finder: f}
	c.findAddresses()
	return c
}

func endOf(a net.Addr) netip.Addr { return a.(*net.TCPAddr).AddrPort().Addr().Unmap() }

// findAddresses reads the addresses of this end's interface.
func (c *conn) findAddresses() {
	interfaces, _ := net.Interfaces()
	zone := c.local.Address.Zone()
	for i := range interfaces {
		list, _ := interfaces[i].Addrs() // none, if the interface has just been removed
		var four, six []netip.Prefix
		for _, a := range list {
			if p, _ := netip.ParsePrefix(a.String()); p.Addr().Is4() {
				four = append(four, p)
			} else {
				six = slices.Insert(six, 0, p) // Linux lists the newest first
			}
		}
		all := append(four, six...)
		if slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Addr() == c.local.Address.WithZone("") }) && (zone == "" || zone == interfaces[i].Name) {
			c.addresses = all
			return
		}
	}
}

// end returns this end of the connection, with its next hops.
func (c *conn) end(want *bgp.Session) bgp.Local {
	local := c.local
	local.Interface4, local.Interface6 = bgp.NextHop(c.addresses, model.IPv4, want.NextHop4), bgp.NextHop(c.addresses, model.IPv6, want.NextHop6)
	local.Floating = !want.Key.Source.IsValid() && bgp.IsFloating(c.addresses, local.Address)
	return local
}

const (
	// chunk is how much is written at once. The time limit is for each chunk, so
	// a router that takes long to read a large table is not given up.
	chunk = 64 << 10
	// goodbyeLimit is how long writing may go on after the end of the session.
	goodbyeLimit = 500 * time.Millisecond
)

// write sends bytes. It fails when the router does not read them within the
// limit, or soon after ctx ends.
func (c *conn) write(ctx context.Context, b []byte, limit time.Duration) error {
	within := func(d time.Duration) { _ = c.tcp.SetWriteDeadline(time.Now().Add(d)) } // an error comes up again in Write
	for part := range slices.Chunk(b, chunk) {
		within(limit)
		stop := context.AfterFunc(ctx, func() { within(goodbyeLimit) })
		_, err := c.tcp.Write(part)
		stop()
		switch {
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		case timeout(err):
			return fmt.Errorf("it has not read anything for %s", limit)
		case err != nil:
			return err
		}
	}
	return nil
}

// close ends the connection; reading and writing then fail.
func (c *conn) close() error {
	c.finder.close()
	return c.tcp.Close()
}
