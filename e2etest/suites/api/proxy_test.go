// SPDX-License-Identifier: Apache-2.0

package api

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"k8s.io/client-go/rest"
)

// upstream is the API server behind a proxy.
type upstream struct {
	target *url.URL
	http   http.Transport
}

func newUpstream(t *testing.T, to *rest.Config) *upstream {
	t.Helper()
	target, err := url.Parse(to.Host)
	if err != nil {
		t.Fatal(err)
	}
	u := &upstream{target: target}
	u.http.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // self-signed certificate
	u.http.ForceAttemptHTTP2 = true
	t.Cleanup(u.http.CloseIdleConnections)
	return u
}

// proxy returns a handler that forwards each request to the API server.
func (u *upstream) proxy() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(u.target) },
		Transport:     &u.http,
		FlushInterval: -1, // watches
		ErrorLog:      slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
}

// serveProxy serves a handler until the test ends, and returns a copy of a client configuration that uses it.
func serveProxy(t *testing.T, to *rest.Config, handler http.Handler) *rest.Config {
	t.Helper()
	server := httptest.NewUnstartedServer(handler)
	server.EnableHTTP2 = true
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	config := rest.CopyConfig(to)
	config.Host = server.URL
	return config
}
