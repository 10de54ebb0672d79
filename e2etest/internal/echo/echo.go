// SPDX-License-Identifier: Apache-2.0

// Package echo is the server that stands for every image the lab does not know. It answers each request, over HTTP or
// UDP, with who it is and who asked, one key=value per line:
//
//	pod=test-pod-x7k2p
//	namespace=default
//	node=node2
//	client=192.168.2.101
//	port=80
package echo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

// Serve serves until ctx ends, on the ports that its Pod declares. Without any, it serves HTTP on port 80, as nearly all images do.
func Serve(ctx context.Context) error {
	name := os.Getenv("HOSTNAME")
	self, err := findPod(ctx, name)
	if err != nil { // the kubelets of kind answer nobody
		fmt.Fprintf(os.Stderr, "echo: node and ports are unknown: %v\n", err)
	}
	who := fmt.Sprintf("pod=%s\nnamespace=%s\nnode=%s\n", name, self.Metadata.Namespace, self.Spec.NodeName)
	group, ctx := errgroup.WithContext(ctx)
	for _, p := range self.ports() {
		serve := serveHTTP
		if p.Protocol == "UDP" {
			serve = serveUDP
		}
		group.Go(func() error { return serve(ctx, who, strconv.Itoa(p.ContainerPort)) })
	}
	return group.Wait()
}

func answer(who, client, port string) string {
	if ap, err := netip.ParseAddrPort(client); err == nil {
		client = ap.Addr().Unmap().String()
	}
	return fmt.Sprintf("%sclient=%s\nport=%s\n", who, client, port)
}

func serveHTTP(ctx context.Context, who, port string) error {
	server := &http.Server{
		ReadHeaderTimeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprint(w, answer(who, r.RemoteAddr, port))
		}),
	}
	// No keep-alive: a connection on which nobody asks is to be idle, as those of many servers are.
	l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", ":"+port)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "echo: HTTP on %s\n", l.Addr())
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-ctx.Done()
		// Requests that have begun are answered; ctx is over, so the time for that needs its own.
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

func serveUDP(ctx context.Context, who, port string) error {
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
		_, _ = conn.WriteTo([]byte(answer(who, client.String(), port)), client) // UDP: who asked may be gone
	}
}
