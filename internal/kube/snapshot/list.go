// SPDX-License-Identifier: Apache-2.0

package snapshot

// List refers to one field of an Objects, for code that treats several kinds alike.
type List struct {
	Kind string
	// ChartValue is the Helm value that lists objects of this kind. Only the configuration kinds have one.
	ChartValue string
	untypedField
}

type untypedField interface {
	// New returns an empty object of the kind.
	New() Object
	// Items returns the objects in a new slice.
	Items() []Object
	// Set replaces the objects, without writing to the previous slice. It panics if one is of another kind.
	Set(objs []Object)
	// Adopt replaces the objects if items points to the Items field of an API list of this kind, such as
	// corev1.NodeList. It reports whether that is so.
	Adopt(items any) bool
}

// pointerTo is satisfied by *T if that is an Object.
type pointerTo[T any] interface {
	*T
	Object
}

func listOf[T any, P pointerTo[T]](objs *[]P, kind, chartValue string) List {
	return List{Kind: kind, ChartValue: chartValue, untypedField: typedField[T, P]{objs}}
}

type typedField[T any, P pointerTo[T]] struct{ objs *[]P }

// New implements untypedField.
func (typedField[T, P]) New() Object { return P(new(T)) }

// Items implements untypedField.
func (f typedField[T, P]) Items() []Object {
	items := make([]Object, len(*f.objs))
	for i, obj := range *f.objs {
		items[i] = obj
	}
	return items
}

// Set implements untypedField.
func (f typedField[T, P]) Set(objs []Object) {
	*f.objs = make([]P, len(objs))
	for i, obj := range objs {
		(*f.objs)[i] = obj.(P)
	}
}

// Adopt implements untypedField.
func (f typedField[T, P]) Adopt(items any) bool {
	values, ok := items.(*[]T)
	if !ok {
		return false
	}
	*f.objs = make([]P, len(*values))
	for i := range *values {
		(*f.objs)[i] = &(*values)[i]
	}
	return true
}
