// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package boot is the init process of the lab and of each node. It runs as PID 1 of a PID namespace, so all other
// processes die with it. It sets up the mounts, starts one program, and reaps orphans, which that program could not do
// without interfering with os/exec.
package boot

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/cgroup"
)

// Role is the hidden first argument that makes the lab binary run Main.
const Role = "machine"

// Self refers to the running executable, even if the file has since been rebuilt.
const Self = "/proc/self/exe"

// CgroupDir is where the host sees the directory of Command's cgroup.
const CgroupDir = "/run/cgroup"

// LockFD is the lock file descriptor that the host's program inherits, if it is in the command's ExtraFiles.
const LockFD = 3

// Command returns the command that boots a host and runs program on it. self is the lab binary, and keep lists the
// directories under /run that stay visible. group is an optional cgroup directory, in which the host may create
// children, and which it removes on exit. The host inherits the network namespace of the thread that starts it.
func Command(self, hostname string, keep []string, group, program string, args ...string) *exec.Cmd {
	argv := []string{Role, hostname}
	for _, dir := range keep {
		argv = append(argv, "--keep="+dir)
	}
	if group != "" {
		argv = append(argv, "--cgroup="+group)
	}
	cmd := exec.Command(self, append(append(argv, "--", program), args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
		Setsid:     true, // a Ctrl-C meant for whoever started it must not stop half of the host
	}
	return cmd
}

// Main runs the host and returns its exit code. The arguments are those that Command makes.
func Main(args []string) int {
	code, err := run(args)
	if err != nil {
		fmt.Fprintf(os.Stderr, "machine: %v\n", err)
		return 1
	}
	return code
}

func run(args []string) (int, error) {
	if os.Getpid() != 1 || len(args) < 3 {
		return 0, errors.New("this is started by the lab only, as the first process of a PID namespace")
	}
	hostname := args[0]
	args = args[1:]
	var keep []string
	group := ""
	for len(args) > 0 && args[0] != "--" {
		if dir, ok := strings.CutPrefix(args[0], "--cgroup="); ok {
			group = dir
		} else {
			keep = append(keep, args[0][len("--keep="):])
		}
		args = args[1:]
	}
	if err := unix.Sethostname([]byte(hostname)); err != nil {
		return 0, fmt.Errorf("host name: %w", err)
	}
	group, err := stablePath(group)
	if err != nil {
		return 0, fmt.Errorf("cgroup: %w", err)
	}
	if err := mounts(keep); err != nil {
		return 0, err
	}
	if group == "" {
		return supervise(args[1:])
	}
	if err := bind(group, CgroupDir); err != nil {
		return 0, fmt.Errorf("cgroup: %w", err)
	}
	code, err := supervise(args[1:])
	return code, errors.Join(err, killAll(), cgroup.Remove(group))
}

// stablePath returns a path to a directory that stays valid when something is mounted above it.
func stablePath(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	parent, err := unix.Open(filepath.Dir(dir), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	return fmt.Sprintf("/proc/self/fd/%d/%s", parent, filepath.Base(dir)), err
}

// killAll kills the host's other processes. The kernel would do so only after this process has exited.
func killAll() error {
	if err := unix.Kill(-1, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("end all processes: %w", err)
	}
	for {
		if _, err := unix.Wait4(-1, nil, 0, nil); errors.Is(err, unix.ECHILD) {
			return nil
		}
	}
}

// mounts sets up a private /proc, /sys and /run. These mounts do not propagate to the real host.
func mounts(keep []string) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	// /sys/class/net shows the network namespace of whoever mounted it.
	const sysFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC | unix.MS_RDONLY
	if err := unix.Mount("sysfs", "/sys", "sysfs", sysFlags, ""); err != nil {
		return fmt.Errorf("mount /sys: %w", err)
	}
	return Cover("/run", keep)
}

// Cover mounts an empty file system on a directory. The directories to keep that are below it stay visible.
func Cover(target string, keep []string) error {
	// A directory that is about to be covered stays reachable through an open descriptor.
	held := map[string]*os.File{}
	for _, dir := range keep {
		if rel, err := filepath.Rel(target, dir); err != nil || !filepath.IsLocal(rel) {
			continue // nothing covers it
		}
		f, err := os.Open(dir)
		if err != nil {
			return fmt.Errorf("keep %s: %w", dir, err)
		}
		defer f.Close()
		held[dir] = f
	}
	if err := unix.Mount("tmpfs", target, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755"); err != nil {
		return fmt.Errorf("mount %s: %w", target, err)
	}
	for dir, f := range held {
		if err := bind(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), dir); err != nil {
			return fmt.Errorf("keep %s: %w", dir, err)
		}
	}
	return nil
}

func bind(source, target string) error {
	if err := os.MkdirAll(target, 0o755); err != nil {
		return err
	}
	return unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, "")
}

// supervise runs the program, forwards termination signals to it, and reaps children until it exits.
func supervise(argv []string) (int, error) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT)
	p, err := os.StartProcess(argv[0], argv, &os.ProcAttr{Files: files()})
	if err != nil {
		return 0, fmt.Errorf("start %s: %w", argv[0], err)
	}
	pid := p.Pid
	go func() {
		for s := range signals {
			// Bypass p, which does not know that the loop below reaps the process.
			_ = unix.Kill(pid, s.(syscall.Signal))
		}
	}()
	for {
		var status unix.WaitStatus
		got, err := unix.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 0, fmt.Errorf("wait: %w", err)
		case got == pid && status.Exited():
			return status.ExitStatus(), nil
		case got == pid && status.Signaled():
			return 128 + int(status.Signal()), nil
		}
	}
}

// files returns the descriptors that the program inherits: the standard ones and, if present, the lock file. The lock
// is held for as long as any process has it open, so no other process may inherit it.
func files() []*os.File {
	list := []*os.File{os.Stdin, os.Stdout, os.Stderr}
	if _, err := unix.FcntlInt(LockFD, unix.F_GETFD, 0); err == nil {
		unix.CloseOnExec(LockFD)
		list = append(list, os.NewFile(LockFD, "lock"))
	}
	return list
}
