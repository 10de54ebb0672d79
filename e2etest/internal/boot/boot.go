// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package boot is the first process of a host of the lab: of the lab itself and of each node. It is PID 1 of its PID
// namespace, so everything in the host dies with it. It prepares the mounts, starts the one program that matters,
// and reaps orphans, which Go programs that start children themselves cannot do without disturbing os/exec.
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

// Role is the hidden first argument that makes the lab program a Main.
const Role = "machine"

// Self is the program of the process that starts it, also if somebody has built a newer one meanwhile.
const Self = "/proc/self/exe"

// CgroupDir is where the host sees the directory of Command's cgroup.
const CgroupDir = "/run/cgroup"

// LockFD is the descriptor of a lock that the host's program inherits, if the command's ExtraFiles say so.
const LockFD = 3

// Command prepares a host: self is the lab program, hostname the host's name, keep the directories below /run
// that stay visible in it, program and args what runs in it. If group is not empty it is the directory of a cgroup: the
// host may make others below it, and removes it in the end. The host inherits the network namespace of the thread that
// starts the command.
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
	group, err := reach(group)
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
	return code, errors.Join(err, endAll(), cgroup.Remove(group))
}

// reach returns a path to a directory that stays valid when something is mounted above it.
func reach(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	parent, err := unix.Open(filepath.Dir(dir), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	return fmt.Sprintf("/proc/self/fd/%d/%s", parent, filepath.Base(dir)), err
}

// endAll ends all other processes of the host. The kernel does that, too, but only after this one has ended.
func endAll() error {
	if err := unix.Kill(-1, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("end all processes: %w", err)
	}
	for {
		if _, err := unix.Wait4(-1, nil, 0, nil); errors.Is(err, unix.ECHILD) {
			return nil
		}
	}
}

// mounts gives the host a /proc, a /sys and a /run of its own. Nothing that is mounted here reaches the host.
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

// supervise runs the program, passes termination on to it, and reaps until it ends.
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
			// Not by p: the process is reaped below, behind its back.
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

// files are the program's first descriptors: ours, and if there is one, the lock file at 3 (see Command's caller),
// which lives as long as any process that holds it. Only the program may: the host's other processes must not keep it.
func files() []*os.File {
	list := []*os.File{os.Stdin, os.Stdout, os.Stderr}
	if _, err := unix.FcntlInt(LockFD, unix.F_GETFD, 0); err == nil {
		unix.CloseOnExec(LockFD)
		list = append(list, os.NewFile(LockFD, "lock"))
	}
	return list
}
