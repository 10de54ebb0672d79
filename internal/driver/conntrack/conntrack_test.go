// SPDX-License-Identifier: Apache-2.0

//go:build linux

package conntrack_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/wake"
	"github.com/heraldlb/herald/internal/driver/conntrack"
	"github.com/heraldlb/herald/internal/netnstest"
)

func TestEach(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"127.0.0.1", "::1"} {
		ns := netnstest.New(t)
		ns.NFT(t, "table inet nat { chain out { type nat hook output priority -100; tcp dport 80 redirect to :8080; }; }")
		var client, server net.Conn
		ns.Do(t, func() error {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(host, "8080"))
			if err != nil {
				return err
			}
			if client, err = new(net.Dialer).DialContext(t.Context(), "tcp", net.JoinHostPort(host, "80")); err == nil {
				server, err = l.Accept()
			}
			return errors.Join(err, l.Close())
		})
		has := func(want ...wake.Connection) error {
			var got []wake.Connection
			ns.Do(t, func() error { return conntrack.Each(func(c wake.Connection) { got = append(got, c) }) })
			if fmt.Sprint(got) != fmt.Sprint(want) {
				return fmt.Errorf("got %v, want %v", got, want)
			}
			return nil
		}
		open := wake.Connection{Client: netip.MustParseAddrPort(client.LocalAddr().String()), Server: netip.AddrPortFrom(netip.MustParseAddr(host), 80)}
		if err := errors.Join(has(open), client.Close(), server.Close()); err != nil {
			t.Error(err)
		}
		netnstest.Eventually(t, func() error { return has() })
	}
}
