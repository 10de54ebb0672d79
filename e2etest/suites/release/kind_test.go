// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"bytes"
	"io"
	"os/exec"
	"regexp"
	"syscall"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// docker returns a command that runs with a private Docker daemon.
func docker(t *testing.T, argv ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(
		t.Context(),
		"bin/lab",
		append([]string{"isolate", "e2etest/third_party/kind/docker.sh"}, argv...)...)
	cmd.Dir = repo.Path()
	cmd.Stderr = t.Output()
	cmd.WaitDelay = waitLimit // what is left may hold its output
	return cmd
}

// example runs what "make kind-demo" or "make clab-demo" runs on a host without Docker, and returns what it prints.
func example(t *testing.T, name string) []byte {
	t.Helper()
	needHost(t)
	before := readHost(t)
	cmd := docker(t, "e2etest/third_party/kind/images.sh", "examples/"+name+"/demo.sh")
	var out bytes.Buffer
	cmd.Stdout = io.MultiWriter(&out, t.Output())
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	expectUnchanged(t, before)
	return out.Bytes()
}

func TestKind(t *testing.T) {
	// arping prints who answers for the address: first one node, and another one when that has stopped.
	macs := regexp.MustCompile(`reply from \S+ \[(\S+)\]`).FindAllSubmatch(example(t, "kind"), -1)
	if len(macs) < 2 || bytes.Equal(macs[0][1], macs[len(macs)-1][1]) {
		t.Errorf("want answers of two nodes, got %q", macs)
	}
}

func TestContainerlab(t *testing.T) {
	for _, name := range []string{"containerlab", "containerlab-multihop", "containerlab-racks"} {
		t.Run(name, func(t *testing.T) {
			// Finally, with one node down, the client connects 20 times.
			out := example(t, name)
			if !bytes.Contains(out, bytes.Repeat([]byte("200 "), 20)) {
				t.Errorf("want 20 answers in the end, got:\n%s", out)
			}
			if name == "containerlab-racks" && !bytes.Contains(out, []byte("\n40 connections have survived\n")) {
				t.Errorf("want 40 connections to survive all changes of routes, got:\n%s", out)
			}
		})
	}
}

// TestDockerCleanup checks that interrupting or killing the private Docker daemon leaks nothing.
func TestDockerCleanup(t *testing.T) {
	needHost(t)
	for name, signal := range map[string]syscall.Signal{"Ctrl-C": syscall.SIGINT, "kill -9": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			before := readHost(t)
			cmd := docker(t, "sh", "-c", `
				tar -C bin -c podhelper | docker import - podhelper >/dev/null
				docker run --privileged --detach --publish 80 podhelper /podhelper pause
				sleep infinity`)
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			if _, err := out.Read(make([]byte, 1)); err != nil {
				t.Errorf("no container has started: %v", err)
			}
			running := descendants(t, cmd.Process.Pid)
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait() // its error is the signal
			expectExited(t, running)
			expectUnchanged(t, before)
		})
	}
}
