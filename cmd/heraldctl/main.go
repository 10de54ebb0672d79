// SPDX-License-Identifier: Apache-2.0

// Command heraldctl installs Herald, explains why a Service has no IP or is unreachable, moves VIPs, drains nodes, and
// migrates from MetalLB.
package main

import (
	"context"
	"os"
	"regexp"
	"runtime/debug"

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

// untagged matches the module versions that Go gives to a build that is not from a tag: (devel), a pseudo-version, or
// a version with +dirty.
var untagged = regexp.MustCompile(`devel|\d{14}-[0-9a-f]{12}|\+dirty`)

// thisBuild returns the registry and tag of the controller and speaker images that this binary installs. go install
// sets no linker flags, so the version then comes from info, which may be nil. An untagged version has no published
// images, and uses those that the chart names.
func thisBuild(info *debug.BuildInfo) charts.Build {
	build := charts.Build{Registry: registry}
	switch {
	case version != "dev":
		build.Version = version
	case info != nil && !untagged.MatchString(info.Main.Version):
		build.Version = info.Main.Version
	}
	return build
}

func main() {
	ctrllog.SetLogger(logr.Discard()) // informers would log to the terminal
	info, _ := debug.ReadBuildInfo()
	cmd := cli.New(thisBuild(info))
	cli.AdaptToPlugin(cmd, os.Args)
	ctx, stop := cli.CancelOnHangup(context.Background())
	code := program.Run(ctx, cmd)
	stop()
	os.Exit(code)
}
