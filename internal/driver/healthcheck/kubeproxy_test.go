// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func runKubeProxy(t *testing.T, url string) *KubeProxy {
	p := NewKubeProxy(url)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(func() { stop(); running.Wait() })
	return p
}

func TestKubeProxy(t *testing.T) {
	t.Parallel()
	var status atomic.Int32 // 0: it hangs
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status.Load() == 0 {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(int(status.Load()))
	}))
	p := runKubeProxy(t, server.URL)
	for i, next := range []int32{0, http.StatusOK, http.StatusServiceUnavailable, http.StatusOK, -1} {
		status.Store(next)
		if next < 0 {
			server.Close()
		}
		p.Check()
		select {
		case unhealthy := <-p.Unhealthy():
			if unhealthy != (next != http.StatusOK) {
				t.Fatalf("step %d: unhealthy is %v", i, unhealthy)
			}
		case <-time.After(time.Minute):
			t.Fatalf("step %d: no change", i)
		}
	}
}

func TestNoKubeProxy(t *testing.T) {
	t.Parallel()
	p := runKubeProxy(t, "http://127.0.0.1:1/healthz")
	for range 3 { // each is taken after a request
		p.check <- struct{}{}
	}
	if len(p.Unhealthy()) > 0 {
		t.Error("a node without kube-proxy is unhealthy")
	}
}

// A request that fails before it has a connection, as on a busy node, does not prove that the cluster has kube-proxy.
func TestNoConnection(t *testing.T) {
	t.Parallel()
	p := runKubeProxy(t, "http://127.0.0.1:99999/healthz")
	for range 3 {
		p.check <- struct{}{}
	}
	if len(p.Unhealthy()) > 0 {
		t.Error("a node without kube-proxy is unhealthy")
	}
}
