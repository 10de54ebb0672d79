// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Index follows a Table, and finds its objects by their Service. The zero value is empty.
type Index[T TableObject] struct {
	table     Table[T]
	byService map[model.ServiceKey][]T
}

// Update takes the current table, and adds the Services whose objects have changed to changed.
func (x *Index[T]) Update(current Table[T], serviceOf func(T) model.ServiceKey, changed map[model.ServiceKey]bool) {
	if x.byService == nil {
		x.byService = make(map[model.ServiceKey][]T, current.Len())
	}
	var none T
	for c := range current.Since(x.table) {
		if c.Before != none {
			key := serviceOf(c.Before)
			changed[key] = true
			x.byService[key] = slices.DeleteFunc(x.byService[key], func(obj T) bool { return obj == c.Before })
			if len(x.byService[key]) == 0 {
				delete(x.byService, key)
			}
		}
		if c.After != none {
			key := serviceOf(c.After)
			changed[key] = true
			x.byService[key] = append(x.byService[key], c.After)
		}
	}
	x.table = current
}

// Of returns the objects of a Service, in any order. The result is valid until the next Update.
func (x *Index[T]) Of(key model.ServiceKey) []T { return x.byService[key] }
