// SPDX-License-Identifier: Apache-2.0

// Command release runs ko, GoReleaser and Helm from bin/, and prepares what they cannot: the base image, the
// third-party licenses, and a chart and manifest that refer to the release. See docs/development/releasing.md.
//
//	release [flags] images    pushes REGISTRY/{controller,speaker}:VERSION, or writes OUT/images-ARCH.tar
//	release [flags] publish   pushes the images and the chart, and writes the release's files to OUT
//	release [flags] docs      points the documentation and the chart at the release
//	release [flags] move      points the whole source tree at another GitHub repository and registry
//	release [flags] rootfs    writes the base image's files to OUT, for the Dockerfile
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const allPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64"

type options struct {
	source     string   // directory of the main module
	platforms  []string // OS/ARCH
	out        string
	version    string
	registry   string
	plainHTTP  bool
	koFlags    string
	repository string // OWNER/NAME on GitHub
}

func (o options) repositoryURL() string { return "https://github.com/" + o.repository }

func (o options) imageArchitectures() []string {
	var architectures []string
	for _, platform := range o.platforms {
		if arch, ok := strings.CutPrefix(platform, "linux/"); ok {
			architectures = append(architectures, arch)
		}
	}
	return architectures
}

func parsePlatforms(list string) ([]string, error) {
	list = cmp.Or(list, allPlatforms)
	platforms := strings.Split(list, ",")
	for _, platform := range platforms {
		if !slices.Contains(strings.Split(allPlatforms, ","), platform) {
			return nil, fmt.Errorf("PLATFORMS: unknown platform %q: choose from %s", platform, allPlatforms)
		}
	}
	if !strings.Contains(list, "linux/") {
		return nil, fmt.Errorf("PLATFORMS=%s: add a Linux platform for the images", list)
	}
	return platforms, nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	var o options
	flags := flag.NewFlagSet("release", flag.ExitOnError)
	flags.StringVar(&o.source, "source", ".", "directory of Herald's main module")
	flags.StringVar(&o.out, "out", "bin", "output directory")
	platforms := flags.String("platforms", "", "comma-separated subset of "+allPlatforms)
	flags.StringVar(&o.koFlags, "ko-flags", "", "additional flags for ko build")
	flags.StringVar(&o.version, "version", "dev", "image tag, and the version that the binaries report")
	flags.StringVar(&o.registry, "registry", "", "registry and path to push to, such as registry.example.com/herald")
	flags.BoolVar(&o.plainHTTP, "plain-http", false, "allow HTTP for a registry with a public address")
	flags.StringVar(&o.repository, "repository", cmp.Or(os.Getenv("GITHUB_REPOSITORY"), "heraldlb/herald"),
		"GitHub repository that hosts the release")
	err := flags.Parse(args)
	if err != nil {
		return err
	}
	if o.platforms, err = parsePlatforms(*platforms); err != nil {
		return err
	}
	if o.out, err = filepath.Abs(o.out); err != nil {
		return err
	}
	switch command := strings.Join(flags.Args(), " "); command {
	case "images":
		return makeImages(ctx, o)
	case "publish":
		return makeRelease(ctx, o)
	case "docs":
		return updateDocs(ctx, o)
	case "move":
		return move(ctx, o)
	case "rootfs":
		return writeRootFS(ctx, o)
	default:
		return fmt.Errorf("unknown command %q: use images, publish, docs, move or rootfs, after all flags", command)
	}
}
