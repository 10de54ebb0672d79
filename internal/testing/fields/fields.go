// SPDX-License-Identifier: Apache-2.0

// Package fields tests code that lists the fields of a struct by hand, such as a comparison. It finds the fields by
// reflection, so a test fails if a new one is neither handled nor exempted.
package fields

import (
	"iter"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// Change is two values that differ in one scalar. All their slices and pointers have one element.
type Change[T any] struct {
	// Path names the scalar, without indexes: "Scope.NodeSelectors.Requirements.Key".
	Path string
	// The scalar is zero in Before, and greater in After.
	Before, After *T
}

// In reports whether the scalar is one of the given fields, or a part of one.
func (c Change[T]) In(paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(c.Path+".", path+".") })
}

// Changes returns a Change for each scalar that is reachable through the exported fields of T. A map counts as one.
func Changes[T any](t *testing.T) iter.Seq[Change[T]] {
	return func(yield func(Change[T]) bool) {
		before := new(T)
		for i, s := range scalars(reflect.ValueOf(before).Elem(), "") {
			after := new(T)
			increase(t, scalars(reflect.ValueOf(after).Elem(), "")[i])
			if !yield(Change[T]{Path: s.path, Before: before, After: after}) {
				return
			}
		}
	}
}

// CheckCompared fails unless differ notices a change in each field of T, except for the ignored ones. It also fails if
// an ignored field does not exist, or is noticed after all.
func CheckCompared[T any](t *testing.T, differ func(a, b *T) bool, ignored ...string) {
	t.Helper()
	needless := slices.Clone(ignored)
	for c := range Changes[T](t) {
		if differ(c.Before, c.After) {
			continue
		}
		if !c.In(ignored...) {
			t.Errorf("%T: a change of %s goes unnoticed: compare the field, or list it as ignored", *c.After, c.Path)
		}
		needless = slices.DeleteFunc(needless, func(path string) bool { return c.In(path) })
	}
	if len(needless) > 0 {
		t.Errorf("listed as ignored, but compared or missing: %q", needless)
	}
}

type scalar struct {
	path  string
	value reflect.Value
}

// scalars returns the scalars within v. It gives each slice and pointer one element.
func scalars(v reflect.Value, path string) (all []scalar) {
	switch kind := v.Kind(); {
	case opaqueValue(v) != nil:
		return []scalar{{path, v}}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return scalars(v.Elem(), path)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return scalars(v.Index(0), path)
	case kind == reflect.Array:
		for i := range v.Len() {
			all = append(all, scalars(v.Index(i), path)...)
		}
		return all
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				all = append(all, scalars(value, strings.TrimPrefix(path+"."+field.Name, "."))...)
			}
		}
		return all
	}
	return []scalar{{path, v}}
}

// opaqueValue returns a value that is greater than zero if v is a well-known struct without exported fields, or nil.
func opaqueValue(v reflect.Value) any {
	switch v.Interface().(type) {
	case netip.Addr:
		return netip.MustParseAddr("192.0.2.1")
	case netip.AddrPort:
		return netip.MustParseAddrPort("192.0.2.1:80")
	case netip.Prefix:
		return netip.MustParsePrefix("192.0.2.0/24")
	case time.Time:
		return time.Unix(1, 0)
	}
	return nil
}

// increase sets a scalar to a value that is greater than zero.
func increase(t *testing.T, s scalar) {
	t.Helper()
	switch v := s.value; {
	case opaqueValue(v) != nil:
		v.Set(reflect.ValueOf(opaqueValue(v)))
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	default:
		t.Fatalf("%s: teach package fields to change a %s", s.path, v.Type())
	}
}
