// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/harness"
)

func hostCommands() map[string]command {
	cmds := map[string]command{
		"on": {
			usage: "WHERE COMMAND...",
			help: "Run a command on a node, a client, cp (the control plane) or lan (the bridge). client1, " +
				"client2 and node1 to node3 are short for it.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				if len(args) < 2 {
					return "", fmt.Errorf("want a host and a command, got %q", args)
				}
				return s.exec(ctx, args[0], args[1:]...)
			},
		},
		"expect-backends": {
			usage: "[-from WHERE] N URL",
			help: "Send requests from client1 until N different Pods have responded, and print how often each " +
				"did. Fails after 100 requests and 3 seconds.",
			run: expectBackends,
		},
	}
	for _, where := range []string{"client1", "client2", "node1", "node2", "node3"} {
		cmds[where] = command{
			usage: "COMMAND...",
			help:  "Run a command there.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				return s.exec(ctx, where, args...)
			},
		}
	}
	return cmds
}

func (s *session) exec(ctx context.Context, where string, argv ...string) (string, error) {
	if len(argv) > 0 && argv[0] == "curl" {
		// Print only errors, and never hang.
		argv = slices.Concat([]string{"curl", "-sS", "-f", "--max-time", "3", "--local-port",
			fmt.Sprint(s.sourcePort(), "-", lastPort)}, argv[1:])
	}
	out, err := s.lab.Exec(ctx, where, argv...)
	return string(out), err
}

// These ports are above those that the kernel gives to connections (ip_local_port_range).
const firstPort, lastPort = 61000, 65535

// sourcePort returns the port for the next connection that may stay unanswered. The kernel would give its port to
// another connection within seconds, which a node's conntrack then sends to the same Pod, even if the Pod is gone.
func (s *session) sourcePort() int {
	return firstPort + int(s.portsUsed.Add(1)%(lastPort-firstPort))
}

// expect-backends gives up only after both maxRequests and proxyLag: kube-proxy takes up to a second to learn of all
// Pods that are ready.
const (
	maxRequests = 100
	proxyLag    = 3 * time.Second
)

func expectBackends(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "from")
	if err != nil || len(rest) != 2 {
		return "", errors.Join(err, fmt.Errorf("want N URL, got %q", rest))
	}
	want, err := strconv.Atoi(rest[0])
	if err != nil || want < 1 {
		return "", fmt.Errorf("%q Pods: want a positive number", rest[0])
	}
	seen := map[string]int{}
	begun := time.Now()
	requests := 0
	for ; requests < maxRequests || time.Since(begun) < proxyLag; requests++ {
		out, err := s.exec(ctx, cmp.Or(f["from"], "client1"), "curl", rest[1])
		if err != nil {
			return "", err
		}
		pod, err := harness.RespondingPod(out)
		if err != nil {
			return "", err
		}
		seen[pod]++
		if len(seen) == want {
			return counts(seen), nil
		}
	}
	return counts(seen), fmt.Errorf("%d requests, but only these Pods answered:\n%s", requests, counts(seen))
}

func counts(seen map[string]int) string {
	var b strings.Builder
	for _, pod := range slices.Sorted(maps.Keys(seen)) {
		fmt.Fprintf(&b, "%s %d\n", pod, seen[pod])
	}
	return b.String()
}
