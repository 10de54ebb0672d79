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

const (
	// chunkSize is the maximum size of one write, in bytes. The write timeout applies per chunk, so a router that reads
	// a large table slowly does not time out as long as it makes progress.
	chunkSize = 64 << 10
	// closeTimeout is how long writing may continue after the end of the session.
	closeTimeout = 500 * time.Millisecond
)

// conn is a TCP connection with a router.
type conn struct {
	tcp       *net.TCPConn
	reader    *reader
	local     bgp.Local        // only Address and Remote are set; see localFor
	addresses []netip.Prefix   // of the interface that has the local address, the oldest first
	discovery *routerDiscovery // nil unless the session is unnumbered
}

func newConn(tcp *net.TCPConn, discovery *routerDiscovery) *conn {
	c := &conn{
		tcp:       tcp,
		reader:    newReader(tcp),
		local:     bgp.Local{Address: ipOf(tcp.LocalAddr()), Remote: ipOf(tcp.RemoteAddr())},
		discovery: discovery,
	}
	c.findAddresses()
	return c
}

// ipOf returns the IP of a TCP address.
func ipOf(a net.Addr) netip.Addr { return a.(*net.TCPAddr).AddrPort().Addr().Unmap() }

// findAddresses updates c.addresses. They stay as they are if no interface has the local address.
func (c *conn) findAddresses() {
	interfaces, _ := net.Interfaces()
	zone := c.local.Address.Zone()
	isLocal := func(p netip.Prefix) bool { return p.Addr() == c.local.Address.WithZone("") }
	for i := range interfaces {
		if zone != "" && zone != interfaces[i].Name {
			continue
		}
		if addresses := addressesByAge(&interfaces[i]); slices.ContainsFunc(addresses, isLocal) {
			c.addresses = addresses
			return
		}
	}
}

// addressesByAge returns the IPv4 and then the IPv6 addresses of an interface, the oldest of each first.
func addressesByAge(iface *net.Interface) []netip.Prefix {
	list, _ := iface.Addrs() // none, if the interface has just been removed
	var v4, v6 []netip.Prefix
	for _, a := range list {
		if p, _ := netip.ParsePrefix(a.String()); p.Addr().Is4() {
			v4 = append(v4, p)
		} else {
			v6 = append(v6, p)
		}
	}
	slices.Reverse(v6) // Linux lists the newest first
	return append(v4, v6...)
}

// localFor returns the addresses of the connection, with the candidates for the next hops of a session. Floating means
// that the kernel chose a source address that looks like a floating IP, which may move to another node.
func (c *conn) localFor(desired *bgp.Session) bgp.Local {
	local := c.local
	local.Interface4 = bgp.NextHop(c.addresses, model.IPv4, desired.NextHop4)
	local.Interface6 = bgp.NextHop(c.addresses, model.IPv6, desired.NextHop6)
	local.Floating = !desired.Key.Source.IsValid() && bgp.IsFloating(c.addresses, local.Address)
	return local
}

// write sends b. It fails if the router does not read a chunk within timeout, or closeTimeout after ctx has ended. In
// the second case it returns the cause of ctx.
func (c *conn) write(ctx context.Context, b []byte, timeout time.Duration) error {
	for chunk := range slices.Chunk(b, chunkSize) {
		c.setWriteTimeout(timeout)
		stop := context.AfterFunc(ctx, func() { c.setWriteTimeout(closeTimeout) })
		_, err := c.tcp.Write(chunk)
		stop()
		switch {
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		case isTimeout(err):
			return fmt.Errorf("it has not read anything for %s", timeout)
		case err != nil:
			return err
		}
	}
	return nil
}

func (c *conn) setWriteTimeout(d time.Duration) {
	_ = c.tcp.SetWriteDeadline(time.Now().Add(d)) // if this fails, so does the write
}

// close closes the connection, which makes pending reads and writes fail.
func (c *conn) close() error {
	c.discovery.close()
	return c.tcp.Close()
}
