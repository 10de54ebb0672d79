// SPDX-License-Identifier: Apache-2.0

// Package ctltest provides a fake API server for heraldctl's tests. It uses no sockets, so it works with synctest.
package ctltest

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	ctrlclient "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/kube"
)

// Server is an in-memory API server. It supports get, list (in pages of two) and merge patch.
type Server struct {
	// Client is connected to the server.
	ctrlclient.Client
	// Objects are the stored objects. While requests are in flight, only OnPatch may use them.
	Objects []*unstructured.Unstructured
	// Errors makes all requests for a resource fail.
	Errors map[string]error
	// OnPatch, if set, is called with each object that a patch has changed.
	OnPatch func(*unstructured.Unstructured)
	// Requests are the paths of all requests so far.
	Requests []string

	mu sync.Mutex // serializes requests
}

// NewServer returns a Server with the objects of a multi-document YAML text.
func NewServer(t *testing.T, text string) *Server {
	t.Helper()
	s := &Server{Errors: map[string]error{}}
	s.Client = NewClient(t, s.Handle)
	d := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096)
	for {
		o := &unstructured.Unstructured{}
		switch err := d.Decode(&o.Object); {
		case errors.Is(err, io.EOF):
			return s
		case err != nil:
			t.Fatal(err)
		case len(o.Object) > 0:
			s.Objects = append(s.Objects, o)
		}
	}
}

// Handler responds to an API request with an object or an error.
type Handler func(*http.Request) (any, error)

// RoundTrip implements http.RoundTripper.
func (h Handler) RoundTrip(r *http.Request) (*http.Response, error) {
	obj, err := h(r)
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if statusErr := new(apierrors.StatusError); errors.As(err, &statusErr) {
		status := statusErr.Status()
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

// NewClient returns a client like that of heraldctl, whose requests go to a Handler.
func NewClient(t *testing.T, h Handler) ctrlclient.Client {
	t.Helper()
	c, err := kube.NewViewClient(&rest.Config{Host: "http://api", Transport: h, QPS: -1})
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

// target is what the path of a request refers to.
type target struct{ apiVersion, namespace, resource, name string }

func parsePath(path string) target {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	prefix := 2 // api/v1
	if parts[0] == "apis" {
		prefix = 3
	}
	t := target{apiVersion: strings.Join(parts[1:prefix], "/")}
	parts = parts[prefix:]
	if len(parts) > 2 && parts[0] == "namespaces" {
		t.namespace = parts[1]
		parts = parts[2:]
	}
	t.resource = parts[0]
	if len(parts) > 1 {
		t.name = parts[1]
	}
	return t
}

func (t target) matches(o *unstructured.Unstructured) bool {
	hasKind := o.GetAPIVersion() == t.apiVersion && resourceOf(o.GetKind()) == t.resource
	inNamespace := t.namespace == "" || o.GetNamespace() == t.namespace
	hasName := t.name == "" || o.GetName() == t.name
	return hasKind && inNamespace && hasName
}

// Handle is the server's Handler.
func (s *Server) Handle(r *http.Request) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Requests = append(s.Requests, r.URL.Path)
	t := parsePath(r.URL.Path)
	if err := s.Errors[t.resource]; err != nil {
		return nil, err
	}
	if strings.Contains(r.URL.Path, "/proxy"+health.ReportPath) {
		return health.Report{}, nil // the speakers have seen no clients
	}
	if t.name == "" {
		return s.list(t, r.URL.Query())
	}
	i := slices.IndexFunc(s.Objects, t.matches)
	if i < 0 {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: t.resource}, t.name)
	}
	found := s.Objects[i]
	if r.Method == http.MethodPatch {
		return found, s.patch(found, r.Body)
	}
	return found, nil
}

func (s *Server) list(t target, params url.Values) (any, error) {
	var found []*unstructured.Unstructured
	for _, o := range s.Objects {
		if t.matches(o) && selected(o, params) {
			found = append(found, o)
		}
	}
	version, err := schema.ParseGroupVersion(t.apiVersion)
	if err != nil {
		return nil, err
	}
	gvk, err := s.RESTMapper().KindFor(version.WithResource(t.resource))
	if err != nil {
		return nil, err
	}
	return page(t.apiVersion, gvk.Kind, found, params)
}

func (s *Server) patch(o *unstructured.Unstructured, body io.Reader) error {
	patch, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	before, err := o.MarshalJSON()
	if err != nil {
		return err
	}
	after, err := jsonpatch.MergePatch(before, patch)
	if err != nil {
		return err
	}
	if err := o.UnmarshalJSON(after); err != nil {
		return err
	}
	if s.OnPatch != nil && !jsonpatch.Equal(before, after) {
		s.OnPatch(o)
	}
	return nil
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
