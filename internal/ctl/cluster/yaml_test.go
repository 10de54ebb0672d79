// SPDX-License-Identifier: Apache-2.0

package cluster

import "testing"

// Load falls back on parsing the whole text, which gives the same result, but needs five times the memory.
func TestUsualLayoutsAreReadInPieces(t *testing.T) {
	t.Parallel()
	const want = `{"a":[{"b":[1,2]},{"c":"- x\n"}],"d":{"e":3}}`
	for _, text := range []string{
		"a:\n- b:\n  - 1\n  - 2\n- c: |\n    - x\nd:\n  e: 3\n",
		"a:\r\n- b:\r\n  - 1\r\n  - 2\r\n- c: |\r\n    - x\r\nd:\r\n  e: 3\r\n",
		"# comment\n---\na:\n  - b:\n      - 1\n      - 2\n\n  - c: |\n      - x\nd: {e: 3}",
	} {
		if got, ok := toJSONInPieces([]byte(text)); !ok || string(got) != want {
			t.Errorf("%q: got %s, %t; want %s", text, got, ok, want)
		}
	}
}
