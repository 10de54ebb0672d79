// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
)

// at returns a daemon with the port of an address.
func at(addr net.Addr, daemon Daemon) Daemon {
	daemon.Port = netip.MustParseAddrPort(addr.String()).Port()
	return daemon
}

// withTLS returns a daemon at an HTTPS server. The check must not reach its handler, which may demand credentials.
func withTLS(t *testing.T, daemon Daemon) Daemon {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the handler has got %s %s", r.Method, r.RequestURI)
	}))
	t.Cleanup(server.Close)
	return at(server.Listener.Addr(), daemon)
}

// kubeProxyWith returns a kube-proxy whose /healthz has a status.
func kubeProxyWith(t *testing.T, status int) Daemon {
	t.Helper()
	server := pages{"/healthz": respond(status, "")}.serve(t)
	return at(server.Listener.Addr(), NodeDaemons()[0])
}

// slow returns a healthy kube-proxy that responds only after the next daemon has been asked, as on a busy node.
func slow(t *testing.T) Daemon {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.Sleep(2 * nextDaemonDelay)
	}))
	t.Cleanup(server.Close)
	return at(server.Listener.Addr(), NodeDaemons()[0])
}

// hung returns a daemon at whose port only the kernel accepts connections.
func hung(t *testing.T, daemon Daemon) Daemon {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return at(listener.Addr(), daemon)
}

func TestUserSpace(t *testing.T) {
	t.Parallel()
	loopback := netip.MustParseAddr("127.0.0.1")
	kubeProxy := NodeDaemons()[0]
	kubelet := NodeDaemons()[1]
	ended := kubeProxy
	ended.Port = 1
	for name, c := range map[string]struct {
		addr    netip.Addr
		daemons []Daemon
		want    liveness.UserSpaceResult
	}{
		"kube-proxy is healthy":   {loopback, []Daemon{kubeProxyWith(t, 200), ended}, liveness.UserSpaceServes},
		"kube-proxy is unhealthy": {loopback, []Daemon{kubeProxyWith(t, 503)}, liveness.UserSpaceResponds},
		"kube-proxy has ended":    {loopback, []Daemon{ended, withTLS(t, kubelet)}, liveness.UserSpaceResponds},
		"kube-proxy is slow":      {loopback, []Daemon{slow(t), withTLS(t, kubelet)}, liveness.UserSpaceServes},
		"kube-proxy hangs":        {loopback, []Daemon{hung(t, kubeProxy), withTLS(t, kubelet)}, liveness.UserSpaceResponds},
		"all hang":                {loopback, []Daemon{hung(t, kubeProxy), hung(t, kubelet)}, liveness.UserSpaceSilent},
		"all have ended":          {loopback, []Daemon{ended}, liveness.UserSpaceRefused},
		"no route":                {netip.MustParseAddr("ff02::1"), []Daemon{ended}, liveness.UserSpaceUnreachable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := NewUserSpace(c.daemons)
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { _ = u.Run(ctx) })
			defer running.Wait()
			defer stop()
			u.Check("node1", c.addr)
			select {
			case got := <-u.Results():
				if want := (UserSpaceResult{Node: "node1", Result: c.want}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
			case <-time.After(time.Minute):
				t.Fatal("no result")
			}
		})
	}
}
