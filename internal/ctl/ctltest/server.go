// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	ctrlclient "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

// fakeServer is an API server that holds whole objects and answers lists in
// pages of two, and gets of one object. Client talks to it.
type fakeServer struct {
	ctrlclient.Client
	objects []*unstructured.Unstructured
	errors  map[string]error // by resource

	mu       sync.Mutex // guards requests
	requests []string   // paths, without parameters
}

// newFakeServer holds the objects of a YAML file of several documents.
func newFakeServer(t *testing.T, text string) *fakeServer {
	t.Helper()
	s := &fakeServer{errors: map[string]error{}}
	s.Client = clientOf(t, s.answer)
	d := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096)
	for {
		o := &unstructured.Unstructured{}
		switch err := d.Decode(&o.Object); {
		case errors.Is(err, io.EOF):
			return s
		case err != nil:
			t.Fatal(err)
		case len(o.Object) > 0:
			s.objects = append(s.objects, o)
		}
	}
}

// server is an API server that is given a request, and returns an object or an error.
type server func(*http.Request) (any, error)

// RoundTrip implements http.RoundTripper.
func (s server) RoundTrip(r *http.Request) (*http.Response, error) {
	obj, err := s(r)
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if refusal := new(apierrors.StatusError); errors.As(err, &refusal) {
		status := refusal.Status()
		status.Kind = "Status"
		status.APIVersion = "v1"
		obj = &status
		w.WriteHeader(int(status.Code))
	} else if err != nil {
		return nil, err
	}
	err = json.NewEncoder(w).Encode(obj)
	return w.Result(), err
}

func clientOf(t *testing.T, s server) ctrlclient.Client {
	t.Helper()
	c, err := kube.NewViewClient(&rest.Config{Host: "http://api", Transport: s, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// resourceOf names the resource of a kind as paths do.
func resourceOf(kind string) string {
	plural, _ := meta.UnsafeGuessKindToResource(schema.GroupVersionKind{Kind: kind})
	return plural.Resource
}

func (s *fakeServer) answer(r *http.Request) (any, error) {
	path := r.URL.Path
	params := r.URL.Query()
	s.mu.Lock()
	s.requests = append(s.requests, path)
	s.mu.Unlock()
	parts := strings.Split(strings.Trim(path, "/"), "/")
	version := 2 // api/v1
	if parts[0] == "apis" {
		version = 3
	}
	api := strings.Join(parts[1:version], "/")
	rest := parts[version:]
	namespace := ""
	name := ""
	if len(rest) > 2 && rest[0] == "namespaces" {
		namespace = rest[1]
		rest = rest[2:]
	}
	resource := rest[0]
	if len(rest) > 1 {
		name = rest[1]
	}
	if err := s.errors[resource]; err != nil {
		return nil, err
	}
	var found []*unstructured.Unstructured
	for _, o := range s.objects {
		hasKind := o.GetAPIVersion() == api && resourceOf(o.GetKind()) == resource
		inNamespace := namespace == "" || o.GetNamespace() == namespace
		hasName := name == "" || o.GetName() == name
		inPath := hasKind && inNamespace && hasName
		if inPath && selected(o, params) {
			found = append(found, o)
		}
	}
	if name != "" {
		if len(found) == 0 {
			return nil, apierrors.NewNotFound(schema.GroupResource{Resource: resource}, name)
		}
		return found[0], nil
	}
	for gvk := range s.Scheme().AllKnownTypes() {
		if resourceOf(gvk.Kind) == resource {
			return page(api, gvk.Kind, found, params)
		}
	}
	return nil, errors.New("no such kind")
}

func selected(o *unstructured.Unstructured, params url.Values) bool {
	if f := params.Get("fieldSelector"); f != "" {
		if of, _, _ := unstructured.NestedString(o.Object, "spec", "type"); f != "spec.type="+of {
			return false
		}
	}
	sel, err := labels.Parse(params.Get("labelSelector"))
	return err == nil && sel.Matches(labels.Set(o.GetLabels()))
}

// page answers a list, two objects at a time.
func page(api, kind string, found []*unstructured.Unstructured, params url.Values) (any, error) {
	if params.Get("limit") == "" {
		return nil, errors.New("a list without a limit")
	}
	from, _ := strconv.Atoi(params.Get("continue"))
	to := min(from+2, len(found))
	meta := map[string]any{}
	if to < len(found) {
		meta["continue"] = strconv.Itoa(to)
	}
	items := []any{}
	for _, o := range found[from:to] {
		items = append(items, o.Object)
	}
	return map[string]any{"apiVersion": api, "kind": kind + "List", "metadata": meta, "items": items}, nil
}
