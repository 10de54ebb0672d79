// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/json"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/heraldlb/herald/api"
)

// lenient decodes custom resources that the API server accepts and Go does not, such as one with the time
// 2026-12-25t10:00:00z. Otherwise one such object would keep an informer from reading all others of its kind. The
// object loses its status or its spec, and its api.DecodeErrors say why. It is not left out, because a missing pool
// would take IPs away.
type lenient struct{ runtime.NegotiatedSerializer }

// DecoderToVersion implements runtime.NegotiatedSerializer.
func (l lenient) DecoderToVersion(d runtime.Decoder, to runtime.GroupVersioner) runtime.Decoder {
	return lenientDecoder{l.NegotiatedSerializer.DecoderToVersion(d, to)}
}

type lenientDecoder struct{ strict runtime.Decoder }

// Decode implements runtime.Decoder.
func (d lenientDecoder) Decode(
	data []byte, defaults *schema.GroupVersionKind, into runtime.Object,
) (runtime.Object, *schema.GroupVersionKind, error) {
	obj, kind, err := d.strict.Decode(data, defaults, into)
	var document map[string]any
	if err == nil || utiljson.Unmarshal(data, &document) != nil {
		return obj, kind, err
	}
	items, isList := document["items"].([]any)
	if !isList {
		items = []any{document}
	}
	errs := make([]api.DecodeErrors, len(items))
	for i, item := range items {
		if fields, ok := item.(map[string]any); ok {
			errs[i].SpecError = d.dropIfUndecodable(fields, "spec")
			errs[i].StatusError = d.dropIfUndecodable(fields, "status")
		}
	}
	if into != nil {
		reflect.ValueOf(into).Elem().SetZero() // it is half filled
	}
	obj, kind, err = d.strict.Decode(encodeDocument(document), defaults, into)
	if err != nil {
		return obj, kind, err
	}
	return obj, kind, attachDecodeErrors(obj, errs)
}

// dropIfUndecodable removes the spec or the status from an object if it cannot be decoded, and returns the error.
func (d lenientDecoder) dropIfUndecodable(object map[string]any, part string) string {
	alone := map[string]any{"apiVersion": object["apiVersion"], "kind": object["kind"], part: object[part]}
	if _, _, err := d.strict.Decode(encodeDocument(alone), nil, nil); err != nil {
		delete(object, part)
		return err.Error()
	}
	return ""
}

// attachDecodeErrors sets errs[i] on the i-th item of a list, or errs[0] on a single object.
func attachDecodeErrors(obj runtime.Object, errs []api.DecodeErrors) error {
	items := []runtime.Object{obj}
	if meta.IsListType(obj) {
		var err error
		items, err = meta.ExtractList(obj) // pointers into the list
		if err != nil {
			return fmt.Errorf("list the decoded items: %w", err)
		}
	}
	for i := range min(len(items), len(errs)) {
		api.SetDecodeErrorsOf(items[i], errs[i])
	}
	return nil
}

func encodeDocument(document map[string]any) []byte {
	data, _ := json.Marshal(document) // it was decoded from JSON
	return data
}
