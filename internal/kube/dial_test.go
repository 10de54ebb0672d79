// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// TestBatchedConn: only a read that follows a short one closely has to wait.
func TestBatchedConn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		conn := &batchedConn{Conn: client}
		buffer := make([]byte, 4)
		for _, step := range []struct {
			name, data  string
			quiet, want time.Duration
		}{
			{"the first event", "a", 0, 0},
			{"the next one", "b", 10 * time.Millisecond, batchTime - 10*time.Millisecond},
			{"after a quiet time", "full", time.Second, 0},
			{"the rest of a long list", "c", 0, 0},
		} {
			time.Sleep(step.quiet)
			go func() { _, _ = server.Write([]byte(step.data)) }()
			begun := time.Now()
			n, err := conn.Read(buffer)
			if took := time.Since(begun); err != nil || string(buffer[:n]) != step.data || took != step.want {
				t.Errorf(
					"%s: read %q, %v after %v; want %q after %v",
					step.name,
					buffer[:n],
					err,
					took,
					step.data,
					step.want,
				)
			}
		}
	})
}

// TestEndpointsHaveTheirOwnConnection: no other answer for a speaker waits for a batch.
func TestEndpointsHaveTheirOwnConnection(t *testing.T) {
	t.Parallel()
	type request struct{ resource, from string }
	requests := make(chan request, 100)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests <- request{path.Base(r.URL.Path), r.RemoteAddr}
		<-r.Context().Done()
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	kinds := speakerSelection()
	cfg := &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	mgr, _, err := NewManager(t.Context(), cfg, ManagerOptions{
		Options:        manager.Options{Cache: cache.Options{ByObject: kinds}},
		BatchEndpoints: true,
		Log:            slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- mgr.Start(ctx) }()
	from := map[string]string{}
	for range kinds {
		r := <-requests
		from[r.resource] = r.from
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if from["endpointslices"] == "" || from["endpointslices"] == from["services"] || from["services"] != from["nodes"] {
		t.Errorf("want one connection for endpointslices, and one for the rest: %v", from)
	}
}

// TestUnconnected: one connection does not hide the loss of the other one.
func TestUnconnected(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(nil)
	defer server.Close()
	for _, closeBatched := range []bool{false, true} {
		d := dialer{dialsPlain: true, dialsBatched: true}
		plain, err1 := d.dial(t.Context(), "tcp", server.Listener.Addr().String())
		batched, err2 := d.dialBatched(t.Context(), "tcp", server.Listener.Addr().String())
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		if _, batches := batched.(*batchedConn); !batches {
			t.Error("dialBatched returns a connection that is not read in batches")
		}
		before := d.unconnected()
		lost := map[bool]net.Conn{false: plain, true: batched}[closeBatched]
		if err := lost.Close(); err != nil || before || !d.unconnected() {
			t.Errorf("batched: %v; unconnected before Close: %v, afterwards: %v; %v",
				closeBatched, before, d.unconnected(), err)
		}
		_ = plain.Close()
		_ = batched.Close()
	}
}
