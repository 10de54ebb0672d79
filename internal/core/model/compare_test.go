// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

// TestCompareAnnouncement changes each field of an advertisement in turn. It finds the fields by
// reflection, so it fails if a new one is not compared.
func TestCompareAnnouncement(t *testing.T) {
	t.Parallel()
	checkAllFieldsCompared(t, (*model.L2Advertisement).CompareAnnouncement)
	checkAllFieldsCompared(t, (*model.BGPAdvertisement).CompareAnnouncement)
}

func checkAllFieldsCompared[T any](t *testing.T, compare func(a, b *T) int) {
	t.Helper()
	var base T
	for i, f := range leafFields(reflect.ValueOf(&base).Elem(), "") {
		var changed T
		increase(t, leafFields(reflect.ValueOf(&changed).Elem(), "")[i])
		forward := compare(&base, &changed)
		backward := compare(&changed, &base)
		want := -1
		if onlySelects(f.path) || strings.HasPrefix(f.path, ".Unaggregated") {
			want = 0
		}
		if forward != want || backward != -want {
			t.Errorf("%T%s: compares as %d and %d, want %d and %d", base, f.path, forward, backward, want, -want)
		}
	}
}

// onlySelects reports whether a field has no influence on how an IP is announced.
func onlySelects(path string) bool {
	for _, prefix := range []string{".Name", ".Scope.AllPools", ".Scope.Pools", ".Scope.ServiceSelectors"} {
		if strings.HasPrefix(path, prefix) {
			return true
		}
	}
	return false
}

// field is a settable value within a struct.
type field struct {
	path  string
	value reflect.Value
}

// leafFields returns all scalar values within v. It gives each slice one element.
func leafFields(v reflect.Value, path string) []field {
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	}
	var out []field
	switch {
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		for i := range v.Len() {
			out = append(out, leafFields(v.Index(i), path+"["+strconv.Itoa(i)+"]")...)
		}
	case v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[netip.Addr]():
		for i := range v.NumField() {
			out = append(out, leafFields(v.Field(i), path+"."+v.Type().Field(i).Name)...)
		}
	default:
		out = append(out, field{path: path, value: v})
	}
	return out
}

// increase sets a field to a value that is greater than its zero value.
func increase(t *testing.T, f field) {
	t.Helper()
	switch v := f.value; {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Type() == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(netip.MustParseAddr("192.0.2.1")))
	default:
		t.Fatalf("%s: teach this test to change a %s", f.path, v.Type())
	}
}
