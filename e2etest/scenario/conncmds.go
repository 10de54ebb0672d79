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
			usage: "REASON [VIP...]",
			help: "In every scenario, client1 holds a connection to each announced VIP, and the scenario fails if " +
				"one breaks while its Pod exists. allow-disconnect closes the connections to these VIPs, or to " +
				"all, until expect-connected. So do heraldctl l2 move and balance while they run.",
			run: allowDisconnect,
		},
		"expect-connected": {
			usage: "VIP...",
			help: "End allow-disconnect, wait for a response on the connections to these VIPs, and fail if any " +
				"connection has broken so far.",
			run: expectConnected,
		},
		"open-connections": {
			usage: "[-from WHERE] [-every TIME] NAME N IP:PORT",
			help: "Open N connections from client1, and keep them: idle, or with -every busy with one request " +
				"each TIME. NAME is for check-connections. They end with the scenario, or when NAME is used again.",
			run: openConnections,
		},
		"check-connections": {
			usage: "NAME",
			help: "Send one more request on each of these connections, and print how many are alive, lost (reset " +
				"or closed) and timed out (no response in 10s).",
			run: checkConnections,
		},
	}
}

func parseAddrs(args []string) ([]netip.Addr, error) {
	var addrs []netip.Addr
	for _, arg := range args {
		ip, err := netip.ParseAddr(arg)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, ip)
	}
	return addrs, nil
}

func allowDisconnect(_ context.Context, s *session, args []string) (string, error) {
	if len(args) == 0 {
		return "", errors.New("want a reason")
	}
	vips, err := parseAddrs(args[1:])
	if err != nil {
		return "", err
	}
	s.monitor.setExemption(exemption{all: len(vips) == 0, vips: vips})
	return "", nil
}

func expectConnected(ctx context.Context, s *session, args []string) (string, error) {
	vips, err := parseAddrs(args)
	if err != nil || len(vips) == 0 {
		return "", errors.Join(err, errors.New("want VIPs"))
	}
	begun := time.Now()
	s.monitor.setExemption(exemption{})
	err = poll(ctx, defaultWait, func() error { return s.monitor.respondedSince(begun, vips) })
	return "", errors.Join(s.monitor.brokenSoFar(), err)
}

func openConnections(_ context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from", "every")
	if err != nil || len(rest) != 3 {
		return "", errors.Join(err, fmt.Errorf("want NAME N IP:PORT, got %q", rest))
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
	if old := s.opened[rest[0]]; old != nil {
		old.Close()
		delete(s.opened, rest[0])
	}
	from := cmp.Or(f["from"], "client1")
	h, err := probe.Connect(s.ctx, target, n, every, func(fn func() error) error { return s.lab.Do(from, fn) })
	if err != nil {
		return "", err
	}
	s.opened[rest[0]] = h
	return "", nil
}

func checkConnections(_ context.Context, s *session, args []string) (string, error) {
	if len(args) != 1 || s.opened[args[0]] == nil {
		return "", fmt.Errorf("want the NAME of open-connections, got %q", args)
	}
	got := s.opened[args[0]].Check()
	out := fmt.Sprintf("%d alive, %d lost, %d timed out\n", got.Alive, got.Lost, got.TimedOut)
	fmt.Fprintf(s.opts.Trace, "        %s: %s", args[0], out)
	return out, nil
}
