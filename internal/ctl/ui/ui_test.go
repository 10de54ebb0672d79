// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// start serves a small cluster, and returns the address of the server.
func start(t *testing.T) (*Server, string) {
	t.Helper()
	s := New()
	show(t, s, l2Cluster(3, 1))
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s, "http://" + l.Addr().String()
}

func show(t *testing.T, s *Server, c *testCluster) {
	t.Helper()
	if err := s.Show(c.view(t), time.Now()); err != nil {
		t.Fatal(err)
	}
}

// poll returns the answer to a poll of the page, and its size.
func poll(t *testing.T, s *Server, query string) (u update, size int) {
	t.Helper()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost:1"+s.Path()+"updates?"+query, http.NoBody))
	if err := json.Unmarshal(w.Body.Bytes(), &u); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return u, w.Body.Len()
}

func request(t *testing.T, method, url, host string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if host != "" {
		r.Host = host
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res
}

// Only a client with the token gets anything, and only with a loopback Host header.
func TestAccessControl(t *testing.T) {
	t.Parallel()
	s, at := start(t)
	for _, tc := range []struct {
		name, method, path, host string
		want                     int
		body                     string
	}{
		{"the page", "GET", s.Path(), "", 200, "main.js"},
		{"through a tunnel with another port", "GET", s.Path(), "localhost:9999", 200, "main.js"},
		{"a script", "GET", s.Path() + "poller.js", "", 200, "class Poller"},
		{"the data", "GET", s.Path() + "updates", "", 200, "shop/web1"},
		{"no last slash", "GET", strings.TrimSuffix(s.Path(), "/"), "", 200, "main.js"},
		{"no token", "GET", "/", "", 403, "Open the URL"},
		{"no token for the data", "GET", "/updates", "", 403, "Open the URL"},
		{"part of the token", "GET", s.Path()[:9] + "/", "", 403, "Open the URL"},
		{"a name that leads here (DNS rebinding)", "GET", s.Path(), "evil.example.com:80", 403, "Open the URL"},
		{"no port", "GET", s.Path(), "evil.example.com", 403, "Open the URL"},
		{"a change", "POST", s.Path(), "", 405, "read-only"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			res := request(t, tc.method, at+tc.path, tc.host) //nolint:bodyclose // request closes it
			body, err := io.ReadAll(res.Body)
			if err != nil || res.StatusCode != tc.want || !strings.Contains(string(body), tc.body) {
				t.Errorf("%s, %v:\n%s\nwant %d and %q", res.Status, err, body, tc.want, tc.body)
			}
			if policy := res.Header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
				t.Errorf("Content-Security-Policy %q", policy)
			}
		})
	}
}

// Without the redirect, the browser would look for the scripts outside the token's directory.
func TestRedirectAddsSlash(t *testing.T) {
	t.Parallel()
	s, at := start(t)
	res := request(t, "GET", at+strings.TrimSuffix(s.Path(), "/"), "") //nolint:bodyclose // request closes it
	if got := res.Request.URL.Path; got != s.Path() {
		t.Errorf("the page is at %s, want %s", got, s.Path())
	}
}

// A page gets its screen only if it does not have the current one.
func TestUpdates(t *testing.T) {
	t.Parallel()
	s := New()
	show(t, s, l2Cluster(3, 1))
	first, _ := poll(t, s, "")
	if err := s.Show(s.overview.view, time.Now()); err != nil {
		t.Fatal(err)
	}
	if again, _ := poll(t, s, "have="+first.Version); again.Screen != nil {
		t.Error("an unchanged screen is sent again")
	}
	show(t, s, l2Cluster(3, 2))
	if next, _ := poll(t, s, "have="+first.Version); next.Screen == nil || next.Screen.Services.Total != 2 {
		t.Errorf("the new Service is not sent: %+v", next.Screen)
	}
}

func TestUpdateSizeIsBounded(t *testing.T) {
	t.Parallel()
	size := func(nodes, services int) int {
		c := bgpCluster(nodes, services)
		for i := range services {
			c.service(fmt.Sprint("pending", i), "", "")
		}
		s := New()
		show(t, s, c)
		_, size := poll(t, s, "service=shop/web1")
		return size
	}
	if small, large := size(20, 30), size(200, 300); large > small*11/10 {
		t.Errorf("an update grows from %d to %d bytes in a cluster of ten times the size", small, large)
	}
}

func TestFreshness(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := New()
		check := func(when string, want freshness) {
			t.Helper()
			u, _ := poll(t, s, "")
			if diff := cmp.Diff(want, u.Freshness); diff != "" {
				t.Errorf("%s (-want +got):\n%s", when, diff)
			}
		}
		c := l2Cluster(3, 1)
		show(t, s, c)
		read := time.Now()
		time.Sleep(maxAge)
		check("after a read", freshness{State: "live", Time: read})
		time.Sleep(time.Second)
		check("without further reads", freshness{"stale", read, "heraldctl is still reading the cluster."})

		show(t, s, c)
		read = time.Now()
		refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		for err, want := range map[error]string{
			&url.Error{Op: "Get", Err: refused}:                  "The API server is unreachable: " + syscall.ECONNREFUSED.Error() + ".",
			&url.Error{Op: "Get", Err: context.DeadlineExceeded}: "The API server is not responding.",
			errors.New("read nodes: forbidden"):                  "heraldctl cannot update the page: read nodes: forbidden.",
		} {
			s.ShowError(err)
			check("after an error", freshness{"stale", read, want})
		}
		show(t, s, c)
		check("after the recovery", freshness{State: "live", Time: read})

		if err := s.ShowDump(c.view(t)); err != nil {
			t.Fatal(err)
		}
		check("for a dump", freshness{State: "dump", Time: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)})
	})
}
