// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/heraldlb/herald/e2etest/internal/browser"
	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/monitoring"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/rack"
	"github.com/heraldlb/herald/e2etest/internal/stall"
	"github.com/heraldlb/herald/e2etest/lab"
)

// relaxedOverlap is for how long two hosts may answer for one VIP, unless the scenario is strict. A busy node is slow
// to learn that another one has taken over.
const relaxedOverlap = 2 * time.Second

// session is the state of one run of a scenario. It belongs to the scenario's goroutine.
type session struct {
	name   string // of the scenario, and of its namespace
	opts   Options
	shared *SharedLab
	ctx    context.Context
	timer  *time.Timer // cancels ctx after scenarioTimeout
	dir    string      // for the artifacts
	begun  time.Time
	script *testscript.TestScript
	result recorder

	// stopStallWatch ends the measurement of CPU stalls, and returns the longest one. It is nil unless the scenario
	// is strict.
	stopStallWatch func() (time.Duration, error)
	longestStall   time.Duration

	// The lab and rack commands set these.
	lab         harness.Testbed
	rack        *rack.Rack // the same as lab, or nil
	cluster     *harness.Cluster
	hosts       labHosts
	kinds       []*metav1.APIResourceList // cache of the API server's discovery
	watcher     *checker.Watcher
	stopWatcher func() error // also ends the capture; returns the watcher's error
	monitor     *connMonitor

	portsUsed atomic.Uint32 // calls of sourcePort; the monitor calls it, too

	measured   map[string]*probe.Session  // running measurements, by the host that they connect from
	lastFault  time.Time                  // when the node command ran last
	reconnects []reconnect                // in order of time
	opened     map[string]connectionGroup // of open-connections, by name
	page       *browser.Page              // nil until the browse command
	prometheus *monitoring.Prometheus     // nil until the prometheus command

	splitBrain splitBrainPolicy
	// announced is true once the owner command has seen an owner. Then the checker must have received answers.
	announced bool
}

// splitBrainPolicy defines how much split brain a scenario tolerates or expects.
type splitBrainPolicy struct {
	limit    time.Duration // the longest overlap that is allowed, unless one is expected
	expected bool          // the scenario fails without an overlap
	why      string        // the scenario's reason, for the error message
}

// reconnect records when a node was plugged in or unblocked.
type reconnect struct {
	node string
	at   time.Time
}

// note adds a line for the summary of all tests.
func (s *session) note(format string, args ...any) {
	s.result.Notes = append(s.result.Notes, fmt.Sprintf(format, args...))
}

// enter acquires a lab, creates the scenario's namespace, and starts monitoring the LAN.
func (s *session) enter(ctx context.Context, w labSpec) error {
	w.Root = s.opts.Root
	w.Progress = s.opts.Trace
	acquired, err := s.shared.acquire(ctx, w, s)
	if acquired != nil { // also after a reset that has failed, for its logs
		s.lab = acquired
	}
	if err != nil {
		return err
	}
	if err := s.connect(ctx); err != nil {
		return err
	}
	if err := s.useNamespace(ctx); err != nil {
		return err
	}
	if w.strict { // only now: a stall while the lab starts excuses nothing
		s.stopStallWatch = stall.Watch(s.ctx, func(format string, args ...any) {
			fmt.Fprintf(s.opts.Trace, format+"\n", args...)
		})
	}
	s.startMonitor()
	return s.watch(nil)
}

// connect creates the API clients, and indexes the testbed's hosts.
func (s *session) connect(ctx context.Context) (err error) {
	if s.cluster, err = harness.Connect(ctx, s.lab); err != nil {
		return err
	}
	s.hosts = hostsOf(s.cluster.Topology)
	return nil
}

// useNamespace creates the scenario's namespace, and sets it as kubectl's default.
func (s *session) useNamespace(ctx context.Context) error {
	namespace := corev1apply.Namespace(s.name)
	_, err := s.cluster.Kube.CoreV1().Namespaces().Apply(ctx, namespace, metav1.ApplyOptions{FieldManager: "scenario"})
	if err != nil {
		return err
	}
	_, err = s.kubectl(ctx, "config", "set-context", "--current", "--namespace="+s.name)
	return err
}

// watch starts the split-brain checker and the capture. hostMAC is that of checker.Config.
func (s *session) watch(hostMAC func(frames.MAC) frames.MAC) error {
	cfg := checker.Config{
		Interface: "lan",
		// The hosts' own IPs are not Herald's business, nor are link-local ones.
		Watch:    func(a netip.Addr) bool { return !s.hosts.own[a] && !a.IsLinkLocalUnicast() },
		SourceIP: s.cluster.Topology.Others[1].IPs[0].Next(), // the lab gives .1 to the gateway, and nothing to .2
		Name:     s.hosts.name,
		HostMAC:  hostMAC,
	}
	err := s.lab.Do("lan", func() (err error) {
		s.watcher, err = checker.Listen(cfg)
		return err
	})
	if err != nil {
		return fmt.Errorf("split-brain checker: %w", err)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() { ended <- s.watcher.Run(ctx) }()
	captured, err := s.capture(ctx)
	s.stopWatcher = func() error {
		cancel()
		captured()
		return <-ended
	}
	return err
}

// capture records LAN traffic, except for the API server's, in rotating files.
func (s *session) capture(ctx context.Context) (wait func(), err error) {
	cmd, err := s.lab.Command(ctx, "lan", "tcpdump", "-i", "lan", "-w", filepath.Join(s.dir, "lan.pcap"),
		"-s", "256", "-C", "20", "-W", "3", "-U", "-Z", "root", "not", "port", "6443")
	if err != nil {
		return func() {}, fmt.Errorf("capture the LAN: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return func() {}, fmt.Errorf("capture the LAN: %w", err)
	}
	return func() { _ = cmd.Wait() }, nil // ended by ctx
}

// labHosts holds the IPs and MACs that belong to the hosts of the lab.
type labHosts struct {
	own   map[netip.Addr]bool // their IPs
	names map[string]string   // host names by MAC
}

func hostsOf(st lab.Status) labHosts {
	m := labHosts{own: map[netip.Addr]bool{}, names: map[string]string{}}
	add := func(h lab.HostStatus) {
		for _, ip := range h.IPs {
			m.own[ip] = true
		}
		m.names[h.MAC] = h.Name
	}
	for _, n := range st.Nodes {
		add(n.HostStatus)
	}
	for _, h := range slices.Concat(st.Clients, st.Routers, st.Others) {
		add(h)
	}
	return m
}

// name returns the name of the host with this MAC, and the MAC itself, which is what packet captures show.
func (m labHosts) name(mac frames.MAC) string {
	if n := m.names[mac.String()]; n != "" {
		return n + " (" + mac.String() + ")"
	}
	return mac.String()
}

// finish ends the scenario: it stops what runs in the background, checks the full plans, waits at a breakpoint if asked
// to, and keeps the artifacts if the scenario has failed. It leaves a lab as it is, and removes a rack.
func (s *session) finish() {
	if s.rack != nil {
		defer s.closeRack()
	}
	s.timer.Stop()
	if err := s.stopBackground(); err != nil {
		s.result.Log(err)
		s.result.Failed = true
	}
	if s.cluster != nil && !s.result.Failed && !s.result.Skipped {
		if err := s.checkFullPlans(s.ctx); err != nil {
			s.result.Log(err)
			s.result.Failed = true
		}
	}
	breakNow := s.opts.Break || (s.result.Failed && s.opts.BreakOnFailure)
	if s.lab != nil && breakNow {
		if err := s.prompt("end of the scenario"); err != nil {
			s.result.Log(err)
		}
	}
	if !s.result.Failed {
		_ = os.RemoveAll(s.dir)
		return
	}
	if s.lab != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), collectTimeout)
		defer cancel()
		s.collect(ctx)
	}
	again := "make test-e2e RUN=" + s.name
	if s.opts.ControlPlane != nil {
		again = "make test-kernels RUN=" + s.name
	}
	if s.opts.K3s {
		again = "make test-k3s RUN=" + s.name
	}
	if s.opts.All {
		again += " ALL=1"
	}
	s.result.Log(fmt.Sprintf("kept: %s (captures, logs, plans, objects)\nrun it again: %s", s.dir, again))
}

// stopBackground stops all probes and checks. The error holds what the connection monitor and the split-brain checker
// have found.
func (s *session) stopBackground() error {
	var errs []error
	if s.stopStallWatch != nil {
		longest, err := s.stopStallWatch()
		s.longestStall = longest
		if err != nil {
			s.result.Log("CPU stalls were not measured:", err)
		}
	}
	if s.monitor != nil {
		errs = append(errs, s.monitor.stop())
	}
	for _, measurement := range s.measured {
		_ = measurement.Stop()
	}
	for _, conns := range s.opened {
		conns.close()
	}
	if s.page != nil {
		s.page.Close()
	}
	if s.prometheus != nil {
		errs = append(errs, s.prometheus.Stop())
	}
	if s.watcher != nil {
		errs = append(errs, s.stopWatcher(), s.checkSplitBrain(s.watcher))
	}
	return errors.Join(errs...)
}

// overlapSource is what checkSplitBrain needs of a checker.Watcher.
type overlapSource interface {
	Overlaps() ([]checker.Overlap, error)
	Explain(checker.Overlap) string
	Received() int
}

// checkSplitBrain returns an error if the overlaps violate the scenario's policy.
func (s *session) checkSplitBrain(w overlapSource) error {
	overlaps, err := w.Overlaps()
	if err != nil {
		return fmt.Errorf("split-brain checker: %w", err)
	}
	// An isolated previous owner reaches no client. Its answers count only from when it is connected again.
	for _, back := range s.reconnects {
		for i, o := range overlaps {
			duringOverlap := back.at.After(o.From) && back.at.Before(o.To)
			if duringOverlap && s.hosts.names[o.Older.String()] == back.node {
				overlaps[i].From = back.at
			}
		}
	}
	longest, _ := checker.Longest(overlaps)
	fmt.Fprintf(s.opts.Trace, "%7.1fs %s: the split-brain checker received %d answers; longest overlap %v\n",
		time.Since(s.begun).Seconds(), s.name, w.Received(), longest.Duration().Round(time.Millisecond))
	if longest.Duration() > 0 {
		fmt.Fprint(s.opts.Trace, w.Explain(longest))
	}
	policy := s.splitBrain
	switch {
	case s.announced && w.Received() == 0:
		return errors.New("a VIP was announced, but the split-brain checker received nothing: it proves nothing")
	case policy.expected && longest.Duration() <= checker.Limit:
		return fmt.Errorf("two owners were expected (%s), but %d answers show none for longer than %v",
			policy.why, w.Received(), checker.Limit)
	case !policy.expected && longest.Duration() > policy.limit:
		return fmt.Errorf("two owners of one VIP for longer than %v:\n%s", policy.limit, w.Explain(longest))
	}
	return nil
}
