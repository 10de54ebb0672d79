// SPDX-License-Identifier: Apache-2.0

//go:build linux

package rack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// moduleLoader holds the path of the program with which the kernel loads a module that it needs.
const moduleLoader = "/proc/sys/kernel/modprobe"

// removeModules unloads Options.Without, and keeps the kernel from loading them again. A command still can.
func (r *Rack) removeModules(ctx context.Context) error {
	if len(r.opts.Without) == 0 {
		return nil
	}
	loader, err := os.ReadFile(moduleLoader)
	if err != nil {
		return err
	}
	r.moduleLoader = strings.TrimSpace(string(loader))
	blacklist := "blacklist " + strings.Join(r.opts.Without, "\nblacklist ") + "\n"
	script := fmt.Sprintf("#!/bin/sh\nexec %s -C %s/modprobe.conf \"$@\"\n", r.moduleLoader, dir)
	err = errors.Join(
		os.WriteFile(dir+"/modprobe.conf", []byte(blacklist), 0o600),
		os.WriteFile(dir+"/modprobe", []byte(script), 0o700),
		os.WriteFile(moduleLoader, []byte(dir+"/modprobe"), 0),
	)
	if err != nil {
		return err
	}
	// The rules of the previous rack hold their modules until the kernel has destroyed its namespaces.
	return wait.Until(ctx, 100*time.Millisecond, func() error { return r.modprobe("--remove") })
}

// restoreModules undoes removeModules.
func (r *Rack) restoreModules() error {
	if r.moduleLoader == "" {
		return nil
	}
	return errors.Join(os.WriteFile(moduleLoader, []byte(r.moduleLoader), 0), r.modprobe("--all"))
}

// modprobe runs that program with a flag, for Options.Without.
func (r *Rack) modprobe(flag string) error {
	_, err := Output(exec.Command(r.moduleLoader, append([]string{flag}, r.opts.Without...)...))
	return err
}
