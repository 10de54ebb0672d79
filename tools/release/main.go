// SPDX-License-Identifier: Apache-2.0

// Command images builds Herald's container images and releases. It needs no container engine and no base image. The
// same commit, flags and Go version produce the same bytes.
//
//	images --version v1.2.3                                writes bin/images-ARCH.tar
//	images --version v1.2.3 --registry HOST/PATH           pushes HOST/PATH/{controller,speaker}:v1.2.3
//	images --version v1.2.3 --registry HOST/PATH release   also pushes the chart, and writes the release's files
//	images --version v1.2.3 --registry HOST/PATH docs      points the documentation and the chart at that release
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

const allPlatforms = "linux/amd64,linux/arm64,linux/arm/v7,darwin/amd64,darwin/arm64"

type options struct {
	source     string // directory of the main module
	platforms  []platform
	out        string
	version    string
	registry   string
	plainHTTP  bool
	repository string // OWNER/NAME on GitHub
}

func (o options) repositoryURL() string { return "https://github.com/" + o.repository }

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
	flags := flag.NewFlagSet("images", flag.ExitOnError)
	flags.StringVar(&o.source, "source", ".", "directory of Herald's main module")
	flags.StringVar(&o.out, "out", "bin", "output directory")
	platforms := flags.String("arch", allPlatforms, "comma-separated platforms; the linux/ prefix is optional")
	flags.StringVar(&o.version, "version", "dev", "image tag, and the version that the binaries report")
	flags.StringVar(&o.registry, "registry", "", "registry and path to push to, such as registry.example.com/herald")
	flags.BoolVar(&o.plainHTTP, "plain-http", false, "allow HTTP; always allowed for loopback and private IPv4 addresses")
	flags.StringVar(&o.repository, "repository", cmp.Or(os.Getenv("GITHUB_REPOSITORY"), "heraldlb/herald"),
		"GitHub repository that hosts the release")
	err := flags.Parse(args)
	if err != nil {
		return err
	}
	if o.platforms, err = parsePlatforms(*platforms); err != nil {
		return err
	}
	switch command := strings.Join(flags.Args(), " "); command {
	case "":
		return makeImages(ctx, o)
	case "release":
		return makeRelease(ctx, o)
	case "docs":
		return updateDocs(ctx, o)
	default:
		return fmt.Errorf("unknown command %q: use release or docs, after all flags", command)
	}
}
