// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/util/cert"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

// series are as many metrics as a speaker has that announces 10,000 Services.
const series = 10_000

// serveTest serves a handler on loopback.
func serveTest(t *testing.T, secure *tls.Config, h http.Handler) (address string) {
	t.Helper()
	server, err := NewServer(t.Context(), "127.0.0.1:0", secure, h)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- server.Start(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return server.Listener.Addr().String()
}

// fetch is what the kubelet or Prometheus does, from an address of its own.
func fetch(t *testing.T, from, url string, within time.Duration) string {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	transport := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	answer, err := (&http.Client{Timeout: within, Transport: transport}).Get(url)
	if err != nil {
		t.Fatalf("no answer from %s: %v", url, err)
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: status %d, %v", url, answer.StatusCode, err)
	}
	return string(body)
}

// heapMB is the memory that is in use now.
func heapMB() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapInuse+m.StackInuse) >> 20
}

// TestConnectionFlood: clients open thousands of connections, and send nothing, or ask for the largest page and do not
// read it. Memory stays bounded, and others get their answers.
func TestConnectionFlood(t *testing.T) { //nolint:paralleltest // it measures memory
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED, the clients need the loopback addresses 127.0.0.2 and 127.0.0.66")
	}
	registry := prometheus.NewRegistry()
	announced := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "announced"}, []string{"service", "ip"})
	registry.MustRegister(announced)
	for i := range series {
		announced.WithLabelValues(fmt.Sprintf("a-namespace/service-%d", i), fmt.Sprint(i)).Set(1)
	}
	metrics := serveTest(t, nil, Pages(registry, &PlanPage{}))
	health := serveTest(t, nil, Health(nil, nil))

	const connections, most = 2000, 20 // MB
	before := heapMB()
	for name, request := range map[string]string{ //nolint:paralleltest // one after the other, as above
		"idle":   "",
		"slow":   "GET /metrics HTTP/1.1\r\nHost: x\r\nX-Slow: ",
		"unread": "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			attacker := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 66)}}
			for i := range connections {
				c, err := attacker.DialContext(t.Context(), "tcp", []string{metrics, health}[i%2])
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = c.Close() }()
				_ = c.(*net.TCPConn).SetReadBuffer(4096)
				_, _ = io.WriteString(c, request) // it may be closed already
			}
			// The answer does not wait until the connections of the attacker time out.
			if got := fetch(t, "127.0.0.2", "http://"+health+"/healthz", requestTimeout*2/3); got != "ok" {
				t.Errorf("/healthz says %q", got)
			}
			page := fetch(t, "127.0.0.2", "http://"+metrics+"/metrics", pageTimeout)
			if got := strings.Count(page, "\nannounced{"); got != series {
				t.Errorf("/metrics has %d series, want %d", got, series)
			}
			if more := heapMB() - before; more > most {
				t.Errorf("the attack takes %d MB, want at most %d", more, most)
			} else {
				t.Logf("the attack takes %d MB", more)
			}
		})
	}
}

// A request that waits for its turn holds memory, so it must end with its connection. net/http stops watching a
// connection on which there is more to read.
func TestEvictionEndsRequest(t *testing.T) {
	t.Parallel()
	certificate, err := Certificate("")
	if err != nil {
		t.Fatal(err)
	}
	for name, secure := range map[string]*tls.Config{"plain": nil, "secure": certificate} {
		requests := make(chan context.Context, maxConnections+1)
		address := serveTest(t, secure, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			requests <- r.Context()
			<-t.Context().Done()
		}))
		var waiting []context.Context
		for range maxConnections + 1 {
			c, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			_, _ = io.WriteString(c, "GET /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n")
			waiting = append(waiting, <-requests)
		}
		for i, ctx := range waiting {
			if ended, evicted := ctx.Err() != nil, i == 0; ended != evicted {
				t.Errorf("%s: request %d has ended: %t, want %t", name, i, ended, evicted)
			}
		}
	}
}

// TestLibraryServerHasNoLimit shows why NewServer exists: controller-runtime's own metrics server keeps every
// connection that an attacker opens. Its health server is built in the same way. If this test fails, use them.
func TestLibraryServerHasNoLimit(t *testing.T) {
	t.Parallel()
	server, err := metricsserver.NewServer(metricsserver.Options{BindAddress: "127.0.0.1:0"}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Start(t.Context()) }()
	bound := server.(interface{ GetBindAddr() string })
	for bound.GetBindAddr() == "" {
		runtime.Gosched()
	}
	var connections []net.Conn
	for range 10 * maxConnections {
		c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", bound.GetBindAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		connections = append(connections, c)
	}
	for _, c := range slices.Backward(connections) { // when the last one is served, all have been accepted
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatalf("the server has closed a connection: %v", err)
		}
	}
}

// TestClientsAreServedFairly checks that a client waits for only one of another client's queued requests.
func TestClientsAreServedFairly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		made := make(chan string)
		pages := oneAtATime(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { made <- r.RemoteAddr }))
		for _, from := range []string{"192.0.2.66:1", "192.0.2.66:2", "192.0.2.66:3", "192.0.2.2:1"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil)
			r.RemoteAddr = from
			go pages.ServeHTTP(httptest.NewRecorder(), r)
			synctest.Wait()
		}
		for i, want := range []string{"192.0.2.66:1", "192.0.2.2:1", "192.0.2.66:2", "192.0.2.66:3"} {
			if got := <-made; got != want {
				t.Errorf("page %d is for %s, want %s", i+1, got, want)
			}
		}
	})
}

// TestCertificate: the server signs a certificate itself, or takes the one that is in a directory now.
func TestCertificate(t *testing.T) {
	t.Parallel()
	if _, err := Certificate(t.TempDir()); err == nil {
		t.Error("a directory without a certificate: no error")
	}
	dir := t.TempDir()
	replace := func() *x509.Certificate {
		crt, key, err := cert.GenerateSelfSignedCertKey("metrics", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(os.WriteFile(filepath.Join(dir, "tls.crt"), crt, 0o600),
			os.WriteFile(filepath.Join(dir, "tls.key"), key, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tls.X509KeyPair(crt, key)
		if err != nil {
			t.Fatal(err)
		}
		return pair.Leaf
	}
	replace()
	for name, secure := range map[string]string{"own": "", "given": dir} {
		config, err := Certificate(secure)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		address := serveTest(t, config, Health(nil, nil))
		want := replace()
		conn, err := tls.Dial("tcp", address,
			&tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		defer func() { _ = conn.Close() }()
		state := conn.ConnectionState()
		if got := state.PeerCertificates[0]; got.Equal(want) != (secure == dir) {
			t.Errorf("%s: the server shows the certificate of %s", name, got.Subject)
		}
		if state.NegotiatedProtocol == "h2" {
			t.Errorf("%s: the server speaks HTTP/2", name)
		}
	}
}
