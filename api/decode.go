// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/json"

	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// DecodeErrors says which parts of a custom resource the API server has accepted, but Go could not decode. Decode
// leaves such a part empty and sets the error here. The kinds embed it with the tag json:"-", so it is never sent to or
// read from the API server.
type DecodeErrors struct {
	// SpecError is the error from decoding the spec, or empty if there was none.
	SpecError string `json:"spec,omitempty"`
	// StatusError is the error from decoding the status, or empty if there was none.
	StatusError string `json:"status,omitempty"`
}

// GetDecodeErrors returns the errors of the object that embeds e.
func (e *DecodeErrors) GetDecodeErrors() DecodeErrors { return *e }

// SetDecodeErrors replaces the errors of the object that embeds e.
func (e *DecodeErrors) SetDecodeErrors(errs DecodeErrors) { *e = errs }

// DecodeErrorsOf returns the DecodeErrors of an object, or the zero value if its kind has none.
func DecodeErrorsOf(obj any) DecodeErrors {
	if o, ok := obj.(interface{ GetDecodeErrors() DecodeErrors }); ok {
		return o.GetDecodeErrors()
	}
	return DecodeErrors{}
}

// SetDecodeErrorsOf sets the DecodeErrors of an object, if its kind has any.
func SetDecodeErrorsOf(obj any, errs DecodeErrors) {
	if o, ok := obj.(interface{ SetDecodeErrors(errs DecodeErrors) }); ok {
		o.SetDecodeErrors(errs)
	}
}

// Descriptions returns a human-readable error for each part that could not be decoded, such as "status: parsing time
// ...".
func (e *DecodeErrors) Descriptions() []string {
	var out []string
	if e.SpecError != "" {
		out = append(out, "spec: "+e.SpecError)
	}
	if e.StatusError != "" {
		out = append(out, "status: "+e.StatusError)
	}
	return out
}

// Decode implements UnmarshalJSON for the custom resources. T is the kind without that method, and embeds DecodeErrors.
//
// The API server accepts some values that Go does not, such as the time 2026-12-25t10:00:00z. One such object would
// keep a reflector from reading all others of its kind. So the object loses its spec or its status instead, and its
// DecodeErrors say why. It is not left out, because a missing pool would take IPs away.
func Decode[T any](data []byte, into *T) error {
	err := utiljson.Unmarshal(data, into)
	if err == nil {
		return nil
	}
	var parts map[string]json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return err
	}
	errs := DecodeErrors{
		SpecError:   dropIfUndecodable[T](parts, "spec"),
		StatusError: dropIfUndecodable[T](parts, "status"),
	}
	rest, err := decodeParts[T](parts)
	if err != nil {
		return err
	}
	*into = *rest
	SetDecodeErrorsOf(into, errs)
	return nil
}

// dropIfUndecodable removes one top-level field of an object if it cannot be decoded, and returns the error.
func dropIfUndecodable[T any](parts map[string]json.RawMessage, name string) string {
	if _, err := decodeParts[T](map[string]json.RawMessage{name: parts[name]}); err != nil {
		delete(parts, name)
		return err.Error()
	}
	return ""
}

// decodeParts decodes an object from its top-level fields.
func decodeParts[T any](parts map[string]json.RawMessage) (*T, error) {
	data, err := json.Marshal(parts)
	if err != nil {
		return nil, err
	}
	obj := new(T)
	return obj, utiljson.Unmarshal(data, obj)
}
