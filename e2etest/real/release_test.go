// SPDX-License-Identifier: Apache-2.0

//go:build linux

package real_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"github.com/heraldlb/herald/e2etest/lab"
)

const releaseVersion = "v0.0.1"

// TestRelease makes a release with a registry on loopback, and installs it in a new cluster from this registry alone,
// as a user does.
func TestRelease(t *testing.T) {
	needHost(t)
	server := httptest.NewServer(
		registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0)), registry.WithReferrersSupport(true)),
	)
	t.Cleanup(server.Close)
	host := server.Listener.Addr().String()
	dir := release(t, host)
	if again := release(t, host); read(t, again, "checksums.txt") != read(t, dir, "checksums.txt") {
		t.Errorf(
			"the same commit gave other bytes (-first +second):\n-%s\n+%s",
			read(t, dir, "checksums.txt"),
			read(t, again, "checksums.txt"),
		)
	}

	l, err := lab.Up(t.Context(), lab.Options{
		Name: "test-release", Nodes: 1, NoInstall: true, StateDir: t.TempDir(), Progress: t.Output(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	v := inspector{T: t, Lab: l}
	// The registry has the same address in the lab. The node would ask the registry of the lab instead.
	for _, where := range []string{"cp", "node1"} {
		v.listen(where, host, server.Config.Handler)
	}
	v.run(
		"node1", "sh", "-c", `mkdir -p "$0" && echo "server = \"http://$1\"" >"$0/hosts.toml"`,
		"/run/lab-node/registries/"+host, host,
	)

	v.run(
		"cp",
		"helm",
		"install",
		"herald",
		"oci://"+host+"/herald/charts/herald",
		"--plain-http",
		"--version="+strings.TrimPrefix(
			releaseVersion, "v"), "--namespace=metallb-system", "--set=addresses=192.168.2.130-192.168.2.140",
	)
	v.contains(host+"/herald/speaker:"+releaseVersion, "kubectl", "get", "pods", "-n", "metallb-system", "-o", "yaml")
	v.run("cp", "kubectl", "create", "deployment", "my-lb", "--image=nginx", "--port=80")
	v.run("cp", "kubectl", "expose", "deployment", "my-lb", "--type=LoadBalancer")
	v.contains("pod=my-lb-", "client1:curl", "-sS", "-m2", "http://192.168.2.130/")

	// The same without Helm.
	v.run("cp", "helm", "uninstall", "herald", "--namespace=metallb-system", "--wait")
	v.run("cp", "kubectl", "apply", "--server-side", "-f", filepath.Join(dir, "herald.yaml"))
	v.run(
		"cp", "kubectl", "rollout", "status", "--namespace=metallb-system", "daemonset/herald-speaker",
		"--timeout=60s",
	)
	v.contains("Announcing", "kubectl", "get", "service", "my-lb", "-o", "yaml")
	v.run("cp", "kubectl", "delete", "service", "my-lb")
	v.run("cp", "kubectl", "delete", "--namespace=metallb-system", "ipaddresspools,l2advertisements", "--all")
	v.service()
	v.heraldctl(dir)
}

// release returns the directory with the files of a release.
func release(t *testing.T, host string) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(
		t.Context(), "make", "release", "VERSION="+releaseVersion, "REGISTRY="+host+"/herald", "RELEASE_DIR="+dir,
	)
	cmd.Dir = "../.."
	cmd.Stdout = t.Output()
	cmd.Stderr = t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatalf("make release: %v", err)
	}
	return dir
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
	var l net.Listener
	err := v.Do(where, func() (err error) {
		l, err = (&net.ListenConfig{}).Listen(v.Context(), "tcp", address)
		return err
	})
	if err != nil {
		v.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: pages}}
	server.Start()
	v.Cleanup(server.Close)
}

func (v inspector) run(where string, argv ...string) {
	v.Helper()
	if _, err := v.Exec(v.Context(), where, argv...); err != nil {
		v.Fatal(err)
	}
}

// heraldctl unpacks the archive for this host, as krew does, and runs the binary in it.
func (v inspector) heraldctl(dir string) {
	v.Helper()
	archive := "heraldctl-linux-" + runtime.GOARCH + ".tar.gz"
	want := fmt.Sprintf("/%s\n      sha256: %x\n", archive, sha256.Sum256([]byte(read(v.T, dir, archive))))
	if manifest := read(v.T, dir, "krew.yaml"); !strings.Contains(manifest, want) {
		v.Errorf("the manifest for krew lacks %q:\n%s", want, manifest)
	}
	v.run("cp", "tar", "-C", dir, "-xzf", filepath.Join(dir, archive))
	v.contains(releaseVersion, filepath.Join(dir, "heraldctl"), "version")
	v.contains("default/web", filepath.Join(dir, "heraldctl"), "addresses")
}
