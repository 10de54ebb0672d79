// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPodPortsReportsClosedPort(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := netip.MustParseAddrPort(l.Addr().String())
	p := NewPodPorts()
	go func() { _ = p.Run(t.Context()) }()
	p.Set([]netip.AddrPort{port})
	for range 2 {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
	select {
	case <-p.Failed():
		t.Fatal("an open port has failed")
	default:
	}
	_ = l.Close()
	if got := <-p.Failed(); got != port {
		t.Errorf("%v has failed, want %v", got, port)
	}
}

func TestPodPortsRate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ ports, perSecond int }{{0, 0}, {1, 5}, {4, 20}, {1000, 100}} {
		synctest.Test(t, func(t *testing.T) {
			var probes atomic.Int32
			p := NewPodPorts()
			p.accepts = func(context.Context, netip.AddrPort) bool {
				probes.Add(1)
				return true
			}
			go func() { _ = p.Run(t.Context()) }()
			p.Set(make([]netip.AddrPort, tt.ports))
			time.Sleep(time.Second - time.Millisecond)
			if got := int(probes.Load()); got != tt.perSecond {
				t.Errorf("%d ports: %d probes in a second, want %d", tt.ports, got, tt.perSecond)
			}
			p.Set(nil)
			time.Sleep(time.Minute)
			if got := int(probes.Load()); got > max(tt.perSecond, tt.ports) {
				t.Errorf("%d ports: %d probes, so they went on after the round", tt.ports, got)
			}
		})
	}
}
