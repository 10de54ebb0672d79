// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// process is a process of the lab: its directory in the lab's /proc.
type process string

// read returns a file of the process. It is empty if the process has ended meanwhile.
func (p process) read(file string) string {
	text, _ := os.ReadFile(filepath.Join(string(p), file))
	return string(text)
}

// host is the name of the process's Pod, or that of the node if the Pod uses the node's network.
func (p process) host() string {
	for v := range strings.SplitSeq(p.read("environ"), "\x00") {
		if value, ok := strings.CutPrefix(v, "HOSTNAME="); ok {
			return value
		}
	}
	return ""
}

// signal names the process by its directory: its number is valid only inside the lab.
func (p process) signal(s unix.Signal) error {
	dir, err := os.Open(string(p))
	if err != nil {
		return err
	}
	defer dir.Close()
	return os.NewSyscallError("pidfd_send_signal", unix.PidfdSendSignal(int(dir.Fd()), s, nil, 0))
}

// program returns the file name of the program that plays a part. For "controller" and "speaker" it is that of the
// image whose name says so. All others have their usual names.
func (o Options) program(part string) string {
	if part != "controller" && part != "speaker" {
		return part
	}
	return filepath.Base(o.programPath(part))
}

// processes returns the processes that play a part, such as "speaker" or "kube-proxy". The name that a process was
// called by counts: all programs of Kubernetes may be links to one file.
func (c *cluster) processes(part string) []process {
	dirs, _ := filepath.Glob(filepath.Join(c.ProcDir(), "[0-9]*")) // the pattern is valid
	var out []process
	for _, dir := range dirs {
		if name, _, _ := strings.Cut(process(dir).read("cmdline"), "\x00"); filepath.Base(name) == c.program(part) {
			out = append(out, process(dir))
		}
	}
	return out
}

// on returns the process that plays a part on that host.
func (c *cluster) on(host, part string) (process, error) {
	for _, p := range c.processes(part) {
		if p.host() == host {
			return p, nil
		}
	}
	return "", fmt.Errorf("no %s runs on %s", c.program(part), host)
}

// signal sends a signal to the process that plays a part on that host, and returns the process.
func (c *cluster) signal(host, part string, s unix.Signal) (process, error) {
	p, err := c.on(host, part)
	if err != nil {
		return "", err
	}
	return p, p.signal(s)
}

// statFields are the fields of /proc/PID/stat from the third on: "PID (NAME) STATE PPID ...", and the name may hold
// anything.
func statFields(stat string) []string {
	return strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
}

// memory returns a measurement of the resident memory of the largest process that plays a part, at rest: the controller
// that leads, or the busiest speaker.
func (c *cluster) memory(name, part string) measurement {
	return measurement{c.wantsAny(name), func(ctx context.Context) ([]Result, error) {
		c.rest(ctx, longRest)
		var sizes []float64
		for _, p := range c.processes(part) {
			mb, err := rss(p.read("status"))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", p, err)
			}
			sizes = append(sizes, mb)
		}
		if len(sizes) == 0 {
			return nil, fmt.Errorf("no %s runs", c.program(part))
		}
		return []Result{{name, slices.Max(sizes), "MB"}}, nil
	}}
}

var rssLine = regexp.MustCompile(`(?m)^VmRSS:\s+(\d+) kB$`)

// rss reads VmRSS from /proc/PID/status, in MB of 10^6 bytes.
func rss(status string) (float64, error) {
	m := rssLine.FindStringSubmatch(status)
	if m == nil {
		return 0, fmt.Errorf("no VmRSS in %q", status)
	}
	kib, err := strconv.ParseFloat(m[1], 64)
	return kib * 1024 / 1e6, err
}

// Positions in statFields, and the unit of what is there: USER_HZ is 100 on every Linux that Go runs on.
const (
	statUser   = 11
	statSystem = 12
	clockTick  = 10 * time.Millisecond
)

// cpuTime returns how long the process has been on a core so far, in user and kernel mode.
func cpuTime(stat string) (time.Duration, error) {
	fields := statFields(stat)
	if len(fields) <= statSystem {
		return 0, fmt.Errorf("no processor time in %q", stat)
	}
	user, err1 := strconv.Atoi(fields[statUser])
	system, err2 := strconv.Atoi(fields[statSystem])
	return time.Duration(user+system) * clockTick, errors.Join(err1, err2)
}

// runTime is like cpuTime, but exact: an idle process takes only a few clock ticks in a minute. It lacks the threads
// that have ended, which is rare in a Go program.
func (p process) runTime() (total time.Duration, err error) {
	threads, err := os.ReadDir(filepath.Join(string(p), "task"))
	for _, thread := range threads {
		var ran time.Duration
		if _, err := fmt.Sscan(p.read(filepath.Join("task", thread.Name(), "schedstat")), &ran); err != nil {
			return 0, fmt.Errorf("read the schedstat of %s: %w", p, err)
		}
		total += ran
	}
	return total, err
}

// sentPackets returns how many packets eth0 has sent in the network namespace of the process.
func (p process) sentPackets() (float64, error) {
	const column = 9 // after eight for received packets, and the sent bytes
	_, counters, _ := strings.Cut(p.read("net/dev"), " eth0:")
	fields := strings.Fields(counters)
	if len(fields) <= column {
		return 0, fmt.Errorf("%s has no eth0", p)
	}
	return strconv.ParseFloat(fields[column], 64)
}

// cpuPercent returns the share of one core that a process uses while work runs.
func cpuPercent(p process, work func() error) (float64, error) {
	before, err := cpuTime(p.read("stat"))
	if err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := work(); err != nil {
		return 0, err
	}
	took := time.Since(begun)
	after, err := cpuTime(p.read("stat"))
	return 100 * float64(after-before) / float64(took), err
}

// spent says what the programs of the lab used of the processors while work ran: it tells a slow host from a slow
// program.
func (c *cluster) spent(work func() error) error {
	before := c.usage()
	begun := time.Now()
	if err := work(); err != nil {
		return err
	}
	took := time.Since(begun)
	after := c.usage()
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(after)) {
		parts = append(parts, fmt.Sprintf("%s %.0f %%", name, 100*float64(after[name]-before[name])/float64(took)))
	}
	c.say("used of one core of %d: %s", runtime.NumCPU(), strings.Join(parts, ", "))
	return nil
}

// usage returns the processor time of the programs that the measurements are about; what has ended meanwhile is left
// out.
func (c *cluster) usage() map[string]time.Duration {
	out := map[string]time.Duration{"whole machine": machineTime()}
	for _, part := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubelet", "controller",
		"speaker"} {
		for _, p := range c.processes(part) {
			if t, err := cpuTime(p.read("stat")); err == nil {
				out[part] += t
			}
		}
	}
	return out
}

// machineTime returns how long all cores together have been busy.
func machineTime() (busy time.Duration) {
	text, _ := os.ReadFile("/proc/stat")
	if f := strings.Fields(string(text)); len(f) > 8 {
		for _, i := range []int{1, 2, 3, 6, 7} { // user, nice, system, irq, softirq
			n, _ := strconv.Atoi(f[i])
			busy += time.Duration(n) * clockTick
		}
	}
	return busy
}

// quietMachine is how many cores may be busy with something else while the bench has not begun.
const quietMachine = 0.2

// machineBusy returns how many cores are busy, before the bench itself does anything.
func machineBusy(ctx context.Context) float64 {
	begun := time.Now()
	before := machineTime()
	if wait.Sleep(ctx, 2*time.Second) != nil {
		return 0
	}
	return float64(machineTime()-before) / float64(time.Since(begun))
}
