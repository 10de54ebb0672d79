// SPDX-License-Identifier: Apache-2.0

// Package charts embeds Herald's Helm chart, so that heraldctl can install it without a clone or a chart registry.
package charts

import (
	"cmp"
	"embed"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// DefaultRegistry is where the release workflow pushes the images and the chart.
const DefaultRegistry = "ghcr.io/heraldlb"

// The "all:" prefix includes _helpers.tpl and .helmignore.
//
//go:embed all:herald
var files embed.FS

//go:embed herald/Chart.yaml
var metadata string

//go:embed herald/values.yaml
var values string

var (
	versionLine    = regexp.MustCompile(`(?m)^version: .*$`)
	appVersionLine = regexp.MustCompile(`(?m)^appVersion: (.*)$`)
	releaseTag     = regexp.MustCompile(`^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$`)
	// cloneSuffix is what git describe appends to the last tag.
	cloneSuffix = regexp.MustCompile(`-(\d+-g[0-9a-f]+|dirty)$`)
)

// CRD returns the CustomResourceDefinition of a resource, such as ipaddresspools, as YAML.
func CRD(group, resource string) ([]byte, error) {
	return files.ReadFile("herald/files/crds/" + group + "_" + resource + ".yaml")
}

// CRDNames returns the names of the CustomResourceDefinitions, such as ipaddresspools.metallb.io.
func CRDNames() (names []string) {
	entries, _ := files.ReadDir("herald/files/crds") // the directory is embedded
	for _, entry := range entries {
		if group, resource, isCRD := strings.Cut(strings.TrimSuffix(entry.Name(), ".yaml"), "_"); isCRD {
			names = append(names, resource+"."+group)
		}
	}
	return names
}

// Build identifies a set of Herald's images. The zero value is the release that the chart's source refers to.
type Build struct {
	// Version is the image tag: v0.1.0 for a release, or the output of git describe for a build from a clone.
	Version string
	// Registry is the host and path that precede /controller and /speaker.
	Registry string
}

// Tag returns the tag of the images.
func (b Build) Tag() string {
	return cmp.Or(b.Version, appVersionLine.FindStringSubmatch(metadata)[1])
}

// Image returns the image reference of a component: "controller" or "speaker".
func (b Build) Image(component string) string {
	return b.registry() + "/" + component + ":" + b.Tag()
}

// Published returns the OCI reference and the version under which make release pushes the chart. ok is false for a
// build that is not a release.
func (b Build) Published() (reference, version string, ok bool) {
	if !releaseTag.MatchString(b.Tag()) || cloneSuffix.MatchString(b.Tag()) {
		return "", "", false
	}
	path := "/charts/herald"
	if strings.HasPrefix(b.registry(), "docker.io/") {
		path = "/herald" // Docker Hub has no nested repositories
	}
	return "oci://" + b.registry() + path, strings.TrimPrefix(b.Tag(), "v"), true
}

// Extract writes the chart into dir, which must be empty or not exist. The build's images become the chart's defaults
// rather than values of the Helm release, so that an upgrade that reuses the values does not keep the old images.
func (b Build) Extract(dir string) error {
	chart, err := fs.Sub(files, "herald")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, chart); err != nil {
		return err
	}
	// Quoted, because an abbreviated commit hash can look like a number.
	stamped := appVersionLine.ReplaceAllLiteralString(metadata, `appVersion: "`+b.Tag()+`"`)
	if _, version, ok := b.Published(); ok {
		stamped = versionLine.ReplaceAllLiteralString(stamped, "version: "+version)
	}
	if err := os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(stamped), 0o600); err != nil {
		return err
	}
	defaults := strings.ReplaceAll(values, "repository: "+DefaultRegistry+"/", "repository: "+b.registry()+"/")
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "values.yaml"), []byte(defaults), 0o600),
		os.WriteFile(filepath.Join(dir, "files", "defaults.yaml"), []byte(defaults), 0o600), // for empty keys
	)
}

func (b Build) registry() string {
	return cmp.Or(b.Registry, DefaultRegistry)
}
