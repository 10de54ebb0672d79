// SPDX-License-Identifier: Apache-2.0

// Command heraldctl installs Herald, explains why a Service has no IP or is unreachable, moves VIPs, drains nodes, and
// migrates from MetalLB.
package main

import (
	"context"
	"os"

	"github.com/go-logr/logr"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/cli"
	"github.com/heraldlb/herald/internal/program"
)

// The linker sets these.
var (
	version  = "dev"
	registry = charts.DefaultRegistry //nolint:gochecknoglobals // make release pushes to any registry
)

// thisBuild returns the images that belong to this binary. A binary from go install has no version of its own, and uses
// that of its chart.
func thisBuild() charts.Build {
	if version == "dev" {
		return charts.Build{Registry: registry}
	}
	return charts.Build{Version: version, Registry: registry}
}

func main() {
	ctrllog.SetLogger(logr.Discard()) // informers would log to the terminal
	cmd := cli.New(thisBuild())
	cli.AdaptToPlugin(cmd, os.Args)
	ctx, stop := cli.CancelOnHangup(context.Background())
	code := program.Run(ctx, cmd)
	stop()
	os.Exit(code)
}
