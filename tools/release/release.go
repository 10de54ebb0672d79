// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var relativeLink = regexp.MustCompile(`\]\(([^):#][^):]*)\)`)

// release writes the files of a release to the output directory.
type release struct {
	build
	stamp stamp
}

// makeRelease pushes the chart after the images, so that a failed release cannot be installed.
func makeRelease(ctx context.Context, o options) (err error) {
	r := &release{}
	if r.stamp, err = newStamp(o); err != nil {
		return err
	}
	if o.registry == "" {
		return errors.New("set REGISTRY to a host and path, such as registry.example.com/herald")
	}
	if entries, _ := os.ReadDir(o.out); len(entries) > 0 {
		return fmt.Errorf("%s is not empty: choose a different RELEASE_DIR", o.out)
	}
	if r.build, err = newBuild(ctx, o); err != nil {
		return err
	}
	defer os.RemoveAll(r.stage)
	if err := errors.Join(r.addManifest(), r.addMonitoring(), r.addDocuments()); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{r.addChart, r.addBinaries, r.push} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	fmt.Printf("pushed to %s; the files are in %s\n", r.registry, r.out)
	return completeChecksums(r.out)
}

func (r *release) write(name, text string) error {
	return os.WriteFile(filepath.Join(r.out, name), []byte(text), 0o644)
}

// copy adds a file from the source tree, and keeps its permissions.
func (r *release) copy(from, name string) error {
	info, err := os.Stat(filepath.Join(r.source, from))
	if err != nil {
		return err
	}
	text, err := r.read(from)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, name), []byte(text), info.Mode())
}

// addManifest adds the objects of config/default as one file.
func (r *release) addManifest() error {
	crds, err := fs.Glob(os.DirFS(r.source), "config/crd/*_*.yaml")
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
	return r.write("herald.yaml", b.String())
}

// addMonitoring adds the monitors and alerts, for those who install herald.yaml.
func (r *release) addMonitoring() error {
	const name = "herald-monitoring.yaml"
	text, err := r.read("config/manifests/" + name)
	if err != nil {
		return err
	}
	return r.write(name, r.stamp.apply(text))
}

// addDocuments adds the release notes, the standalone speaker's licenses and the VEX document.
func (r *release) addDocuments() error {
	changelog, err := r.read("CHANGELOG.md")
	if err != nil {
		return err
	}
	notes := cmp.Or(section(changelog, r.version), section(changelog, "Unreleased"))
	notes = relativeLink.ReplaceAllString(notes, "]("+r.repositoryURL()+"/blob/"+r.version+"/$1)")
	licenses := fmt.Sprintf("%s\n%s", r.rootFS[licensePath].Data, r.rootFS[thirdPartyPath].Data)
	return errors.Join(
		r.write("notes.md", notes+"\n"),
		r.write("speaker.licenses.txt", licenses),
		r.copy(".vex/herald.openvex.json", "herald.openvex.json"),
	)
}

func section(markdown, heading string) string {
	_, rest, _ := strings.Cut(markdown, "\n## "+heading+"\n")
	body, _, _ := strings.Cut(rest, "\n## ")
	return strings.TrimSpace(body)
}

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
	return r.helm(ctx, "package", dir, "--destination", r.out)
}

// addBinaries runs GoReleaser, and collects its artifacts. A snapshot needs no Git tag, remote or GitHub token.
func (r *release) addBinaries(ctx context.Context) error {
	licenses := filepath.Join(r.source, "bin/THIRD_PARTY_LICENSES")
	if err := os.WriteFile(licenses, r.rootFS[thirdPartyPath].Data, 0o644); err != nil {
		return err
	}
	// Parallel builds would each compile the shared packages.
	argv := []string{"bin/goreleaser", "release", "--snapshot", "--clean", "--parallelism=1", "--timeout=2h"}
	if _, err := r.output(ctx, r.env(), argv...); err != nil {
		return err
	}
	list, err := r.read("bin/dist/artifacts.json")
	if err != nil {
		return err
	}
	var artifacts []struct{ Name, Path string }
	if err := json.Unmarshal([]byte(list), &artifacts); err != nil {
		return fmt.Errorf("parse bin/dist/artifacts.json: %w", err)
	}
	checksums, err := r.read("bin/dist/checksums.txt")
	if err != nil {
		return err
	}
	for _, artifact := range artifacts {
		if !hasChecksum(checksums, artifact.Name) {
			continue // an intermediate file
		}
		if err := r.copy(artifact.Path, artifact.Name); err != nil {
			return err
		}
	}
	return errors.Join(r.write("checksums.txt", checksums), r.copy("bin/dist/krew/herald.yaml", "krew.yaml"))
}

func hasChecksum(checksums, name string) bool { return strings.Contains(checksums, "  "+name+"\n") }

// push pushes the images and the chart, and records their digests.
func (r *release) push(ctx context.Context) error {
	images, err := r.pushImages(ctx, "--sbom-dir="+r.out)
	if err != nil {
		return err
	}
	chart, err := r.pushChart(ctx)
	if err != nil {
		return err
	}
	return r.write("digests.txt", strings.Join(images, "\n")+"\n"+chart+"\n")
}

// pushChart returns the chart's name, with tag and digest.
func (r *release) pushChart(ctx context.Context) (string, error) {
	// Helm writes the file's modification time into the manifest.
	chart := filepath.Join(r.out, "herald-"+r.stamp.to.version+".tgz")
	if err := os.Chtimes(chart, r.commit.at, r.commit.at); err != nil {
		return "", err
	}
	registry := chartRegistry(r.registry)
	if err := r.helm(ctx, "push", chart, "oci://"+registry, fmt.Sprintf("--plain-http=%t", r.plainHTTP)); err != nil {
		return "", err
	}
	return r.pin(ctx, registry+"/herald:"+r.stamp.to.version)
}

// completeChecksums adds the files that GoReleaser's checksums.txt lacks, so that its signature covers all of them.
func completeChecksums(dir string) error {
	path := filepath.Join(dir, "checksums.txt")
	checksums, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name := entry.Name()
		if name == "checksums.txt" || hasChecksum(string(checksums), name) {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		checksums = fmt.Appendf(checksums, "%x  %s\n", sha256.Sum256(data), name)
	}
	return os.WriteFile(path, checksums, 0o644)
}
