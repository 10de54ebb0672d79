// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing/fstest"
	"time"
)

// build is the input of ko and GoReleaser.
type build struct {
	options
	commit commit
	rootFS fstest.MapFS
	stage  string // temporary directory, which the caller of newBuild removes
}

func newBuild(ctx context.Context, o options) (b build, err error) {
	b.options = o
	if o.registry != "" {
		if b.plainHTTP, err = pingRegistry(ctx, o); err != nil {
			return b, err
		}
	}
	if b.commit, err = readCommit(ctx, o); err != nil {
		return b, err
	}
	if b.rootFS, err = newRootFS(ctx, o); err != nil {
		return b, err
	}
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return b, err
	}
	b.stage, err = os.MkdirTemp("", "herald-release")
	return b, err
}

// env returns the variables that ko, GoReleaser and their configuration files read.
func (b build) env() []string {
	return []string{
		"VERSION=" + b.version,
		"REGISTRY=" + b.registry,
		"PLATFORMS=" + strings.Join(b.platforms, ","),
		"REPOSITORY_URL=" + b.repositoryURL(),
		"COMMIT_DATE=" + b.commit.at.Format(time.RFC3339),
		"SOURCE_DATE_EPOCH=" + strconv.FormatInt(b.commit.at.Unix(), 10),
	}
}

// commit is the source of a build. Its time replaces the current time in all output.
type commit struct {
	hash string
	at   time.Time
}

func readCommit(ctx context.Context, o options) (commit, error) {
	out, err := o.output(ctx, nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return commit{}, err
	}
	hash, seconds, _ := strings.Cut(strings.TrimSpace(out), " ")
	at, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return commit{}, fmt.Errorf("read the time of the last commit: %w", err)
	}
	return commit{hash: hash, at: time.Unix(at, 0).UTC()}, nil
}

// output runs a command in the source directory, and returns its standard output.
func (o options) output(ctx context.Context, env []string, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = o.source
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(argv[:2], " "), err)
	}
	return string(out), nil
}

// read returns a file of the source directory.
func (o options) read(name string) (string, error) {
	data, err := os.ReadFile(filepath.Join(o.source, name))
	return string(data), err
}
