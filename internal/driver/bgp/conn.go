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
)

// conn is a TCP connection with a router.
type conn struct {
	tcp    *net.TCPConn
	reader *reader
	local  bgp.Local // this end
	finder *finder   // nil unless the session is unnumbered
}

func newConn(tcp *net.TCPConn, f *finder) *conn {
	c := &conn{tcp: tcp, reader: newReader(tcp), local: bgp.Local{Address: endOf(tcp.LocalAddr()), Remote: endOf(tcp.RemoteAddr())}, finder: f}
	c.neighbours()
	return c
}

func endOf(a net.Addr) netip.Addr { return a.(*net.TCPAddr).AddrPort().Addr().Unmap() }

// neighbours finds the other addresses of this end's interface. Without them, the addresses of the Node are the next hops.
func (c *conn) neighbours() {
	interfaces, _ := net.Interfaces()
	zone := c.local.Address.Zone()
	for i := range interfaces {
		list, _ := interfaces[i].Addrs() // none, if the interface has just been removed
		var four, six netip.Addr
		found := false
		for _, a := range list {
			p, _ := netip.ParsePrefix(a.String())
			ip := p.Addr()
			found = found || ip == c.local.Address.WithZone("") && (zone == "" || zone == interfaces[i].Name)
			if ip.IsGlobalUnicast() && ip.Is4() && !four.IsValid() {
				four = ip
			}
			if ip.IsGlobalUnicast() && ip.Is6() && !six.IsValid() {
				six = ip
			}
		}
		if found {
			c.local.Interface4, c.local.Interface6 = four, six
			return
		}
	}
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
