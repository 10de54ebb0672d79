// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// start serves a cluster with a Service that has that name, and returns the address of the server.
func start(t *testing.T, name string) (*Server, string) {
	t.Helper()
	s := New()
	show(t, s, name)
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

func show(t *testing.T, s *Server, name string) {
	t.Helper()
	svc := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.96.0.1"},
	}
	state := &cluster.State{}
	state.Services = []*corev1.Service{svc}
	if err := s.Show(ctl.NewView(state), ""); err != nil {
		t.Fatal(err)
	}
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
	s, at := start(t, "web")
	for _, tc := range []struct {
		name, method, path, host string
		want                     int
		body                     string
	}{
		{"the page", "GET", s.Path(), "", 200, "page.js"},
		{"through a tunnel with another port", "GET", s.Path(), "localhost:9999", 200, "page.js"},
		{"the script", "GET", s.Path() + "page.js", "", 200, "EventSource"},
		{
			"what heraldctl explain service says", "GET", s.Path() + "explain?service=shop/web", "", 200,
			"Service shop/web has no address: NoPools.",
		},
		{"a Service that is not there", "GET", s.Path() + "explain?service=<b>", "", 200, "there is no Service"},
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

// A browser gets the update, and the next one as soon as it differs.
func TestUpdates(t *testing.T) {
	t.Parallel()
	s, at := start(t, "web")
	res := request(t, "GET", at+s.Path()+"updates", "") //nolint:bodyclose // request closes it
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, 1<<20)
	next := func() string {
		for lines.Scan() {
			var p overview
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				if err := json.Unmarshal([]byte(data), &p); err != nil || len(p.Status.Problems) == 0 {
					t.Fatalf("%s: %v", data, err)
				}
				return p.Status.Problems[len(p.Status.Problems)-1].About
			}
		}
		t.Fatal("the stream has ended: ", lines.Err())
		return ""
	}
	if got := next(); got != "Service shop/web" {
		t.Errorf("the first update has a problem with %s", got)
	}
	show(t, s, "web") // nothing new
	show(t, s, "</script>")
	if got := next(); got != "Service shop/</script>" {
		t.Errorf("the second update has a problem with %s", got)
	}
}
