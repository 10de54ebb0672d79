// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
)

// maxOutputLines ends a command as head would. Only bgp routes prints that many, up to 20 million.
const maxOutputLines = 2_000_000

// heraldctlCommands measures the CPU time and the peak memory of heraldctl's commands. It needs no lab.
func heraldctlCommands(ctx context.Context, c *cluster) error {
	for _, size := range report.ClusterSizes() {
		for _, mode := range []report.Mode{report.L2, report.BGP} {
			if err := c.measureCommands(ctx, mode, size); err != nil {
				return fmt.Errorf("%s, %d Services: %w", mode, size.Services, err)
			}
		}
	}
	return nil
}

func (c *cluster) measureCommands(ctx context.Context, mode report.Mode, size report.ClusterSize) error {
	divisor := c.opts.Size.ServiceDivisor
	actual := report.ClusterSize{Services: size.Services / divisor, Nodes: max(size.Nodes/divisor, fakeOwners)}
	api, err := newFakeAPI(fakeCluster{ClusterSize: actual, mode: mode}.lists())
	if err != nil {
		return err
	}
	server := httptest.NewServer(api)
	defer server.Close()
	dir, err := os.MkdirTemp("", "herald-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	// The edit grows the pool, so that diff finds nothing to report as a failure.
	edit, dump := filepath.Join(dir, "pool.yaml"), filepath.Join(dir, "dump.yaml")
	if err := os.WriteFile(edit, []byte(pool(fakePool+", 10.129.0.0/24")), 0o600); err != nil {
		return err
	}
	if _, err := c.runHeraldctl(ctx, maxOutputLines, "dump", dump, "--server", server.URL); err != nil {
		return err
	}
	arguments := strings.NewReplacer("SERVICE", "default/s0", "NODE", "n0", "FILE", edit)
	flags := map[report.Source][]string{report.Live: {"--server", server.URL}, report.Dump: {"--from", dump}}
	for _, command := range report.Commands(mode) {
		maxLines := maxOutputLines
		if command.Server {
			maxLines = 1
		}
		for _, source := range command.Sources() {
			args := append(strings.Fields(arguments.Replace(command.Line)), flags[source]...)
			usage, err := c.runHeraldctl(ctx, maxLines, args...)
			if err != nil {
				return err
			}
			cpu, memory := command.Metrics(mode, size, source)
			c.record(cpu, usage.cpu.Seconds())
			c.record(memory, usage.peakMB)
		}
	}
	return nil
}

// commandUsage is what one run of a command has cost.
type commandUsage struct {
	cpu    time.Duration
	peakMB float64
}

// runHeraldctl runs heraldctl on the host, until it exits or has printed maxLines. It returns an error if it fails.
func (c *cluster) runHeraldctl(ctx context.Context, maxLines int, args ...string) (commandUsage, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, filepath.Join(c.opts.Root, "bin", "heraldctl"), args...)
	cmd.Env = []string{"KUBECONFIG=" + os.DevNull} // GOGC or GOMAXPROCS would change the results
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return commandUsage{}, err
	}
	if err := cmd.Start(); err != nil {
		return commandUsage{}, err
	}
	peak := make(chan float64, 1)
	go func() { peak <- process(fmt.Sprint("/proc/", cmd.Process.Pid)).awaitPeakMB() }()

	lines := bufio.NewScanner(stdout)
	count := 0
	for count < maxLines && lines.Scan() {
		count++
	}
	if count == maxLines || lines.Err() != nil {
		_ = cmd.Process.Kill() // it may have exited already
	}
	usage := commandUsage{peakMB: <-peak}
	if err := errors.Join(lines.Err(), cmd.Wait()); err != nil && count < maxLines {
		return commandUsage{}, fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	usage.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return usage, nil
}
