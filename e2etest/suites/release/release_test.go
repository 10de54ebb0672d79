// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	firstVersion  = "v0.0.1"
	secondVersion = "v0.0.2"
	releasePool   = "192.168.2.130-192.168.2.140"
	// releaseVIP is the pool's second IP. The first was used by the test Service of heraldctl install.
	releaseVIP = "192.168.2.131"
)

// TestRelease makes two releases with a registry on loopback. Using only their files, it installs the first, upgrades
// to the second under traffic, and uninstalls it.
func TestRelease(t *testing.T) {
	needHost(t)
	server := httptest.NewServer(
		registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0)), registry.WithReferrersSupport(true)),
	)
	t.Cleanup(server.Close)
	host := server.Listener.Addr().String()
	thisPlatform := "PLATFORMS=linux/" + runtime.GOARCH
	first := release(t, host, "VERSION="+firstVersion, thisPlatform)
	again := release(t, host, "VERSION="+firstVersion, thisPlatform)
	if a, b := reproducibleChecksums(t, first), reproducibleChecksums(t, again); a != b {
		t.Errorf("the release is not reproducible (-first +second):\n-%s\n+%s", a, b)
	}
	second := release(t, host, "VERSION="+secondVersion)

	v := labWithRegistry(t, host, server.Config.Handler)
	oldCLI := v.unpackCLI(first, firstVersion)
	newCLI := v.unpackCLI(second, secondVersion)

	v.run("cp", "kubectl", "delete", "namespace", "metallb-system", "--ignore-not-found")
	v.prints("192.168.2.130 accepts connections", oldCLI, "install", "--addresses="+releasePool)
	v.contains(host+"/herald/speaker:"+firstVersion, "kubectl", "get", "pods", "-n", "metallb-system", "-o", "yaml")
	v.run("cp", "kubectl", "create", "deployment", "my-lb", "--image=nginx", "--port=80")
	v.run("cp", "kubectl", "expose", "deployment", "my-lb", "--type=LoadBalancer")
	v.contains("pod=my-lb-", "client1:curl", "-sS", "-m2", "http://"+releaseVIP)

	v.underTraffic(func() { v.prints(firstVersion+" to "+secondVersion, newCLI, "upgrade") })
	v.prints(secondVersion, "kubectl", "exec", "-n", "metallb-system", "ds/herald-speaker", "--", "speaker", "version")
	v.prints("no pool would keep the IPs of default/my-lb",
		"sh", "-c", `! "$0" upgrade --addresses=192.168.2.150/32`, newCLI)
	v.prints(releasePool, "helm", "get", "values", "herald", "-n", "metallb-system")

	v.prints("uninstalled", newCLI, "uninstall", "--yes")
	v.contains("No resources", "sh", "-c", "kubectl get all -n metallb-system 2>&1")

	// The script that --dry-run prints installs the published chart.
	v.run("cp", "sh", "-c", `"$0" install --dry-run | sed 's/^helm upgrade/& --plain-http/' | sh`, newCLI)
	v.contains("Announcing", "kubectl", "get", "service", "my-lb", "-o", "yaml")
	v.run("cp", "helm", "uninstall", "herald", "--namespace=metallb-system", "--wait")

	// So does the manifest, without Helm.
	v.run("cp", "kubectl", "apply", "--server-side", "-f", filepath.Join(second, "herald.yaml"))
	v.run("cp", "kubectl", "rollout", "status", "-n", "metallb-system", "daemonset/herald-speaker", "--timeout=60s")
	v.contains("Announcing", "kubectl", "get", "service", "my-lb", "-o", "yaml")
	v.contains("from "+releaseVIP, "client1:arping", "-c1", "-w2", "-I", "eth0", releaseVIP)
}

// underTraffic fails the test if a new or an established connection to releaseVIP fails during an operation.
func (v inspector) underTraffic(operation func()) {
	const established = 20
	target := netip.MustParseAddrPort(releaseVIP + ":80")
	fromClient := v.cluster.From("client1")
	held, err := probe.Connect(v.Context(), target, established, 200*time.Millisecond, fromClient)
	if err != nil {
		v.Fatal(err)
	}
	defer held.Close()
	fresh := probe.Start(v.Context(), probe.NewTCP(target, 10*time.Millisecond, fromClient))
	operation()
	if err := errors.Join(fresh.WaitAnswers(v.Context(), 200), fresh.Stop()); err != nil {
		v.Fatal(err)
	}
	tried, _, _ := fresh.Counts()
	health := held.Check()
	v.Logf("new connections: %d of %d failed; established: %+v", fresh.Failed(), tried, health)
	if fresh.Failed() > 0 || health.Alive != established {
		v.Error("connections failed")
	}
}

// prints runs a command once, and checks its output.
func (v inspector) prints(want string, argv ...string) {
	v.Helper()
	start := time.Now()
	out, err := v.Exec(v.Context(), "cp", argv...)
	v.Logf("%s took %s:\n%s", strings.Join(argv, " "), time.Since(start).Round(time.Second), out)
	if err != nil || !strings.Contains(string(out), want) {
		v.Fatalf("want %q in the output; error: %v", want, err)
	}
}

// labWithRegistry starts an empty cluster that reaches a registry at its loopback address.
func labWithRegistry(t *testing.T, host string, handler http.Handler) inspector {
	v := startLab(t, lab.Options{Name: "test-release", Nodes: 2, NoInstall: true})
	v.listen("cp", host, handler)
	for _, node := range []string{"node1", "node2"} {
		v.listen(node, host, handler)
		// By default, a node pulls every image from the lab's own registry.
		v.run(
			node, "sh", "-c", `mkdir -p "$0" && echo "server = \"http://$1\"" >"$0/hosts.toml"`,
			"/run/lab-node/registries/"+host, host,
		)
	}
	return v
}

// release returns the directory with the files of a release.
func release(t *testing.T, host string, variables ...string) string {
	t.Helper()
	dir := t.TempDir()
	args := []string{"release", "REGISTRY=" + host + "/herald", "RELEASE_DIR=" + dir, "ALLOW_VULNERABLE_GO=1", "UPDATE_DOCS=0"}
	cmd := exec.CommandContext(t.Context(), "make", append(args, variables...)...)
	cmd.Dir = repo.Path()
	cmd.Stdout = t.Output()
	cmd.Stderr = t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatalf("make release: %v", err)
	}
	return dir
}

// reproducibleChecksums checks that checksums.txt covers every file of a release. It returns the checksums without
// those of heraldctl's SBOMs, in which Syft records the time and a random ID.
func reproducibleChecksums(t *testing.T, dir string) string {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	checksums := read(t, dir, "checksums.txt")
	for _, file := range files {
		name := file.Name()
		line := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(read(t, dir, name))), name)
		if name != "checksums.txt" && !strings.Contains(checksums, line) {
			t.Errorf("checksums.txt lacks %q", line)
		}
	}
	return regexp.MustCompile(`.*heraldctl-.*\.spdx\.json\n`).ReplaceAllString(checksums, "")
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// listen serves pages at an address in the lab.
func (v inspector) listen(where, address string, pages http.Handler) {
	v.Helper()
	l, err := v.cluster.Listen(v.Context(), where, address)
	if err != nil {
		v.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: pages}}
	server.Start()
	v.Cleanup(server.Close)
}

func (v inspector) run(where string, argv ...string) {
	v.Helper()
	labtest.Run(v.T, v.Lab, where, argv...)
}

// unpackCLI unpacks the heraldctl archive for this host, as krew does, and returns the path of the binary.
func (v inspector) unpackCLI(dir, version string) string {
	v.Helper()
	archive := "heraldctl-linux-" + runtime.GOARCH + ".tar.gz"
	want := fmt.Sprintf("/%s\n      sha256: %x\n", archive, sha256.Sum256([]byte(read(v.T, dir, archive))))
	if manifest := read(v.T, dir, "krew.yaml"); !strings.Contains(manifest, want) {
		v.Errorf("the manifest for krew lacks %q:\n%s", want, manifest)
	}
	v.run("cp", "tar", "-C", dir, "-xzf", filepath.Join(dir, archive))
	binary := filepath.Join(dir, "heraldctl")
	v.prints(version, binary, "version")
	return binary
}
