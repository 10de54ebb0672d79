// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
)

// faultProxy is a proxy that injects faults into writes to the API server. It drops responses, drops or delays
// requests, and returns server errors.
type faultProxy struct {
	*upstream
	delayed sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	counts map[string]int
}

// startFaultProxy starts a proxy in front of an API server, and returns a client configuration that uses it.
func startFaultProxy(t *testing.T, to *rest.Config, seed uint64) (*rest.Config, *faultProxy) {
	t.Helper()
	n := &faultProxy{rng: rand.New(rand.NewPCG(seed, 1)), counts: map[string]int{}}
	n.upstream = newUpstream(t, to)
	t.Cleanup(n.delayed.Wait)
	return serveProxy(t, to, n.handler(n.proxy())), n
}

func (n *faultProxy) randomPercent() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.IntN(100)
}

func (n *faultProxy) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[what]++
}

func (n *faultProxy) handler(proxy http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		targeted := strings.HasSuffix(r.URL.Path, "/status") || strings.Contains(r.URL.Path, "/configmaps")
		if (r.Method != http.MethodPatch && r.Method != http.MethodPut) || !targeted {
			proxy.ServeHTTP(w, r)
			return
		}
		switch x := n.randomPercent(); {
		case x < 4:
			n.count("responses lost")
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case x < 7:
			n.count("requests delayed")
			n.forwardAfter(r, time.Duration(n.randomPercent()*40)*time.Millisecond)
			panic(http.ErrAbortHandler)
		case x < 9:
			n.count("requests lost")
			panic(http.ErrAbortHandler)
		case x < 11:
			n.count("errors")
			http.Error(w, "etcdserver: request timed out", http.StatusInternalServerError)
		default:
			proxy.ServeHTTP(w, r)
		}
	}
}

// forwardAfter sends a request to the API server after a delay, and discards the response.
func (n *faultProxy) forwardAfter(r *http.Request, delay time.Duration) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	clone := r.Clone(context.WithoutCancel(r.Context()))
	clone.URL.Scheme = n.target.Scheme
	clone.URL.Host = n.target.Host
	clone.RequestURI = ""
	clone.Body = io.NopCloser(bytes.NewReader(body))
	n.delayed.Go(func() {
		time.Sleep(delay)
		if resp, err := n.http.RoundTrip(clone); err == nil {
			_ = resp.Body.Close()
		}
	})
}
