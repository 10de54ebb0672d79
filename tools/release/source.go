// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// platform is a build target.
type platform struct {
	os, arch, variant string
}

// cpu returns the architecture as it appears in file names: amd64, arm64 or armv7.
func (p platform) cpu() string { return p.arch + p.variant }

func (p platform) String() string { return p.os + "-" + p.cpu() }

func (p platform) isLinux() bool { return p.os == "linux" }

func parsePlatforms(list string) ([]platform, error) {
	var platforms []platform
	for _, name := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		switch name = strings.TrimPrefix(name, "linux/"); name {
		case "amd64", "arm64":
			platforms = append(platforms, platform{os: "linux", arch: name})
		case "arm", "armv7", "arm/v7":
			platforms = append(platforms, platform{os: "linux", arch: "arm", variant: "v7"})
		case "darwin/amd64", "darwin/arm64":
			platforms = append(platforms, platform{os: "darwin", arch: strings.TrimPrefix(name, "darwin/")})
		default:
			return nil, fmt.Errorf("unknown platform %q: choose from %s", name, allPlatforms)
		}
	}
	if !slices.ContainsFunc(platforms, platform.isLinux) {
		return nil, fmt.Errorf("PLATFORMS=%s: add a Linux platform for the images", list)
	}
	return platforms, nil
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
		return "", fmt.Errorf("%s: %w", strings.Join(argv, " "), err)
	}
	return string(out), nil
}

// read returns a file of the source directory.
func (o options) read(name string) (string, error) {
	data, err := os.ReadFile(filepath.Join(o.source, name))
	return string(data), err
}

// goEnv overrides the settings of the host that would change a binary.
func (p platform) goEnv() []string {
	return []string{
		"CGO_ENABLED=0", "GOOS=" + p.os, "GOARCH=" + p.arch, "GOAMD64=v1", "GOARM64=v8.0", "GOARM=7", "GOWORK=off",
		"GOFLAGS=-buildvcs=false", // otherwise any untracked file would change it
	}
}

// binary is a compiled program, and the licenses that must be distributed with it.
type binary struct {
	program    string
	platform   platform
	data       []byte
	license    string
	thirdParty string
}

// files returns the contents of an image layer or archive.
func (b binary) files(licenseDir string) []file {
	return []file{
		{name: b.program, mode: 0o755, data: b.data},
		{name: licenseDir + "LICENSE", mode: 0o644, data: []byte(b.license)},
		{name: licenseDir + "THIRD_PARTY_LICENSES", mode: 0o644, data: []byte(b.thirdParty)},
	}
}

func compile(ctx context.Context, o options, program string, p platform) (binary, error) {
	fmt.Printf("building %s for %s\n", program, p)
	dir, err := os.MkdirTemp("", "herald-build")
	if err != nil {
		return binary{}, err
	}
	defer os.RemoveAll(dir)
	ldflags := "-s -w -buildid= -X main.version=" + o.version
	if program == "heraldctl" {
		ldflags += " -X main.registry=" + o.registry
	}
	path := filepath.Join(dir, program)
	build := []string{"go", "build", "-trimpath", "-ldflags", ldflags, "-o", path}
	if p.arch == "arm" {
		defer os.RemoveAll(filepath.Join(o.source, patchDir))
		if err := patchNftables(ctx, o); err != nil {
			return binary{}, err
		}
		build = append(build, "-modfile", patchDir+"/go.mod")
	}
	if _, err := o.output(ctx, p.goEnv(), append(build, "./cmd/"+program)...); err != nil {
		return binary{}, err
	}
	b := binary{program: program, platform: p}
	if b.data, err = os.ReadFile(path); err != nil {
		return binary{}, err
	}
	if b.license, err = o.read("LICENSE"); err != nil {
		return binary{}, err
	}
	b.thirdParty, err = thirdPartyLicenses(ctx, o, program, p)
	return b, err
}
