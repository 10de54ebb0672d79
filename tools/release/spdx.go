// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

const spdxType = "application/spdx+json"

type document struct {
	SPDXID        string         `json:"SPDXID"`
	Version       string         `json:"spdxVersion"`
	DataLicense   string         `json:"dataLicense"`
	Name          string         `json:"name"`
	Namespace     string         `json:"documentNamespace"`
	Creation      creation       `json:"creationInfo"`
	Packages      []spdxPackage  `json:"packages"`
	Relationships []relationship `json:"relationships"`
}

type creation struct {
	Created  string   `json:"created"`
	Creators []string `json:"creators"`
}

type spdxPackage struct {
	SPDXID           string     `json:"SPDXID"`
	Name             string     `json:"name"`
	Version          string     `json:"versionInfo"`
	DownloadLocation string     `json:"downloadLocation"`
	FilesAnalyzed    bool       `json:"filesAnalyzed"`
	References       []external `json:"externalRefs"`
}

type external struct {
	Category string `json:"referenceCategory"`
	Type     string `json:"referenceType"`
	Locator  string `json:"referenceLocator"`
}

type relationship struct {
	Element string `json:"spdxElementId"`
	Type    string `json:"relationshipType"`
	Related string `json:"relatedSpdxElement"`
}

// moduleList lists the Go modules that a program was built from, as SPDX 2.3
// (https://spdx.github.io/spdx-spec/v2.3).
func moduleList(b binary, version string, c commit) ([]byte, error) {
	info, err := buildinfo.Read(bytes.NewReader(b.data))
	if err != nil {
		return nil, err
	}
	doc := document{
		SPDXID: "SPDXRef-DOCUMENT", Version: "SPDX-2.3", DataLicense: "CC0-1.0", Name: "herald-" + b.program,
		Namespace: fmt.Sprintf("https://github.com/heraldlb/herald/spdx/%s/%s", b.program, c.hash),
		Creation:  creation{Created: c.at.Format(time.RFC3339), Creators: []string{"Organization: Herald"}},
	}
	add := func(id, module, version string) {
		doc.Packages = append(doc.Packages, spdxPackage{
			SPDXID: id, Name: module, Version: version, DownloadLocation: "NOASSERTION",
			References: []external{{
				Category: "PACKAGE-MANAGER", Type: "purl", Locator: "pkg:golang/" + module + "@" + version,
			}},
		})
	}
	const self = "SPDXRef-Herald"
	add(self, info.Main.Path, version)
	doc.Relationships = []relationship{{Element: doc.SPDXID, Type: "DESCRIBES", Related: self}}
	add("SPDXRef-Go", "stdlib", strings.TrimPrefix(info.GoVersion, "go"))
	doc.Relationships = append(doc.Relationships,
		relationship{Element: self, Type: "DEPENDS_ON", Related: "SPDXRef-Go"})
	for i, m := range info.Deps {
		if m.Replace != nil && !strings.HasPrefix(m.Replace.Path, patchDir) {
			m = m.Replace
		}
		id := fmt.Sprintf("SPDXRef-Module-%d", i+1)
		add(id, m.Path, m.Version)
		doc.Relationships = append(doc.Relationships, relationship{Element: self, Type: "DEPENDS_ON", Related: id})
	}
	return json.MarshalIndent(doc, "", "  ")
}
