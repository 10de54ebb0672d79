// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kubelet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/boot"
)

// kernelSettings are the host-wide sysctls that the kubelet writes unless they already have these values.
func kernelSettings() map[string]string {
	return map[string]string{
		"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
		"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
	}
}

// isolate restricts the node's write access to its in-memory /run and /var, the lab's state directory, its own cgroups,
// and its network sysctls.
func isolate(c *Config) error {
	state := c.StateDir
	if err := unix.Mount(state, state, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("keep %s: %w", state, err)
	}
	if err := readOnly("/"); err != nil {
		return err
	}
	if err := boot.Cover("/var", []string{state, c.Root}); err != nil {
		return err
	}
	for _, dir := range []string{"/var/lib", "/var/log", "/var/tmp", run} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if err := mountDisk(c.Disk); err != nil {
		return fmt.Errorf("disk for kubeadm: %w", err)
	}
	if err := mountVolumes(c.Volumes); err != nil {
		return fmt.Errorf("disk for volumes: %w", err)
	}
	if err := os.Symlink("/run", "/var/run"); err != nil {
		return err
	}
	// The supervisor has started this process in a cgroup and a cgroup namespace of its own: nothing else can be seen
	// here.
	const cgroupFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("cgroup2", "/sys/fs/cgroup", "cgroup2", cgroupFlags, ""); err != nil {
		return fmt.Errorf("mount cgroups: %w", err)
	}
	return hideKernelSettings()
}

// mountDisk persists kubeadm's files in a directory, if one is configured. This requires a private /etc.
func mountDisk(disk string) error {
	if disk == "" {
		return nil
	}
	errs := []error{
		os.Mkdir(run+"/etc", 0o755), os.Mkdir(run+"/work", 0o755),
		unix.Mount("overlay", "/etc", "overlay", 0, "lowerdir=/etc,upperdir="+run+"/etc,workdir="+run+"/work"),
	}
	for _, dir := range []string{"/etc/kubernetes", "/etc/herald", "/var/lib/etcd", "/var/lib/kubelet"} {
		kept := filepath.Join(disk, filepath.Base(dir))
		errs = append(errs, os.MkdirAll(kept, 0o755), os.MkdirAll(dir, 0o755),
			unix.Mount(kept, dir, "", unix.MS_BIND, ""))
	}
	return errors.Join(errs...)
}

// mountVolumes puts the volumes of Pods on their disk. The directory above must be a shared mount. Otherwise the
// kubelet makes it one, and that hides the disk.
func mountVolumes(disk string) error {
	const root, volumes = "/var/lib/kubelet", "/var/lib/kubelet/pods"
	return errors.Join(os.MkdirAll(volumes, 0o755), unix.Mount(root, root, "", unix.MS_BIND, ""),
		unix.Mount("", root, "", unix.MS_SHARED, ""), unix.Mount(disk, volumes, "", unix.MS_BIND, ""))
}

// hideKernelSettings makes all non-network sysctls read-only, and fakes the values that the kubelet expects.
func hideKernelSettings() error {
	const dir = "/proc/sys"
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == "net" {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if err := unix.Mount(path, path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("protect %s: %w", path, err)
		}
		if err := readOnly(path); err != nil {
			return err
		}
	}
	for name, value := range kernelSettings() {
		shown := filepath.Join(run, "sysctl", name)
		if err := os.MkdirAll(filepath.Dir(shown), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(shown, []byte(value+"\n"), 0o444); err != nil {
			return err
		}
		if err := unix.Mount(shown, filepath.Join(dir, name), "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("show %s: %w", name, err)
		}
	}
	return nil
}

// readOnly makes a mount read-only in this mount namespace.
func readOnly(path string) error {
	if err := unix.Mount("", path, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""); err != nil {
		return fmt.Errorf("make %s read-only: %w", path, err)
	}
	return nil
}
