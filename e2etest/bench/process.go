// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// process is a directory in the /proc of the lab or the host.
type process string

// processes returns the lab's processes that were started under this name.
func (c *cluster) processes(name string) []process {
	var found []process
	for _, p := range c.Processes(name) {
		found = append(found, process(p))
	}
	return found
}

func (p process) read(file string) string { return readProc(filepath.Join(string(p), file)) }

// pause sends SIGSTOP through the directory, because the PID is only valid inside the lab.
func (p process) pause() error {
	dir, err := os.Open(string(p))
	if err != nil {
		return err
	}
	defer dir.Close()
	return os.NewSyscallError("pidfd_send_signal", unix.PidfdSendSignal(int(dir.Fd()), unix.SIGSTOP, nil, 0))
}

// reniceSession sets the nice value of the process's session; see autogroup in sched(7).
func (p process) reniceSession(nice int) error {
	return os.WriteFile(filepath.Join(string(p), "autogroup"), fmt.Append(nil, nice), 0)
}

// residentMB returns the resident set size in units of 10^6 bytes.
func (p process) residentMB() (float64, error) { return p.memoryMB("VmRSS") }

// memoryMB returns a field of the status file in units of 10^6 bytes.
func (p process) memoryMB(field string) (float64, error) {
	_, value, _ := strings.Cut(p.read("status"), field+":")
	var kib float64
	if _, err := fmt.Sscan(value, &kib); err != nil {
		return 0, fmt.Errorf("read %s of %s: %w", field, p, err)
	}
	return kib * 1024 / 1e6, nil
}

// awaitPeakMB waits until the process exits, and returns the last reading of its peak resident set size. The figure of
// getrusage(2) is useless for a child of this program, because it includes the parent's memory.
func (p process) awaitPeakMB() (peak float64) {
	for {
		current, err := p.memoryMB("VmHWM")
		if err != nil {
			return peak
		}
		peak = current
		time.Sleep(2 * time.Millisecond)
	}
}

// cpuTime reads schedstat, because the clock ticks in stat are too coarse for an idle process. It misses threads that
// have exited, which are rare in Go programs.
func (p process) cpuTime() time.Duration {
	files, _ := filepath.Glob(filepath.Join(string(p), "task", "*", "schedstat")) // The pattern is valid.
	var total time.Duration
	for _, file := range files {
		var ran time.Duration
		if _, err := fmt.Sscan(readProc(file), &ran); err == nil {
			total += ran
		}
	}
	return total
}

// cpuMeter measures the CPU usage of some processes.
type cpuMeter struct {
	name    string
	started time.Time
	initial map[process]time.Duration
}

func (c *cluster) startCPUMeter(name string) cpuMeter { return newCPUMeter(name, c.processes(name)) }

func newCPUMeter(name string, processes []process) cpuMeter {
	m := cpuMeter{name: name, started: time.Now(), initial: map[process]time.Duration{}}
	for _, p := range processes {
		m.initial[p] = p.cpuTime()
	}
	return m
}

// millicores returns each process's average usage since the meter started.
func (m cpuMeter) millicores() ([]float64, error) {
	if len(m.initial) == 0 {
		return nil, fmt.Errorf("no %s is running", m.name)
	}
	var usage []float64
	for p, initial := range m.initial {
		used := p.cpuTime() - initial
		if used < 0 {
			return nil, fmt.Errorf("a %s exited during the measurement", m.name)
		}
		usage = append(usage, 1000*used.Seconds()/time.Since(m.started).Seconds())
	}
	return usage, nil
}

// memory returns the resident memory in MB of each process with this name.
func (c *cluster) memory(name string) ([]float64, error) {
	var sizes []float64
	for _, p := range c.processes(name) {
		size, err := p.residentMB()
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, size)
	}
	if len(sizes) == 0 {
		return nil, fmt.Errorf("no %s is running", name)
	}
	return sizes, nil
}
