// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

func serviceCommands() map[string]command {
	return map[string]command{
		"services": {
			usage: "create N | wait N | list FILE",
			help: "create: create N Services of type LoadBalancer. wait: until at least N Services have an IP " +
				"(60s). list: write all to a file.",
			run: services,
		},
		"save": {
			usage: "NAME",
			help:  "Store the previous command's output in $NAME.",
			run: func(_ context.Context, s *session, args []string) (string, error) {
				if len(args) != 1 {
					return "", fmt.Errorf("want a name, got %q", args)
				}
				s.script.Setenv(args[0], strings.TrimSpace(s.script.ReadFile("stdout")))
				return "", nil
			},
		},
		"wait-no-writes": {
			usage: "TIME",
			help: "Wait until no request has changed an object for that long, except what a cluster without " +
				"Herald writes too (Leases, nodes, Pods, endpoints, tokens). Fails if that has not happened a " +
				"minute later.",
			run: waitNoWrites,
		},
	}
}

func services(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 || !slices.Contains([]string{"create", "wait", "list"}, args[0]) {
		return "", fmt.Errorf("want create N, wait N or list FILE, got %q", args)
	}
	if args[0] == "list" {
		list, _, err := burst.List(ctx, s.cluster.Kube)
		return "", errors.Join(err, os.WriteFile(s.script.MkAbs(args[1]), []byte(burst.Table(list)), 0o600))
	}
	n, err := strconv.Atoi(args[1])
	switch {
	case err != nil:
		return "", err
	case args[0] == "create":
		return "", burst.Create(ctx, s.cluster.Kube, s.name, "burst", "server", n)
	}
	return "", waitAllocated(ctx, s, n)
}

func waitAllocated(ctx context.Context, s *session, n int) error {
	return poll(ctx, time.Minute, func() error {
		list, _, err := burst.List(ctx, s.cluster.Kube)
		if err != nil {
			return err
		}
		if have := burst.Allocated(list); have < n {
			return fmt.Errorf("%d of %d Services have an IP, want %d", have, len(list), n)
		}
		return nil
	})
}

// convergeTimeout is how long a cluster may take to converge.
const convergeTimeout = time.Minute

func waitNoWrites(ctx context.Context, s *session, args []string) (string, error) {
	quiet, err := time.ParseDuration(strings.Join(args, " "))
	if err != nil {
		return "", err
	}
	last, err := probe.Writes(ctx, s.cluster.Kube)
	if err != nil {
		return "", err
	}
	since := time.Now() // of the latest write
	var what []string
	return "", poll(ctx, convergeTimeout+quiet, func() error {
		if err := wait.Sleep(ctx, quiet/3); err != nil { // not more often: the metrics are megabytes
			return err
		}
		asked := time.Now()
		now, err := probe.Writes(ctx, s.cluster.Kube)
		if err != nil {
			return err
		}
		if n, written := probe.WritesBetween(last, now); n > 0 {
			last = now
			since = time.Now()
			what = written
		}
		if asked.Sub(since) < quiet {
			return fmt.Errorf("still writing: %s", strings.Join(what, ", "))
		}
		return nil
	})
}
