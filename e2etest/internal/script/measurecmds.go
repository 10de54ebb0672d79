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
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
)

func measureCommands() map[string]command {
	return map[string]command{
		"measure": {
			usage: "[-from WHERE] [-every TIME] IP:PORT...",
			help: "From now on, open a new connection from client1 each TIME (5ms), to the targets in turn. Wait " +
				"for the first ones to be accepted.",
			run: measure,
		},
		"clients": {
			usage: "[-from WHERE] IP:PORT...",
			help: "Until the scenario ends, open five connections a second from client1 to each target. Unlike those " +
				"of measure, they retransmit an unanswered SYN, which is how a speaker notices it.",
			run: clients,
		},
		"wait-accepted": {
			usage: "[-from WHERE] [-for TIME] [N]",
			help:  "Wait until N (20) more connections of measure are accepted. Fails after TIME (1m).",
			run:   waitAccepted,
		},
		"wait-stable": {
			usage: "[-max TIME] [N]",
			help: "Wait until N (200) connections of measure in a row are accepted, and print how long after the " +
				"last node command the first of them began. Fails if that is longer than -max (1m).",
			run: waitStable,
		},
		"gap": {
			usage: "[-from WHERE] [-max TIME] [-failed N]",
			help: "End measure of client1, or of WHERE, and print the longest time between two accepted " +
				"connections, also as $gap. Fails if it is longer than -max, or if more than N connections were " +
				"refused or not accepted within half a second.",
			run: gap,
		},
	}
}

// defaultClient is the host that measure connects from, unless the scenario names another.
const defaultClient = "client1"

const (
	measureEvery = 5 * time.Millisecond
	firstAnswers = 20
)

func measure(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from", "every")
	if err != nil || len(rest) == 0 {
		return "", errors.Join(err, fmt.Errorf("want IP:PORT, got %q", rest))
	}
	from := cmp.Or(f["from"], defaultClient)
	if s.measured[from] != nil {
		return "", errors.New("measure is already running: end it with gap")
	}
	targets, err := parseTargets(rest)
	if err != nil {
		return "", err
	}
	every := measureEvery
	if v, ok := f["every"]; ok {
		if every, err = time.ParseDuration(v); err != nil || every <= 0 {
			return "", fmt.Errorf("-every %q: want a duration", v)
		}
	}
	inClient := s.cluster.From(from)
	s.measured[from] = probe.Start(s.ctx, probe.NewTCP(targets[0], every, inClient, targets[1:]...))
	return "", s.waitAnswers(ctx, from, defaultWait, firstAnswers)
}

func parseTargets(args []string) (targets []netip.AddrPort, err error) {
	for _, text := range args {
		target, err := netip.ParseAddrPort(text)
		if err != nil {
			return nil, fmt.Errorf("target: %w", err)
		}
		targets = append(targets, target)
	}
	return targets, nil
}

func clients(_ context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from")
	if err != nil || len(rest) == 0 {
		return "", errors.Join(err, fmt.Errorf("want IP:PORT, got %q", rest))
	}
	targets, err := parseTargets(rest)
	inClient := s.cluster.From(cmp.Or(f["from"], defaultClient))
	for _, target := range targets {
		probe.Start(s.ctx, probe.NewClients(target, inClient))
	}
	return "", err
}

func (s *session) waitAnswers(ctx context.Context, from string, limit time.Duration, n int) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return s.measured[from].WaitAnswers(ctx, n)
}

func waitAccepted(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from", "for")
	if err != nil {
		return "", err
	}
	from := cmp.Or(f["from"], defaultClient)
	if s.measured[from] == nil {
		return "", errors.New("measure is not running")
	}
	limit := defaultWait
	n := firstAnswers
	if v, ok := f["for"]; ok {
		if limit, err = time.ParseDuration(v); err != nil {
			return "", fmt.Errorf("-for: %w", err)
		}
	}
	if len(rest) == 1 {
		if n, err = strconv.Atoi(rest[0]); err != nil {
			return "", fmt.Errorf("number of answers: %w", err)
		}
	}
	return "", s.waitAnswers(ctx, from, limit, n)
}

func waitStable(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "max")
	if err != nil {
		return "", err
	}
	if s.measured[defaultClient] == nil || s.lastFault.IsZero() {
		return "", errors.New("run the measure and node commands first")
	}
	limit := defaultWait
	n := 200
	if v, ok := f["max"]; ok {
		if limit, err = time.ParseDuration(v); err != nil {
			return "", fmt.Errorf("-max: %w", err)
		}
	}
	if len(rest) == 1 {
		if n, err = strconv.Atoi(rest[0]); err != nil {
			return "", fmt.Errorf("number of connections: %w", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, limit+defaultWait)
	defer cancel()
	since, err := s.measured[defaultClient].WaitStable(ctx, s.lastFault, n)
	if err != nil {
		return "", err
	}
	took := since.Sub(s.lastFault).Round(time.Millisecond)
	out := fmt.Sprintf("all connections are accepted since %v after the change\n", took)
	fmt.Fprintf(s.opts.Trace, "        %s", out)
	if took > limit {
		return out, fmt.Errorf("%s, want at most %v", out, limit)
	}
	return out, nil
}

// maxHandshakeResets is how many connections the moves of a VIP may reset during a measurement. Each move can hit at
// most one handshake, which takes a tenth of a millisecond: with one connection every 5 ms, one move in fifty does.
const maxHandshakeResets = 3

func gap(_ context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from", "max", "failed")
	if err != nil || len(rest) != 0 {
		return "", errors.Join(err, fmt.Errorf("unexpected %q", rest))
	}
	from := cmp.Or(f["from"], defaultClient)
	m := s.measured[from]
	if m == nil {
		return "", errors.New("measure is not running")
	}
	delete(s.measured, from)
	if err := m.Stop(); err != nil {
		return "", err
	}
	tried, accepted, refused := m.Counts()
	longest := m.Longest().Duration().Round(time.Millisecond)
	s.script.Setenv("gap", longest.String())
	out := fmt.Sprintf("longest gap %v; of %d connections %d were accepted and %d refused; %d failed\n",
		longest, tried, accepted, refused, m.Failed())
	if failures := m.Failures(); len(failures) > 0 {
		const layout = "15:04:05.000" // as in the logs and captures
		out += fmt.Sprintf("the failed ones were started between %s and %s UTC\n",
			failures[0].UTC().Format(layout), failures[len(failures)-1].UTC().Format(layout))
	}
	if cut := m.ResetAfterHandshake(); cut > 0 {
		out += fmt.Sprintf("%d of those accepted coincided with a move, and were reset after the handshake\n", cut)
	}
	fmt.Fprintf(s.opts.Trace, "        %s", out)
	if v, ok := f["max"]; ok {
		limit, err := time.ParseDuration(v)
		if err != nil {
			return out, fmt.Errorf("-max: %w", err)
		}
		if longest > limit {
			return out, fmt.Errorf("%s, want at most %v", out, limit)
		}
	}
	if v, ok := f["failed"]; ok {
		limit, err := strconv.Atoi(v)
		if err != nil {
			return out, fmt.Errorf("-failed: %w", err)
		}
		if m.Failed() > limit {
			return out, fmt.Errorf("%s, want at most %d failed", out, limit)
		}
		if m.ResetAfterHandshake() > limit+maxHandshakeResets {
			return out, fmt.Errorf("%s, want at most %d reset: a move can interrupt one handshake",
				out, limit+maxHandshakeResets)
		}
	}
	return out, nil
}
