// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package supervisor implements a lab's main process. It builds the LAN, starts the control plane and the nodes, and
// installs the load balancer. It then serves the control socket until it is stopped or its parent exits.
//
// It is the only program that the boot package starts in the lab's namespaces, so its exit tears down the lab.
package supervisor

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/kubernetes"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/controlplane"
	"github.com/heraldlb/herald/e2etest/internal/registry"
	"github.com/heraldlb/herald/e2etest/lab"
)

// Role is the hidden first argument that makes the lab binary run Main.
const Role = "serve"

// stepTimeout bounds each step of a start, and a reset. A step takes up to 15 seconds of CPU time.
const stepTimeout = 3 * time.Minute

// Supervisor is one running lab.
type Supervisor struct {
	opts    lab.Options
	dir     string // the lab's state directory, visible to the host
	logs    string
	private string // on a tmpfs, visible inside only
	plan    plan
	creds   *controlplane.Credentials
	client  kubernetes.Interface
	log     *slog.Logger
	report  *json.Encoder // to whoever started us

	registry  *registry.Registry
	images    map[string]string // what the registry has of Options.Images
	daemons   []*component      // of the routers
	scheduler *component        // nil with kubeadm
	crds      string            // listCRDs, after the last installation
	baseline  map[string]string // by place: its state at the start

	mu      sync.Mutex       // guards the following
	nodes   map[string]*node // by name
	ready   bool
	version string // of Kubernetes
}

// Main runs a lab; the only argument is its state directory.
func Main(ctx context.Context, args []string) int {
	if len(args) != 1 {
		fmt.Fprintln(os.Stderr, "serve: this is started by the lab only")
		return 1
	}
	report := json.NewEncoder(os.Stdout)
	s, err := newSupervisor(args[0], report)
	if err == nil {
		err = s.run(ctx)
	}
	if err != nil {
		_ = report.Encode(lab.Report{Error: err.Error()})
		return 1
	}
	return 0
}

func newSupervisor(dir string, report *json.Encoder) (*Supervisor, error) {
	data, err := os.ReadFile(filepath.Join(dir, lab.OptionsFile))
	if err != nil {
		return nil, fmt.Errorf("lab options: %w", err)
	}
	s := &Supervisor{
		dir: dir, logs: filepath.Join(dir, lab.LogsDir), private: "/run/lab", report: report, nodes: map[string]*node{},
	}
	if err := json.Unmarshal(data, &s.opts); err != nil {
		return nil, fmt.Errorf("lab options: %w", err)
	}
	s.plan = newPlan(s.opts)
	if err := os.MkdirAll(s.logs, 0o755); err != nil {
		return nil, fmt.Errorf("log directory: %w", err)
	}
	logFile, err := os.OpenFile(filepath.Join(s.logs, "lab.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	s.log = slog.New(slog.NewTextHandler(logFile, nil))
	return s, nil
}

// run starts everything and waits for the end.
func (s *Supervisor) run(ctx context.Context) error {
	// Children must not inherit the lock, because holding it marks the lab as running.
	unix.CloseOnExec(boot.LockFD)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go s.watchParent(os.Stdin, stop)
	if err := s.start(ctx, stop); err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errDown) {
			return s.cleanUp()
		}
		return err // the logs stay for reading
	}
	<-ctx.Done()
	return s.cleanUp()
}

var errDown = errors.New("asked to end")

// watchParent stops the lab when the pipe from the parent closes, unless the parent has detached.
func (s *Supervisor) watchParent(r io.Reader, stop context.CancelCauseFunc) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if strings.TrimSpace(lines.Text()) == lab.DetachWord {
			return
		}
	}
	s.log.Info("whoever started the lab is gone")
	stop(errDown)
}

// cleanUp removes the state directory, the only trace outside; the kernel does the rest when we are gone.
func (s *Supervisor) cleanUp() error {
	s.log.Info("lab ends")
	for _, node := range s.nodeNames() {
		_ = unix.Unmount(s.volumesDir(node), unix.MNT_DETACH) // the node may never have started
	}
	// Running programs may still write logs: try until nothing is left.
	var err error
	for range 5 {
		if err = os.RemoveAll(s.dir); err == nil {
			return nil
		}
	}
	return fmt.Errorf("remove state: %w", err)
}

func (s *Supervisor) start(ctx context.Context, stop context.CancelCauseFunc) error {
	s.progress("building the network: %d nodes, %d clients, %s", len(s.plan.nodes), len(s.plan.clients),
		join(s.plan.lan))
	if err := s.prepare(); err != nil {
		return err
	}
	if err := s.listen(ctx, stop); err != nil {
		return err
	}
	if err := s.serveImages(); err != nil {
		return err
	}
	go s.keepPodLogs(ctx)
	steps := []func(context.Context) error{s.startControlPlane, s.startNodes}
	if s.opts.Kubeadm {
		steps = []func(context.Context) error{s.startNodes, s.kubeadm}
	}
	// In this order: otherwise both controllers may land on the node that is ready first.
	for _, step := range append(steps, s.waitNodes, s.recordBaseline, s.populate) {
		if err := s.runStep(ctx, step); err != nil {
			return err
		}
	}
	version, err := s.client.Discovery().ServerVersion()
	if err != nil {
		return fmt.Errorf("version of kube-apiserver: %w", err)
	}
	s.mu.Lock()
	s.ready = true
	s.version = version.GitVersion
	s.mu.Unlock()
	s.log.Info("ready")
	return s.report.Encode(lab.Report{Ready: true})
}

// runStep runs one step of the start with a timeout.
func (s *Supervisor) runStep(ctx context.Context, step func(context.Context) error) error {
	limit := stepTimeout
	if s.opts.Kubeadm {
		limit *= time.Duration(s.opts.Nodes) // one step joins all nodes
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return step(ctx)
}

func (s *Supervisor) startNodes(ctx context.Context) error {
	s.progress("starting %d nodes (kube-proxy in %s mode)", len(s.plan.nodes), s.opts.ProxyMode)
	for _, n := range s.plan.nodes {
		if err := s.powerOn(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// populate adds to an empty cluster what the options ask for: clients, routers, images, and the load balancer.
func (s *Supervisor) populate(ctx context.Context) error {
	if err := errors.Join(s.configureNodes(ctx), s.addImages()); err != nil {
		return err
	}
	if err := s.install(ctx); err != nil {
		return err
	}
	if err := buildExternalHosts(s.plan); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	for _, n := range s.plan.nodes {
		if err := joinRouters(n, s.plan); err != nil {
			return fmt.Errorf("network: %w", err)
		}
	}
	if err := s.startRouters(ctx); err != nil {
		return err
	}
	return s.waitInstalled(ctx)
}

// prepare builds what needs no running program.
func (s *Supervisor) prepare() error {
	if err := os.MkdirAll(s.private, 0o755); err != nil {
		return err
	}
	if err := buildLAN(); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	if err := buildControlPlane(s.plan); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	if err := buildGateway(s.plan.gateway); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	var err error
	s.creds, err = makeCredentials(filepath.Join(s.private, "credentials"), s.plan)
	if err != nil {
		return err
	}
	return s.publish()
}

// publish puts what people and tests need into the state directory.
func (s *Supervisor) publish() error {
	admin, err := os.ReadFile(s.creds.Kubeconfig("admin"))
	if err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	if err := os.WriteFile(filepath.Join(s.dir, lab.KubeconfigFile), admin, 0o600); err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	var errs []error
	link := func(dir string, names ...string) {
		for _, name := range names {
			// The link leads to the file itself: make may give bin/kubernetes another version while the lab runs.
			file, _ := filepath.EvalSymlinks(filepath.Join(dir, name)) // Up has looked for all that are needed
			errs = append(errs, os.Symlink(cmp.Or(file, filepath.Join(dir, name)), s.program(name)))
		}
	}
	link(s.opts.Kubernetes, append(lab.Programs(), "kubeadm")...)
	link(filepath.Join(s.opts.Root, "bin"), "helm", "heraldctl", "kine", "podhelper")
	link(filepath.Join(s.opts.Root, "bin", "routers", "bin"), "bird", "birdc", "zebra", "bgpd", "bfdd", "vtysh",
		"radvd", "dnsmasq", "kea-dhcp4")
	return errors.Join(errs...)
}

// program returns the path of a program that publish has made a link for.
func (s *Supervisor) program(name string) string { return filepath.Join(s.dir, lab.BinDir, name) }

// keepPodLogs hard-links container logs into the lab's log directory, because the kubelet deletes them with the Pod.
func (s *Supervisor) keepPodLogs(ctx context.Context) {
	_ = until(ctx, 250*time.Millisecond, nil, func() (bool, error) {
		files, _ := filepath.Glob(filepath.Join(s.dir, "nodes", "*", "*", "*", "*.log")) // NODE/POD/CONTAINER/RUN.log
		for _, file := range files {
			parts := strings.Split(file, "/")
			kept := filepath.Join(s.logs, lab.PodLogsDir, filepath.Join(parts[len(parts)-3:]...))
			_ = os.MkdirAll(filepath.Dir(kept), 0o755)
			_ = os.Link(file, kept) // nearly always it is there already
		}
		return false, nil
	})
}

// progress reports progress to whoever started the lab.
func (s *Supervisor) progress(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.log.Info("progress", "step", text)
	if !s.ready { // afterwards nobody reads, and to write would end this process
		_ = s.report.Encode(lab.Report{Progress: text})
	}
}
