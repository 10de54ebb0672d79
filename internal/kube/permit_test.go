// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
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
	down        atomic.Bool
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
	case s.down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case user == "Bearer guessed":
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path != "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" ||
		json.NewDecoder(r.Body).Decode(&may) != nil:
		w.WriteHeader(http.StatusBadRequest)
	default:
		what := may.Spec.NonResourceAttributes
		may.Status.Allowed = user == "Bearer prometheus" &&
			*what == authorizationv1.NonResourceAttributes{Path: "/metrics", Verb: "get"}
		_ = json.NewEncoder(w).Encode(&may)
	}
}

// TestPermitted checks that only users whom the API server permits to get a path see it. The component asks once a
// minute for each.
func TestPermitted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &reviews{connections: make(chan net.Conn)}
		api := &http.Server{Handler: server}
		api.SetKeepAlivesEnabled(false)
		go func() { _ = api.Serve(server) }()
		defer close(server.connections)
		// The component's own credentials must not count.
		own := &rest.Config{Host: "http://x", Dial: server.dial, QPS: -1, BearerToken: "prometheus"}
		own.ContentType = runtime.ContentTypeJSON
		h := requirePermission(own,
			http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "secret") }),
		)
		check := func(why, path, authorization string, status int, questions int32) {
			t.Helper()
			server.asked.Store(0)
			w := httptest.NewRecorder()
			r := httptest.NewRequest("GET", path, nil)
			r.Header.Set("Authorization", authorization)
			h.ServeHTTP(w, r)
			if w.Code != status || (w.Body.String() == "secret") != (status == 200) {
				t.Errorf("%s: status %d, body %q; want status %d", why, w.Code, w.Body, status)
			}
			if got := server.asked.Load(); got != questions {
				t.Errorf("%s: %d questions to the API server, want %d", why, got, questions)
			}
		}
		check("no token", "/metrics", "", 401, 0)
		check("an empty token", "/metrics", "Bearer ", 401, 0)
		check("a password", "/metrics", "Basic eDp4", 401, 0)
		check("a wrong token", "/metrics", "Bearer guessed", 401, 1)
		check("somebody else", "/metrics", "Bearer other", 403, 1)
		check("Prometheus", "/metrics", "Bearer prometheus", 200, 1)
		check("Prometheus again", "/metrics", "Bearer prometheus", 200, 0)
		check("another path", "/debug/plan", "Bearer prometheus", 403, 1)
		server.down.Store(true)
		check("Prometheus while the API server is down", "/metrics", "Bearer prometheus", 200, 0)
		check("a new client while the API server is down", "/metrics", "Bearer new", 503, 1)
		server.down.Store(false)
		time.Sleep(permitTime + time.Second)
		check("Prometheus after a while", "/metrics", "Bearer prometheus", 200, 1)
	})
}
