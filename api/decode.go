// SPDX-License-Identifier: Apache-2.0

package api

// DecodeErrors says which parts of a custom resource the API server has accepted, but Go could not decode. Herald's
// client leaves such a part empty and sets the error here. The kinds embed it with the tag json:"-", so it is never
// sent to or read from the API server.
type DecodeErrors struct {
	// SpecError is why the spec is missing. Empty: it was decoded.
	SpecError string `json:"spec,omitempty"`
	// StatusError is why the status is missing. Empty: it was decoded.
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

// Descriptions returns one phrase for people for each part that is missing, such as "status: parsing time ...".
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
