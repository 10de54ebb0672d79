// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
)

// Misspelt is an annotation or label that has no effect, and what the user probably meant.
type Misspelt struct {
	// Label means that it is a label.
	Label bool
	// Name is the name of the annotation. If the mistake is in the value, Name has the form `name: "value"`.
	Name string
	// Meant is the correct name, or a description of the valid values.
	Meant string
}

// String returns a sentence for the user, without its full stop.
func (m Misspelt) String() string {
	kind := "annotation"
	if m.Label {
		kind = "label"
	}
	return fmt.Sprintf("The %s %s has no effect: use %s", kind, m.Name, m.Meant)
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
	out = append(out, malformedBooleans(annotations, api.AnnotationWithoutEndpoints, api.AnnotationHealthChecks,
		api.AnnotationDifferentPods, api.AnnotationCiliumDifferentPods)...)
	slices.SortFunc(out, compareMisspelt)
	return out
}

// MisspeltOnNode returns the annotations and labels of a Node that look like one that Herald reads, sorted by name.
func MisspeltOnNode(node *corev1.Node) []Misspelt {
	out := malformedBooleans(node.Annotations, api.AnnotationDrain)
	for name, value := range node.Annotations {
		if name != api.AnnotationDrain && resemblesDrain(name, value) {
			out = append(out, Misspelt{Name: name, Meant: api.AnnotationDrain})
		}
	}
	_, excluded := node.Labels[api.LabelExcludeNode]
	for name, value := range node.Labels {
		switch {
		case resemblesDrain(name, value) && node.Annotations[api.AnnotationDrain] != "true":
			out = append(out, Misspelt{Label: true, Name: name, Meant: "the " + api.AnnotationDrain + " annotation"})
		case !excluded && resembles(name, api.LabelExcludeNode):
			out = append(out, Misspelt{Label: true, Name: name, Meant: api.LabelExcludeNode})
		}
	}
	slices.SortFunc(out, compareMisspelt)
	return out
}

// IsRelevantNodeAnnotation reports whether the cache must keep a Node annotation: one with Herald's prefix, from which
// a BGPPeer may take a value, or one that MisspeltOnNode reports.
func IsRelevantNodeAnnotation(name, value string) bool {
	return strings.HasPrefix(name, api.GroupHerald+"/") || resemblesDrain(name, value)
}

// resemblesDrain reports whether an annotation or label seems meant to drain a node. The value counts too, because
// users choose names of their own with Herald's prefix, such as heraldlb.io/domain.
func resemblesDrain(name, value string) bool {
	domain, short, _ := strings.Cut(name, "/")
	isTrue := strings.EqualFold(value, "true")
	return isTrue && ResemblesOwnDomain(domain) && resembles(short, shortName(api.AnnotationDrain))
}

func compareMisspelt(a, b Misspelt) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Meant, b.Meant))
}

// malformedBooleans returns those of the named annotations whose value is not a boolean.
func malformedBooleans(annotations map[string]string, names ...string) []Misspelt {
	var out []Misspelt
	for _, name := range names {
		if value, given := annotations[name]; given && !isBool(value) {
			out = append(out, Misspelt{Name: fmt.Sprintf("%s: %.40q", name, value), Meant: `"true" or "false"`})
		}
	}
	return out
}

// isBool reports whether a value is valid for a boolean annotation.
func isBool(value string) bool { return value == "true" || value == "false" }

// nearestAnnotation returns the Service annotation that a misspelt name resembles. The result is empty if the name is
// right, or if it resembles none.
func nearestAnnotation(name string) string {
	if name == api.AnnotationAllocatedFromPool || name == api.AnnotationAssignedAt { // every Service has them
		return ""
	}
	known := []string{
		api.AnnotationLoadBalancerIPs, api.AnnotationAddressPool, api.AnnotationAllowSharedIP,
		api.AnnotationEgress, api.AnnotationWithoutEndpoints, api.AnnotationHealthChecks, api.AnnotationDifferentPods,
		api.AnnotationLoadBalancerIPsLegacy, api.AnnotationAddressPoolLegacy, api.AnnotationAllowSharedIPLegacy,
	}
	domain, short, _ := strings.Cut(name, "/")
	if slices.Contains(known, name) || !ResemblesOwnDomain(domain) {
		return ""
	}
	for _, candidate := range known { // the legacy names come last, so they are never suggested
		if resembles(short, shortName(candidate)) {
			return candidate
		}
	}
	return ""
}

// shortName returns the name of an annotation without its prefix.
func shortName(name string) string { return name[strings.Index(name, "/")+1:] }

// ResemblesOwnDomain reports whether an annotation's prefix or an API group is one of Herald's or MetalLB's, or a
// mistake for one, such as metalb.io or metallb.org.
func ResemblesOwnDomain(domain string) bool {
	project, _, _ := strings.Cut(domain, ".")
	for _, prefix := range []string{api.Prefix, api.PrefixLegacy, api.GroupHerald + "/"} {
		own := strings.TrimSuffix(prefix, "/")
		ownProject, _, _ := strings.Cut(own, ".")
		if strings.EqualFold(project, ownProject) || resembles(domain, own) {
			return true
		}
	}
	return false
}

// resembles reports whether a name is the wanted one, or within maxEditDistance of it.
func resembles(name, wanted string) bool {
	a, b := normalize(name), normalize(wanted)
	similarLength := max(len(a)-len(b), len(b)-len(a)) <= maxEditDistance
	return similarLength && editDistance(a, b) <= maxEditDistance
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
