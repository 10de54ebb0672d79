// SPDX-License-Identifier: Apache-2.0

package snapshot

import "reflect"

// Versions remembers the objects that are not in Tables, to tell whether any of them has changed. The zero value has
// seen nothing.
type Versions struct {
	last map[versionKey]Object
}

// versionKey identifies an object by the index of its list, and its name.
type versionKey struct {
	list int
	name Name
}

// Update takes the current objects. It reports whether they differ from those of the last call, or there was none.
func (v *Versions) Update(o Objects) (changed bool) {
	lists := append(o.Lists(), listOf(&o.APIServers, "", ""), listOf(&o.NodePods, "", ""))
	if v.last != nil && v.refresh(lists) {
		return false
	}
	v.last = map[versionKey]Object{}
	for i, list := range lists {
		for _, obj := range list.Items() {
			v.last[versionKey{i, NameOf(obj)}] = obj
		}
	}
	return true
}

// refresh reports whether the lists have the same content as v.last. It records new resource versions on its way.
func (v *Versions) refresh(lists []List) (same bool) {
	count := 0
	for i, list := range lists {
		for _, obj := range list.Items() {
			key := versionKey{i, NameOf(obj)}
			last := v.last[key]
			if last == nil || !SameContent(last, obj) {
				return false
			}
			v.last[key] = obj
			count++
		}
	}
	return count == len(v.last)
}

// SameContent reports whether two versions of a cached object differ in nothing but the resource version. That is so
// after an update of fields that the cache does not keep, such as a node's heartbeats.
func SameContent(before, after Object) bool {
	version := before.GetResourceVersion()
	if before == after || (version != "" && version == after.GetResourceVersion()) {
		return true
	}
	// This runs for every watch event, so the copy is shallow. The decoder gives equal content the same representation.
	aligned := reflect.New(reflect.TypeOf(before).Elem())
	aligned.Elem().Set(reflect.ValueOf(before).Elem())
	aligned.Interface().(Object).SetResourceVersion(after.GetResourceVersion())
	return reflect.DeepEqual(aligned.Interface(), after)
}
