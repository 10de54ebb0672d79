// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/burst"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/probe"
)

func serviceCommands() map[string]command {
	return map[string]command{
		"services": {
			usage: "create N | wait N | list FILE",
			help:  "create: create N Services of type LoadBalancer. wait: until at least N Services have an address (60s). list: write all to a file.",
			run:   services,
		},
		"save": {
			usage: "NAME",
			help:  "Put what the last command printed into $NAME.",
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
			help: "Wait until nothing was written for that long: no request has changed an object, except what a cluster without Herald writes too\n" +
				"    (leases, nodes, Pods, endpoints, tokens). Fails if that has not happened a minute later.",
			run: settled,
		},
	}
}

func services(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 || !slices.Contains([]string{"create", "wait", "list"}, args[0]) {
		return "", fmt.Errorf("want create N, wait N or list FILE, got %q", args)
	}
	if args[0] == "list" {
		list, _, err := burst.List(ctx, s.kube)
		return "", errors.Join(err, os.WriteFile(s.script.MkAbs(args[1]), []byte(burst.Table(list)), 0o600))
	}
	n, err := strconv.Atoi(args[1])
	switch {
	case err != nil:
		return "", err
	case args[0] == "create":
		return "", burst.Create(ctx, s.kube, s.name, "burst", "server", n)
	}
	return "", waitAddressed(ctx, s, n)
}

func waitAddressed(ctx context.Context, s *session, n int) error {
	return poll(ctx, time.Minute, func() error {
		list, _, err := burst.List(ctx, s.kube)
		if err != nil {
			return err
		}
		if have := burst.Allocated(list); have < n {
			return fmt.Errorf("%d of %d Services have an address, want %d", have, len(list), n)
		}
		return nil
	})
}

// settleLimit is how long a cluster may take to come to rest.
const settleLimit = time.Minute

func settled(ctx context.Context, s *session, args []string) (string, error) {
	quiet, err := time.ParseDuration(strings.Join(args, " "))
	if err != nil {
		return "", err
	}
	last, err := probe.Writes(ctx, s.kube)
	if err != nil {
		return "", err
	}
	since, what := time.Now(), []string(nil)
	return "", poll(ctx, settleLimit+quiet, func() error {
		if err := wait.Sleep(ctx, quiet/3); err != nil { // not more often: the metrics are megabytes
			return err
		}
		asked := time.Now()
		now, err := probe.Writes(ctx, s.kube)
		if err != nil {
			return err
		}
		if n, written := probe.NewWrites(last, now); n > 0 {
			last, since, what = now, time.Now(), written
		}
		if asked.Sub(since) < quiet {
			return fmt.Errorf("still writing: %s", strings.Join(what, ", "))
		}
		return nil
	})
}
