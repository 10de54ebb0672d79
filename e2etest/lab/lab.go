// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/cgroup"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// Lab is a handle to a running lab. It is safe for concurrent use.
type Lab struct {
	name   string
	dir    string
	pid    int // the supervisor's, as this process sees it
	client *http.Client

	mu    sync.Mutex     // guards stdin
	stdin io.WriteCloser // nil unless this process has started the lab and not detached
	cmd   *exec.Cmd      // nil unless this process has started the lab
	ended chan struct{}  // closed when cmd has ended
}

// ErrNotRunning indicates that no lab with the given name is running.
var ErrNotRunning = errors.New("not running")

// ErrDirty indicates that Reset could not restore a lab, which must be replaced.
var ErrDirty = errors.New("dirty")

// Attach finds a running lab by name; "" means the default name, and also the default directory.
func Attach(ctx context.Context, dir, name string) (*Lab, error) {
	if name == "" {
		name = defaultName
	}
	l := newLab(filepath.Join(stateDir(dir), name), name)
	pid, err := l.peer(ctx)
	switch {
	case err == nil:
		l.pid = pid
		return l, nil
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("lab %q: needs root: run it with sudo", name)
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ECONNREFUSED):
		return nil, fmt.Errorf("lab %q: %w", name, err)
	case alive(l.dir):
		return nil, fmt.Errorf("lab %q is still starting", name)
	}
	names, err := List(dir)
	if err != nil {
		return nil, err
	}
	others := "no other is"
	if len(names) > 0 {
		others = "running: " + strings.Join(names, ", ") + " (choose with -n NAME)"
	}
	return nil, fmt.Errorf("lab %q is %w; %s", name, ErrNotRunning, others)
}

func newLab(dir, name string) *Lab {
	l := &Lab{name: name, dir: dir}
	l.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(l.dir, ControlSocket))
		},
	}}
	return l
}

// peer returns the PID of the control socket's listener, in this process's PID namespace.
func (l *Lab) peer(ctx context.Context) (int, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(l.dir, ControlSocket))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	var credErr error
	err = raw.Control(func(fd uintptr) {
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(err, credErr); err != nil {
		return 0, err
	}
	return int(cred.Pid), nil
}

// Name returns the lab's name.
func (l *Lab) Name() string { return l.name }

// Dir returns the state directory, which is gone after Down.
func (l *Lab) Dir() string { return l.dir }

// LogDir returns the directory of all logs: components by name, Pods below pods/NAMESPACE_NAME_UID/CONTAINER/N.log.
func (l *Lab) LogDir() string { return filepath.Join(l.dir, LogsDir) }

// Detach lets the lab outlive this process.
func (l *Lab) Detach() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stdin == nil {
		return nil
	}
	_, err := fmt.Fprintln(l.stdin, DetachWord)
	if err = errors.Join(err, l.stdin.Close()); err != nil {
		return fmt.Errorf("detach from lab %s: %w", l.name, err)
	}
	l.stdin = nil
	return nil
}

// downTimeout is the supervisor's grace period before it is killed.
const downTimeout = 10 * time.Second

// Down stops the lab and removes its state directory. It is idempotent.
func (l *Lab) Down(ctx context.Context) error {
	pid := l.initPID()
	group := cgroups(l.dir)
	// An unresponsive supervisor is killed below.
	_, _ = l.call(ctx, http.MethodPost, "/v1/down", nil)
	if pid != 0 {
		if err := waitOrKill(ctx, pid); err != nil {
			return fmt.Errorf("end lab %s: %w", l.name, err)
		}
	}
	if l.cmd != nil {
		<-l.ended
	}
	all, err := lockParent(filepath.Dir(l.dir))
	if err != nil {
		return err
	}
	defer all.Close()
	if err := errors.Join(cgroup.Remove(group), os.RemoveAll(l.dir)); err != nil {
		return fmt.Errorf("remove state of lab %s: %w", l.name, err)
	}
	_ = os.Remove(filepath.Dir(l.dir)) // only if no other lab is there
	return nil
}

// initPID returns the PID of the lab's init process, or 0 if the lab is gone.
func (l *Lab) initPID() int {
	if l.cmd != nil {
		return l.cmd.Process.Pid
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", l.pid))
	if err != nil || !alive(l.dir) {
		return 0
	}
	text := string(data)
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	if len(fields) < 2 {
		return 0
	}
	parent, _ := strconv.Atoi(fields[1])
	return parent
}

// waitOrKill waits for a process to exit, and kills it after downTimeout.
func waitOrKill(ctx context.Context, pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	deadline := time.Now().Add(downTimeout)
	killed := false
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, 100)
		switch {
		case n > 0:
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return err
		}
		if (ctx.Err() != nil || time.Now().After(deadline)) && !killed {
			killed = true
			if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil {
				return err
			}
		}
	}
}

// Wait returns when the lab has ended. Only the process that started a lab may wait for it.
func (l *Lab) Wait(ctx context.Context) error {
	if l.cmd == nil {
		return fmt.Errorf("lab %s was started by another process", l.name)
	}
	select {
	case <-l.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Status asks the supervisor for the present state.
func (l *Lab) Status(ctx context.Context) (Status, error) {
	var st Status
	data, err := l.call(ctx, http.MethodGet, "/v1/status", nil)
	if err != nil {
		return st, err
	}
	if err := json.Unmarshal(data, &st); err != nil {
		return st, fmt.Errorf("status of lab %s: %w", l.name, err)
	}
	return st, nil
}

func (l *Lab) call(ctx context.Context, method, path string, body io.Reader) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://lab"+path, body)
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", l.name, err)
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", l.name, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", l.name, err)
	}
	if resp.StatusCode == http.StatusGone {
		return nil, fmt.Errorf("lab %s is %w: %s", l.name, ErrDirty, bytes.TrimSpace(data))
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("lab %s: %s", l.name, strings.TrimSpace(string(data)))
	}
	return data, nil
}

// An Action breaks or repairs a node.
type Action string

// What can be done to a node. The first four also work for its second NIC, NODE-pub0. Block and Unblock also work for
// the Switch.
const (
	// Cut pulls the cable: the link loses its carrier.
	Cut Action = "cut"
	// Plug undoes Cut and Block.
	Plug Action = "plug"
	// Block makes the port of the switch drop all frames, while the link stays up.
	Block Action = "block"
	// Unblock undoes Block.
	Unblock Action = "unblock"
	// Freeze pauses every process. The kernel still forwards, and answers ARP for the node's own IP.
	Freeze Action = "freeze"
	// Thaw undoes Freeze.
	Thaw Action = "thaw"
	// Suspend imitates a hypervisor that stops a VM: it freezes the node, and queues the frames for its NICs. Unlike
	// in a VM, the kernel's timers keep running.
	Suspend Action = "suspend"
	// Resume undoes Suspend.
	Resume Action = "resume"
	// Kill cuts the power: processes and network are gone immediately.
	Kill Action = "kill"
	// Reboot cuts the power, if it is on, and starts the node again with the same name and addresses. The volumes of
	// its Pods stay.
	Reboot Action = "reboot"
	// Renumber is Reboot, but the node comes back with another MAC address, and with IP addresses that are 40 higher
	// than those it had first: node1 has .51. The lab may have 40 nodes at most.
	Renumber Action = "renumber"
)

// Switch is the target of Act that stands for all ports of the switch.
const Switch = "switch"

// Act applies an action to a node, its second NIC, or the Switch.
func (l *Lab) Act(ctx context.Context, action Action, target string) error {
	_, err := l.call(ctx, http.MethodPost, "/v1/nodes/"+target+"/"+string(action), nil)
	return err
}

// Pause suspends a node for a duration, as a VM snapshot or a live migration does. It returns after resuming the node.
func (l *Lab) Pause(ctx context.Context, node string, d time.Duration) error {
	if err := l.Act(ctx, Suspend, node); err != nil {
		return err
	}
	interrupted := wait.Sleep(ctx, d)
	return errors.Join(interrupted, l.Act(context.WithoutCancel(ctx), Resume, node))
}

// Reset is a faster equivalent of Down and Up. It repairs nodes and cables, deletes all workloads, and checks that each
// host is back in its initial state. Then it connects new clients and routers, and reinstalls the chart.
//
// The options must describe the same Cluster as before. The error is ErrDirty if the lab does not return to its initial
// state.
func (l *Lab) Reset(ctx context.Context, o Options) error {
	if err := o.prepare(); err != nil {
		return err
	}
	data, err := json.Marshal(o)
	if err != nil {
		return fmt.Errorf("lab options: %w", err)
	}
	_, err = l.call(ctx, http.MethodPost, "/v1/reset", bytes.NewReader(data))
	return err
}
