// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"reflect"
	"testing"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestVersionsCoverAllLists adds an object to each list in turn, so it fails if a new list is not followed.
func TestVersionsCoverAllLists(t *testing.T) {
	t.Parallel()
	var objs snapshot.Objects
	var versions snapshot.Versions
	versions.Update(objs)
	for field, list := range reflect.ValueOf(&objs).Elem().Fields() {
		list.Set(reflect.Append(list, reflect.New(field.Type.Elem().Elem())))
		if !versions.Update(objs) {
			t.Errorf("a new object in %s goes unnoticed", field.Name)
		}
	}
}
