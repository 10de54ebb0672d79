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
		has := func(forget bool, open, ended []wake.Connection) error {
			var got [2][]wake.Connection
			ns.Do(t, func() error {
				return conntrack.Each(func(c wake.Connection) { got[0] = append(got[0], c) }, func(c wake.Connection) bool {
					got[1] = append(got[1], c)
					return forget
				})
			})
			if fmt.Sprint(got[0], got[1]) != fmt.Sprint(open, ended) {
				return fmt.Errorf("open and ended are %v, want %v and %v", got, open, ended)
			}
			return nil
		}
		one := []wake.Connection{{Client: netip.MustParseAddrPort(client.LocalAddr().String()), Server: netip.AddrPortFrom(netip.MustParseAddr(host), 80)}}
		if err := errors.Join(has(true, one, nil), client.Close(), server.Close()); err != nil {
			t.Error(err)
		}
		netnstest.Eventually(t, func() error { return has(false, nil, one) })
		if err := errors.Join(has(true, nil, one), has(false, nil, nil)); err != nil {
			t.Error(err)
		}
	}
}
