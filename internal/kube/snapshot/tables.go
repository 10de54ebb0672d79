// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// Name is the namespace and name of an object of any kind.
type Name = model.ServiceKey

// NameOf returns the key of an object in a Table.
func NameOf(obj Object) Name { return Name{Namespace: obj.GetNamespace(), Name: obj.GetName()} }

// CompareNames orders objects by namespace and name.
func CompareNames[T Object](a, b T) int { return NameOf(a).Compare(NameOf(b)) }

// TableObject is a pointer to an object.
type TableObject interface {
	comparable
	Object
}

// Table has the objects of one kind. They are shared with a cache, and must not be changed.
type Table[T TableObject] = table.Map[Name, T]

// Tables is the content of the caches for the kinds that have objects for each Service. There may be tens of thousands
// of those, so a reconciler handles only the difference from the Tables that it has seen last.
type Tables struct {
	Services       Table[*corev1.Service]
	EndpointSlices Table[*discoveryv1.EndpointSlice]
	L2Statuses     Table[*v1beta1.ServiceL2Status]
	BGPStatuses    Table[*v1beta1.ServiceBGPStatus]
}

// Relisted returns a table of the given objects. It keeps the entries of old that have not changed.
func Relisted[T TableObject](old Table[T], objs []T) Table[T] {
	byName := make(map[Name]T, len(objs))
	for _, obj := range objs {
		byName[NameOf(obj)] = obj
	}
	return old.Like(table.Of(byName), func(a, b T) bool { return reflect.DeepEqual(a, b) })
}

// AddTo returns o with the content of the tables in its lists.
func (t Tables) AddTo(o Objects) Objects {
	o.Services = slices.Collect(t.Services.Values())
	o.EndpointSlices = slices.Collect(t.EndpointSlices.Values())
	o.L2Statuses = slices.Collect(t.L2Statuses.Values())
	o.BGPStatuses = slices.Collect(t.BGPStatuses.Values())
	return o
}
