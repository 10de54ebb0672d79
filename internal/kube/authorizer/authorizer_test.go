// SPDX-License-Identifier: Apache-2.0

package authorizer

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
)

// reviews is an API server in memory, which answers questions about permissions.
type reviews struct {
	connections chan net.Conn
	asked       atomic.Int32
	// down makes it return errors, and hung makes it return nothing. revoked takes the permission from Prometheus.
	down, hung, revoked atomic.Bool
}

// Accept implements net.Listener, as Close and Addr do.
func (s *reviews) Accept() (net.Conn, error) {
	if c, ok := <-s.connections; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (s *reviews) Close() error { return nil }

func (s *reviews) Addr() net.Addr { return &net.UnixAddr{} }

func (s *reviews) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	s.connections <- server
	return client, nil
}

// ServeHTTP implements http.Handler.
func (s *reviews) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.asked.Add(1)
	w.Header().Set("Content-Type", "application/json")
	var may authorizationv1.SelfSubjectAccessReview
	switch user := r.Header.Get("Authorization"); {
	case s.hung.Load():
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	case s.down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case strings.HasPrefix(user, "Bearer guessed"):
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path != "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" ||
		json.NewDecoder(r.Body).Decode(&may) != nil:
		w.WriteHeader(http.StatusBadRequest)
	default:
		what := may.Spec.NonResourceAttributes
		isReader := strings.HasPrefix(user, "Bearer prometheus") && !s.revoked.Load()
		getsMetrics := *what == authorizationv1.NonResourceAttributes{Path: "/metrics", Verb: "get"}
		may.Status.Allowed = (isReader && getsMetrics) || what.Path == "/healthz"
		_ = json.NewEncoder(w).Encode(&may)
	}
}

// protectedPage is a page behind an authorizer, with its API server.
type protectedPage struct {
	t       *testing.T
	api     *reviews
	handler http.Handler
}

func newProtectedPage(t *testing.T) protectedPage {
	t.Helper()
	server := &reviews{connections: make(chan net.Conn)}
	api := &http.Server{Handler: server}
	api.SetKeepAlivesEnabled(false)
	go func() { _ = api.Serve(server) }()
	t.Cleanup(func() { close(server.connections) })
	// The component's own credentials must not count.
	own := &rest.Config{Host: "http://x", Dial: server.dial, QPS: -1, BearerToken: "prometheus"}
	own.ContentType = runtime.ContentTypeJSON
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "secret") })
	handler, err := New(own, page)
	if err != nil {
		t.Fatal(err)
	}
	return protectedPage{t: t, api: server, handler: handler}
}

func (p protectedPage) get(client, path, authorization string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest("GET", path, nil)
	r.RemoteAddr = client
	r.Header.Set("Authorization", authorization)
	p.handler.ServeHTTP(w, r)
	return w
}

// check sends a request from another host, and expects a status and a number of requests to the API server.
func (p protectedPage) check(why, path, authorization string, status int, reviews int32) {
	p.t.Helper()
	p.api.asked.Store(0)
	w := p.get("192.0.2.1:1", path, authorization)
	if w.Code != status || (w.Body.String() == "secret") != (status == 200) {
		p.t.Errorf("%s: status %d, body %q; want status %d", why, w.Code, w.Body, status)
	}
	if got := p.api.asked.Load(); got != reviews {
		p.t.Errorf("%s: %d requests to the API server, want %d", why, got, reviews)
	}
}

// TestPermitted checks that only users whom the API server permits to get a path see it. The component asks once a
// minute for each.
func TestPermitted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProtectedPage(t)
		p.check("no token", "/metrics", "", 401, 0)
		p.check("an empty token", "/metrics", "Bearer ", 401, 0)
		p.check("a password", "/metrics", "Basic eDp4", 401, 0)
		p.check("a wrong token", "/metrics", "Bearer guessed", 401, 1)
		p.check("somebody else", "/metrics", "Bearer other", 403, 1)
		p.check("Prometheus", "/metrics", "Bearer prometheus", 200, 1)
		p.check("Prometheus again", "/metrics", "Bearer prometheus", 200, 0)
		p.check("in lower case", "/metrics", "bearer prometheus", 200, 0)
		p.check("a path that everybody may get", "/healthz", "Bearer other", 403, 1)
		time.Sleep(permitTime + time.Second)
		p.check("Prometheus after a while", "/metrics", "Bearer prometheus", 200, 1)
		if w := p.get("[::1]:1", "/metrics", ""); w.Code != 200 {
			t.Errorf("localhost without a token: status %d, want 200", w.Code)
		}
	})
}

func TestAcceptedTokenOutlastsAPIServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProtectedPage(t)
		p.check("before the outage", "/metrics", "Bearer prometheus", 200, 1)
		p.api.down.Store(true)
		for range 5 {
			time.Sleep(permitMemory / 2)
			p.check("during the outage", "/metrics", "Bearer prometheus", 200, 1)
			p.check("the next scrape", "/metrics", "Bearer prometheus", 200, 0)
			p.check("a new client", "/metrics", "Bearer new", 503, 1)
		}

		p.api.down.Store(false)
		p.api.revoked.Store(true)
		time.Sleep(permitTime + time.Second)
		p.check("revoked after the outage", "/metrics", "Bearer prometheus", 403, 1)
		p.api.down.Store(true)
		p.check("revoked, in the next outage", "/metrics", "Bearer prometheus", 503, 1)
	})
}

// A scrape must neither time out with the API server, nor queue behind an unknown token.
func TestAcceptedTokenIsServedWhileAPIServerHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProtectedPage(t)
		p.check("before the outage", "/metrics", "Bearer prometheus", 200, 1)
		time.Sleep(permitTime + time.Second)
		p.api.hung.Store(true)
		newClient := make(chan int)
		go func() { newClient <- p.get("192.0.2.2:1", "/metrics", "Bearer new").Code }()
		synctest.Wait()

		start := time.Now()
		p.check("during the outage", "/metrics", "Bearer prometheus", 200, 1)
		if waited := time.Since(start); waited > renewTimeout {
			t.Errorf("the scrape took %s, want at most %s", waited, renewTimeout)
		}
		if code := <-newClient; code != 503 {
			t.Errorf("a new client: status %d, want 503", code)
		}
	})
}

// flood sends wrong tokens on 15 connections until the test ends. Each client hangs up after its patience has run out.
func (p protectedPage) flood(patience time.Duration) {
	var clients sync.WaitGroup
	p.t.Cleanup(clients.Wait)
	for client := range 15 {
		clients.Go(func() {
			for i := 0; p.t.Context().Err() == nil; i++ {
				ctx, cancel := context.WithCancel(p.t.Context())
				hangUp := time.AfterFunc(patience, cancel)
				r := httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil)
				r.Header.Set("Authorization", fmt.Sprintf("Bearer guessed-%d-%d", client, i))
				p.handler.ServeHTTP(httptest.NewRecorder(), r)
				hangUp.Stop()
				cancel()
				time.Sleep(10 * time.Millisecond) // the round trip
			}
		})
	}
}

func TestFlood(t *testing.T) {
	t.Parallel()
	for _, patience := range []time.Duration{time.Minute, 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			p := newProtectedPage(t)
			p.check("before the flood", "/metrics", "Bearer prometheus", 200, 1)
			p.flood(patience)
			for second := range 70 { // includes a renewal
				p.api.asked.Store(0)
				start := time.Now()
				if code := p.get("192.0.2.2:1", "/metrics", "Bearer prometheus").Code; code != 200 || time.Since(start) > 0 {
					t.Fatalf("second %d: the accepted token gets status %d after %s", second, code, time.Since(start))
				}
				time.Sleep(time.Second)
				if reviews := p.api.asked.Load(); reviews > 5 {
					t.Fatalf("second %d: %d reviews, want at most 5", second, reviews)
				}
			}
			start := time.Now()
			code := p.get("192.0.2.3:1", "/metrics", "Bearer prometheus-new").Code
			if waited := time.Since(start); code != 200 || waited > 5*time.Second {
				t.Errorf("a new Prometheus gets status %d after %s", code, waited)
			}
		})
	}
}

func TestConcurrentScrapesRenewOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProtectedPage(t)
		p.check("the first scrape", "/metrics", "Bearer prometheus", 200, 1)
		time.Sleep(permitTime + time.Second)
		p.api.hung.Store(true)
		renewed := make(chan int)
		go func() { renewed <- p.get("192.0.2.2:1", "/metrics", "Bearer prometheus").Code }()
		synctest.Wait()
		p.check("during the renewal", "/metrics", "Bearer prometheus", 200, 0)
		<-renewed
	})
}

// Each connection takes memory, also for a while after it is closed.
func TestReviewsShareOneConnection(t *testing.T) {
	t.Parallel()
	var connections atomic.Int32
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 { // as in the API server's UnauthenticatedHTTP2DOSMitigation
			w.Header().Set("Connection", "close")
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))
	api.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	api.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		connections.Add(1)
		return ctx
	}
	api.StartTLS()
	defer api.Close()
	handler, err := New(&rest.Config{Host: api.URL, Insecure: true}, http.NotFoundHandler())
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if code := (protectedPage{handler: handler}).get("192.0.2.1:1", "/metrics", "Bearer guessed").Code; code != 401 {
			t.Fatalf("status %d, want 401", code)
		}
	}
	if got := connections.Load(); got != 1 {
		t.Errorf("%d connections to the API server, want 1", got)
	}
}
