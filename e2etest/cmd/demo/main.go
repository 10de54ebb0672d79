// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command demo shows Herald at work: a cluster in network namespaces, a Service, a client, and a cable that is cut.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/heraldlb/herald/e2etest/internal/demo"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

func main() {
	o := demo.Options{Out: os.Stdout}
	flag.BoolVar(&o.Fast, "fast", false, "use fast failover and connection handoff (alpha) instead of the defaults")
	flag.BoolVar(&o.Keep, "keep", false, "leave the lab running at the end")
	flag.StringVar(&o.Root, "root", "", "repository root; default: found from the working directory")
	flag.BoolVar(&o.VIP, "vip", false, "show the address of the control plane instead")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "demo: unexpected argument %q; options start with a dash, see -help\n", flag.Arg(0))
		os.Exit(2)
	}
	os.Exit(run(o))
}

func run(o demo.Options) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := lab.CheckPrivileges(); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		return 1
	}
	root, err := findRoot(o.Root)
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		return 1
	}
	o.Root = root
	switch err := demo.Run(ctx, o); {
	case ctx.Err() != nil:
		fmt.Fprintln(os.Stderr, "\ndemo: interrupted")
		return 130
	case err != nil:
		fmt.Fprintf(os.Stderr, "\ndemo: %v\n\n", err)
		fmt.Fprint(os.Stderr, "To check the kernel for missing features, run `tools/check/host.sh` on the host.\n"+
			"To look around in the same lab, run `bin/lab up`, `bin/lab shell` and `bin/lab logs`,\n"+
			"or `bin/demo -keep`, which leaves its lab running.\n")
		return 1
	}
	return 0
}

func findRoot(root string) (string, error) {
	if root == "" {
		return repo.Root()
	}
	return filepath.Abs(root)
}
