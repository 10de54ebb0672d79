// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package netns lets tests use real network interfaces without touching those of the host.
//
// A network namespace belongs to a thread, and Go moves goroutines between threads. So the whole test binary moves:
// Enter, called first in TestMain, runs the binary again in a new network namespace (Host). All goroutines of the code
// under test are in it. The other end of a veth pair is in a second namespace (New), which tests use through netlink
// handles and short calls on a dedicated thread (NS.Do).
//
//	func TestMain(m *testing.M) {
//		if code, done := netns.Enter(); done {
//			os.Exit(code)
//		}
//		goleak.VerifyTestMain(m)
//	}
//
// Root is not required if the kernel allows unprivileged user namespaces. If no usable namespace can be created, the
// tests that ask for one are skipped, or fail if CI=true. The other tests run in the original namespace.
package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The environment carries the outcome of Enter to the tests, and into processes they start.
const (
	envOutside = "HERALD_NETNS_OUTSIDE" // the namespace that Enter started from
	envReason  = "HERALD_NETNS_REASON"  // why there is no namespace
	envProbe   = "HERALD_NETNS_PROBE"   // only check that the namespace is usable
)

// Enter reruns this test binary in a new network namespace. After that run, done is true and code is its exit code.
// Within that run, or if no namespace is available, done is false and the caller runs the tests.
func Enter() (code int, done bool) {
	if os.Getenv(envProbe) != "" {
		if err := checkUsable(); err != nil {
			fmt.Fprint(os.Stdout, err)
			return 1, true
		}
		return 0, true
	}
	outside, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		impossible(err)
		return 0, false
	}
	if came := os.Getenv(envOutside); came != "" && came != outside { // already inside
		if err := enableLoopback(); err != nil {
			impossible(err)
		}
		return 0, false
	}
	attr, err := chooseNamespaces()
	if err == nil {
		code, err = rerun(outside, attr)
	}
	if err != nil {
		impossible(err)
		return 0, false
	}
	return code, true
}

// chooseNamespaces returns the attributes for a usable network namespace. It adds a user namespace only if it must.
func chooseNamespaces() (*syscall.SysProcAttr, error) {
	privileged := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if probe(privileged) == nil {
		return privileged, nil
	}
	unprivileged := &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	if err := probe(unprivileged); err != nil {
		return nil, fmt.Errorf("needs CAP_SYS_ADMIN and CAP_NET_ADMIN, or user namespaces: %w", err)
	}
	return unprivileged, nil
}

// probe runs checkUsable in a new process with attr. The tests must not run in an unusable namespace, where even
// loopback may be down.
func probe(attr *syscall.SysProcAttr) error {
	cmd := &exec.Cmd{Path: "/proc/self/exe", Env: append(os.Environ(), envProbe+"=1"), SysProcAttr: attr}
	problem, err := cmd.Output()
	if len(problem) > 0 {
		return errors.New(string(problem))
	}
	return err
}

// checkUsable checks that this process can configure its network namespace. Being able to create one is not enough:
// Ubuntu grants no capabilities in a user namespace, and container runtimes mount /proc/sys read-only.
func checkUsable() error {
	if err := unix.Access("/proc/sys/net/ipv4/ip_forward", unix.W_OK); err != nil {
		return fmt.Errorf("write to /proc/sys: %w", err)
	}
	return enableLoopback()
}

// enableLoopback sets lo up, which tests on 127.0.0.1 need. It fails if this process may not change its namespace.
func enableLoopback() error {
	lo := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}
	if err := netlink.LinkSetUp(lo); err != nil {
		return fmt.Errorf("change the network namespace: %w", err)
	}
	return nil
}

// impossible records why there is no namespace, so that the tests that need one are skipped.
func impossible(err error) {
	if err := os.Setenv(envReason, err.Error()); err != nil {
		panic("testing/netns: " + err.Error())
	}
}

// rerun runs this test binary again with attr, and returns its exit code. It returns an error if it cannot start it.
// outside identifies the current network namespace.
func rerun(outside string, attr *syscall.SysProcAttr) (code int, err error) {
	// Pdeathsig is sent when the starting thread ends, not the process.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	attr.Pdeathsig = syscall.SIGKILL

	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: os.Args, Env: append(os.Environ(), envOutside+"="+outside),
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, SysProcAttr: attr,
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	// "go test" asks for a stack dump with SIGQUIT when time is up: the second run must get it.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s) // it may have ended already
		}
	}()
	err = cmd.Wait()
	var exited *exec.ExitError
	if err == nil || (errors.As(err, &exited) && exited.Exited()) {
		return cmd.ProcessState.ExitCode(), nil
	}
	fmt.Fprintln(os.Stderr, "testing/netns: second run:", err)
	return 2, nil
}

// require skips the test, or fails it on CI, if there is no namespace to run in.
func require(tb testing.TB) {
	tb.Helper()
	reason := os.Getenv(envReason)
	if reason == "" && os.Getenv(envOutside) == "" {
		tb.Fatal("testing/netns.Enter was not called in TestMain")
	}
	if reason != "" {
		Skip(tb, "no network namespace: "+reason)
	}
}

// RequirePacketRewriting skips the test in a user namespace. There, recent kernels reject nftables rules that write
// to a packet with EPERM, even though the process has CAP_NET_ADMIN.
func RequirePacketRewriting(tb testing.TB) {
	tb.Helper()
	require(tb)
	// The initial user namespace maps all user IDs. A kernel without user namespaces has no such file.
	uidMap, err := os.ReadFile("/proc/self/uid_map")
	if err == nil && !strings.HasSuffix(string(uidMap), " 4294967295\n") {
		Skip(tb, "needs root: nftables cannot rewrite packets in a user namespace")
	}
}

// Skip skips a test that cannot run here, and says why. On CI it fails.
func Skip(tb testing.TB, why string) {
	tb.Helper()
	if os.Getenv("CI") == "true" {
		tb.Fatal(why)
	}
	tb.Skip("SKIPPED, " + why)
}
