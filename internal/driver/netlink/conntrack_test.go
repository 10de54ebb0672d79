// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestVisitConnections(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"127.0.0.1", "::1"} {
		ns := netns.New(t)
		ns.NFT(
			t,
			"table inet nat { chain out { type nat hook output priority -100; tcp dport 80 redirect to :8080; }; }",
		)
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
		has := func(forget bool, open, ended []model.Connection) error {
			var got [2][]model.Connection
			ns.Do(t, func() error {
				return netlink.VisitConnections(
					func(c model.Connection) { got[0] = append(got[0], c) },
					func(c model.Connection) bool {
						got[1] = append(got[1], c)
						return forget
					},
				)
			})
			if fmt.Sprint(got[0], got[1]) != fmt.Sprint(open, ended) {
				return fmt.Errorf("open and ended are %v, want %v and %v", got, open, ended)
			}
			return nil
		}
		one := []model.Connection{
			{
				Client: netip.MustParseAddrPort(client.LocalAddr().String()),
				Server: netip.AddrPortFrom(netip.MustParseAddr(host), 80),
			},
		}
		if err := errors.Join(has(true, one, nil), client.Close(), server.Close()); err != nil {
			t.Error(err)
		}
		netns.Eventually(t, func() error { return has(false, nil, one) })
		if err := errors.Join(has(true, nil, one), has(false, nil, nil)); err != nil {
			t.Error(err)
		}
	}
}

func TestDeleteFlows(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	ns.NFT(
		t,
		"table ip nat { chain out { type nat hook postrouting priority 100; "+
			"udp dport 5060 counter snat to 127.0.0.9; }; }",
	)
	ns.Do(t, func() error {
		server, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:5060")
		if err != nil {
			return err
		}
		defer func() { _ = server.Close() }()
		for _, ended := range []string{"127.0.0.8", "127.0.0.9", "127.0.0.8"} {
			local := netip.MustParseAddr("127.0.0.1")
			stale := ruleset.Flow{Source: local, Destination: local, TranslatedSource: netip.MustParseAddr(ended)}
			_, failed := netlink.DeleteFlows(func(f ruleset.Flow) bool { return f == stale })
			err = errors.Join(err, failed)
			for range 2 {
				_, failed := server.WriteTo([]byte{0}, server.LocalAddr())
				err = errors.Join(err, failed)
			}
		}
		return err
	})
	// only the first packet of a flow comes there
	if rules := ns.NFT(t, "list table ip nat"); !strings.Contains(rules, "packets 2 ") {
		t.Errorf("want two flows:\n%s", rules)
	}
}
