// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// TestImages builds all images, pushes them to a registry on loopback, pulls them and runs
// the programs in them, without anything else of this machine.
func TestImages(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0))))
	t.Cleanup(server.Close)
	platforms, err := parsePlatforms(os.Getenv("PLATFORMS"))
	must(t, err)
	o := options{
		source:    "../..",
		platforms: platforms,
		out:       t.TempDir(),
		version:   "v0.0.0-test",
		registry:  server.Listener.Addr().String() + "/herald",
	}
	must(t, makeImages(t.Context(), o))
	programs := []string{"controller", "speaker"}
	first := map[string]v1.Hash{}
	for _, program := range programs {
		first[program] = check(t, o, program)
	}
	must(t, makeImages(t.Context(), o))
	for _, program := range programs {
		if again := head(t, o, program).Digest; again != first[program] {
			t.Errorf("%s: built twice, it is %s and %s", program, first[program], again)
		}
	}
}

func reference(t *testing.T, o options, program string) name.Reference {
	t.Helper()
	ref, err := name.ParseReference(o.imageName(program))
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

func head(t *testing.T, o options, program string) *v1.Descriptor {
	t.Helper()
	d, err := remote.Head(reference(t, o, program))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// check pulls an image as nodes do, and returns its digest.
func check(t *testing.T, o options, program string) v1.Hash {
	t.Helper()
	ref := reference(t, o, program)
	digest := head(t, o, program).Digest
	for _, arch := range o.imageArchitectures() {
		img, err := remote.Image(ref, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: arch}))
		if err != nil {
			t.Fatalf("%s for %s: %v", program, arch, err)
		}
		cfg, err := img.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		if cfg.Architecture != arch || cfg.Config.User != "65532:65532" ||
			cfg.Config.Labels["org.opencontainers.image.version"] != o.version {
			t.Errorf("%s for %s: it is for %s, with %+v", program, arch, cfg.Architecture, cfg.Config)
		}
		checkMediaTypes(t, img)
		checkSBOM(t, ref.Context(), img)
		if arch == runtime.GOARCH {
			runs(t, img, cfg.Config.Entrypoint[0])
		}
	}
	return digest
}

// checkMediaTypes fails on a mix of Docker and OCI media types, which strict registries reject.
func checkMediaTypes(t *testing.T, img v1.Image) {
	t.Helper()
	manifest, err := img.RawManifest()
	must(t, err)
	if bytes.Contains(manifest, []byte(types.DockerVendorPrefix)) {
		t.Errorf("the manifest has Docker media types: %s", manifest)
	}
}

func checkSBOM(t *testing.T, repo name.Repository, img v1.Image) {
	t.Helper()
	digest, err := img.Digest()
	must(t, err)
	if _, err := remote.Head(repo.Tag("sha256-" + digest.Hex + ".sbom")); err != nil {
		t.Errorf("%s has no SBOM: %v", repo, err)
	}
}

// runs unpacks an image and starts its program there, as its user.
func runs(t *testing.T, img v1.Image, program string) {
	t.Helper()
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("SKIPPED: to run the program of an image needs Linux, and root for chroot")
	}
	dir := t.TempDir()
	files := mutate.Extract(img)
	defer files.Close()
	for r := tar.NewReader(files); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if h.Typeflag == tar.TypeDir {
			continue
		}
		path := filepath.Join(dir, filepath.Clean("/"+h.Name))
		data, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, data, os.FileMode(h.Mode)); err != nil {
			t.Fatal(err)
		}
	}
	licenses, err := os.ReadFile(filepath.Join(dir, "licenses/THIRD_PARTY_LICENSES"))
	must(t, err)
	for _, want := range []string{"= golang.org/x/sys@", "/third_party/forked/golang/LICENSE", "/NOTICE", "Apache License"} {
		if !bytes.Contains(licenses, []byte(want)) {
			t.Errorf("%s: the third-party licenses lack %q", program, want)
		}
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "--help")
	cmd.Path = program
	cmd.Dir = "/"
	cmd.Err = nil
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: dir, Credential: &syscall.Credential{Uid: 65532, Gid: 65532}}
	out, err := cmd.CombinedOutput()
	if err != nil || (!bytes.Contains(out, []byte("--node-name")) && !bytes.Contains(out, []byte("--namespace"))) {
		t.Errorf("%s --help: %v\n%s", program, err, out)
	}
}
