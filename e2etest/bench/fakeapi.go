// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"bytes"
	"fmt"
	"net/http"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
)

// fakeAPI answers the list requests of heraldctl, without paging or selectors. Filling a real API server with tens of
// thousands of objects would take much longer than the measurement.
type fakeAPI map[string]listResponse // by resource

type listResponse struct {
	contentType string
	body        []byte
}

// ServeHTTP implements http.Handler.
func (f fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch query := r.URL.Query(); {
	case r.Method != http.MethodGet:
		http.Error(w, "read-only", http.StatusForbidden)
	case query.Has("watch"): // nothing ever changes
		w.Header().Set("Content-Type", runtime.ContentTypeJSON)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case query.Has("limit"):
		f.list(w, path.Base(r.URL.Path))
	default:
		http.NotFound(w, r)
	}
}

func (f fakeAPI) list(w http.ResponseWriter, resource string) {
	list, found := f[resource]
	if !found {
		list = listResponse{contentType: runtime.ContentTypeJSON, body: []byte(`{"items": []}`)}
	}
	w.Header().Set("Content-Type", list.contentType)
	_, _ = w.Write(list.body) // heraldctl reports a short response
}

// fakeList describes the objects of one kind.
type fakeList struct {
	apiVersion, kind, resource string
	count                      int
	// item returns the JSON of one object.
	item func(i int) string
}

// newFakeAPI serves built-in kinds as protobuf and custom resources as JSON, as a real API server does.
func newFakeAPI(lists []fakeList) (fakeAPI, error) {
	api := fakeAPI{}
	for _, l := range lists {
		items := make([]string, l.count)
		for i := range items {
			items[i] = l.item(i)
		}
		body := fmt.Appendf(nil, `{"apiVersion": %q, "kind": "%sList", "items": [%s]}`,
			l.apiVersion, l.kind, strings.Join(items, ","))
		builtIn, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil)
		if runtime.IsNotRegisteredError(err) {
			api[l.resource] = listResponse{contentType: runtime.ContentTypeJSON, body: body}
			continue
		}
		var encoded bytes.Buffer
		if err == nil {
			err = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(builtIn, &encoded)
		}
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", l.resource, err)
		}
		api[l.resource] = listResponse{contentType: runtime.ContentTypeProtobuf, body: encoded.Bytes()}
	}
	return api, nil
}
