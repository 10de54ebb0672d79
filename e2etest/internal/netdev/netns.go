// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package netdev is the lab's cabling: network namespaces, veth pairs, bridge ports, addresses and routes.
package netdev

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/vishvananda/netns"
)

// Dir is where named namespaces are mounted, the place where ip(8) looks for them too.
const Dir = "/run/netns"

// Here denotes the namespace in which this process started. Only pass it to Do and its callers: the file itself refers
// to the main thread, which Do may have moved to another namespace.
const Here = "/proc/self/ns/net"

var here, errHere = netns.Get() //nolint:gochecknoglobals // nobody can find it any more once Do has been called

// Path returns the file of a named namespace.
func Path(name string) string { return filepath.Join(Dir, name) }

// Create creates a named network namespace with its loopback interface up.
func Create(name string) error {
	runtime.LockOSThread()
	orig, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("network namespace of this thread: %w", err)
	}
	defer orig.Close()
	made, err := netns.NewNamed(name)
	if err == nil {
		made.Close()
	}
	restore(orig)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	return Up(Path(name), "lo")
}

// Delete unlinks a named namespace. The kernel destroys it, and its veth pairs, when its last process exits.
func Delete(name string) error {
	if err := netns.DeleteNamed(name); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	return nil
}

// Do runs fn on a thread inside the network namespace of that file.
func Do(path string, fn func() error) error {
	runtime.LockOSThread()
	orig, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("network namespace of this thread: %w", err)
	}
	defer orig.Close()
	target := here
	err = errHere
	if path != Here {
		target, err = netns.GetFromPath(path)
	}
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("network namespace %s: %w", path, err)
	}
	if path != Here {
		defer target.Close()
	}
	if err := netns.Set(target); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter network namespace %s: %w", path, err)
	}
	defer restore(orig)
	return fn()
}

// restore leaves the thread locked if it cannot return to its namespace: Go then ends the thread together with its
// goroutine, and nothing else ever runs in the wrong namespace.
func restore(orig netns.NsHandle) {
	if netns.Set(orig) == nil {
		runtime.UnlockOSThread()
	}
}

// Dialer returns a dial function whose connections belong to the namespace. The address must be an IP address.
func Dialer(path string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		var conn net.Conn
		err := Do(path, func() error {
			var d net.Dialer
			var err error
			conn, err = d.DialContext(ctx, network, addr)
			return err
		})
		return conn, err
	}
}

// Sysctl sets kernel parameters below net. in a namespace, each given as "ipv4.ip_forward=1". A parameter that this
// kernel does not have is an error, unless its name starts with "-".
func Sysctl(path string, settings ...string) error {
	return Do(path, func() error {
		for _, s := range settings {
			key, value, _ := strings.Cut(s, "=")
			key, optional := strings.CutPrefix(key, "-")
			// Every dot is a separator, so interface names must not contain one.
			file := filepath.Join("/proc/sys/net", strings.ReplaceAll(key, ".", "/"))
			err := os.WriteFile(file, []byte(value), 0)
			if err != nil && !(optional && os.IsNotExist(err)) {
				return fmt.Errorf("sysctl net.%s=%s: %w", key, value, err)
			}
		}
		return nil
	})
}
