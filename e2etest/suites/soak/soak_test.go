// SPDX-License-Identifier: Apache-2.0

//go:build linux

package soak

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

var (
	duration  = flag.Duration("duration", 0, "how long to inject faults; 0 skips the test")
	fixedSeed = flag.Uint64("seed", 0, "the seed of the schedule; 0 picks a random one")
	onlySetup = flag.String("setup", "", "default or fast; if empty, both run in parallel")
)

const (
	router       = "tor"
	lanClient    = "client1"
	routedClient = "client2"

	// timeout limits each wait. It allows for the kubelet's restart backoff, followed by a rollout on a busy host.
	timeout = 3 * time.Minute
)

var (
	nodes  = []string{"node1", "node2", "node3"}
	setups = map[string][]string{"default": nil, "fast": lab.FastFailover()}
)

func TestSoak(t *testing.T) {
	if *duration == 0 {
		t.Skip("make soak runs this")
	}
	if _, known := setups[*onlySetup]; !known && *onlySetup != "" {
		t.Fatalf("unknown setup %q: want default or fast", *onlySetup)
	}
	seed := cmp.Or(*fixedSeed, uint64(rand.Uint32()))
	for setup := range setups {
		if *onlySetup != "" && *onlySetup != setup {
			continue
		}
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			start(t, setup, seed).run()
		})
	}
}

// soak is one run in one lab.
type soak struct {
	t       *testing.T
	setup   string
	seed    uint64
	lab     *lab.Lab
	cluster *harness.Cluster
	// power serializes power changes: booting a node adds routes to the others, which fails while one is powering off.
	power sync.Mutex

	// firstIPs holds the IPs that each Service was first seen with.
	firstIPs map[types.UID][]netip.Addr
	// held are the connections that checkTraffic has opened. They stay open during the next burst.
	held []*probe.Connections
	// history lists the bursts so far, and their faults.
	history []string
	totals  totals
}

// totals are the figures in the summary.
type totals struct {
	bursts, faults, moves int
	checkedProcesses      int
	connections, survived int
	slowestRecovery       time.Duration
}

// start starts a lab, and creates the permanent Services.
func start(t *testing.T, setup string, seed uint64) *soak {
	t.Logf("seed %d", seed)
	tor, err := lab.ParseRouter(router + "=bird:testdata/bird.conf")
	if err != nil {
		t.Fatal(err)
	}
	l := labtest.Up(t, lab.Options{
		Name:        "soak",
		Nodes:       len(nodes),
		Clients:     2,
		Families:    "dual",
		Routers:     []lab.Router{tor},
		Behind:      map[string]string{routedClient: router},
		ChartValues: setups[setup],
	})
	labtest.SaveLogsOnFailure(t, l, repo.Path("bin/test/soak", setup))
	s := &soak{
		t: t, setup: setup, seed: seed, lab: l, cluster: labtest.Connect(t, l),
		firstIPs: map[types.UID][]netip.Addr{},
	}
	labtest.Run(t, l, "cp", "kubectl", "apply", "-f", "testdata/cluster.yaml")
	for _, app := range apps {
		s.must(s.createService(t.Context(), "l2-"+app, "l2", app))
		s.must(s.createService(t.Context(), "bgp-"+app, "bgp", app))
	}
	s.must(s.createService(t.Context(), "both-local", "both", "local"))
	return s
}

func (s *soak) run() {
	s.await(s.checkConverged)
	var before, after usage
	s.await(func(ctx context.Context) (err error) {
		before, err = s.measureUsage(ctx)
		return err
	})

	began := time.Now()
	for time.Since(began) < *duration {
		s.totals.bursts++
		// A restart would hide a leak, so the speakers keep running throughout the second half.
		allowRestarts := time.Since(began) < *duration/2
		random := rand.New(rand.NewPCG(s.seed, uint64(s.totals.bursts)))
		s.runBurst(s.planBurst(random, allowRestarts))
	}
	elapsed := time.Since(began).Round(time.Second)

	s.await(func(ctx context.Context) (err error) {
		after, err = s.measureUsage(ctx)
		return cmp.Or(err, checkGrowth(before, after))
	})
	s.must(s.shell(s.t.Context(), "cp", "kubectl delete services --field-selector spec.type=LoadBalancer"))
	s.await(s.checkConverged)
	s.await(s.checkLeftovers)
	s.await(s.checkFullPlans)
	s.must(s.checkLogs())

	s.t.Logf("summary: %s setup, seed %d, %v: %d faults in %d bursts, %d L2 VIP moves, slowest recovery %v, "+
		"%d of %d connections survived their burst, %d checks of a process's full plans; %s",
		s.setup, s.seed, elapsed, s.totals.faults, s.totals.bursts, s.totals.moves, s.totals.slowestRecovery,
		s.totals.survived, s.totals.connections, s.totals.checkedProcesses, describeGrowth(before, after))
}

// runBurst injects the faults, and waits for the cluster to recover.
func (s *soak) runBurst(faults []fault) {
	schedule := fmt.Sprintf("burst %d at %s", s.totals.bursts, time.Now().UTC().Format("15:04:05.000 MST"))
	for _, f := range faults {
		schedule += fmt.Sprintf("\n  +%4.1fs %s: %s", f.at.Seconds(), f.target, f.description)
	}
	s.t.Log(schedule)
	s.history = append(s.history, schedule)
	s.totals.faults += len(faults)

	held := s.held
	s.held = nil
	owners, err := s.watchOwners(s.t.Context(), func(ctx context.Context) error { return inject(ctx, faults) })
	s.must(err)
	for _, successive := range owners {
		s.totals.moves += len(successive) - 1
	}

	ended := time.Now()
	s.await(s.checkConverged)
	recovery := time.Since(ended).Round(time.Second)
	s.totals.slowestRecovery = max(s.totals.slowestRecovery, recovery)
	s.must(s.checkLogs())
	s.await(s.checkFullPlans)

	// Many of the faults are expected to break connections, so these are only counted.
	opened := len(held) * connectionsPerVIP
	survived := 0
	for _, connections := range held {
		survived += connections.Check().Alive
		connections.Close()
	}
	s.totals.connections += opened
	s.totals.survived += survived
	s.t.Logf("recovered in %v; %d of %d connections survived", recovery, survived, opened)
	s.resetBackoff()
}

// await polls a check until it passes, and logs what it is waiting for.
func (s *soak) await(check func(context.Context) error) {
	s.t.Helper()
	var last string
	err := wait.Within(s.t.Context(), timeout, 2*time.Second, func(ctx context.Context) error {
		err := check(ctx)
		// An attempt that the timeout interrupts must not replace the real finding.
		if err != nil && ctx.Err() == nil && err.Error() != last {
			last = err.Error()
			s.t.Logf("waiting: %s", last)
		}
		return err
	})
	if err != nil {
		s.must(fmt.Errorf("still failing after %v: %s", timeout, cmp.Or(last, err.Error())))
	}
}

// must ends the test if err is not nil, and prints the schedule and the seed.
func (s *soak) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("the schedule was:\n%s\nFAILED: %v\nrerun it with: make soak SETUP=%s SEED=%d DURATION=%v",
			strings.Join(s.history, "\n"), err, s.setup, s.seed, *duration)
	}
}

func (s *soak) shell(ctx context.Context, host, script string) error {
	_, err := s.lab.Exec(ctx, host, "sh", "-ec", script)
	return err
}
