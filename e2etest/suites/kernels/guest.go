// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kernels

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/internal/rack"
	"github.com/heraldlb/herald/e2etest/internal/script"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// GuestRole is the first argument of the guest's first process.
const GuestRole = "guest"

// GuestMain is the first process of a guest. It serves the calls of the host, and returns only an error.
func GuestMain(ctx context.Context) error {
	if os.Getpid() != 1 {
		return errors.New("this is started only as the first process of a guest")
	}
	in, err := openPort(ctx, 1)
	if err != nil {
		return err
	}
	out, err := openPort(ctx, 2)
	if err != nil {
		return err
	}
	server := rpc.NewServer()
	if err := server.RegisterName("Guest", &guest{ctx: ctx, host: rpc.NewClient(out)}); err != nil {
		return err
	}
	server.ServeConn(in)
	return errors.New("the host has gone")
}

// openPort waits until the kernel has found a virtio port, and opens it.
func openPort(ctx context.Context, number int) (port *os.File, err error) {
	err = wait.Until(ctx, 10*time.Millisecond, func() error {
		paths, _ := filepath.Glob(fmt.Sprint("/dev/vport*p", number))
		port, err = os.OpenFile(strings.Join(paths, ""), os.O_RDWR, 0)
		return err
	})
	return port, err
}

// guest is the RPC service of a guest.
type guest struct {
	ctx  context.Context
	host *rpc.Client
	cfg  Config
}

// Prepare finishes the boot.
func (g *guest) Prepare(cfg Config, _ *struct{}) error {
	g.cfg = cfg
	for tag, dir := range cfg.shares() {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := unix.Mount(tag, dir, "9p", 0, "trans=virtio,msize=512000"); err != nil {
			return fmt.Errorf("mount %s: %w", dir, err)
		}
	}
	modprobe := filepath.Join(cfg.Kernel, "commands", "modprobe")
	path := []string{
		filepath.Dir(modprobe), filepath.Join(cfg.Root, "bin/qemu/commands"),
		"/usr/sbin:/usr/bin", filepath.Join(cfg.Root, "bin/routers/bin"),
	}
	err := errors.Join(
		os.Setenv("PATH", strings.Join(path, ":")),
		os.Setenv("TMPDIR", cfg.workDir()), // kubectl on the host reads the files of a scenario
		os.WriteFile("/proc/sys/kernel/modprobe", []byte(modprobe), 0),
		netdev.Up(netdev.Here, "lo"),
	)
	if err != nil {
		return err
	}
	// The guest's clock runs while it waits for a file of the host. So load now what a fault or a failover needs.
	// kube-proxy expects that conntrack is loaded.
	_, err = rack.Output(exec.Command(modprobe, "--all", "sch_netem", "nft_reject_inet", "nf_conntrack"))
	return errors.Join(err, preload("/proc/self/exe"), preload(filepath.Join(cfg.Root, "bin", "speaker")))
}

// preload reads a file into the page cache.
func preload(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	pages, err := unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_POPULATE)
	if err != nil {
		return fmt.Errorf("preload %s: %w", path, err)
	}
	return unix.Munmap(pages)
}

// Run runs a scenario.
func (g *guest) Run(sc script.Scenario, result *script.Result) error {
	o := script.Options{
		Root:         g.cfg.Root,
		Artifacts:    g.cfg.Artifacts,
		Trace:        os.Stdout,
		ControlPlane: remoteControlPlane{host: g.host},
	}
	*result = o.Run(g.ctx, &script.SharedLab{}, sc)
	// This is tcdrain: the host gets the whole trace before the result.
	return unix.IoctlSetInt(unix.Stdout, unix.TCSBRK, 1)
}

// remoteControlPlane is a rack.ControlPlane that calls the controlPlane of the host.
type remoteControlPlane struct{ host *rpc.Client }

// Start implements rack.ControlPlane.
func (c remoteControlPlane) Start(ctx context.Context, status lab.Status) (string, error) {
	var kubeconfig string
	if err := call(ctx, c.host, "ControlPlane.Start", status, &kubeconfig); err != nil {
		return "", err
	}
	return kubeconfig, nil
}

// Exec implements rack.ControlPlane.
func (c remoteControlPlane) Exec(ctx context.Context, argv ...string) ([]byte, error) {
	var result ExecResult
	if err := call(ctx, c.host, "ControlPlane.Exec", argv, &result); err != nil {
		return nil, err
	}
	if result.Error != "" {
		return result.Stdout, errors.New(result.Error)
	}
	return result.Stdout, nil
}
