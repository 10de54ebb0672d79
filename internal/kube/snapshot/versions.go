// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"reflect"
	"slices"
)

// Versions remembers the objects that are not in Tables, to tell whether any of them has changed. The zero value has
// seen nothing.
type Versions struct {
	// last has the objects of each list.
	last [][]Object
}

// Update takes the current objects. It reports whether they differ from those of the last call, or there was none.
func (v *Versions) Update(o Objects) (changed bool) {
	lists := append(o.Lists(), listOf(&o.APIServers, "", ""), listOf(&o.NodePods, "", ""),
		listOf(&o.DeletedPools, "", ""))
	if v.last == nil {
		v.last = make([][]Object, len(lists))
		changed = true
	}
	for i, list := range lists {
		items := list.Items()
		changed = changed || !sameObjects(v.last[i], items)
		v.last[i] = items
	}
	return changed
}

// sameObjects reports whether two lists have objects with the same content, in any order.
func sameObjects(before, after []Object) bool {
	if len(before) != len(after) {
		return false
	}
	if slices.Equal(before, after) {
		return true
	}
	byName := make(map[Name]Object, len(before))
	for _, obj := range before {
		byName[NameOf(obj)] = obj
	}
	return !slices.ContainsFunc(after, func(obj Object) bool {
		last := byName[NameOf(obj)]
		return last == nil || !SameContent(last, obj)
	})
}

// SameContent reports whether two versions of a cached object differ in nothing but the resource version. That is so
// after an update of fields that the cache does not keep, such as a node's heartbeats.
func SameContent(before, after Object) bool {
	if before == after {
		return true
	}
	// This runs for every watch event, so the copy is shallow. The decoder gives equal content the same representation.
	aligned := reflect.New(reflect.TypeOf(before).Elem())
	aligned.Elem().Set(reflect.ValueOf(before).Elem())
	aligned.Interface().(Object).SetResourceVersion(after.GetResourceVersion())
	return reflect.DeepEqual(aligned.Interface(), after)
}
