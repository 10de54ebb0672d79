// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package router runs real routers in the network namespaces of tests: FRR, BIRD, GoBGP and OpenBGPD. It takes them
// from bin/routers (tools/install/routers.sh), or else from the host. A test whose router cannot run is skipped, or
// fails on CI.
package router

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/testing/netns"
)

// Start runs a command in a namespace until stop is called, or the test ends. It logs the output if the test has
// failed.
func Start(tb testing.TB, ns *netns.NS, name string, args ...string) (stop func()) {
	tb.Helper()
	var out bytes.Buffer
	cmd := exec.CommandContext(context.WithoutCancel(tb.Context()), name, args...)
	cmd.Stdout = &out
	cmd.Stderr = &out
	ns.Do(tb, cmd.Start)
	ended := false
	stop = func() {
		if ended {
			return
		}
		ended = true
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if tb.Failed() {
			tb.Logf("%s:\n%s", name, out.String())
		}
	}
	tb.Cleanup(stop)
	return stop
}

// Await polls until check reports true. After netns.Timeout the test fails.
func Await(tb testing.TB, what string, check func() bool) {
	tb.Helper()
	deadline := time.Now().Add(netns.Timeout)
	for !check() {
		if time.Now().After(deadline) {
			tb.Fatalf("%s: not within %s", what, netns.Timeout)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// awaitSocket waits until a Unix socket accepts connections. The file alone exists a moment earlier.
func awaitSocket(tb testing.TB, path string) {
	tb.Helper()
	Await(tb, "a router listens on "+path, func() bool {
		conn, err := new(net.Dialer).DialContext(tb.Context(), "unix", path)
		return err == nil && conn.Close() == nil
	})
}

// FRR is a running FRR.
type FRR struct {
	tb    testing.TB
	ns    *netns.NS
	dir   string // of its sockets
	vtysh string
	bgpd  func()   // kills bgpd
	rest  []func() // kill the other daemons
}

// StartFRR starts zebra, more daemons if asked for, and bgpd with a
// configuration.
func StartFRR(tb testing.TB, ns *netns.NS, config string, more ...string) *FRR {
	tb.Helper()
	f := newFRR(tb, ns)
	for _, name := range append([]string{"zebra"}, more...) {
		f.rest = append(f.rest, f.daemon(name))
	}
	f.StartBGP(config)
	return f
}

// StartBGPD starts bgpd alone, on another port than 179. It leaves the routing
// table of the namespace as it is.
func StartBGPD(tb testing.TB, ns *netns.NS, port int, config string) *FRR {
	tb.Helper()
	f := newFRR(tb, ns)
	f.bgpd = f.daemon("bgpd", "-p", strconv.Itoa(port), "-n")
	f.Configure(config)
	return f
}

// StartBFDD starts bfdd with a configuration, and zebra, which tells bfdd the interfaces.
func StartBFDD(tb testing.TB, ns *netns.NS, config string) *FRR {
	tb.Helper()
	f := newFRR(tb, ns)
	f.rest = []func(){f.daemon("zebra"), f.daemon("bfdd")}
	f.Configure(config)
	return f
}

func newFRR(tb testing.TB, ns *netns.NS) *FRR {
	tb.Helper()
	f := &FRR{tb: tb, ns: ns, vtysh: Program(tb, "vtysh"), dir: socketDir(tb), bgpd: func() {}}
	if _, unpacked := findUnpacked("vtysh"); !unpacked {
		if err := giveToFRR(f.dir); err != nil {
			netns.Skip(tb, "the FRR of this host needs root: "+err.Error())
		}
	}
	return f
}

// CheckFRR returns an error if a file is not a valid FRR configuration.
func CheckFRR(tb testing.TB, file string) error {
	tb.Helper()
	out, err := exec.CommandContext(tb.Context(), Program(tb, "vtysh"), "-C", "-f", file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", file, err, out)
	}
	return nil
}

// giveToFRR gives a directory to the user that the daemons of an installed FRR change to.
func giveToFRR(dir string) error {
	u, err := user.Lookup("frr")
	if err != nil {
		return err
	}
	uid, err1 := strconv.Atoi(u.Uid)
	gid, err2 := strconv.Atoi(u.Gid)
	return errors.Join(err1, err2, os.Chown(dir, uid, gid))
}

// daemon starts a daemon of FRR without a configuration, waits for its vty socket, and returns a function that kills
// it.
func (f *FRR) daemon(name string, args ...string) func() {
	f.tb.Helper()
	in := func(file string) string { return filepath.Join(f.dir, file) }
	args = append(args, "--vty_socket", f.dir, "-z", in("zserv"), "-i", in(name+".pid"))
	args = append(args, "-f", "/dev/null", "-P", "0", "--log", "stdout")
	if name == "bfdd" {
		args = append(args, "--bfdctl", in("bfdd.sock"))
	}
	stop := Start(f.tb, f.ns, Program(f.tb, name), args...)
	awaitSocket(f.tb, in(name+".vty"))
	return stop
}

// StartBGP starts bgpd, again if StopBGP has stopped it.
func (f *FRR) StartBGP(config string) {
	f.tb.Helper()
	f.bgpd = f.daemon("bgpd")
	f.Configure(config)
}

// StopBGP kills bgpd.
func (f *FRR) StopBGP() { f.bgpd() }

// Stop kills all daemons.
func (f *FRR) Stop() {
	for _, stop := range append(f.rest, f.bgpd) {
		stop()
	}
}

// Configure runs lines of configuration.
func (f *FRR) Configure(lines string) {
	f.tb.Helper()
	path := filepath.Join(f.dir, "frr.conf")
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		f.tb.Fatal(err)
	}
	out, err := exec.CommandContext(f.tb.Context(), f.vtysh, "--vty_socket", f.dir, "-f", path).CombinedOutput()
	if err != nil {
		f.tb.Fatalf("vtysh -f: %v\n%s", err, out)
	}
}

// Show returns the output of a vtysh command.
func (f *FRR) Show(command string) string {
	f.tb.Helper()
	out, err := exec.CommandContext(f.tb.Context(), f.vtysh, "--vty_socket", f.dir, "-c", command).CombinedOutput()
	if err != nil {
		f.tb.Logf("vtysh: %v", err)
	}
	return string(out)
}
