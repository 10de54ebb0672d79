// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
)

// filler makes random values of any type in the API.
type filler struct {
	*rand.Rand
	// words is the result of the function with that name.
	words map[string]string
	now   *time.Time
}

// fieldName is a field, and the name of the struct type that has it.
type fieldName struct{ parent, field string }

// OneIn returns true once in n calls, on average.
func (f *filler) OneIn(n int) bool { return f.IntN(n) == 0 }

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// fieldAt returns the field of an object at a path such as "Spec.Ports".
func fieldAt(obj any, path string) (v reflect.Value, name fieldName) {
	v = reflect.ValueOf(obj).Elem()
	for field := range strings.SplitSeq(path, ".") {
		name = fieldName{parent: v.Type().Name(), field: field}
		v = v.FieldByName(field)
	}
	return v, name
}

// change makes a small change to a value: it adds, removes or changes one element or field. It replaces anything else.
func (f *filler) change(v reflect.Value, name fieldName) {
	switch {
	case f.fillOpaque(v):
	case v.Kind() == reflect.Struct && v.NumField() > 0:
		i := f.IntN(v.NumField())
		f.change(v.Field(i), fieldName{parent: v.Type().Name(), field: v.Type().Field(i).Name})
	case v.Kind() == reflect.Pointer && !v.IsNil():
		f.change(v.Elem(), name)
	case v.Kind() == reflect.Map:
		f.toggleEntry(v, name)
	case v.Kind() == reflect.Slice && v.Len() > 0:
		f.changeSlice(v, name)
	default:
		f.fill(v, name)
	}
}

func (f *filler) changeSlice(v reflect.Value, name fieldName) {
	switch f.IntN(4) {
	case 0:
		v.Set(v.Slice(1, v.Len()))
	case 1:
		v.Set(reflect.Append(v, f.newValue(v.Type().Elem(), name)))
	default:
		f.change(v.Index(f.IntN(v.Len())), name)
	}
}

// toggleEntry sets a random entry of a map, or deletes it if it already has that value.
func (f *filler) toggleEntry(v reflect.Value, name fieldName) {
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	keyText, valueText, hasValue := strings.Cut(f.word(name, "zone=a zone=b tier=a tier=b"), "=")
	key := reflect.ValueOf(keyText).Convert(v.Type().Key())
	value := f.newValue(v.Type().Elem(), fieldName{})
	if hasValue && value.Kind() == reflect.String {
		value.SetString(strings.ReplaceAll(valueText, "_", " "))
	}
	if old := v.MapIndex(key); old.IsValid() && reflect.DeepEqual(old.Interface(), value.Interface()) {
		value = reflect.Value{}
	}
	v.SetMapIndex(key, value)
}

func (f *filler) newValue(t reflect.Type, name fieldName) reflect.Value {
	v := reflect.New(t).Elem()
	f.fill(v, name)
	return v
}

// fill replaces a value with a random one.
func (f *filler) fill(v reflect.Value, name fieldName) {
	switch {
	case f.fillOpaque(v):
	case v.Kind() == reflect.Struct:
		f.fillStruct(v)
	case v.Kind() == reflect.Pointer:
		v.Set(f.newValue(v.Type().Elem(), name).Addr())
	case v.Kind() == reflect.Map:
		v.SetZero()
		f.toggleEntry(v, name)
	case v.Kind() == reflect.Slice:
		v.SetZero()
		for range pick(f.Rand, []int{1, 1, 2}) {
			v.Set(reflect.Append(v, f.newValue(v.Type().Elem(), name)))
		}
	case v.Kind() == reflect.Bool:
		v.SetBool(f.OneIn(2))
	case v.Kind() == reflect.String:
		v.SetString(f.word(name, ""))
	default:
		number, err := strconv.Atoi(f.word(name, "0 1 2 3 50"))
		utilruntime.Must(err)
		v.Set(reflect.ValueOf(number).Convert(v.Type()))
	}
}

// fillStruct fills the required fields of a struct, and some of the others. It prefers those that have words.
func (f *filler) fillStruct(v reflect.Value) {
	v.SetZero()
	for field, value := range v.Fields() {
		name := fieldName{parent: v.Type().Name(), field: field.Name}
		required := !strings.Contains(field.Tag.Get("json"), ",omit")
		if required || f.OneIn(3) || (f.wordsOf(name) != "" && !f.OneIn(4)) {
			f.fill(value, name)
		}
	}
}

// fillOpaque fills a value whose JSON does not follow from its fields. It reports whether v is one.
func (f *filler) fillOpaque(v reflect.Value) bool {
	switch p := v.Addr().Interface().(type) {
	case *metav1.Time:
		*p = metav1.NewTime(f.now.Add(time.Duration(f.IntN(120)-30) * time.Second))
	case *metav1.Duration:
		p.Duration = pick(f.Rand, []time.Duration{3 * time.Second, 30 * time.Second, 90 * time.Second})
	case *metav1.FieldsV1:
	case *resource.Quantity:
		*p = *resource.NewQuantity(f.Int64N(4), resource.DecimalSI)
	case *intstr.IntOrString:
		*p = pick(f.Rand, []intstr.IntOrString{intstr.FromInt32(8080), intstr.FromString("http")})
	default:
		return false
	}
	return true
}

// wordsOf returns the words for a field, or "".
func (f *filler) wordsOf(name fieldName) string {
	if words, found := f.words[name.parent+"."+name.field]; found {
		return words
	}
	return f.words[name.field]
}

// word returns one of the words for a field. If it has none, it uses the fallback, or else the words of any field.
func (f *filler) word(name fieldName, fallback string) string {
	words := f.wordsOf(name)
	if words == "" {
		words = fallback
	}
	if words == "" {
		words = f.words[pick(f.Rand, slices.Sorted(maps.Keys(f.words)))]
	}
	return pick(f.Rand, strings.Fields(words))
}
