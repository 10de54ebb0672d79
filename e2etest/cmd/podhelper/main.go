// SPDX-License-Identifier: Apache-2.0

// Command podhelper is the binary in the images that the lab builds itself. Its argument selects a role:
//
//   - pause does nothing. containerd starts it first in each Pod, where it holds the Pod's namespaces.
//   - echo is the server that replaces every image that the lab does not know.
//   - linger is a preStop hook that lasts until the lab is reset, or the grace period ends. Unlike a sleep hook, it can
//     be cut short.
//   - call HOST:PORT sends the name of its Pod in one UDP flow, from its first moment, as a SIP client does.
//   - record :PORT receives that, and prints each name with each of its source IPs once.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/echo"
)

// callInterval is the interval between datagrams of the call role.
const callInterval = 50 * time.Millisecond

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) > 0 && args[0] == "echo":
		return echo.Serve(ctx)
	case len(args) == 2 && args[0] == "call":
		return call(ctx, args[1])
	case len(args) == 2 && args[0] == "record":
		return record(ctx, args[1])
	}
	<-ctx.Done()
	return nil
}

func call(ctx context.Context, server string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", server)
	if err != nil {
		return err
	}
	for {
		_, _ = conn.Write([]byte(os.Getenv("HOSTNAME"))) // the server may not listen yet
		select {
		case <-ctx.Done():
			return conn.Close()
		case <-time.After(callInterval):
		}
	}
}

func record(ctx context.Context, address string) error {
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	printed := map[string]bool{}
	name := make([]byte, 256)
	for {
		size, source, err := conn.ReadFrom(name)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		ip, _, _ := net.SplitHostPort(source.String())
		line := fmt.Sprintf("%s from %s.\n", name[:size], ip)
		if !printed[line] {
			printed[line] = true
			_, _ = os.Stdout.WriteString(line)
		}
	}
}
