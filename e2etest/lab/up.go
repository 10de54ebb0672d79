// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/cgroup"
	"github.com/heraldlb/herald/e2etest/internal/registry"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// Up starts a lab and waits until the cluster, and what Options install into it, is ready. The lab ends with Down, or
// when this process ends, unless Options.Keep or Detach say otherwise. An error names the component and its log, and
// leaves nothing running; the logs stay until the next lab starts.
func Up(ctx context.Context, o Options) (*Lab, error) {
	if err := o.prepare(); err != nil {
		return nil, err
	}
	program, err := buildProgram(ctx, o.Root)
	if err != nil {
		return nil, err
	}
	dir, lock, err := claim(o)
	if err != nil {
		return nil, err
	}
	defer lock.Close() // the supervisor has its own copy by then
	l := newLab(dir, o.Name)
	if err := l.launch(ctx, o, program, lock); err != nil {
		return nil, err
	}
	if o.Keep {
		if err := l.Detach(); err != nil {
			return nil, errors.Join(err, l.Down(ctx))
		}
	}
	return l, nil
}

// Check returns an error if this host cannot start a lab with these options.
func Check(o Options) error {
	if err := o.prepare(); err != nil {
		return err
	}
	group, err := cgroup.Make("herald-check")
	if err != nil {
		return err
	}
	return cgroup.Remove(group)
}

// prepare applies defaults, validates the options, and checks their prerequisites.
func (o *Options) prepare() error {
	*o = o.WithDefaults()
	if err := o.validate(); err != nil {
		return err
	}
	if err := CheckPrivileges(); err != nil {
		return err
	}
	if err := o.complete(); err != nil {
		return err
	}
	return checkTools(*o)
}

// launch starts the supervisor and follows its reports until it is ready.
func (l *Lab) launch(ctx context.Context, o Options, program string, lock *os.File) error {
	data, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return fmt.Errorf("lab options: %w", err)
	}
	if err := os.WriteFile(filepath.Join(l.dir, OptionsFile), data, 0o600); err != nil {
		return fmt.Errorf("lab options: %w", err)
	}
	output, err := os.Create(filepath.Join(l.LogDir(), "supervisor.log"))
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	defer output.Close()
	group, err := makeCgroups(l.dir)
	if err != nil {
		return err
	}
	cmd := boot.Command(program, "lab", []string{o.StateDir}, group, boot.Self, "serve", l.dir)
	cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWNET
	cmd.ExtraFiles = []*os.File{lock}
	cmd.Stderr = output
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("supervisor: %w", err)
	}
	reports, childReports, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("supervisor: %w", err)
	}
	defer reports.Close()
	cmd.Stdout = childReports
	err = cmd.Start()
	childReports.Close()
	if err != nil {
		return fmt.Errorf("supervisor: %w", err)
	}
	l.cmd = cmd
	l.stdin = stdin
	l.ended = make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(l.ended)
	}()
	err = l.follow(ctx, reports, o.Progress)
	if err == nil {
		l.pid, err = l.peer(ctx)
	}
	if err != nil {
		_ = cmd.Process.Kill()
		<-l.ended
		err = errors.Join(err, cgroup.Remove(group))
		if ctx.Err() != nil { // the logs of a canceled start are of no use
			err = errors.Join(err, os.RemoveAll(l.dir))
		}
		return err
	}
	return nil
}

// follow reads reports until the supervisor is ready or has failed.
func (l *Lab) follow(ctx context.Context, reports *os.File, progress io.Writer) error {
	stop := context.AfterFunc(ctx, func() { _ = reports.SetReadDeadline(time.Now()) })
	defer stop()
	lines := bufio.NewScanner(reports)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var r Report
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			return fmt.Errorf("supervisor: %w", err)
		}
		switch {
		case r.Ready:
			return nil
		case r.Error != "":
			return fmt.Errorf("start lab %s: %s", l.name, r.Error)
		case progress != nil:
			fmt.Fprintf(progress, "lab: %s\n", r.Progress)
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("start lab %s: %w", l.name, ctx.Err())
	}
	log := filepath.Join(l.LogDir(), "supervisor.log")
	text, _ := os.ReadFile(log)
	return fmt.Errorf("start lab %s: the supervisor ended without a report: %s\nlog: %s", l.name,
		bytes.TrimSpace(text), log)
}

// complete finds the source tree and makes every path absolute: the supervisor runs elsewhere.
func (o *Options) complete() error {
	dir, err := filepath.Abs(stateDir(o.StateDir))
	if err != nil {
		return fmt.Errorf("state directory: %w", err)
	}
	o.StateDir = dir
	if o.Root == "" {
		if o.Root, err = repo.Root(); err != nil {
			return err
		}
	}
	o.Chart = cmp.Or(o.Chart, filepath.Join(o.Root, "charts", "herald"))
	o.Kubernetes = cmp.Or(o.Kubernetes, filepath.Join(o.Root, "bin", "kubernetes"))
	chartRegistry, err := repo.Registry(o.Root)
	if err != nil {
		return err
	}
	images := map[string]string{}
	for _, name := range []string{"controller", "speaker"} {
		program := filepath.Join(o.Root, "bin", name)
		_, err := os.Stat(program)
		// Only the chart is sure to need them.
		if installsChart := !o.NoInstall && len(o.Manifests) == 0; err == nil || installsChart {
			images[registry.Name(chartRegistry+"/"+name)] = program
		}
	}
	maps.Copy(images, o.Images)
	o.Images = images
	paths := []*string{&o.Chart, &o.Kubernetes}
	for _, list := range []*[]string{&o.Manifests, &o.ChartFiles} {
		*list = slices.Clone(*list)
		for i := range *list {
			paths = append(paths, &(*list)[i])
		}
	}
	for _, path := range paths {
		if *path, err = filepath.Abs(*path); err != nil {
			return fmt.Errorf("path: %w", err)
		}
	}
	for name, path := range o.Images {
		if o.Images[name], err = filepath.Abs(path); err != nil {
			return fmt.Errorf("image %s: %w", name, err)
		}
	}
	return o.checkFiles()
}

// checkFiles reports missing files, and how to build them.
func (o *Options) checkFiles() error {
	var errs []error
	need := func(path, how string) {
		if _, err := os.Stat(path); err != nil {
			errs = append(errs, fmt.Errorf("%s is missing: %s", path, how))
		}
	}
	for _, name := range Programs() {
		if len(errs) == 0 {
			need(filepath.Join(o.Kubernetes, name), "make bin/kubernetes")
		}
	}
	if o.Kubeadm {
		need(filepath.Join(o.Kubernetes, "kubeadm"), "make kubeadm-programs")
	}
	if o.K3s {
		need(filepath.Join(o.Root, "bin", "kine"), "make bin/kine")
	}
	need(filepath.Join(o.Root, "bin", "containerd"), "make bin/containerd")
	if len(o.Routers) > 0 {
		need(filepath.Join(o.Root, "bin", "routers"), "make bin/routers")
	}
	for _, name := range slices.Sorted(maps.Keys(o.Images)) {
		how := "it stands for image " + name
		if filepath.Dir(o.Images[name]) == filepath.Join(o.Root, "bin") {
			how = "make build"
		}
		if filepath.Ext(o.Images[name]) == ".tar" {
			how = "make images"
		}
		need(o.Images[name], how)
	}
	switch {
	case o.NoInstall:
	case len(o.Manifests) > 0:
		for _, path := range o.Manifests {
			need(path, "it was named as manifests")
		}
	default:
		need(filepath.Join(o.Root, "bin", "helm"), "make bin/helm")
		need(filepath.Join(o.Chart, "Chart.yaml"), "the chart to install")
	}
	return errors.Join(errs...)
}

// checkTools looks for the programs that a lab runs, and names the Debian packages of those that are missing.
func checkTools(o Options) error {
	want := map[string]string{
		"nsenter": "util-linux", "ip": "iproute2", "nft": "nftables", "conntrack": "conntrack", "curl": "curl",
		"arping": "iputils-arping", "ndisc6": "ndisc6", "tcpdump": "tcpdump", "ping": "iputils-ping",
	}
	if o.ProxyMode == "iptables" {
		want["iptables"] = "iptables"
		want["ip6tables"] = "iptables"
	}
	missing := []string{}
	packages := map[string]bool{}
	for _, tool := range slices.Sorted(maps.Keys(want)) {
		if _, err := exec.LookPath(tool); err != nil {
			missing = append(missing, tool)
			packages[want[tool]] = true
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("programs are missing: %s. On Debian:\n    apt-get install -y %s\nor: make deps",
		strings.Join(missing, ", "), strings.Join(slices.Sorted(maps.Keys(packages)), " "))
}

// buildProgram builds the lab binary, unless this process is that binary, and returns its path. Other binaries, such as
// tests, cannot be re-executed as the supervisor or a node.
func buildProgram(ctx context.Context, root string) (string, error) {
	program := filepath.Join(root, "bin", "lab")
	if exe, err := os.Executable(); err == nil && exe == program {
		return program, nil
	}
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", fmt.Errorf("bin: %w", err)
	}
	// Two tests that start at once must not write the same file.
	lock, err := os.OpenFile(program+".lock", os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return "", fmt.Errorf("bin: %w", err)
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return "", fmt.Errorf("bin: %w", err)
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-o", filepath.Dir(program)+"/", "./cmd/lab", "./cmd/podhelper")
	cmd.Dir = filepath.Join(root, "e2etest")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // podhelper runs in images without any libraries
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if err == nil {
		return program, nil
	}
	if _, statErr := os.Stat(program); errors.Is(err, exec.ErrNotFound) && statErr == nil {
		return program, nil // no Go here, but somebody has built it
	}
	return "", fmt.Errorf("build the lab program: %w: %s", err, bytes.TrimSpace(out))
}
