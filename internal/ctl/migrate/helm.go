// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"io"
	"slices"
	"strings"
)

// helmRecord has the fields that a migration reads from the record that Helm keeps of each revision of a release.
type helmRecord struct {
	Chart struct {
		Metadata struct {
			Name         string
			Dependencies []helmDependency
		}
	}
}

// helmDependency is a subchart.
type helmDependency struct{ Name string }

// isHelmRecordOf reports whether the object is the record of a revision of the named release.
func (o *object) isHelmRecordOf(release string) bool {
	labels := o.Metadata.Labels
	return release != "" && labels["owner"] == "helm" && labels["name"] == release
}

// recordsMetalLBChart reports whether a record of Helm is that of MetalLB's own chart. It is false for a chart that has
// MetalLB as a subchart, even if it is named metallb too, and for a record that cannot be decoded.
func (o *object) recordsMetalLBChart() bool {
	var data io.Reader = strings.NewReader(o.Data["release"])
	if o.Kind == "Secret" { // the API server adds an encoding to that of Helm
		data = base64.NewDecoder(base64.StdEncoding, data)
	}
	text, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, data))
	if err != nil {
		return false
	}
	var record helmRecord
	if err := json.NewDecoder(text).Decode(&record); err != nil {
		return false
	}
	chart := record.Chart.Metadata
	return chart.Name == "metallb" && !slices.Contains(chart.Dependencies, helmDependency{Name: "metallb"})
}
