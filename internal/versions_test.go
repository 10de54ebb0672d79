// SPDX-License-Identifier: Apache-2.0

package internal_test

import (
	"io/fs"
	"os"
	"regexp"
	"testing"
)

// TestExamplesUsePinnedFRR compares the examples with tools/versions.env. They spell out the image's tag, so that they
// still work when they are copied out of the repository.
func TestExamplesUsePinnedFRR(t *testing.T) {
	t.Parallel()
	tree := os.DirFS("..")
	versionIn := func(name, pattern string) string {
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			t.Fatal(err)
		}
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			t.Fatalf("nothing in %s matches %s", name, pattern)
		}
		return string(match[1])
	}
	want := versionIn("tools/versions.env", `FRR_IMAGE_VERSION=(\S+)`)
	for _, name := range []string{
		"examples/containerlab/herald.clab.yml",
		"examples/containerlab-multihop/herald.clab.yml",
		"examples/containerlab-racks/herald.clab.yml",
		"examples/kind/demo.sh",
	} {
		if got := versionIn(name, `frrouting/frr:v(\S+)`); got != want {
			t.Errorf("%s uses FRR %s, but tools/versions.env pins %s", name, got, want)
		}
	}
}
