// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/cgroup"
)

// What a lab's state directory holds. The supervisor uses the same names.
const (
	OptionsFile    = "options.json"
	LockFile       = "lock" // locked as long as the supervisor lives
	ControlSocket  = "control.sock"
	APISocket      = "apiserver.sock"
	KubeconfigFile = "kubeconfig"
	LogsDir        = "logs"
	PodLogsDir     = "pods"   // below LogsDir
	cgroupFile     = "cgroup" // the directory of the lab's cgroups
	BinDir         = "bin"    // first in PATH of commands inside the lab
)

// Programs lists the binaries that Options.Kubernetes must contain.
func Programs() []string {
	return []string{
		"etcd",
		"kube-apiserver",
		"kube-controller-manager",
		"kube-scheduler",
		"kube-proxy",
		"kubelet",
		"kubectl",
	}
}

// RouterDir is where, inside the lab, each router has a directory: its configuration, and BIRD's control socket.
const RouterDir = "/run/lab/routers"

// DetachWord is written to the supervisor's standard input. It lets the lab outlive its parent.
const DetachWord = "detach"

// Report is one line of JSON from a starting supervisor.
type Report struct {
	Progress string `json:",omitempty"`
	Ready    bool   `json:",omitempty"`
	Error    string `json:",omitempty"`
}

func stateDir(dir string) string {
	if dir == "" {
		dir = os.Getenv("HERALD_LAB_DIR")
	}
	if dir == "" {
		dir = "/run/herald-lab"
	}
	return dir
}

// List returns the names of the running labs, sorted.
func List(dir string) ([]string, error) {
	dir = stateDir(dir)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list labs: %w", err)
	}
	var names []string
	for _, e := range entries { // sorted by name
		if e.IsDir() && alive(filepath.Join(dir, e.Name())) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// alive reports whether a supervisor holds the state directory's lock. An inaccessible lab counts as alive.
func alive(dir string) bool {
	f, err := os.OpenFile(filepath.Join(dir, LockFile), os.O_RDWR, 0)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil
}

// makeCgroups creates the directory for the lab's cgroups, and notes it in the state directory.
func makeCgroups(dir string) (string, error) {
	group, err := cgroup.Make("herald-lab-" + filepath.Base(dir))
	if err != nil {
		return "", err
	}
	return group, os.WriteFile(filepath.Join(dir, cgroupFile), []byte(group), 0o600)
}

// cgroups returns the directory that makeCgroups has made, or "". The lab itself removes it, unless its first process
// is killed.
func cgroups(dir string) string {
	group, _ := os.ReadFile(filepath.Join(dir, cgroupFile)) // a lab that has not started has none
	return string(group)
}

// lockParent serializes changes to the directory of all labs, until the returned file is closed. It locks the parent,
// because the directory itself may not exist.
func lockParent(stateDir string) (*os.File, error) {
	_ = os.MkdirAll(filepath.Dir(stateDir), 0o755) // Open reports any error
	parent, err := os.Open(filepath.Dir(stateDir))
	if err != nil {
		return nil, fmt.Errorf("state directory: %w", err)
	}
	if err := unix.Flock(int(parent.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", parent.Name(), err), parent.Close())
	}
	return parent, nil
}

// claim creates a new lab's state directory, and removes stale ones. It returns the lab's lock, which the supervisor
// inherits, so that a running lab never appears stale.
func claim(o Options) (dir string, lock *os.File, err error) {
	all, err := lockParent(o.StateDir)
	if err != nil {
		return "", nil, err
	}
	defer all.Close()
	if err := os.MkdirAll(o.StateDir, 0o755); err != nil {
		return "", nil, fmt.Errorf("state directory: %w", err)
	}
	entries, err := os.ReadDir(o.StateDir)
	for _, e := range entries {
		old := filepath.Join(o.StateDir, e.Name())
		if e.IsDir() && !alive(old) {
			// Ignore errors: this can race with a lab that is shutting down.
			_ = cgroup.Remove(cgroups(old))
			_ = os.RemoveAll(old)
		}
	}
	dir = filepath.Join(o.StateDir, o.Name)
	if _, statErr := os.Stat(dir); statErr == nil {
		err = errors.Join(err, fmt.Errorf(
			"lab %q is already running: end it with 'lab down -n %s', or start another with 'lab up -n NAME'",
			o.Name, o.Name))
	}
	if err != nil {
		return "", nil, err
	}
	err = errors.Join(os.MkdirAll(filepath.Join(dir, BinDir), 0o755), os.MkdirAll(filepath.Join(dir, LogsDir), 0o755))
	if err != nil {
		return "", nil, fmt.Errorf("state directory: %w", err)
	}
	lock, err = os.OpenFile(filepath.Join(dir, LockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err == nil {
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		return "", nil, fmt.Errorf("lock of lab %s: %w", o.Name, err)
	}
	return dir, lock, nil
}
