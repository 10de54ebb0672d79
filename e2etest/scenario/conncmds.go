// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/heraldlb/herald/e2etest/probe"
)

func connectionCommands() map[string]command {
	return map[string]command{
		"allow-disconnect": {
			usage: "REASON [ADDRESS...]",
			help: "In every scenario, client1 holds a connection to each announced address, and the scenario fails if one breaks while its Pod\n" +
				"    lives. breaks closes the connections to these addresses, or to all, until holds. So do heraldctl l2 move and balance while they run.",
			run: breaks,
		},
		"expect-connected": {
			usage: "ADDRESS...",
			help:  "End breaks, wait for an answer on the connections to these addresses, and fail if any connection has broken so far.",
			run:   holds,
		},
		"open-connections": {
			usage: "[-from WHERE] [-every TIME] NAME N ADDRESS:PORT",
			help: "Open N connections to that address, from client1, and keep them: idle, or with -every busy with a request every TIME each.\n" +
				"    NAME is for held. They end with the scenario, or with another hold of the same NAME.",
			run: hold,
		},
		"check-connections": {
			usage: "NAME",
			help:  "Ask once more on each of these connections, and print how many are alive, lost (reset or closed) and silent (no answer in 10s).",
			run:   held,
		},
	}
}

func hold(_ context.Context, s *session, args []string) (string, error) {
	f, rest, err := flags(args, "from", "every")
	if err != nil || len(rest) != 3 {
		return "", errors.Join(err, fmt.Errorf("want NAME N ADDRESS:PORT, got %q", rest))
	}
	n, err := strconv.Atoi(rest[1])
	if err != nil || n < 1 {
		return "", fmt.Errorf("%q connections: want a number from 1", rest[1])
	}
	target, err := netip.ParseAddrPort(rest[2])
	if err != nil {
		return "", fmt.Errorf("target: %w", err)
	}
	var every time.Duration
	if v, ok := f["every"]; ok {
		if every, err = time.ParseDuration(v); err != nil || every <= 0 {
			return "", fmt.Errorf("-every %q: want a time", v)
		}
	}
	if old := s.held[rest[0]]; old != nil {
		old.Close()
		delete(s.held, rest[0])
	}
	from := cmp.Or(f["from"], "client1")
	h, err := probe.Connect(s.ctx, target, n, every, func(fn func() error) error { return s.lab.Do(from, fn) })
	if err != nil {
		return "", err
	}
	s.held[rest[0]] = h
	return "", nil
}

func held(_ context.Context, s *session, args []string) (string, error) {
	if len(args) != 1 || s.held[args[0]] == nil {
		return "", fmt.Errorf("want the NAME of connections that are held, got %q", args)
	}
	got := s.held[args[0]].Check()
	out := fmt.Sprintf("%d alive, %d lost, %d silent\n", got.Alive, got.Lost, got.TimedOut)
	fmt.Fprintf(s.opts.Trace, "        %s: %s", args[0], out)
	return out, nil
}
