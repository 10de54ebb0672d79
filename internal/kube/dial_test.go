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

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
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
	kinds := SpeakerKinds("node1", labels.Everything())
	c, err := New(Options{
		Config:    &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}},
		Namespace: "herald",
		Kinds:     kinds,
		UserAgent: "test",
		Changed:   func(Kind) {},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- c.RunCaches(ctx) }()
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
	var d dialer
	plain, err1 := d.dial(t.Context(), "tcp", server.Listener.Addr().String())
	batched, err2 := d.dialBatched(t.Context(), "tcp", server.Listener.Addr().String())
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	for i, conn := range []net.Conn{plain, batched} {
		k := Kind{busy: i == 1}
		if _, batches := conn.(*batchedConn); batches != k.busy {
			t.Errorf("busy: %v; the connection is read in batches: %v", k.busy, batches)
		}
		before := d.unconnected(k)
		if err := conn.Close(); err != nil || before || !d.unconnected(k) {
			t.Errorf(
				"busy: %v; unconnected before Close: %v, afterwards: %v; %v",
				k.busy,
				before,
				d.unconnected(k),
				err,
			)
		}
	}
}
