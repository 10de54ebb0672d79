// SPDX-License-Identifier: Apache-2.0

// Command images builds the container images of Herald without a foreign base image:
// root certificates, a passwd file and one static program are all that is in them. The same
// commit gives the same bytes on every host.
//
//	images --version v1.2.3                          writes bin/images-amd64.tar and bin/images-arm64.tar
//	images --version v1.2.3 --registry HOST/PATH     pushes HOST/PATH/controller:v1.2.3 and .../speaker:v1.2.3,
//	                                                 for both architectures
//
// Beside them it writes bin/PROGRAM.spdx.json, the list of all modules in a program (SPDX 2.3),
// and attaches it to pushed images.
//
//	images --version v1.2.3 --modules FILE           only prints this list for a program that exists already
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

var programs = []string{"controller", "speaker"}

type options struct {
	source   string // directory of the main module
	archs    []string
	out      string
	version  string
	tag      string
	registry string
	modules  string
}

func main() {
	var o options
	flag.StringVar(&o.source, "source", ".", "the directory of Herald's main module")
	flag.StringVar(&o.out, "out", "bin", "where archives and lists of modules are written")
	archs := flag.String("arch", "amd64,arm64", "architectures, with commas between them")
	flag.StringVar(&o.version, "version", "dev", "the version that the programs report")
	flag.StringVar(&o.tag, "tag", "", "the tag of the images; default: the version")
	flag.StringVar(&o.registry, "registry", "",
		"push to this registry and path, such as registry.example.com/herald, instead of writing archives")
	flag.StringVar(&o.modules, "modules", "", "build nothing: print the list of modules of this program")
	flag.Parse()
	o.archs = strings.Split(*archs, ",")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "images:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: see --help", flag.Arg(0))
	}
	if o.tag == "" {
		o.tag = o.version
	}
	c, err := readCommit(ctx, o.source)
	if err != nil {
		return err
	}
	if o.modules == "" {
		return buildAll(ctx, o, c)
	}
	list, err := moduleList(o.modules, filepath.Base(o.modules), o.version, c)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(list)
	return err
}

// buildAll builds the images of all programs, and pushes them or writes them to archives.
func buildAll(ctx context.Context, o options, c commit) error {
	archives := map[string]map[name.Reference]v1.Image{} // by architecture
	for _, program := range programs {
		images, modules, err := buildImages(ctx, o, program, c)
		if err != nil {
			return err
		}
		if o.registry != "" {
			if err := push(ctx, o.registry+"/"+program+":"+o.tag, o.archs, images, modules); err != nil {
				return err
			}
			continue
		}
		ref, err := name.ParseReference("ghcr.io/heraldlb/" + program + ":" + o.tag)
		if err != nil {
			return err
		}
		for i, arch := range o.archs {
			if archives[arch] == nil {
				archives[arch] = map[name.Reference]v1.Image{}
			}
			archives[arch][ref] = images[i]
		}
	}
	return writeArchives(o, archives)
}

// buildImages builds the images of one program, in the order of o.archs. It also writes and returns its module list.
func buildImages(ctx context.Context, o options, program string, c commit) ([]v1.Image, []byte, error) {
	var images []v1.Image
	for _, arch := range o.archs {
		file := filepath.Join(o.out, "images", program+"-"+arch)
		if err := compile(ctx, o, program, arch, file); err != nil {
			return nil, nil, err
		}
		img, err := newImage(file, program, arch, o.version, c)
		if err != nil {
			return nil, nil, fmt.Errorf("make the image of %s for %s: %w", program, arch, err)
		}
		images = append(images, img)
	}
	modules, err := moduleList(filepath.Join(o.out, "images", program+"-"+o.archs[0]), program, o.version, c)
	if err != nil {
		return nil, nil, err
	}
	if err := os.WriteFile(filepath.Join(o.out, program+".spdx.json"), modules, 0o644); err != nil {
		return nil, nil, err
	}
	return images, modules, nil
}

// writeArchives writes one tar file for each architecture that has images.
func writeArchives(o options, archives map[string]map[name.Reference]v1.Image) error {
	for _, arch := range o.archs {
		if len(archives[arch]) == 0 {
			continue
		}
		file := filepath.Join(o.out, "images-"+arch+".tar")
		if err := tarball.MultiRefWriteToFile(file, archives[arch]); err != nil {
			return fmt.Errorf("write %s: %w", file, err)
		}
		fmt.Println("wrote", file)
	}
	return nil
}

// commit is what the images are made from.
type commit struct {
	hash string
	at   time.Time
}

func readCommit(ctx context.Context, dir string) (commit, error) {
	out, err := exec.CommandContext(ctx, "git", "-C", dir, "log", "-1", "--format=%H %ct").Output()
	hash, seconds, ok := strings.Cut(strings.TrimSpace(string(out)), " ")
	at, numErr := strconv.ParseInt(seconds, 10, 64)
	if err != nil || !ok || numErr != nil {
		return commit{}, errors.Join(fmt.Errorf("read the last commit in %s: git log printed %q", dir, out), err)
	}
	return commit{hash: hash, at: time.Unix(at, 0).UTC()}, nil
}

func compile(ctx context.Context, o options, program, arch, file string) error {
	file, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	// Without -buildvcs=false an uncommitted file anywhere would change the bytes.
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags", "-s -w -buildid= -X main.version="+o.version, "-o", file, "./cmd/"+program)
	cmd.Dir = o.source
	cmd.Stdout = os.Stderr
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch, "GOFLAGS=",
		"GOAMD64=v1", "GOARM64=v8.0", "GOWORK=off")
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build %s for %s: %w", program, arch, err)
	}
	return nil
}
