// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// maxBusyCores is the background load above which results are unreliable.
const maxBusyCores = 0.3

var (
	cpuModel      = regexp.MustCompile(`(?m)^model name\s*: (.+)$`)
	kernelVersion = regexp.MustCompile(`^\d+\.\d+`)
)

// describeRun identifies the code and the host. The commit is marked dirty if a tracked file has changed, other than
// those that the benchmarks write.
func describeRun(ctx context.Context, root string) (report.Run, error) {
	commit, err := output(ctx, root, "git", "rev-parse", "--short=8", "HEAD")
	if err != nil {
		return report.Run{}, err
	}
	status := []string{"status", "--porcelain", "--untracked-files=no", "--"}
	for _, path := range report.Files() {
		status = append(status, ":!"+path)
	}
	changes, err := output(ctx, root, "git", status...)
	if err != nil {
		return report.Run{}, err
	}
	if changes != "" {
		commit += "-dirty"
	}
	return report.Run{Commit: commit, Date: time.Now().UTC().Format(time.DateOnly), Host: describeHost()}, nil
}

func describeHost() string {
	model := runtime.GOARCH
	if match := cpuModel.FindStringSubmatch(readProc("/proc/cpuinfo")); match != nil {
		model = match[1]
	}
	kernel := kernelVersion.FindString(readProc("/proc/sys/kernel/osrelease"))
	return fmt.Sprintf("%d cores, %s, Linux %s", runtime.NumCPU(), model, kernel)
}

// output runs a program in dir, and returns its standard output.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// readProc returns the content of a file in /proc, or nothing if its process has exited.
func readProc(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// hostCPUTime returns the total time that all cores have been busy.
func hostCPUTime() time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ
	var user, nice, system, idle, iowait, irq, softirq int64
	_, _ = fmt.Sscanf(readProc("/proc/stat"), "cpu %d %d %d %d %d %d %d",
		&user, &nice, &system, &idle, &iowait, &irq, &softirq)
	return time.Duration(user+nice+system+irq+softirq) * tick
}

// busyCores returns the average number of busy cores over the next second.
func busyCores(ctx context.Context) float64 {
	before := hostCPUTime()
	_ = wait.Sleep(ctx, time.Second)
	return (hostCPUTime() - before).Seconds()
}
