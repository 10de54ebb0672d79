// SPDX-License-Identifier: Apache-2.0

// Package echo implements the server that stands in for any image unknown to the lab. It responds to HTTP and UDP
// requests with its own identity and the client's, one key=value per line:
//
//	pod=test-pod-x7k2p
//	namespace=default
//	node=node2
//	client=192.168.2.101
//	port=80
//
// It reads the whole request. With ?bytes=N, it appends N zero bytes to the response.
package echo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Serve serves until ctx is done: HTTP on port 80, as nearly all images do, and the other ports that its Pod declares.
func Serve(ctx context.Context) error {
	name := os.Getenv("HOSTNAME")
	self := sync.OnceValue(func() pod {
		p, err := findPod(ctx, name)
		if err != nil { // the kubelets of kind answer nobody
			fmt.Fprintf(os.Stderr, "echo: node and ports are unknown: %v\n", err)
		}
		return p
	})
	who := func() string {
		return fmt.Sprintf("pod=%s\nnamespace=%s\nnode=%s\n", name, self().Metadata.Namespace, self().Spec.NodeName)
	}
	var group errgroup.Group // one port that cannot be had does not close the others
	// It does not wait for the kubelet: a Pod without a probe is ready as soon as it has started.
	group.Go(func() error { return serveHTTP(ctx, who, "80") })
	for _, c := range self().Spec.Containers {
		for _, p := range c.Ports {
			port := strconv.Itoa(p.ContainerPort)
			if p.Protocol == "UDP" {
				group.Go(func() error { return serveUDP(ctx, who, port) })
			} else if port != "80" {
				group.Go(func() error { return serveHTTP(ctx, who, port) })
			}
		}
	}
	return group.Wait()
}

func answer(who, client, port string) string {
	if ap, err := netip.ParseAddrPort(client); err == nil {
		client = ap.Addr().Unmap().String()
	}
	return fmt.Sprintf("%sclient=%s\nport=%s\n", who, client, port)
}

const chunk = 32 << 10

// Handler answers HTTP requests. who returns the first lines of the answer.
func Handler(who func() string, port string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprint(w, answer(who(), r.RemoteAddr, port))
		for n, _ := strconv.Atoi(r.URL.Query().Get("bytes")); n > 0 && r.Context().Err() == nil; n -= chunk {
			_, _ = w.Write(make([]byte, min(n, chunk)))
		}
	})
}

func serveHTTP(ctx context.Context, who func() string, port string) error {
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: Handler(who, port)}
	// Disable TCP keep-alives, so that an idle connection carries no packets.
	l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", ":"+port)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "echo: HTTP on %s\n", l.Addr())
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-ctx.Done()
		// Let in-flight requests finish. ctx is already done, so this needs a new deadline.
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = server.Shutdown(last)
	}()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	<-done
	return nil
}

func serveUDP(ctx context.Context, who func() string, port string) error {
	conn, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", ":"+port)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "echo: UDP on %s\n", conn.LocalAddr())
	go func() {
		<-ctx.Done()
		_ = conn.Close()
	}()
	buffer := make([]byte, 64<<10)
	for {
		_, client, err := conn.ReadFrom(buffer)
		if errors.Is(err, net.ErrClosed) {
			return nil // by us, see above
		}
		if err != nil {
			return err
		}
		_, _ = conn.WriteTo([]byte(answer(who(), client.String(), port)), client) // UDP: who asked may be gone
	}
}
