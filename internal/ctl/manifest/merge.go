// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
)

// An apply sets the fields of a manifest, removes those that only the previous manifest set, and keeps the rest. The
// managers of the stored object tell what the previous manifest set.

// isApplier reports whether a manager is a tool with which users apply manifests. Helm 3 sends ordinary patches, under
// the name of the program that contains it, such as helm or helm-controller.
func isApplier(m cluster.Manager) bool {
	if m.Method == cluster.Update {
		return strings.Contains(strings.ToLower(m.Name), "helm")
	}
	return m.Name != chartobject.Manager
}

// isController reports whether a manager applies the chart values.
func isController(m cluster.Manager) bool {
	return m.Name == chartobject.Manager && m.Method == cluster.ServerSideApply
}

// splitManagers tells the managers that will apply a manifest from the others. A manifest does not name its tool, so of
// several candidates, those with the most fields in common with it are taken.
func splitManagers(
	managers []cluster.Manager, manifest cluster.Fields, isCandidate func(cluster.Manager) bool,
) (appliers []cluster.Manager, others cluster.Fields) {
	most := 0
	for _, m := range managers {
		if isCandidate(m) {
			most = max(most, countCommon(m.Fields, manifest))
		}
	}
	others = cluster.Fields{}
	for _, m := range managers {
		if isCandidate(m) && countCommon(m.Fields, manifest) == most {
			appliers = append(appliers, m)
		} else {
			addFields(others, m.Fields)
		}
	}
	return appliers, others
}

// countCommon counts the values of a manifest that a manager has set.
func countCommon(owned, manifest cluster.Fields) (count int) {
	for name, children := range manifest {
		if ownedChildren, ok := owned[name]; ok && len(children) == 0 && len(ownedChildren) == 0 {
			count++
		} else if ok {
			count += countCommon(ownedChildren, children)
		}
	}
	return count
}

func addFields(to, from cluster.Fields) {
	for name, children := range from {
		if to[name] == nil {
			to[name] = cluster.Fields{}
		}
		addFields(to[name], children)
	}
}

// apply merges a manifest into a stored object, in place. isCandidate selects the managers that may be applying it.
func apply(stored, manifest map[string]any, managers []cluster.Manager, isCandidate func(cluster.Manager) bool) {
	appliers, others := splitManagers(managers, cluster.FieldsOf(manifest), isCandidate)
	// Every tool writes annotations or labels of its own, so it never removes the whole map. The exception is kubectl,
	// which removes all labels if a manifest stops having any.
	ensureMap(manifest["metadata"], "annotations")
	isKubectl := func(m cluster.Manager) bool { return m.Method == cluster.ClientSideApply }
	if !slices.ContainsFunc(appliers, isKubectl) {
		ensureMap(manifest["metadata"], "labels")
	}
	for _, m := range appliers {
		removal{ignoresOthers: isKubectl(m)}.remove(stored, manifest, m.Fields, others)
	}
	merge(stored, manifest)
}

func ensureMap(parent any, name string) {
	if members, ok := parent.(map[string]any); ok && members[name] == nil {
		members[name] = map[string]any{}
	}
}

// removal removes the fields that one manager no longer sets.
type removal struct {
	// ignoresOthers means that a field is removed even if another manager has set it too.
	ignoresOthers bool
}

func (r removal) remove(stored, manifest map[string]any, owned, others cluster.Fields) {
	for name, children := range owned {
		wanted, isSet := manifest[name]
		_, isShared := others[name]
		isKept := isSet || (isShared && !r.ignoresOthers)
		// A map whose members nobody owns, such as a Service's selector, is replaced as a whole.
		isReplaced := isSet && len(children) == 0 && len(others[name]) == 0 && name != "labels" && name != "annotations"
		if !isKept || isReplaced {
			delete(stored, name)
		} else if members, isMap := stored[name].(map[string]any); isMap {
			wantedMembers, _ := wanted.(map[string]any)
			r.remove(members, wantedMembers, children, others[name])
		}
	}
}

// merge applies a JSON merge patch (RFC 7386), in place.
func merge(into, patch map[string]any) {
	for name, value := range patch {
		members, isMap := value.(map[string]any)
		storedMembers, wasMap := into[name].(map[string]any)
		switch {
		case value == nil:
			delete(into, name)
		case isMap && wasMap:
			merge(storedMembers, members)
		default:
			into[name] = value
		}
	}
}
