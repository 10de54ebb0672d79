// SPDX-License-Identifier: Apache-2.0

//go:build linux

package router

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/testing/netns"
)

// Daemon is a running router with one configuration file and one control socket: BIRD, GoBGP or OpenBGPD.
type Daemon struct {
	tb             testing.TB
	ns             *netns.NS
	config, socket string   // paths
	server, client []string // command lines
	stop           func()
}

// StartBIRD starts BIRD with a configuration. Its client is birdc.
func StartBIRD(tb testing.TB, ns *netns.NS, config string) *Daemon {
	tb.Helper()
	d := newDaemon(tb, ns)
	d.server = []string{Program(tb, "bird"), "-f", "-c", d.config, "-s", d.socket}
	d.client = []string{Program(tb, "birdc"), "-s", d.socket}
	d.writeConfig(config)
	d.Start()
	return d
}

// StartGoBGP starts GoBGP's server with a configuration in TOML. Its client is gobgp.
func StartGoBGP(tb testing.TB, ns *netns.NS, config string) *Daemon {
	tb.Helper()
	d := newDaemon(tb, ns)
	api := "unix://" + d.socket
	d.server = []string{Program(tb, "gobgpd"), "-f", d.config, "-t", "toml", "--api-hosts", api, "--pprof-disable"}
	d.client = []string{Program(tb, "gobgp"), "--target", api}
	d.writeConfig(config)
	d.Start()
	return d
}

// StartOpenBGPD starts OpenBGPD with a configuration. Its client is bgpctl.
func StartOpenBGPD(tb testing.TB, ns *netns.NS, config string) *Daemon {
	tb.Helper()
	if policy, _ := os.ReadFile("/proc/self/setgroups"); string(policy) == "deny\n" {
		netns.Skip(tb, "OpenBGPD needs root: it calls setgroups, which this user namespace forbids")
	}
	d := newDaemon(tb, ns)
	d.server = []string{Program(tb, "openbgpd"), "-d", "-f", d.config}
	d.client = []string{Program(tb, "bgpctl"), "-s", d.socket}
	d.writeConfig(fmt.Sprintf("socket %q\n%s\n", d.socket, config))
	d.Start()
	return d
}

func newDaemon(tb testing.TB, ns *netns.NS) *Daemon {
	tb.Helper()
	dir := socketDir(tb)
	return &Daemon{tb: tb, ns: ns, config: filepath.Join(dir, "config"), socket: filepath.Join(dir, "control")}
}

func (d *Daemon) writeConfig(config string) {
	d.tb.Helper()
	if err := os.WriteFile(d.config, []byte(config), 0o600); err != nil {
		d.tb.Fatal(err)
	}
}

// Start starts the daemon again after Stop, with additional flags.
func (d *Daemon) Start(flags ...string) {
	d.tb.Helper()
	_ = os.Remove(d.socket)
	d.stop = Start(d.tb, d.ns, d.server[0], slices.Concat(d.server[1:], flags)...)
	awaitSocket(d.tb, d.socket)
}

// Stop kills the daemon.
func (d *Daemon) Stop() { d.stop() }

// Show runs the daemon's client, and returns its output.
func (d *Daemon) Show(args ...string) string {
	d.tb.Helper()
	out, err := exec.CommandContext(d.tb.Context(), d.client[0], slices.Concat(d.client[1:], args)...).CombinedOutput()
	if err != nil {
		d.tb.Logf("%s: %v", d.client[0], err)
	}
	return string(out)
}
