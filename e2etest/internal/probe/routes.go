// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// Routes follows the host routes in a router's kernel, from the output of "ip -o monitor route", with the time of each
// change.
type Routes struct {
	mu    sync.Mutex // guards what follows
	known map[netip.Addr]routeChange
	err   error
}

// routeChange is the last change of the route to one address.
type routeChange struct {
	route string // empty: there is none
	at    time.Time
}

// WatchRoutes starts the command and follows what it prints until it ends.
func WatchRoutes(monitor *exec.Cmd) (*Routes, error) {
	out, err := monitor.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := monitor.Start(); err != nil {
		return nil, fmt.Errorf("watch the routes: %w", err)
	}
	r := &Routes{known: map[netip.Addr]routeChange{}}
	go func() {
		r.read(out)
		err := monitor.Wait()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.err = fmt.Errorf("the watch of routes ended: %w", err)
	}()
	return r, nil
}

func (r *Routes) read(from io.Reader) {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		now := time.Now()
		line, deleted := strings.CutPrefix(lines.Text(), "Deleted ")
		destination, rest, _ := strings.Cut(line, " ")
		address, err := netip.ParseAddr(destination) // of one address there is no prefix length
		if err != nil {
			continue
		}
		if deleted {
			rest = ""
		}
		r.mu.Lock()
		r.known[address] = routeChange{route: rest, at: now}
		r.mu.Unlock()
	}
}

// Await waits until ok accepts the route to the address, and returns when it changed to that. A route that is not there
// is empty.
func (r *Routes) Await(
	ctx context.Context,
	limit time.Duration,
	address netip.Addr,
	ok func(route string) bool,
) (time.Time, error) {
	var change routeChange
	var ended error
	err := wait.Within(ctx, limit, 2*time.Millisecond, func(context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		change = r.known[address]
		ended = r.err
		if ended == nil && !ok(change.route) {
			return fmt.Errorf("the route to %s is %q and did not change as wanted", address, change.route)
		}
		return nil
	})
	return change.at, errors.Join(ended, err)
}
