// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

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
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/heraldlb/herald/e2etest/checker"
	"github.com/heraldlb/herald/e2etest/internal/browser"
	"github.com/heraldlb/herald/e2etest/internal/stall"
	"github.com/heraldlb/herald/e2etest/lab"
	"github.com/heraldlb/herald/e2etest/probe"
	"github.com/heraldlb/herald/e2etest/wire"
)

// patientOverlap is for how long two machines may answer for one address, unless the scenario is strict. A busy node is slow to hear
// that its successor answers.
const patientOverlap = 2 * time.Second

// session is the state of one scenario. It belongs to the scenario's goroutine.
type session struct {
	name   string // also that of its namespace
	opts   Options
	shared *SharedLab
	ctx    context.Context
	timer  *time.Timer // cancels ctx
	dir    string
	begun  time.Time
	script *testscript.TestScript
	result recorder
	// stalls ends the watch for stalls of the machine; it is nil unless the scenario is strict. stood is the longest one.
	stalls func() (time.Duration, error)
	stood  time.Duration

	// The command lab sets these. stop ends the watcher and the capture, and returns the watcher's error.
	lab      *lab.Lab
	status   lab.Status
	machines machines
	kube     kubernetes.Interface
	dynamic  dynamic.Interface
	kinds    []*metav1.APIResourceList // as far as known
	watcher  *checker.Watcher
	stop     func() error
	keeper   *keeper

	connections atomic.Uint32 // how many sourcePort has served; the keeper calls it, too

	measured map[string]*probe.Session     // by where the connections come from
	changed  time.Time                     // by the last command node
	plugs    []plug                        // in their order
	held     map[string]*probe.Connections // by name
	page     *browser.Page                 // may be nil

	// limit is the longest overlap of two owners that is allowed; expected means that there must be one.
	limit    time.Duration
	expected bool
	why      string
	// announced means that somebody announced an address: then the checker must have heard it.
	announced bool
}

// plug is the moment when a node was connected again.
type plug struct {
	node string
	at   time.Time
}

// note adds a line for the summary of all tests.
func (s *session) note(format string, args ...any) {
	s.result.Notes = append(s.result.Notes, fmt.Sprintf(format, args...))
}

// enter gets a lab, makes the namespace of the scenario in it, and begins to watch its LAN.
func (s *session) enter(ctx context.Context, w labSpec) (err error) {
	w.Root, w.Progress = s.opts.Root, s.opts.Trace
	if s.lab, err = s.shared.acquire(ctx, w, s); err != nil {
		return err
	}
	if s.status, err = s.lab.Status(ctx); err != nil {
		return err
	}
	cfg, err := s.lab.RESTConfig()
	if err != nil {
		return err
	}
	s.machines, s.kube, s.dynamic = machinesOf(s.status), kubernetes.NewForConfigOrDie(cfg), dynamic.NewForConfigOrDie(cfg)
	_, err = s.kube.CoreV1().Namespaces().Apply(ctx, corev1apply.Namespace(s.name), metav1.ApplyOptions{FieldManager: "scenario"})
	if err != nil {
		return err
	}
	if _, err := s.kubectl(ctx, "config", "set-context", "--current", "--namespace="+s.name); err != nil {
		return err
	}
	if w.strict { // only now: a stall while the lab starts excuses nothing
		s.stalls = stall.Watch(s.ctx, func(format string, args ...any) { fmt.Fprintf(s.opts.Trace, format+"\n", args...) })
	}
	s.startKeeper()
	return s.watch()
}

// watch starts the two-owners checker and the capture.
func (s *session) watch() error {
	cfg := checker.Config{
		Interface: "lan",
		// Addresses of machines are not Herald's business, nor are link-local ones.
		Watch:    func(a netip.Addr) bool { return !s.machines.own[a] && !a.IsLinkLocalUnicast() },
		SourceIP: s.status.Others[1].IPs[0].Next(), // the lab gives .1 to the gateway, and nothing to .2
		Name:     s.machines.name,
	}
	err := s.lab.Do("lan", func() (err error) {
		s.watcher, err = checker.Listen(cfg)
		return err
	})
	if err != nil {
		return fmt.Errorf("two-owners checker: %w", err)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() { ended <- s.watcher.Run(ctx) }()
	captured, err := s.capture(ctx)
	s.stop = func() error {
		cancel()
		captured()
		return <-ended
	}
	return err
}

// capture keeps what passes the LAN in a ring of files, without the load of the API server's own traffic.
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

// machines are the addresses and MACs that belong to the lab itself.
type machines struct {
	own   map[netip.Addr]bool
	names map[string]string
}

func machinesOf(st lab.Status) machines {
	m := machines{own: map[netip.Addr]bool{}, names: map[string]string{}}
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

// name keeps the MAC beside the name: it is what packet captures show.
func (m machines) name(mac wire.MAC) string {
	if n := m.names[mac.String()]; n != "" {
		return n + " (" + mac.String() + ")"
	}
	return mac.String()
}

// finish ends the scenario: the checker's verdict, the break prompt, and artefacts if it has failed. The lab stays as it is.
func (s *session) finish() {
	s.timer.Stop()
	if s.stalls != nil {
		var err error
		if s.stood, err = s.stalls(); err != nil {
			s.result.Log("stalls of the machine were not measured:", err)
		}
	}
	if s.keeper != nil {
		if err := s.keeper.stop(); err != nil {
			s.result.Log(err)
			s.result.Failed = true
		}
	}
	for _, m := range s.measured {
		_ = m.Stop()
	}
	for _, h := range s.held {
		h.Close()
	}
	if s.page != nil {
		s.page.Close()
	}
	if s.watcher != nil {
		if err := errors.Join(s.stop(), s.judge(s.watcher)); err != nil {
			s.result.Log(err)
			s.result.Failed = true
		}
	}
	if s.lab != nil && (s.opts.Break || s.result.Failed && s.opts.BreakOnFailure) {
		if err := s.prompt("end of the scenario"); err != nil {
			s.result.Log(err)
		}
	}
	if !s.result.Failed {
		_ = os.RemoveAll(s.dir)
		return
	}
	if s.lab != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), finishLimit)
		defer cancel()
		s.collect(ctx)
	}
	again := "make test-e2e RUN=" + s.name
	if s.opts.All {
		again += " ALL=1"
	}
	s.result.Log(fmt.Sprintf("kept: %s (captures, logs, plans, objects)\nrun it again: %s", s.dir, again))
}

// overlaps is what judge needs of a checker.
type overlaps interface {
	Overlaps() ([]checker.Overlap, error)
	Explain(checker.Overlap) string
	Received() int
}

func (s *session) judge(w overlaps) error {
	os, err := w.Overlaps()
	if err != nil {
		return fmt.Errorf("two-owners checker: %w", err)
	}
	// A former owner that was cut off has been answering nobody. Its answers count from when it is back.
	for _, p := range s.plugs {
		for i, o := range os {
			if s.machines.names[o.Older.String()] == p.node && p.at.After(o.From) && p.at.Before(o.To) {
				os[i].From = p.at
			}
		}
	}
	longest, _ := checker.Longest(os)
	fmt.Fprintf(s.opts.Trace, "%7.1fs %s: the two-owners checker heard %d answers; longest overlap %v\n",
		time.Since(s.begun).Seconds(), s.name, w.Received(), longest.Duration().Round(time.Millisecond))
	if longest.Duration() > 0 {
		fmt.Fprint(s.opts.Trace, w.Explain(longest))
	}
	switch {
	case s.announced && w.Received() == 0:
		return errors.New("the two-owners checker has heard nobody, though an address was announced: its verdict means nothing")
	case s.expected && longest.Duration() <= checker.Limit:
		return fmt.Errorf("two owners were expected (%s), but the checker, which heard %d answers, saw none for longer than %v",
			s.why, w.Received(), checker.Limit)
	case !s.expected && longest.Duration() > s.limit:
		return fmt.Errorf("two owners of one address for longer than %v:\n%s", s.limit, w.Explain(longest))
	}
	return nil
}
