// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/json"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/heraldlb/herald/api"
)

// lenient decodes custom resources that the API server accepts and Go does not, such as one with the time 2026-12-25t10:00:00z.
// Otherwise one such object would keep an informer from reading all others of its kind. The object loses its status or its
// spec, and gets the annotation api.AnnotationUnreadable. It is not left out: a missing pool would take addresses away.
type lenient struct{ runtime.NegotiatedSerializer }

// DecoderToVersion implements runtime.NegotiatedSerializer.
func (l lenient) DecoderToVersion(d runtime.Decoder, to runtime.GroupVersioner) runtime.Decoder {
	return lenientDecoder{l.NegotiatedSerializer.DecoderToVersion(d, to)}
}

type lenientDecoder struct{ strict runtime.Decoder }

// Decode implements runtime.Decoder.
func (d lenientDecoder) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	obj, kind, err := d.strict.Decode(data, defaults, into)
	var u unstructured.Unstructured
	if err == nil || utiljson.Unmarshal(data, &u.Object) != nil {
		return obj, kind, err
	}
	items, isList := u.Object["items"].([]any)
	if !isList {
		items = []any{u.Object}
	}
	for _, item := range items {
		if fields, ok := item.(map[string]any); ok {
			d.mend(&unstructured.Unstructured{Object: fields})
		}
	}
	if into != nil {
		reflect.ValueOf(into).Elem().SetZero() // it is half filled
	}
	return d.strict.Decode(text(&u), defaults, into)
}

// mend removes from an object what cannot be decoded.
func (d lenientDecoder) mend(u *unstructured.Unstructured) {
	for _, part := range []string{"status", "spec"} {
		alone := &unstructured.Unstructured{Object: map[string]any{"apiVersion": u.GetAPIVersion(), "kind": u.GetKind(), part: u.Object[part]}}
		if _, _, err := d.strict.Decode(text(alone), nil, nil); err != nil {
			delete(u.Object, part)
			u.SetAnnotations(map[string]string{api.AnnotationUnreadable: part + ": " + err.Error()})
		}
	}
}

func text(u *unstructured.Unstructured) []byte {
	data, _ := json.Marshal(u.Object) // it was JSON
	return data
}
