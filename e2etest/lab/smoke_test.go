// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/watchlist"
	"github.com/heraldlb/herald/e2etest/lab"
)

const workload = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 3
      topologySpreadConstraints:
      - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}
      containers: [{name: web, image: "nginx:alpine", ports: [{containerPort: 8080}]}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, clusterIP: 10.96.10.10, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
`

// TestLab checks that a lab runs workloads, that each fault can be injected and repaired, and that nothing leaks.
func TestLab(t *testing.T) {
	t.Parallel()
	o := lab.Options{Name: "test-lab", Nodes: 2, Families: "dual", SecondSubnet: true, NoInstall: true}
	l := up(t, o)
	for _, step := range []struct {
		name string
		run  func(*testing.T, *lab.Lab, lab.Options)
	}{
		{"streaming lists", streamingLists},
		{"Pods", runPods}, {"side by side", sideBySide}, {"networks", breakNetworks}, {"nodes", breakNodes},
		{"reset", reset}, {"routers", routers}, {"cables", cables}, {"ECMP", ecmp}, {"dirty", resetDirty},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t, l, o) }) {
			return
		}
	}
	down(t, l)
}

// streamingLists: Herald reads the lab's API server as it reads a real one.
func streamingLists(t *testing.T, l *lab.Lab, _ lab.Options) {
	config, err := l.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	watchlist.MustServe(t, config)
}

// runPods: Pods run and are replaced, Services lead to them, and their logs outlive them.
func runPods(t *testing.T, l *lab.Lab, _ lab.Options) {
	if err := labtest.Connect(t, l).Apply(t.Context(), workload); err != nil {
		t.Fatal(err)
	}
	run(t, l, "cp", "kubectl rollout status deployment/web --timeout=60s")
	expectResponse(t, l, "client1", "http://192.168.2.11:30080/")
	expectResponse(t, l, "node2", "http://10.96.10.10/")

	pods := podNames(t, l)
	if len(pods) != 2 {
		t.Fatalf("Pods: %v, want 2", pods)
	}
	run(t, l, "cp", "kubectl delete pod "+pods[0])
	labtest.Eventually(t, func() (bool, string) {
		after := podNames(t, l)
		return len(after) == 2 &&
				!slices.Contains(after, pods[0]),
			fmt.Sprintf("Pods after the deletion of %s: %v, want 2 without it", pods[0], after)
	})
	run(t, l, "cp", "kubectl wait --for=condition=Ready pods --all --timeout=60s")
	if log, err := l.Logs("default", pods[0], ""); err != nil || !strings.Contains(string(log), "HTTP on") {
		t.Errorf("log of the deleted Pod: %q, %v", log, err)
	}
}

// sideBySide checks that a second lab with the same addresses is isolated, and can be stopped independently.
func sideBySide(t *testing.T, left *lab.Lab, _ lab.Options) {
	right := up(t, lab.Options{Name: "test-right", Nodes: 1, NoInstall: true})
	run(t, right, "cp", "kubectl label node node1 side=right")
	if found := run(t, left, "cp", "kubectl get nodes -l side=right -o name"); found != "" {
		t.Errorf("the first lab has a node of the second one: %s", found)
	}
	run(t, right, "client1", "ping -c1 -w10 192.168.2.11 && ! curl -sS -m5 http://192.168.2.11:30080/")
	down(t, right)
	expectResponse(t, left, "client1", "http://192.168.2.11:30080/")
}

// down stops a lab, and checks for leaks.
func down(t *testing.T, l *lab.Lab) {
	t.Helper()
	if labProcesses(t, l.Name()) == "" {
		t.Error("no process of the lab is found while it runs: the search below would prove nothing")
	}
	if err := l.Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := labProcesses(t, l.Name()); left != "" {
		t.Errorf("processes left after Down:\n%s", left)
	}
	if _, err := os.Stat(l.Dir()); !os.IsNotExist(err) {
		t.Errorf("state directory after Down: %v, want it removed", err)
	}
	if mounts, err := os.ReadFile("/proc/self/mountinfo"); err != nil || strings.Contains(string(mounts), l.Dir()) {
		t.Errorf("a mount below %s is left: %v", l.Dir(), err)
	}
	for _, name := range []string{"lan", "node1"} {
		if _, err := net.InterfaceByName(name); err == nil {
			t.Errorf("the interface %s is left", name)
		}
	}
}

// A step is an action on a node or the switch, and its expected effect on node2.
type step struct {
	action lab.Action
	target string
	state  string // of its two networks: + a client reaches it, - not, ? no carrier
}

// runStep applies a step, and checks node2's carrier and reachability.
func runStep(t *testing.T, l *lab.Lab, s step) {
	t.Helper()
	if err := l.Act(t.Context(), s.action, s.target); err != nil {
		t.Fatal(err)
	}
	for i, nic := range []struct{ name, address string }{{"eth0", "192.168.2.12"}, {"pub0", "203.0.113.12"}} {
		// Flush the neighbor cache, so that the client resolves the address immediately.
		ping := "ip neighbour flush all; ping -c1 -w10 " + nic.address
		if s.state[i] != '+' {
			ping = "! ping -c1 -W0.3 " + nic.address
		}
		if s.action != lab.Kill {
			carrier := map[bool]string{true: "0", false: "1"}[s.state[i] == '?']
			run(t, l, "node2", "grep -x "+carrier+" /sys/class/net/"+nic.name+"/carrier")
		}
		run(t, l, "client1", ping)
	}
}

func breakNetworks(t *testing.T, l *lab.Lab, _ lab.Options) {
	run(t, l, "node2", "ping -c1 -w10 192.168.2.1 && ping -c1 -w10 fd00:2::1 && ip -o address show up dev "+
		"mesh_host | grep "+"10.244.2.1/32")
	for _, s := range []step{
		{lab.Cut, "node2", "?+"}, {lab.Plug, "node2", "++"}, {lab.Block, "node2", "-+"}, {lab.Unblock, "node2", "++"},
		{lab.Cut, "node2-pub0", "+?"}, {lab.Plug, "node2-pub0", "++"}, {lab.Block, "node2-pub0", "+-"},
		{lab.Unblock, "node2-pub0", "++"},
		{lab.Block, lab.Switch, "--"}, {lab.Unblock, lab.Switch, "++"},
	} {
		t.Run(string(s.action)+" "+s.target, func(t *testing.T) { runStep(t, l, s) })
	}
}

func breakNodes(t *testing.T, l *lab.Lab, _ lab.Options) {
	runStep(t, l, step{lab.Freeze, "node2", "++"})
	expectFrozen(t, l)
	for _, s := range []step{{lab.Thaw, "node2", "++"}, {lab.Kill, "node2", "--"}, {lab.Reboot, "node2", "++"}} {
		t.Run(string(s.action), func(t *testing.T) { runStep(t, l, s) })
	}
	labtest.Eventually(t, func() (bool, string) { // its Pod runs again
		out, err := l.Exec(t.Context(), "node2", "pgrep", "-f", "^/podhelper echo")
		return err == nil, string(out)
	})
}

// reset: nothing that was done to a lab is left after Reset.
func reset(t *testing.T, l *lab.Lab, o lab.Options) {
	run(t, l, "cp", "kubectl label node node1 used=yes && kubectl cordon node1 && nft add table inet left")
	run(t, l, "node1", "ip address add 192.168.2.77/32 dev lo")
	run(t, l, "client1", "ip route add 198.51.100.0/24 dev eth0")
	if err := errors.Join(l.Act(t.Context(), lab.Cut, "node2"), l.Reset(t.Context(), o)); err != nil {
		t.Fatal(err)
	}
	run(t, l, "client1", "ping -c1 -w10 192.168.2.12 && ! ip route | grep 198.51")
	run(t, l, "node1", "! ip address | grep 192.168.2.77")
	run(t, l, "cp", "! { nft list tables; kubectl get nodes --show-labels; kubectl get deployments,pods,services; "+
		"} | grep "+"'left\\|used\\|Disabled\\|web'")
}

// resetDirty checks that Reset detects changes that it cannot undo.
func resetDirty(t *testing.T, l *lab.Lab, o lab.Options) {
	run(t, l, "lan", "ip link add other type bridge")
	if err := l.Reset(t.Context(), o); !errors.Is(err, lab.ErrDirty) || !strings.Contains(err.Error(), "other") {
		t.Errorf("Reset: %v, want ErrDirty that names the extra bridge", err)
	}
}

// run runs a shell command that must succeed, and returns its output.
func run(t *testing.T, l *lab.Lab, where, command string) string {
	t.Helper()
	return labtest.Run(t, l, where, "sh", "-c", command)
}

// expectFrozen waits until all of node2's processes are stopped.
func expectFrozen(t *testing.T, l *lab.Lab) {
	t.Helper()
	labtest.Eventually(t, func() (bool, string) { // a process stops when it runs next
		out := run(t, l, "lan", "ps -eo stat,args | grep '[n]ode2'")
		return strings.Count(out, "\n") >= 3 &&
			!regexp.MustCompile(`(?m)^[^T]`).MatchString(strings.TrimSpace(out)), out
	})
}

// TestParentDies starts a lab from a process that is then killed, as a crashed test would be.
func TestParentDies(t *testing.T) {
	t.Parallel()
	labtest.Require(t)
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run=^TestHelperStartsLab$")
	cmd.Env = append(os.Environ(), "LAB_TEST_HELPER="+dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 1)
	if _, err := out.Read(buffer); err != nil {
		t.Fatalf("the helper has not started a lab: %v", err)
	}
	if labProcesses(t, "test-orphan") == "" {
		t.Error("no process of the lab is found while it runs")
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	labtest.Eventually(t, func() (bool, string) {
		left := labProcesses(t, "test-orphan")
		return left == "", "still running:\n" + left
	})
	if _, err := os.Stat(filepath.Join(dir, "test-orphan")); !os.IsNotExist(err) {
		t.Errorf("state directory: %v, want it removed", err)
	}
}

// TestHelperStartsLab is the process that TestParentDies kills.
func TestHelperStartsLab(t *testing.T) {
	dir := os.Getenv("LAB_TEST_HELPER")
	if dir == "" {
		return
	}
	_, err := lab.Up(t.Context(), lab.Options{Name: "test-orphan", Nodes: 1, NoInstall: true, StateDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stdout.WriteString("."); err != nil {
		t.Fatal(err)
	}
	select {} // until killed
}

// up starts a lab for a test, and makes sure that it ends with it.
func up(t *testing.T, o lab.Options) *lab.Lab {
	t.Helper()
	labtest.Require(t)
	return labtest.Up(t, o)
}

// expectResponse waits until a Pod responds, because kube-proxy programs endpoints asynchronously.
func expectResponse(t *testing.T, l *lab.Lab, from, url string) {
	t.Helper()
	labtest.Eventually(t, func() (bool, string) {
		out, err := l.Exec(t.Context(), from, "curl", "-sS", "-m", "2", url)
		if err != nil {
			return false, err.Error()
		}
		return strings.Contains(string(out), "pod=web-") && strings.Contains(string(out), "node=node"), string(out)
	})
}

func podNames(t *testing.T, l *lab.Lab) []string {
	t.Helper()
	list, err := labtest.Connect(t, l).Kube.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, p := range list.Items {
		names = append(names, p.Name)
	}
	return names
}

// labProcesses lists the processes that belong to the named lab.
func labProcesses(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("ps", "-eo", "pid,args").Output()
	if err != nil {
		t.Fatal(err)
	}
	var found strings.Builder
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "/"+name) && strings.Contains(line, "/proc/self/exe") {
			found.WriteString(line)
		}
	}
	return found.String()
}
