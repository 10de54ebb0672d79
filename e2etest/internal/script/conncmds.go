// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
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
			usage: "[-from WHERE,...] [-every TIME] [-timeout TIME] NAME N IP:PORT...",
			help: "Open N connections from client1, or from each of these hosts, to each target, and keep them: " +
				"idle, or with -every busy with one request each TIME. A response may take -timeout (10s). NAME is " +
				"for check-connections. They end with the scenario, or when NAME is used again.",
			run: openConnections,
		},
		"check-connections": {
			usage: "NAME...",
			help: "Send one more request on each of these connections, and print how many are alive, lost (reset " +
				"or closed) and timed out (no response in time).",
			run: checkConnections,
		},
		"upload": {
			usage: "NAME BYTES",
			help:  "Send a request of this size to each target of open-connections, on one of its connections.",
			run:   upload,
		},
		"stray-acks": {
			usage: "N IP:PORT",
			help: fmt.Sprintf("Send N TCP ACKs that belong to no connection from port %d of client1, and print how "+
				"many resets have come a second later: resets: 1.", probe.StrayPort),
			run: strayACKs,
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

// connectionGroup holds the connections of one open-connections command, by client and target.
type connectionGroup []*probe.Connections

func (g connectionGroup) close() {
	for _, conns := range g {
		conns.Close()
	}
}

// check checks all connections at the same time, and returns the totals.
func (g connectionGroup) check() probe.Health {
	results := make([]probe.Health, len(g))
	var checks sync.WaitGroup
	for i, conns := range g {
		checks.Go(func() { results[i] = conns.Check() })
	}
	checks.Wait()
	var total probe.Health
	for _, result := range results {
		total.Alive += result.Alive
		total.Lost += result.Lost
		total.TimedOut += result.TimedOut
	}
	return total
}

// groupSpec holds the arguments of the open-connections command.
type groupSpec struct {
	name    string
	clients []string
	targets []netip.AddrPort
	// count is the number of connections from each client to each target.
	count int
	// every and timeout are zero without their flags.
	every, timeout time.Duration
}

func parseGroup(args []string) (groupSpec, error) {
	f, rest, err := parseFlags(args, "from", "every", "timeout")
	if err != nil || len(rest) < 3 {
		return groupSpec{}, errors.Join(err, fmt.Errorf("want NAME N IP:PORT..., got %q", rest))
	}
	spec := groupSpec{name: rest[0], clients: strings.Split(cmp.Or(f["from"], defaultClient), ",")}
	if spec.count, err = parseCount(rest[1]); err != nil {
		return spec, err
	}
	for _, text := range rest[2:] {
		target, err := netip.ParseAddrPort(text)
		if err != nil {
			return spec, fmt.Errorf("target: %w", err)
		}
		spec.targets = append(spec.targets, target)
	}
	if spec.every, err = durationFlag(f, "every"); err != nil {
		return spec, err
	}
	spec.timeout, err = durationFlag(f, "timeout")
	return spec, err
}

func parseCount(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q: want a positive number", text)
	}
	return n, nil
}

// durationFlag returns the positive time that a flag has, or zero if the flag is absent.
func durationFlag(flags map[string]string, name string) (time.Duration, error) {
	text, ok := flags[name]
	if !ok {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("-%s %q: want a duration", name, text)
	}
	return d, nil
}

func openConnections(_ context.Context, s *session, args []string) (string, error) {
	spec, err := parseGroup(args)
	if err != nil {
		return "", err
	}
	s.opened[spec.name].close()
	delete(s.opened, spec.name)
	var group connectionGroup
	for _, client := range spec.clients {
		inClient := s.cluster.From(client)
		for _, target := range spec.targets {
			conns, err := probe.Connect(s.ctx, target, spec.count, spec.every, inClient)
			if err != nil {
				group.close()
				return "", fmt.Errorf("from %s to %v: %w", client, target, err)
			}
			if spec.timeout > 0 {
				conns.SetTimeout(spec.timeout)
			}
			group = append(group, conns)
		}
	}
	s.opened[spec.name] = group
	return "", nil
}

func checkConnections(_ context.Context, s *session, names []string) (string, error) {
	if len(names) == 0 {
		return "", errors.New("want a NAME of open-connections")
	}
	var all connectionGroup
	for _, name := range names {
		if s.opened[name] == nil {
			return "", fmt.Errorf("%q is not a NAME from open-connections", name)
		}
		all = append(all, s.opened[name]...)
	}
	got := all.check()
	out := fmt.Sprintf("%d alive, %d lost, %d timed out\n", got.Alive, got.Lost, got.TimedOut)
	fmt.Fprintf(s.opts.Trace, "        %s: %s", strings.Join(names, " "), out)
	return out, nil
}

func upload(_ context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 || s.opened[args[0]] == nil {
		return "", fmt.Errorf("want a NAME of open-connections and BYTES, got %q", args)
	}
	size, err := parseCount(args[1])
	if err != nil {
		return "", err
	}
	for _, conns := range s.opened[args[0]] {
		if _, err := conns.Upload(size); err != nil {
			return "", err
		}
	}
	return "", nil
}

func strayACKs(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 {
		return "", fmt.Errorf("want N IP:PORT, got %q", args)
	}
	n, err := parseCount(args[0])
	if err != nil {
		return "", err
	}
	target, err := netip.ParseAddrPort(args[1])
	if err != nil {
		return "", fmt.Errorf("target: %w", err)
	}
	inClient := s.cluster.From(defaultClient)
	resets, err := probe.SendStrayACKs(ctx, target, n, inClient)
	return fmt.Sprintf("resets: %d\n", resets), err
}
