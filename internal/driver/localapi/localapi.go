// SPDX-License-Identifier: Apache-2.0

// Package localapi lets the speaker and heraldctl ask the program on their node that serves the address of the control plane.
//
// It uses an abstract socket (unix(7)), which belongs to the network namespace: Pods on the node's network need no volume, and
// nobody else can reach it. Each side believes the other one only if it runs as root. Everybody on the node may read the status.
package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

const (
	name       = "@herald-vip"
	timeout    = 2 * time.Second
	maxMessage = 1 << 20
)

// Serve answers with the status until ctx ends, or with nothing while that is nil. It calls held with what the speaker says.
func Serve(ctx context.Context, status func() *controlplane.Status, held func([]controlplane.SpeakerSession)) error {
	l, err := (&net.ListenConfig{}).Listen(ctx, "unix", name)
	if err != nil {
		return fmt.Errorf("%w (does this program run twice on the node?)", err)
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	var reading sync.WaitGroup
	defer reading.Wait()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return errors.Join(err, l.Close())
		}
		// The status fits into the socket. So other users than root cannot make anybody wait.
		if err := errors.Join(conn.SetDeadline(time.Now().Add(timeout)), json.NewEncoder(conn).Encode(status())); err != nil || !isRoot(conn) {
			_ = conn.Close()
			continue
		}
		reading.Go(func() {
			defer func() { _ = conn.Close() }()
			var sessions []controlplane.SpeakerSession
			if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&sessions) == nil && sessions != nil {
				held(sessions)
			}
		})
	}
}

// Query returns the status, which has at least one node. The speaker tells its sessions, unless held returns nil. Others give nil.
func Query(ctx context.Context, held func() []controlplane.SpeakerSession) (s controlplane.Status, err error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", name)
	if err != nil {
		return s, err
	}
	defer func() { _ = conn.Close() }()
	if !isRoot(conn) {
		return s, errors.New("a program that does not run as root listens on " + name)
	}
	if err := errors.Join(conn.SetDeadline(time.Now().Add(timeout)), json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&s)); err != nil {
		return s, err
	}
	if len(s.Nodes) == 0 {
		return s, errors.New("it is just starting")
	}
	if held != nil {
		_ = json.NewEncoder(conn).Encode(held()) // it is told again in a moment
	}
	return s, nil
}
