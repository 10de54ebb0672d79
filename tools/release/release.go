// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/remote"
)

//go:embed krew.yaml
var krewHeader string

const krewPlatform = `    - selector: {matchLabels: {os: %s, arch: %s}}
      uri: %s/releases/download/%s/%s
      sha256: %x
      bin: heraldctl
`

var relativeLink = regexp.MustCompile(`\]\(([^):#][^):]*)\)`)

// release collects the artifacts of a release.
type release struct {
	options
	commit     commit
	stamp      stamp
	stage      string // temporary directory
	components []component
	files      map[string][]byte // for the output directory, by name
}

// makeRelease builds everything before it pushes anything, so that a failed build publishes nothing.
func makeRelease(ctx context.Context, o options) (err error) {
	r := &release{options: o, files: map[string][]byte{}}
	if r.stamp, err = newStamp(o); err != nil {
		return err
	}
	if r.plainHTTP, err = pingRegistry(ctx, o); err != nil {
		return err
	}
	if r.commit, err = readCommit(ctx, o); err != nil {
		return err
	}
	if err := removePreviousRelease(o.out); err != nil {
		return err
	}
	if r.stage, err = os.MkdirTemp("", "herald-release"); err != nil {
		return err
	}
	defer os.RemoveAll(r.stage)
	if err := errors.Join(r.addManifest(), r.addDocuments()); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{r.addChart, r.addImages, r.addHeraldctl, r.publish} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return r.write()
}

// removePreviousRelease deletes the files that checksums.txt lists, and leaves the user's own files alone.
func removePreviousRelease(dir string) error {
	checksums, err := os.ReadFile(filepath.Join(dir, "checksums.txt"))
	if errors.Is(err, fs.ErrNotExist) {
		return os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return err
	}
	if !bytes.Contains(checksums, []byte("  herald.yaml\n")) {
		return fmt.Errorf("%s contains another project's checksums.txt: choose a different RELEASE_DIR", dir)
	}
	for line := range strings.Lines(string(checksums)) {
		_, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if err := os.Remove(filepath.Join(dir, filepath.Base(name))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// addManifest adds the objects of config/default as one file.
func (r *release) addManifest() error {
	crds, err := fs.Glob(os.DirFS(r.source), "config/crd/*.io_*.yaml")
	if err != nil {
		return err
	}
	var b bytes.Buffer
	const dir = "config/manifests/"
	for _, name := range slices.Concat([]string{dir + "namespace.yaml"}, crds, []string{dir + "herald.yaml"}) {
		text, err := r.read(name)
		if err != nil {
			return err
		}
		b.WriteString("---\n" + r.stamp.apply(text))
	}
	r.files["herald.yaml"] = b.Bytes()
	return nil
}

// addDocuments adds the release notes and the VEX document.
func (r *release) addDocuments() error {
	changelog, err := r.read("CHANGELOG.md")
	if err != nil {
		return err
	}
	notes := cmp.Or(section(changelog, r.version), section(changelog, "Unreleased"))
	notes = relativeLink.ReplaceAllString(notes, "]("+r.repositoryURL()+"/blob/"+r.version+"/$1)")
	r.files["notes.md"] = []byte(notes + "\n")
	vex, err := r.read(".vex/herald.openvex.json")
	r.files["herald.openvex.json"] = []byte(vex)
	return err
}

func section(markdown, heading string) string {
	_, rest, _ := strings.Cut(markdown, "\n## "+heading+"\n")
	body, _, _ := strings.Cut(rest, "\n## ")
	return strings.TrimSpace(body)
}

func (r *release) chartFile() string { return "herald-" + r.stamp.to.version + ".tgz" }

func (r *release) helm(ctx context.Context, args ...string) error {
	_, err := r.output(ctx, []string{"TZ=UTC"}, append([]string{"bin/helm"}, args...)...)
	return err
}

func (r *release) addChart(ctx context.Context) error {
	dir := filepath.Join(r.stage, "herald")
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(r.source, "charts/herald"))); err != nil {
		return err
	}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if _, err := edit(path, r.stamp.apply); err != nil {
			return err
		}
		return os.Chtimes(path, r.commit.at, r.commit.at)
	})
	if err != nil {
		return err
	}
	if err := r.helm(ctx, "package", dir, "--destination", r.stage); err != nil {
		return err
	}
	r.files[r.chartFile()], err = os.ReadFile(filepath.Join(r.stage, r.chartFile()))
	return err
}

func (r *release) addImages(ctx context.Context) (err error) {
	if r.components, err = buildComponents(ctx, r.options, r.commit); err != nil {
		return err
	}
	for _, c := range r.components {
		r.files[c.program+".spdx.json"] = c.sbom
		if c.program != "speaker" {
			continue
		}
		// For nodes that run "speaker vip" with systemd.
		for _, img := range c.images {
			r.files["herald-speaker-"+img.binary.platform.String()] = img.binary.data
		}
		first := c.images[0].binary
		r.files["speaker.licenses.txt"] = []byte(first.license + "\n" + first.thirdParty)
	}
	return nil
}

// addHeraldctl adds an archive for each platform, and the manifest with which krew installs it as kubectl herald.
func (r *release) addHeraldctl(ctx context.Context) error {
	krew := []byte(strings.Replace(krewHeader, "VERSION", r.version, 1))
	for i, p := range r.platforms {
		b, err := compile(ctx, r.options, "heraldctl", p)
		if err != nil {
			return err
		}
		var archive bytes.Buffer
		w := gzip.NewWriter(&archive)
		if err := writeTar(w, r.commit.at, b.files("")); err != nil {
			return err
		}
		if err := w.Close(); err != nil {
			return err
		}
		name := "heraldctl-" + p.String() + ".tar.gz"
		r.files[name] = archive.Bytes()
		sum := sha256.Sum256(archive.Bytes())
		krew = fmt.Appendf(krew, krewPlatform, p.os, p.arch, r.repositoryURL(), r.version, name, sum)
		if i == 0 {
			if r.files["heraldctl.spdx.json"], err = moduleList(b, r.version, r.commit); err != nil {
				return err
			}
		}
	}
	r.files["krew.yaml"] = krew
	return nil
}

// publish pushes the images and the chart, and records their digests.
func (r *release) publish(ctx context.Context) error {
	var digests []byte
	for _, c := range r.components {
		pinned, err := push(ctx, r.options, c)
		if err != nil {
			return err
		}
		digests = fmt.Appendln(digests, pinned)
	}
	pinned, err := r.pushChart(ctx)
	r.files["digests.txt"] = fmt.Appendln(digests, pinned)
	return err
}

// pushChart returns the chart's name, with tag and digest.
func (r *release) pushChart(ctx context.Context) (string, error) {
	// Helm writes the file's modification time into the manifest.
	chart := filepath.Join(r.stage, r.chartFile())
	if err := os.Chtimes(chart, r.commit.at, r.commit.at); err != nil {
		return "", err
	}
	registry := chartRegistry(r.registry)
	if err := r.helm(ctx, "push", chart, "oci://"+registry, fmt.Sprintf("--plain-http=%t", r.plainHTTP)); err != nil {
		return "", err
	}
	name := registry + "/herald:" + r.stamp.to.version
	ref, err := r.reference(name)
	if err != nil {
		return "", err
	}
	pushed, err := remote.Get(ref, remoteOptions(ctx)...)
	if err != nil {
		return "", err
	}
	return name + "@" + pushed.Digest.String(), nil
}

func (r *release) write() error {
	var checksums []byte
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		mode := fs.FileMode(0o644)
		if strings.HasPrefix(name, "herald-speaker-") {
			mode = 0o755
		}
		if err := os.WriteFile(filepath.Join(r.out, name), r.files[name], mode); err != nil {
			return err
		}
		checksums = fmt.Appendf(checksums, "%x  %s\n", sha256.Sum256(r.files[name]), name)
	}
	fmt.Printf("pushed to %s; the files are in %s\n", r.registry, r.out)
	return os.WriteFile(filepath.Join(r.out, "checksums.txt"), checksums, 0o644)
}
