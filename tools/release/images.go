// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// makeImages pushes the images, or writes them to archives if there is no registry.
func makeImages(ctx context.Context, o options) error {
	b, err := newBuild(ctx, o)
	if err != nil {
		return err
	}
	defer os.RemoveAll(b.stage)
	if o.registry == "" {
		return b.saveImages(ctx)
	}
	_, err = b.pushImages(ctx)
	return err
}

// saveImages writes one archive for each architecture. The images are named as in the chart's default values.
func (b build) saveImages(ctx context.Context) error {
	defaults, err := sourceTarget(b.options)
	if err != nil {
		return err
	}
	for _, arch := range b.imageArchitectures() {
		path := filepath.Join(b.out, "images-"+arch+".tar")
		_, err := b.ko(ctx, defaults.registry, "--platform=linux/"+arch, "--push=false", "--tarball="+path)
		if err != nil {
			return err
		}
	}
	return nil
}

// pushImages returns the names of the images, with tags and digests.
func (b build) pushImages(ctx context.Context, flags ...string) ([]string, error) {
	// "all" means the platforms of the base image.
	flags = append(flags, "--platform=all", fmt.Sprintf("--insecure-registry=%t", b.plainHTTP))
	out, err := b.ko(ctx, b.registry, flags...)
	return slices.Sorted(strings.FieldsSeq(out)), err
}

// ko builds both images. It passes the settings that .ko.yaml cannot express.
func (b build) ko(ctx context.Context, registry string, flags ...string) (string, error) {
	cache := filepath.Join(b.stage, "ko")
	base, err := cacheBaseImage(cache, b.rootFS, b.imageArchitectures())
	if err != nil {
		return "", fmt.Errorf("create the base image: %w", err)
	}
	env := append(b.env(), "KOCACHE="+cache, "KO_DEFAULTBASEIMAGE="+base, "KO_DOCKER_REPO="+registry)
	const label = "--image-label=org.opencontainers.image."
	argv := []string{
		"bin/ko", "build", "./cmd/controller", "./cmd/speaker",
		"--base-import-paths",
		"--tags=" + b.version,
		"--image-user=65532:65532",
		label + "title=Herald",
		label + "description=A load balancer for bare-metal Kubernetes",
		label + "licenses=Apache-2.0",
		label + "source=" + b.repositoryURL(),
		label + "version=" + b.version,
		label + "revision=" + b.commit.hash,
		label + "created=" + b.commit.at.Format(time.RFC3339),
	}
	return b.output(ctx, env, slices.Concat(argv, flags, strings.Fields(b.koFlags))...)
}
