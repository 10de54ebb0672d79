// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
)

// Misspelt is an annotation that has no effect, and what the user probably meant.
type Misspelt struct {
	// Name is the name of the annotation. If the mistake is in the value, Name has the form `name: "value"`.
	Name string
	// Meant is the correct name, or a description of the valid values.
	Meant string
}

// String returns a sentence for the user, without its full stop.
func (m Misspelt) String() string {
	return fmt.Sprintf("The annotation %s has no effect: use %s", m.Name, m.Meant)
}

const (
	// maxEditDistance is how many characters of a misspelt name may be wrong. Case, "-" and "_" do not count.
	maxEditDistance = 2
	// maxCheckedAnnotations limits the CPU time that one Service can cost. Nobody writes that many by mistake.
	maxCheckedAnnotations = 100
)

// MisspeltAnnotations returns the annotations that look like one that Herald reads, sorted by name. It omits other
// unknown annotations, which may belong to other controllers.
func MisspeltAnnotations(annotations map[string]string) []Misspelt {
	if len(annotations) > maxCheckedAnnotations {
		return nil
	}
	var out []Misspelt
	for name := range annotations {
		if meant := nearestAnnotation(name); meant != "" {
			out = append(out, Misspelt{Name: name, Meant: meant})
		}
	}
	booleans := []string{api.AnnotationWithoutEndpoints, api.AnnotationHealthChecks, api.AnnotationDifferentPods}
	for _, name := range booleans {
		if value, given := annotations[name]; given && !isBool(value) {
			out = append(out, Misspelt{Name: fmt.Sprintf("%s: %.40q", name, value), Meant: `"true" or "false"`})
		}
	}
	slices.SortFunc(out, func(a, b Misspelt) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// isBool reports whether a value is valid for a boolean annotation.
func isBool(value string) bool { return value == "true" || value == "false" }

// nearestAnnotation returns the annotation that a misspelt name is nearest to. The result is empty if the name is
// right, or if none is near.
func nearestAnnotation(name string) string {
	if name == api.AnnotationAllocatedFromPool || name == api.AnnotationAssignedAt { // every Service has them
		return ""
	}
	domain, short, _ := strings.Cut(name, "/")
	prefix := domain + "/"
	var known []string
	switch prefix {
	case api.Prefix, api.PrefixLegacy:
		prefix = api.Prefix
		known = []string{api.AnnotationLoadBalancerIPs, api.AnnotationAddressPool, api.AnnotationAllowSharedIP}
	case api.GroupHerald + "/":
		known = []string{
			api.AnnotationEgress,
			api.AnnotationWithoutEndpoints,
			api.AnnotationHealthChecks,
			api.AnnotationDifferentPods,
		}
	}
	if slices.Contains(known, prefix+short) {
		return ""
	}
	nearest := ""
	shortest := maxEditDistance + 1
	for _, candidate := range known {
		distance := editDistance(normalize(short), normalize(strings.TrimPrefix(candidate, prefix)))
		if distance < shortest {
			nearest = candidate
			shortest = distance
		}
	}
	return nearest
}

// normalize returns a name in lower case, and without "-" and "_".
func normalize(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "-", ""), "_", "")
}

// editDistance returns the Levenshtein distance: how many characters must be inserted, deleted or replaced to turn a
// into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1) // row[j] is the distance from a[:i] to b[:j]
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
