// SPDX-License-Identifier: Apache-2.0

// Package localapi is the node-local API of "speaker vip", the component that serves the control-plane VIP. The speaker
// and heraldctl read its status, and the speaker reports the BGP sessions that it wants. A router accepts only one
// session from a node, so the two processes must agree on which of them connects.
//
// It uses an abstract Unix socket (unix(7)), which belongs to the network namespace: Pods with hostNetwork need no
// volume, and nobody else can reach it. The server writes the status as JSON, and the client may answer with its
// sessions. Each side trusts the other one only if it runs as root. Every user on the node may read the status.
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
	socketName = "@herald-vip"
	// maxMessage is how many bytes of a message are read.
	maxMessage = 1 << 20
)

// Serve answers each client with the result of status, which may be nil during startup. It calls setSessions, from
// other goroutines, with the sessions that a speaker reports. It returns nil when ctx ends, or the error of the socket.
func Serve(
	ctx context.Context, status func() *controlplane.Status, setSessions func([]controlplane.SpeakerSession),
) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "unix", socketName)
	if err != nil {
		return fmt.Errorf("%w (is speaker vip already running on the node?)", err)
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	var readers sync.WaitGroup
	defer readers.Wait()
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		// The status fits in the socket buffer, and only root's replies are read, so an unprivileged client cannot
		// block this loop.
		if err := writeStatus(conn, status()); err != nil || !isRoot(conn) {
			_ = conn.Close()
			continue
		}
		readers.Go(func() {
			defer func() { _ = conn.Close() }()
			var sessions []controlplane.SpeakerSession
			if err := readJSON(conn, &sessions); err == nil && sessions != nil {
				setSessions(sessions)
			}
		})
	}
}

func writeStatus(conn net.Conn, status *controlplane.Status) error {
	if err := conn.SetDeadline(time.Now().Add(controlplane.DeadInterval)); err != nil {
		return err
	}
	return json.NewEncoder(conn).Encode(status)
}

func readJSON(conn net.Conn, v any) error {
	return json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(v)
}

// Query returns the status of "speaker vip" on this node. On success, Nodes has at least one entry. If sessions is not
// nil, Query also sends its result to the server; only the speaker uses this. The server ignores a nil slice, whereas
// an empty one means that the speaker wants no BGP sessions.
func Query(ctx context.Context, sessions func() []controlplane.SpeakerSession) (controlplane.Status, error) {
	var status controlplane.Status
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socketName)
	if err != nil {
		return status, err
	}
	defer func() { _ = conn.Close() }()
	if !isRoot(conn) {
		return status, errors.New("a process that does not run as root listens on " + socketName)
	}
	if err := conn.SetDeadline(time.Now().Add(controlplane.DeadInterval)); err != nil {
		return status, err
	}
	if err := readJSON(conn, &status); err != nil {
		return status, err
	}
	if len(status.Nodes) == 0 {
		return status, errors.New("it is still starting")
	}
	if sessions != nil {
		_ = json.NewEncoder(conn).Encode(sessions()) // the next query reports them again
	}
	return status, nil
}
