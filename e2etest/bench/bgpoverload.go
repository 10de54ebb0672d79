// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// editInterval is the time between two edits of the BGPAdvertisement in bgp-overload.
const editInterval = 5 * time.Second

func bgpOverloadBenchmark() benchmark {
	s := report.Scale{Mode: report.BGP, Services: 4000, Millicores: 50}
	return fleetBenchmark("bgp-overload", s, (*fleet).bgpOverload)
}

// bgpOverload fails if speakers with a CPU limit lose a BGP session while Pods are replaced and all routes change.
func (f *fleet) bgpOverload(ctx context.Context, s report.Scale) (err error) {
	if err := f.runPodsOn(ctx, f.nodes); err != nil {
		return err
	}
	for _, n := range f.nodes {
		limit, limitErr := n.limitCPU(s.Millicores)
		if limitErr != nil {
			return limitErr
		}
		defer func() { err = errors.Join(err, limit.Lift()) }()
	}
	size := f.opts.Size
	f.logf("replacing Pods and editing the advertisement, with a limit of %d millicores", s.Millicores)
	g, groupCtx := errgroup.WithContext(ctx)
	g.Go(func() error { return f.churn(groupCtx, size.ChurnTime) })
	g.Go(func() error { return f.editCommunity(groupCtx, size.ChurnTime) })
	g.Go(func() error { return f.watchSessions(groupCtx, size.ChurnTime+size.RecoveryTime) })
	if err := g.Wait(); err != nil {
		return err
	}
	return f.checkRoutes(ctx, nodeIPs(f.nodes), f.sample())
}

// editCommunity changes the community of all routes every editInterval, for d.
func (f *fleet) editCommunity(ctx context.Context, d time.Duration) error {
	for i := range int(d/editInterval) + 1 {
		if err := f.configure(ctx, bgpAdvertisement(fmt.Sprintf(`communities: ["64512:%d"]`, i))); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, editInterval); err != nil {
			return err
		}
	}
	return nil
}

// watchSessions checks for d that the router keeps its connection with each node, and logs the longest silence on any.
func (f *fleet) watchSessions(ctx context.Context, d time.Duration) error {
	initial, longest, err := f.routerConnections(ctx)
	if err != nil {
		return err
	}
	if len(initial) != len(f.nodes) {
		return fmt.Errorf("the router has connections from %s, want one from each node", initial)
	}
	defer func() { f.logf("the longest time without a message from a speaker was %v", longest) }()
	for end := time.Now().Add(d); time.Now().Before(end); {
		if err := wait.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
		current, silence, err := f.routerConnections(ctx)
		if err != nil {
			return err
		}
		longest = max(longest, silence)
		if !slices.Equal(initial, current) {
			return fmt.Errorf("a session was lost: the router has connections from %s, want %s", current, initial)
		}
	}
	return nil
}

var (
	bgpClient    = regexp.MustCompile(`:179\s+(\S+)`)
	lastReceived = regexp.MustCompile(`lastrcv:(\d+)`)
)

// routerConnections returns the sorted remote ends of the router's BGP connections, and the longest time since one of
// them received data.
func (f *fleet) routerConnections(ctx context.Context) (clients []string, silence time.Duration, err error) {
	out, err := f.Exec(ctx, routerHost, "ss", "-Hnti", "state", "established", "sport", "=", ":179")
	if err != nil {
		return nil, 0, err
	}
	for _, match := range bgpClient.FindAllStringSubmatch(string(out), -1) {
		clients = append(clients, match[1])
	}
	slices.Sort(clients)
	for _, match := range lastReceived.FindAllStringSubmatch(string(out), -1) {
		milliseconds, _ := strconv.Atoi(match[1]) // it consists of digits
		silence = max(silence, time.Duration(milliseconds)*time.Millisecond)
	}
	return clients, silence, nil
}
