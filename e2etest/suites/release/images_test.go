// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package release_test tests what users install: the images, the release files, the examples and the tutorials. It also
// checks that the test environments leave nothing behind on the host.
package release_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/registry"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

// objects are a pool, and a Service with a Pod that responds with its name.
const objects = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: first, namespace: metallb-system}
spec: {addresses: [192.168.2.128/28]}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: first, namespace: metallb-system}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: example/web
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 1}
`

// TestInstallFromImages installs Herald with Helm, from the images of "make images".
func TestInstallFromImages(t *testing.T) {
	needHost(t)
	before := readHost(t)
	l, err := lab.Up(t.Context(), options("test-release", t.TempDir(), t.Output()))
	if err != nil {
		t.Fatal(err)
	}
	down := func() {
		if err := l.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(down)
	v := inspector{T: t, Lab: l, cluster: labtest.Connect(t, l)}
	v.contains(`containerd://1`, "kubectl", "get", "nodes", "-o", "wide")
	v.checkPrivileges()
	v.checkService()
	v.checkKubelet()

	running := descendants(t, os.Getpid())
	if len(running) < 10 {
		t.Errorf("only %d processes of the lab were found: %v", len(running), running)
	}
	down()
	expectExited(t, running)
	expectUnchanged(t, before)
}

// inspector runs commands in a lab, and checks their output.
type inspector struct {
	*testing.T
	*lab.Lab
	cluster *harness.Cluster
}

// startLab starts a lab in a temporary directory, and stops it when the test ends.
func startLab(t *testing.T, o lab.Options) inspector {
	t.Helper()
	l := labtest.Up(t, o)
	return inspector{T: t, Lab: l, cluster: labtest.Connect(t, l)}
}

// contains retries a command until its output contains text. It runs on cp, unless argv[0] has a "HOST:" prefix.
func (v inspector) contains(text string, argv ...string) {
	v.Helper()
	where, binary, ok := strings.Cut(argv[0], ":")
	if !ok {
		where = "cp"
		binary = argv[0]
	}
	argv = append([]string{binary}, argv[1:]...)
	labtest.Eventually(v.T, func() (bool, string) {
		out, err := v.Exec(v.Context(), where, argv...)
		ok := err == nil && strings.Contains(string(out), text)
		return ok, fmt.Sprintf("%s: want %q, got %v\n%s", strings.Join(argv, " "), text, err, out)
	})
}

// checkPrivileges compares the privileges of the running components with those that the chart grants.
func (v inspector) checkPrivileges() {
	v.Helper()
	for _, test := range []struct{ component, uid, capabilities string }{
		{"controller", "65532", "0000000000000000"},
		{"speaker", "0", "0000000000002000"}, // NET_RAW
	} {
		out, err := v.Exec(
			v.Context(), "node1", "sh", "-c", "cd /proc/$(pgrep -o -x "+test.component+") && cat status mountinfo",
		)
		if err != nil {
			v.Fatal(err)
		}
		for _, want := range []string{
			"Uid:\t" + test.uid + "\t", "CapEff:\t" + test.capabilities, "CapBnd:\t" + test.capabilities,
			"NoNewPrivs:\t1", "Seccomp:\t2",
			" / / ro,", // the root file system
		} {
			if !strings.Contains(string(out), want) {
				v.Errorf("%s: want %q in its status or mounts:\n%s", test.component, want, out)
			}
		}
	}
}

// checkService connects to a Service's VIP from a client.
func (v inspector) checkService() {
	v.Helper()
	if err := v.cluster.Apply(v.Context(), objects); err != nil {
		v.Fatal(err)
	}
	v.contains("192.168.2.128", "kubectl", "get", "service", "web")
	v.contains("from 192.168.2.128 [02:4C:41:42:00:0B]", "client1:arping", "-c1", "-w2", "-I", "eth0", "192.168.2.128")
	v.contains("pod=web-", "client1:curl", "-sS", "-m2", "http://192.168.2.128/")
}

// checkKubelet runs the kubectl commands that go through the kubelet.
func (v inspector) checkKubelet() {
	v.Helper()
	v.contains(
		"--node-name", "kubectl", "exec", "-n", "metallb-system", "daemonset/herald-speaker", "--", "speaker",
		"--help",
	)
	v.contains("HTTP on", "kubectl", "logs", "deployment/web")
	v.contains("pod=web-", "sh", "-c", "kubectl port-forward deployment/web 8080:80 & sleep 1; "+
		"curl -sS -m2 http://127.0.0.1:8080/; kill $!")
}

// TestLabCleanup checks that nothing leaks if a lab's parent is interrupted or killed, or its supervisor is killed.
func TestLabCleanup(t *testing.T) {
	needHost(t)
	for name, end := range map[string]func(t *testing.T, starter int) error{
		// A terminal signals the whole process group.
		"Ctrl-C":  func(_ *testing.T, starter int) error { return syscall.Kill(-starter, syscall.SIGINT) },
		"starter": func(_ *testing.T, starter int) error { return syscall.Kill(starter, syscall.SIGKILL) },
		"supervisor": func(t *testing.T, starter int) error { // the child of the lab's first process
			return syscall.Kill(child(t, child(t, starter)), syscall.SIGKILL)
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := readHost(t)
			cmd := exec.Command(os.Args[0], "-test.run=^TestHelperStartsLab$")
			cmd.Env = append(os.Environ(), "LAB_TEST_HELPER="+t.TempDir())
			cmd.Stderr = t.Output()
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() {
				_ = cmd.Process.Kill()
				_ = cmd.Wait()
			}()
			if _, err := out.Read(make([]byte, 1)); err != nil {
				t.Fatalf("the helper has not started a lab: %v", err)
			}
			running := descendants(t, cmd.Process.Pid)
			if err := end(t, cmd.Process.Pid); err != nil {
				t.Fatal(err)
			}
			expectExited(t, running)
			expectUnchanged(t, before)
		})
	}
}

// TestHelperStartsLab is the process that TestLabCleanup kills.
func TestHelperStartsLab(t *testing.T) {
	dir := os.Getenv("LAB_TEST_HELPER")
	if dir == "" {
		return
	}
	l, err := lab.Up(t.Context(), options("test-killed", dir, os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	// Handle SIGINT even if it is ignored, as it is when a shell has started the tests in the background.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	fmt.Print(".")
	_ = l.Wait(ctx) // or until killed
}

// options are those of a lab with one node, and with Herald from the images that "make images" has written.
func options(name, dir string, progress io.Writer) lab.Options {
	images := repo.Path("bin", "images-"+runtime.GOARCH+".tar")
	return lab.Options{
		Name: name, Nodes: 1, StateDir: dir, Progress: progress,
		Images: heraldImages(images),
	}
}

// heraldImages returns the lab's Images option that serves both of the chart's images from one file.
func heraldImages(file string) map[string]string {
	return map[string]string{
		registry.Name(repo.Image("controller")): file,
		registry.Name(repo.Image("speaker")):    file,
	}
}

// needHost skips a test unless the host can run a lab, and has what "make release-programs" builds.
func needHost(t *testing.T) {
	t.Helper()
	labtest.Require(t)
	if _, err := os.Stat(repo.Path("bin/containerlab")); err != nil && os.Getenv("CI") != "true" {
		t.Skip("NOT TESTED: make test-release builds what this needs")
	}
}
