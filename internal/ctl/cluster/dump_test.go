// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	yamlv3 "go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func dumpOf(t *testing.T, c *cluster.State, format string) string {
	t.Helper()
	var dump strings.Builder
	if err := cluster.Write(render.EscapeControls(&dump), c, format); err != nil { // as on standard output
		t.Fatal(err)
	}
	return dump.String()
}

func expectLoads(t *testing.T, dump string, want *cluster.State) {
	t.Helper()
	got, err := cluster.Load(strings.NewReader(dump))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("loaded (-want +got):\n%s", diff)
	}
}

// smallState returns a State whose only Service has the annotations.
func smallState(annotations map[string]string) *cluster.State {
	c := &cluster.State{Format: cluster.Format, Taken: metav1.NewTime(now), Namespace: "lb", Notes: []string{"a", "b"}}
	c.Services = []*corev1.Service{{ObjectMeta: metav1.ObjectMeta{Name: "web", Annotations: annotations}}}
	c.Nodes = []*corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, {ObjectMeta: metav1.ObjectMeta{Name: "b"}}}
	return c
}

func TestLoadRefusesEveryCut(t *testing.T) {
	t.Parallel()
	c := smallState(nil)
	for name, dump := range map[string]string{
		"YAML":             dumpOf(t, c, "yaml"),
		"JSON":             dumpOf(t, c, "json"),
		"with sorted keys": string(must(yaml.Marshal(c))), // as earlier versions wrote it
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dump = strings.TrimSpace(dump)
			expectLoads(t, dump, c)
			for end := range len(dump) {
				want := "not a dump"
				if strings.Contains(dump[:end], cluster.Format[:len(cluster.Format)-len("v1")]) {
					want = "cut off"
				}
				_, err := cluster.Load(strings.NewReader(dump[:end]))
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Fatalf("got error %v, want %q, for:\n%s", err, want, dump[:end])
				}
			}
		})
	}
}

func TestLoadInvalidDump(t *testing.T) {
	t.Parallel()
	const start = "format: heraldlb.io/dump/v1\ntaken: 2026-03-01T12:00:00Z\n"
	for text, want := range map[string]string{
		"":                      "not a dump",
		"kind: List\nitems: []": "not a dump",
		`{"kind": "List"}`:      "not a dump",
		"format: json":          "not a dump",
		"\tnonsense: [":         "not a dump",
		"\x1f\x8b\x08\x00":      "not a dump",
		"ipAddressPools: [{name: default, spec: {addresses: [192.0.2.0/28]}}]": "not a dump",
		"format: heraldlb.io/dump/v99\ntaken: 2026-03-01T12:00:00Z":            "use the same heraldctl version",
		start + "nodes:\n- {}\n- {a: [}\n":                                     "damaged: error converting YAML to JSON: yaml: line",
		start + "a: &a [*a]":                                                   "exceeds heraldctl's limit",
		start + "nodes:\n-\n":                                                  "damaged: a list has an empty item",
	} {
		if _, err := cluster.Load(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Load(%q): %v, want an error with %q", text, err, want)
		}
	}
}

func TestLoadResavedDump(t *testing.T) {
	t.Parallel()
	c := ctltest.Healthy(t)
	c.Notes = []string{"Größe\n- not an item\nnodes: not a field"}
	asYAML, asJSON := dumpOf(t, c, "yaml"), dumpOf(t, c, "json")
	var document any
	if err := json.Unmarshal([]byte(asJSON), &document); err != nil {
		t.Fatal(err)
	}
	crlf := strings.NewReplacer("\n", "\r\n").Replace
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	for name, dump := range map[string]string{
		"YAML with CRLF":   crlf(asYAML),
		"JSON with CRLF":   crlf(asJSON),
		"YAML with a BOM":  "\ufeff" + asYAML,
		"JSON with a BOM":  "\ufeff" + asJSON,
		"YAML in UTF-16":   must(utf16.String(crlf(asYAML))),
		"JSON in UTF-16":   must(utf16.String(crlf(asJSON))),
		"compact JSON":     string(must(json.Marshal(document))),
		"indented lists":   string(must(yamlv3.Marshal(document))),
		"folded lines":     string(must(yaml.Marshal(document))),
		"comments":         "# prod\n---\n" + strings.ReplaceAll(asYAML, "\n- ", "\n\n# next\n- ") + "...\n",
		"JSON as YAML":     "---\n" + asJSON,
		"an alias":         "name: &name node1\n" + strings.ReplaceAll(asYAML, " name: node1\n", " name: *name\n"),
		"indented mapping": "  " + strings.ReplaceAll(asYAML, "\n", "\n  "),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectLoads(t, dump, c)
		})
	}
}

// A large YAML dump is parsed one object at a time.
func TestLoadLargeDump(t *testing.T) {
	t.Parallel()
	c := smallState(map[string]string{"<<": "a\n- b\nnodes: &c *d", "long": strings.Repeat("x", 1<<20)})
	c.Services = slices.Repeat(c.Services, 5)
	expectLoads(t, dumpOf(t, c, "yaml"), c)
}

// FuzzDump checks that a dump preserves any text that a tenant can put into an object.
func FuzzDump(f *testing.F) {
	for _, text := range []string{
		"\x7f", "\u009b", "a\u0085b", "\x00", "\x1b[2J", "\u202e", "a\u2028b", "\ufeff", "\uffff", "\U0001F600",
		"<<", "=", "~", "no", "1e3", "0o7", "1:20", "2026-03-01", "", " ", "\ta\n", "\n a", "a\r\n", "- a", "# a", "---",
		strings.Repeat("long key ", 200), strings.Repeat("\x7f long key", 200),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) || strings.Contains(strings.ToLower(text), "shar") {
			return // the API server stores UTF-8, and sharing keys are replaced
		}
		c := smallState(map[string]string{text: text})
		c.Notes = []string{text}
		for _, format := range []string{"yaml", "json"} {
			expectLoads(t, dumpOf(t, c, format), c)
		}
	})
}

func TestDumpKeepsSharingSettings(t *testing.T) {
	t.Parallel()
	annotations := func(key string) map[string]string {
		return map[string]string{
			"lbipam.cilium.io/sharing-key":                   key,
			"lbipam.cilium.io/sharing-cross-namespace":       "a,b",
			"lbipam.cilium.io/sharing-permit-different-pods": "true",
		}
	}
	expectLoads(t, dumpOf(t, smallState(annotations("sesame")), "yaml"), smallState(annotations("key-1")))
}

func TestWriteLeavesStateAlone(t *testing.T) {
	t.Parallel()
	c := smallState(map[string]string{"metallb.io/allow-shared-ip": "sesame"})
	c.Services[0].Status.Conditions = []metav1.Condition{{Type: "sharing.heraldlb.io/digest"}}
	before := must(json.Marshal(c))
	dumpOf(t, c, "yaml")
	if after := must(json.Marshal(c)); !bytes.Equal(before, after) {
		t.Errorf("the State was\n%s\nand is now\n%s", before, after)
	}
}
