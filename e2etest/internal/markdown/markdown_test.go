// SPDX-License-Identifier: Apache-2.0

package markdown

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParse(t *testing.T) {
	t.Parallel()
	page, err := Parse("a.md", strings.ReplaceAll(`<!-- too far away -->
1. A step

   <!-- foreign -->
   <!-- on: node1 node2 -->

   ~~~sh
   cat <<'EOF' | wc
   a:
     b: c
   EOF
   ~~~
~~~
out
~~~`, "~", "`"))
	if err != nil {
		t.Fatal(err)
	}
	marks := map[string]string{"foreign": "", "on": "node1 node2"}
	want := []Block{
		{Path: "a.md", Line: 8, Language: "sh", Text: "cat <<'EOF' | wc\na:\n  b: c\nEOF\n", Marks: marks},
		{Path: "a.md", Line: 14, Text: "out\n", Marks: map[string]string{}},
	}
	if diff := cmp.Diff(want, page.Blocks); diff != "" {
		t.Errorf("blocks (-want +got):\n%s", diff)
	}
	documents := []Block{{Path: "a.md", Line: 9, Text: "a:\n  b: c\n", Marks: marks}}
	if diff := cmp.Diff(documents, want[0].HereDocuments()); diff != "" {
		t.Errorf("here-documents (-want +got):\n%s", diff)
	}
	if _, err := Parse("a.md", "```sh\n"); err == nil {
		t.Error("a block without an end: want an error")
	}
}

func TestSection(t *testing.T) {
	t.Parallel()
	page, err := Parse("a.md", strings.ReplaceAll(`## Before
~~~
1
~~~
## Tutorial
~~~
## a comment
~~~
### A step
~~~
2
~~~
## After
~~~
3
~~~`, "~", "`"))
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := page.Section("Tutorial")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(page.Blocks[1:3], blocks); diff != "" {
		t.Errorf("blocks (-want +got):\n%s", diff)
	}
	if _, err := page.Section("Renamed"); err == nil {
		t.Error("a missing section: want an error")
	}
}
