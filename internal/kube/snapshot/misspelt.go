// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
)

// Misspelt is an annotation that Herald does not read, and the one that the user
// probably means. If the value is what is wrong, Name has it too, and Meant are the right values.
type Misspelt struct{ Name, Meant string }

// String is a sentence for the user, without its full stop.
func (m Misspelt) String() string {
	return fmt.Sprintf("The annotation %s has no effect: use %s", m.Name, m.Meant)
}

// mostEdits is how many characters of a misspelt name may be wrong. Upper and lower
// case, and "-" and "_", do not count.
const mostEdits = 2

// MisspeltAnnotations finds the annotations that look like one with which users ask
// for something, by name. Other annotations that Herald does not know are left out:
// they may be somebody else's. Nobody writes a hundred by mistake: that would only cost time.
func MisspeltAnnotations(all map[string]string) []Misspelt {
	if len(all) > 100 {
		return nil
	}
	var out []Misspelt
	for name := range all {
		if right := nearest(name); right != "" {
			out = append(out, Misspelt{name, right})
		}
	}
	if value, given := all[api.AnnotationWithoutEndpoints]; given && value != "true" && value != "false" {
		out = append(out, Misspelt{fmt.Sprintf("%s: %.40q", api.AnnotationWithoutEndpoints, value), `"true" or "false"`})
	}
	slices.SortFunc(out, func(a, b Misspelt) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// nearest returns the annotation that a misspelt name is nearest to. Empty: the name is
// right, or none is near.
func nearest(name string) string {
	if name == api.AnnotationAllocatedFromPool || name == api.AnnotationAssignedAt { // each Service has them
		return ""
	}
	prefix, short, _ := strings.Cut(name, "/")
	var read []string
	switch prefix += "/"; prefix {
	case api.Prefix, api.PrefixLegacy:
		prefix, read = api.Prefix, []string{api.AnnotationLoadBalancerIPs, api.AnnotationAddressPool, api.AnnotationAllowSharedIP}
	case api.GroupHerald + "/":
		read = []string{api.AnnotationResetConnections, api.AnnotationEgress, api.AnnotationWithoutEndpoints}
	}
	if slices.Contains(read, prefix+short) {
		return ""
	}
	least, found := mostEdits+1, ""
	for _, right := range read {
		if n := edits(letters(short), letters(strings.TrimPrefix(right, prefix))); n < least {
			least, found = n, right
		}
	}
	return found
}

// letters returns a name without what people write in different ways.
func letters(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "-", ""), "_", "")
}

// edits counts the characters that must be inserted, deleted or replaced to turn one
// text into the other (Levenshtein distance).
func edits(a, b string) int {
	row := make([]int, len(b)+1) // row[j]: from the part of a so far to b[:j]
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replace := diagonal
			if a[i] != b[j] {
				replace++
			}
			diagonal = row[j+1]
			row[j+1] = min(replace, diagonal+1, row[j]+1)
		}
	}
	return row[len(b)]
}
