// SPDX-License-Identifier: Apache-2.0

package input

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func readAll(text string) (documents []string, err error) {
	for document, err := range Documents([]byte(text)) {
		if err != nil {
			return nil, err
		}
		documents = append(documents, string(document))
	}
	return documents, nil
}

func TestDocuments(t *testing.T) {
	t.Parallel()
	want := []string{`{"a":[1]}`, `{"b":[1],"c":[1]}`}
	for name, text := range map[string]string{
		"YAML":             "a: [1]\n---\nb: [1]\nc: [1]\n",
		"JSON":             `{"a":[1]} {"b":[1],"c":[1]}` + "\n",
		"JSON, then YAML":  `{"a":[1]}` + "\n---\nb: [1]\nc: [1]\n",
		"flow style":       "{a: [1]}\n---\n{b: [1], c: [1]}",
		"an alias":         "a: [1]\n---\nb: &list [1]\nc: *list\n",
		"a merged mapping": "a: [1]\n---\n<<: &fields {b: [1], c: [1]}\n<<: *fields\n",
	} {
		got, err := readAll(text)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: error %v, documents (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestCutOffJSONIsAnError(t *testing.T) {
	t.Parallel()
	if got, err := readAll(`{"a":1} {"b":`); err == nil || !strings.Contains(err.Error(), "invalid JSON") {
		t.Errorf("got %q and error %v", got, err)
	}
}

func TestUsualLayoutsAreReadInPieces(t *testing.T) {
	t.Parallel()
	const want = `{"a":[{"b":[1,2]},{"c":"- x\n"}],"d":{"e":3}}`
	for _, text := range []string{
		"a:\n- b:\n  - 1\n  - 2\n- c: |\n    - x\nd:\n  e: 3\n",
		"a:\r\n- b:\r\n  - 1\r\n  - 2\r\n- c: |\r\n    - x\r\nd:\r\n  e: 3\r\n",
		"# comment\n---\na:\n  - b:\n      - 1\n      - 2\n\n  - c: |\n      - x\nd: {e: 3}",
	} {
		if got, err := new(usage).convertInPieces([]byte(text)); err != nil || string(got) != want {
			t.Errorf("%q: got %s, %v; want %s", text, got, err, want)
		}
	}
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func TestLimits(t *testing.T) {
	t.Parallel()
	megabyte := strings.Repeat("x", 1<<20)
	laughs := "a0: &a0 [x,x,x,x,x,x,x,x,x]\n"
	for i := range 9 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	for name, tc := range map[string]struct {
		text string
		want error
	}{
		"a string aliased twice":       {"a: &a " + megabyte + "\nb: [*a, *a]", nil},
		"a string aliased 5,000 times": {"a: &a " + megabyte + "\nb: [" + strings.Repeat("*a,", 5000) + "]", errPieceSize},
		"aliases of aliases":           {laughs, errPieceSize},
		"an alias of itself":           {"a: &a [*a]", errDepth},
		"the deepest YAML":             {"a: &a " + nested(maxDepth-1) + "\nb: *a", nil},
		"deeper YAML":                  {"a: " + nested(maxDepth), errDepth},
		"deeper JSON":                  {`{"a":` + nested(maxDepth) + "}", errDepth},
		"a large List":                 {"items:\n" + strings.Repeat("- a: "+megabyte+"\n", 5), nil},
		"a large object":               {"a:\n" + strings.Repeat("  b: "+megabyte+"\n", 5), errPieceSize},
		"many list items":              {"a:\n" + strings.Repeat("- {k: v}\n", 2*maxPieces), errPieces},
		"many documents":               {strings.Repeat("{}", maxPieces+1), errPieces},
		"many mappings":                {`{"a":[` + strings.Repeat("{},", maxMappings) + "{}]}", errMappings},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := readAll(tc.text); !errors.Is(err, tc.want) {
				t.Errorf("got error %v, want %v", err, tc.want)
			}
		})
	}
}

// Each document of these files is within the limits, but their sum is not.
func TestLimitsApplyToTheWholeFile(t *testing.T) {
	t.Parallel()
	for want, used := range map[error]usage{
		errFileSize: {size: maxFileSize - 15},
		errValues:   {values: maxValues - 5},
	} {
		s := &stream{rest: []byte("a: [1, 2]\n---\na: [1, 2]\n"), used: used}
		if _, err := s.next(); err != nil {
			t.Errorf("the first document: %v", err)
		}
		if _, err := s.next(); !errors.Is(err, want) {
			t.Errorf("the second document: got error %v, want %v", err, want)
		}
	}
}

func TestSyntaxErrorIsShort(t *testing.T) {
	t.Parallel()
	if _, err := readAll("a: *" + strings.Repeat("x", 1000)); err == nil || len(err.Error()) > 300 {
		t.Errorf("got error %v", err)
	}
}

type endless struct{}

func (endless) Read(b []byte) (int, error) { return len(b), nil }

func TestEndlessFile(t *testing.T) {
	t.Parallel()
	if _, err := ReadText(endless{}); !errors.Is(err, errFileSize) {
		t.Errorf("got error %v, want %v", err, errFileSize)
	}
}
