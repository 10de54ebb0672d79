// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// waitLimit is the timeout for a lab's teardown.
const waitLimit = 10 * time.Second

// hostState is what container runtimes and the kubelet could leave on a host, each part as sorted lines.
type hostState map[string][]string

// volatileSysctls matches the kernel parameters that change on their own, such as counters.
var volatileSysctls = regexp.MustCompile(`^(fs/.*-(nr|state)|fs/quota/|net/netfilter/nf_conntrack_count|` +
	`kernel/(ns_last_pid|pty/nr|random/|perf_event_max_sample_rate))`)

func readHost(t *testing.T) hostState {
	t.Helper()
	state := hostState{
		"mounts":     lines(t, "findmnt", "--raw", "--noheadings", "--output", "TARGET,SOURCE,FSTYPE,OPTIONS"),
		"interfaces": lines(t, "ip", "-oneline", "address"),
		"routes":     lines(t, "ip", "route", "show", "table", "all"),
		"namespaces": lines(t, "ip", "netns"),
	}
	for _, command := range []string{"nft list ruleset", "iptables-save", "ip6tables-save"} {
		argv := strings.Fields(command)
		if _, err := exec.LookPath(argv[0]); err == nil {
			state[command] = lines(t, argv...)
		}
	}
	// Daemons typically create their directories here.
	for _, dir := range []string{"/etc", "/opt", "/run", "/var/lib", "/var/log", "/var/run"} {
		entries, _ := os.ReadDir(dir) // some hosts lack one
		for _, e := range entries {
			state["files"] = append(state["files"], filepath.Join(dir, e.Name()))
		}
	}
	state["cgroups"] = cgroups()
	walk("/proc/sys", func(path string, d fs.DirEntry) {
		name := strings.TrimPrefix(path, "/proc/sys/")
		if d.IsDir() || volatileSysctls.MatchString(name) {
			return
		}
		if data, err := os.ReadFile(path); err == nil { // some can only be written
			state["kernel parameters"] = append(state["kernel parameters"], name+" = "+strings.TrimSpace(string(data)))
		}
	})
	return state
}

func lines(t *testing.T, argv ...string) []string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).Output()
	if err != nil {
		t.Fatalf("%s: %v", strings.Join(argv, " "), err)
	}
	var found []string
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "#") { // comments have the time
			found = append(found, strings.TrimSpace(line))
		}
	}
	slices.Sort(found)
	return found
}

// cgroups lists the empty cgroups. Populated ones belong to unrelated processes on this host.
func cgroups() []string {
	var found []string
	walk("/sys/fs/cgroup", func(path string, d fs.DirEntry) {
		if !d.IsDir() {
			return
		}
		if procs, err := os.ReadFile(filepath.Join(path, "cgroup.procs")); err == nil &&
			len(bytes.TrimSpace(procs)) == 0 {
			found = append(found, path)
		}
	})
	return found
}

// walk skips entries that are unreadable or have disappeared.
func walk(root string, visit func(string, fs.DirEntry)) {
	_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil {
			visit(path, d)
		}
		return nil
	})
}

// expectUnchanged waits for the host to return to an earlier state.
func expectUnchanged(t *testing.T, before hostState) {
	t.Helper()
	deadline := time.Now().Add(waitLimit)
	for {
		diff := cmp.Diff(before, readHost(t))
		if diff == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("the host has changed (-before +after):\n%s", diff)
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// process identifies a process, even if its PID is reused.
type process struct {
	pid   int
	start string
	name  string
}

func (p process) String() string { return fmt.Sprintf("%d %s", p.pid, p.name) }

// descendants lists a process's children, recursively.
func descendants(t *testing.T, pid int) []process {
	t.Helper()
	parents := map[int]int{}
	all := map[int]process{}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		n, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if p, parent, ok := stat(n); ok {
			parents[n] = parent
			all[n] = p
		}
	}
	var found []process
	for n, p := range all {
		for at := parents[n]; at > 1; at = parents[at] {
			if at == pid {
				found = append(found, p)
				break
			}
		}
	}
	return found
}

// child returns the first process that a process has started.
func child(t *testing.T, pid int) int {
	t.Helper()
	first := 0
	for _, p := range descendants(t, pid) {
		if _, parent, _ := stat(p.pid); parent == pid && (first == 0 || p.pid < first) {
			first = p.pid
		}
	}
	if first == 0 {
		t.Fatalf("process %d has no children", pid)
	}
	return first
}

func stat(pid int) (p process, parent int, ok bool) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return p, 0, false
	}
	// "pid (comm) state ppid ... starttime ...", where comm may hold anything.
	text := string(data)
	open := strings.IndexByte(text, '(')
	end := strings.LastIndexByte(text, ')')
	fields := strings.Fields(text[end+1:])
	parent, err = strconv.Atoi(fields[1])
	return process{pid: pid, start: fields[19], name: text[open+1 : end]}, parent, err == nil
}

// expectExited waits for all of the processes to exit.
func expectExited(t *testing.T, list []process) {
	t.Helper()
	alive := func(p process) bool {
		now, _, ok := stat(p.pid)
		return ok && now == p
	}
	deadline := time.Now().Add(waitLimit)
	for slices.ContainsFunc(list, alive) && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
	}
	for _, p := range list {
		if alive(p) {
			t.Errorf("process %s leaked", p)
		}
	}
}
