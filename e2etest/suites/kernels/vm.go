// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package kernels runs scenarios on Debian's kernels, in QEMU without KVM. README.md says how to write one.
//
//	host                                           guest
//	VM.Run          -- RPC, virtio port 1 -->      the scenario engine, and a rack
//	controlPlane    <-- RPC, virtio port 2 --      commands at "cp": kubectl, heraldctl
//	kube-apiserver  <-- tap device --              speakers, kube-proxy
//
// The guest mounts the host's root file system read-only, and runs the calling binary as init.
package kernels

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/internal/rack"
	"github.com/heraldlb/herald/e2etest/internal/script"
)

// callTimeout limits the boot and each scenario, on the host's clock. It only ends a guest that hangs.
const callTimeout = 20 * time.Minute

// Config specifies what to boot. All paths are absolute, and mean the same in the guest.
type Config struct {
	// Name is that of the network namespace with the guest's tap device.
	Name string
	// Root is the repository root.
	Root string
	// Kernel is a directory that tools/install/kernel.sh has made.
	Kernel string
	// Artifacts is the directory for the files of failed scenarios.
	Artifacts string
	// RealTime makes the clock of an idle guest run as the host's does, which a guest needs if it waits for an API
	// server. Otherwise it jumps to the next timer: waiting takes no time, and a busy host changes no measurement.
	RealTime bool
}

// workDir is for the files that both sides use. It is in the host's memory.
func (c Config) workDir() string { return filepath.Join("/run", c.Name) }

// shares returns the directories to which the guest can write, by their 9p tags.
func (c Config) shares() map[string]string {
	return map[string]string{"work": c.workDir(), "artifacts": c.Artifacts}
}

// VM is a running guest.
type VM struct {
	cfg          Config
	qemu         *exec.Cmd
	console      console
	guest        *rpc.Client
	controlPlane *controlPlane
}

// Boot starts a guest, whose console goes to trace. It must be called below boot.Isolate, which removes all that is
// left if the program is killed. This program must call GuestMain when its first argument is GuestRole.
func Boot(ctx context.Context, cfg Config, trace io.Writer) (*VM, error) {
	vm := &VM{cfg: cfg, controlPlane: &controlPlane{cfg: cfg}}
	defer vm.console.copyTo(trace)()
	if err := vm.boot(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("boot %s: %w", cfg.Kernel, err), vm.Close())
	}
	return vm, nil
}

func (vm *VM) boot(ctx context.Context) error {
	for _, dir := range vm.cfg.shares() {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if err := errors.Join(netdev.Create(vm.cfg.Name), vm.startQEMU()); err != nil {
		return err
	}
	if err := vm.call(ctx, "Guest.Prepare", vm.cfg, &struct{}{}); err != nil {
		return err
	}
	netns := netdev.Path(vm.cfg.Name)
	address := netip.MustParsePrefix(rack.ControlPlaneIP)
	return errors.Join(netdev.Address(netns, "tap0", address), netdev.Up(netns, "tap0"))
}

// startQEMU starts QEMU with one socket for the calls in each direction.
func (vm *VM) startQEMU() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(filepath.Join(vm.cfg.Root, "bin/qemu/commands/qemu-system-x86_64"), vm.cfg.qemuFlags(self)...)
	cmd.Stdout = &vm.console
	cmd.Stderr = &vm.console
	var ours []*os.File
	for range 2 {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return os.NewSyscallError("socketpair", err)
		}
		theirs := os.NewFile(uintptr(pair[1]), "QEMU's socket")
		defer theirs.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, theirs)
		ours = append(ours, os.NewFile(uintptr(pair[0]), "socket to QEMU"))
	}
	if err := netdev.Do(netdev.Path(vm.cfg.Name), cmd.Start); err != nil {
		return err
	}
	vm.qemu = cmd
	vm.guest = rpc.NewClient(ours[0])
	server := rpc.NewServer()
	if err := server.RegisterName("ControlPlane", vm.controlPlane); err != nil {
		return err
	}
	go server.ServeConn(ours[1])
	return nil
}

// qemuFlags returns the flags for a guest whose first process is program.
func (c Config) qemuFlags(program string) []string {
	// All but the first three save time. To calibrate the APIC timer would take half of the boot. With fixed addresses,
	// QEMU translates a program only once.
	const kernelFlags = "console=ttyS0 loglevel=3 panic=-1 mitigations=off init_on_alloc=0 apparmor=0 audit=0 " +
		"cryptomgr.notests rodata=off noapictimer no_timer_check tsc=reliable tsc_early_khz=1000000 norandmaps"
	const share = "local,mount_tag=%s,path=%s,security_model=none,multidevs=remap"
	sleep := "off"
	if c.RealTime {
		sleep = "on"
	}
	flags := []string{
		// The guest's clock counts instructions, one for each nanosecond.
		"-accel", "tcg", "-icount", "shift=0,sleep=" + sleep, "-cpu", "qemu64,+rdrand", "-m", "2G",
		"-nodefaults", "-display", "none", "-no-reboot", "-serial", "stdio",
		"-kernel", filepath.Join(c.Kernel, "image"), "-initrd", filepath.Join(c.Kernel, "initrd"),
		"-append", fmt.Sprintf("%s -- %q %s", kernelFlags, program, GuestRole),
		"-netdev", "tap,id=tap,ifname=tap0,script=no,downscript=no", "-device", "virtio-net,netdev=tap,romfile=",
		"-device", "virtio-serial",
		"-chardev", "socket,id=in,fd=3", "-device", "virtserialport,chardev=in,nr=1",
		"-chardev", "socket,id=out,fd=4", "-device", "virtserialport,chardev=out,nr=2",
		"-virtfs", fmt.Sprintf(share, "host", "/") + ",readonly=on",
	}
	for tag, dir := range c.shares() {
		flags = append(flags, "-virtfs", fmt.Sprintf(share, tag, dir))
	}
	return flags
}

func (vm *VM) call(ctx context.Context, method string, args, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return call(ctx, vm.guest, method, args, reply)
}

// call is rpc.Client.Call with a context.
func call(ctx context.Context, client *rpc.Client, method string, args, reply any) error {
	select {
	case done := <-client.Go(method, args, reply, nil).Done:
		return done.Error
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", method, ctx.Err())
	}
}

// Run runs a scenario. trace receives each command, and the guest's console. After an error, the guest is useless.
func (vm *VM) Run(ctx context.Context, sc script.Scenario, trace io.Writer) (script.Result, error) {
	defer vm.console.copyTo(trace)()
	var result script.Result
	err := vm.call(ctx, "Guest.Run", sc, &result)
	if err != nil || result.Failed {
		err = errors.Join(err, vm.controlPlane.keepLogs(filepath.Join(vm.cfg.Artifacts, sc.Name, "logs")))
	}
	return result, errors.Join(err, vm.controlPlane.stop())
}

// Close ends the guest.
func (vm *VM) Close() error {
	if vm.qemu != nil {
		_ = vm.qemu.Process.Kill() // it may have ended
		_ = vm.qemu.Wait()
	}
	return errors.Join(netdev.Delete(vm.cfg.Name), os.RemoveAll(vm.cfg.workDir()))
}

// console passes the output of QEMU on to whoever uses the guest.
type console struct {
	mu sync.Mutex // guards to
	to io.Writer  // nil while nobody does
}

// copyTo sends the output to w until stop is called.
func (c *console) copyTo(w io.Writer) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.to = w
	return func() { c.copyTo(nil) }
}

// Write implements io.Writer.
func (c *console) Write(text []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.to != nil {
		_, _ = c.to.Write(bytes.ReplaceAll(text, []byte("\r"), nil))
	}
	return len(text), nil
}
