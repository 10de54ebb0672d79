// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kernels

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"sync"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/internal/script"
)

var (
	kernel = flag.String("kernel", "", "the directory of the kernel, which tools/install/kernel.sh has made")
	arm64  = flag.Bool("arm64", false, "this process runs in a guest of make test-arm64")
	guests = flag.Int("guests", min(runtime.NumCPU(), 4), "how many guests run at the same time")
)

// isolatedRole is the first argument of the copy of this program that runs the tests.
const isolatedRole = "isolated"

// TestMain runs the tests in namespaces of their own. This program is also the first process of these, and of a guest.
func TestMain(m *testing.M) {
	role := ""
	if len(os.Args) > 1 {
		role = os.Args[1]
	}
	switch role {
	case boot.Role:
		os.Exit(boot.Main(os.Args[2:]))
	case GuestRole:
		exit(GuestMain(context.Background()))
	case isolatedRole:
		os.Args = os.Args[1:]
		os.Exit(m.Run())
	}
	flag.Parse()
	if *kernel == "" {
		os.Exit(m.Run())
	}
	self, err := os.Executable()
	if err != nil {
		exit(err)
	}
	exit(boot.Isolate(context.Background(), append([]string{self, isolatedRole}, os.Args[1:]...)))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// job is a scenario, and whether its rack is a cluster.
type job struct {
	script.Scenario
	cluster bool
}

func TestScenarios(t *testing.T) {
	if *kernel == "" {
		t.Skip("NOT TESTED: make test-kernels runs these scenarios, with QEMU and a kernel that it unpacks")
	}
	cfg := Config{
		Root:      realPath(t, repo.Path()),
		Kernel:    realPath(t, *kernel),
		Artifacts: cmp.Or(os.Getenv("HERALD_ARTIFACTS"), filepath.Join(os.TempDir(), "herald-kernels")),
	}
	jobs := loadJobs(t, filepath.Join(cfg.Root, "e2etest", "suites", "kernels", "scenarios"))
	var running sync.WaitGroup
	for i := range *guests {
		w := &worker{cfg: cfg}
		w.cfg.Name = fmt.Sprint("guest", i+1)
		running.Go(func() {
			defer w.shutDown(t)
			for j := range jobs {
				t.Run(j.Name, func(t *testing.T) { w.run(t, j) })
			}
		})
	}
	running.Wait()
}

// TestARM64 runs one failover. Unlike TestScenarios, it boots no guest: tools/test/arm64/exec.sh has started it in one.
func TestARM64(t *testing.T) {
	if !*arm64 {
		t.Skip("NOT TESTED: make test-arm64 runs this in QEMU")
	}
	root := realPath(t, repo.Path("bin/arm64"))
	if err := preload(filepath.Join(root, "bin", "speaker")); err != nil {
		t.Fatal(err)
	}
	o := script.Options{
		Root:         root,
		Artifacts:    t.TempDir(),
		Trace:        t.Output(),
		ControlPlane: remoteControlPlane{}, // allows a rack; this scenario has no cluster, so it is never called
	}
	sc := script.Scenario{Name: "plain-nic", File: realPath(t, "scenarios/plain-nic.txtar")}
	if result := o.Run(t.Context(), &script.SharedLab{}, sc); result.Failed || result.Skipped {
		t.Error(result.Log)
	}
}

func realPath(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// loadJobs returns all scenarios. Those with a cluster come first: they take longest, and need another kind of guest.
func loadJobs(t *testing.T, dir string) <-chan job {
	t.Helper()
	scenarios, err := script.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	wantsCluster := regexp.MustCompile(`(?m)^rack .*\bcluster\b`)
	jobs := make(chan job, len(scenarios))
	defer close(jobs)
	for _, cluster := range []bool{true, false} {
		for _, sc := range scenarios {
			text, err := os.ReadFile(sc.File)
			if err != nil {
				t.Fatal(err)
			}
			if wantsCluster.Match(text) == cluster {
				jobs <- job{Scenario: sc, cluster: cluster}
			}
		}
	}
	return jobs
}

// worker runs one scenario after the other, in the same guest as long as that is of the right kind.
type worker struct {
	cfg Config
	vm  *VM // nil if none runs
}

func (w *worker) run(t *testing.T, j job) {
	if w.cfg.RealTime != j.cluster {
		w.shutDown(t)
	}
	if w.vm == nil {
		w.cfg.RealTime = j.cluster
		vm, err := Boot(t.Context(), w.cfg, t.Output())
		if err != nil {
			t.Fatal(err)
		}
		w.vm = vm
	}
	t.Log("kernel:", filepath.Base(w.cfg.Kernel))
	result, err := w.vm.Run(t.Context(), j.Scenario, t.Output())
	if err != nil {
		t.Error(err)
		w.shutDown(t)
	}
	switch {
	case result.Failed:
		t.Error(result.Log)
	case result.Skipped:
		t.Skip(result.Log)
	}
}

func (w *worker) shutDown(t *testing.T) {
	if w.vm == nil {
		return
	}
	if err := w.vm.Close(); err != nil {
		t.Error(err)
	}
	w.vm = nil
}
