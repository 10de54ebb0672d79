// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// troubledServer is an API server behind in-memory connections. The reflector has seen version 7.
type troubledServer struct {
	version string
	// unreachable is how long a connection takes, and refusing whether it then fails.
	unreachable time.Duration
	refusing    bool
	// queued is how long each request waits for its turn.
	queued time.Duration
	// rejectedWatches and rejectedLists are how many requests get a 429.
	rejectedWatches, rejectedLists int32

	watches, lists atomic.Int32
	conns          chan net.Conn
}

func (s *troubledServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(s.queued)
	isWatch := r.FormValue("watch") == "true"
	if (isWatch && s.watches.Add(1) <= s.rejectedWatches) || (!isWatch && s.lists.Add(1) <= s.rejectedLists) {
		w.Header().Set("Retry-After", "1") // as priority and fairness responds
		http.Error(w, "Too many requests, please try again later.", http.StatusTooManyRequests)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if !isWatch {
		fmt.Fprintf(w, `{"kind":"ServiceList","apiVersion":"v1","metadata":{"resourceVersion":%q}}`, s.version)
	} else if r.FormValue("resourceVersion") != "7" {
		w.WriteHeader(http.StatusGone)
	}
}

func (s *troubledServer) dial() (net.Conn, error) {
	time.Sleep(s.unreachable)
	if s.refusing {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	s.conns <- server
	return client, nil
}

func (s *troubledServer) Accept() (net.Conn, error) {
	if conn, open := <-s.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (s *troubledServer) Close() error {
	close(s.conns)
	return nil
}

func (s *troubledServer) Addr() net.Addr { return &net.TCPAddr{} }

// start starts the server, and returns client-go's ListWatch for it. onDial is called for each connection attempt.
func (s *troubledServer) start(t *testing.T, onDial func()) *cache.ListWatch {
	t.Helper()
	s.conns = make(chan net.Conn)
	server := &http.Server{Handler: s}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(s) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		onDial()
		return s.dial()
	}}
	client, err := corev1client.NewForConfig(&rest.Config{Host: "http://api.invalid", Transport: transport})
	if err != nil {
		t.Fatal(err)
	}
	return cache.NewListWatchFromClient(client.RESTClient(), "services", "", fields.Everything())
}

// TestResume checks that only an outage makes a reflector list again. TestRestoredEtcd shows why it must.
func TestResume(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		server *troubledServer
		want   error
	}{
		{"another API server answers", &troubledServer{}, nil},
		{"the switch is back after seconds", &troubledServer{version: "7", unreachable: 5 * time.Second}, nil},
		{"etcd is restored within seconds", &troubledServer{version: "6", unreachable: 5 * time.Second}, errOutage},
		{"the connection is made much later", &troubledServer{version: "8", unreachable: maxShortInterruption}, errOutage},
		{"the connection is refused", &troubledServer{refusing: true}, errOutage},
		{"one request is rejected", &troubledServer{version: "8", rejectedWatches: 1}, nil},
		{"the last retry of client-go is admitted", &troubledServer{version: "8", rejectedWatches: 10}, nil},
		{"the overload lasts", &troubledServer{version: "8", rejectedWatches: 100}, nil},
		{"the version check is rejected too", &troubledServer{version: "8", rejectedWatches: 1, rejectedLists: 100}, nil},
		{"requests wait in a queue", &troubledServer{version: "8", queued: 15 * time.Second, rejectedWatches: 1}, nil},
		{"the API server is starting on a restored etcd", &troubledServer{version: "6", rejectedWatches: 20}, errOutage},
		{"the API server is starting after a long outage",
			&troubledServer{version: "8", unreachable: maxShortInterruption, rejectedWatches: 20}, errOutage},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var connecting atomic.Bool
				source := tt.server.start(t, func() {
					if !connecting.Load() {
						t.Error("the watch does not report that it is connecting")
					}
				})
				lw := listWatch(source, &connecting, func(error) {})
				w, err := lw.WatchWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "7"})
				if err == nil {
					w.Stop()
				}
				if !errors.Is(err, tt.want) || connecting.Load() {
					t.Errorf("error %v, want %v; still connecting: %t", err, tt.want, connecting.Load())
				}
			})
		})
	}
}
