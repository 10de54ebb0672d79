// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/api/v1beta1"
)

// wire is an API server that notes requests and gives one answer.
type wire struct {
	requests []string // without the body
	bodies   []string
	status   int
	answer   string
}

func (w *wire) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	accept, _, _ := strings.Cut(r.Header.Get("Accept"), ",")
	w.requests = append(
		w.requests,
		fmt.Sprintf("%s %s type %q accept %q", r.Method, r.URL, r.Header.Get("Content-Type"), accept),
	)
	w.bodies = append(w.bodies, string(body))
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(w.status)
	_, _ = io.WriteString(rw, w.answer)
}

// testClient returns a client of a server that always gives the answer.
func testClient(t *testing.T, status int, answer string) (*Client, *wire) {
	t.Helper()
	w := &wire{status: status, answer: answer}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	c, err := NewClient(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	return c, w
}

func wantRequest(t *testing.T, w *wire, request string) {
	t.Helper()
	if diff := cmp.Diff([]string{request}, w.requests); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

const (
	jsonType     = `"application/json"`
	protobufType = `"application/vnd.kubernetes.protobuf"`
	mergeType    = `"application/merge-patch+json"`
	typed        = " type %s accept %s"
)

func testStatus() *v1beta1.ServiceL2Status {
	return &v1beta1.ServiceL2Status{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "herald",
			Name:      "l2-a",
			UID:       "u1",
			Labels:    map[string]string{"old": "label"},
		},
	}
}

func TestClientGet(t *testing.T) {
	t.Parallel()
	c, w := testClient(
		t,
		http.StatusOK,
		`{"kind":"Pod","apiVersion":"v1","metadata":{"namespace":"herald","name":"p","uid":"u7"}}`,
	)
	pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"old": "label"}}}
	if err := c.Get(t.Context(), types.NamespacedName{Namespace: "herald", Name: "p"}, &pod); err != nil {
		t.Fatal(err)
	}
	wantRequest(t, w, "GET /api/v1/namespaces/herald/pods/p"+fmt.Sprintf(typed, `""`, protobufType))
	if diff := cmp.Diff(metav1.ObjectMeta{Namespace: "herald", Name: "p", UID: "u7"}, pod.ObjectMeta); diff != "" {
		t.Errorf("the object is not what the server said (-want +got):\n%s", diff)
	}
}

func TestClientCreate(t *testing.T) {
	t.Parallel()
	c, w := testClient(
		t,
		http.StatusCreated,
		`{"kind":"ServiceL2Status","apiVersion":"metallb.io/v1beta1","metadata":{"namespace":"herald",`+
			`"name":"l2-b","resourceVersion":"5"}}`,
	)
	obj := testStatus()
	obj.Name = ""
	obj.GenerateName = "l2-"
	obj.UID = ""
	if err := c.Create(t.Context(), obj); err != nil {
		t.Fatal(err)
	}
	wantRequest(
		t,
		w,
		"POST /apis/metallb.io/v1beta1/namespaces/herald/servicel2statuses"+fmt.Sprintf(typed, jsonType, jsonType),
	)
	for _, part := range []string{
		`"kind":"ServiceL2Status"`,
		`"apiVersion":"metallb.io/v1beta1"`,
		`"generateName":"l2-"`,
	} {
		if !strings.Contains(w.bodies[0], part) {
			t.Errorf("body without %s: %s", part, w.bodies[0])
		}
	}
	wantMeta := metav1.ObjectMeta{Namespace: "herald", Name: "l2-b", ResourceVersion: "5"}
	if diff := cmp.Diff(wantMeta, obj.ObjectMeta); diff != "" {
		t.Errorf("the object is not what the server said (-want +got):\n%s", diff)
	}
}

func TestClientPatchStatus(t *testing.T) {
	t.Parallel()
	c, w := testClient(
		t,
		http.StatusOK,
		`{"kind":"ServiceL2Status","apiVersion":"metallb.io/v1beta1","metadata":{"name":"l2-a","resourceVersion":"6"}}`,
	)
	obj := testStatus()
	if err := c.PatchStatus(t.Context(), obj, types.MergePatchType, []byte(`{"status":{}}`)); err != nil {
		t.Fatal(err)
	}
	wantRequest(
		t,
		w,
		"PATCH /apis/metallb.io/v1beta1/namespaces/herald/servicel2statuses/l2-a/status"+fmt.Sprintf(
			typed,
			mergeType,
			jsonType,
		),
	)
	if w.bodies[0] != `{"status":{}}` || obj.ResourceVersion != "6" {
		t.Errorf("body %s, version %s afterwards", w.bodies[0], obj.ResourceVersion)
	}
}

func TestClientDeletesNoOther(t *testing.T) {
	t.Parallel()
	c, w := testClient(t, http.StatusOK, `{"kind":"Status","apiVersion":"v1","status":"Success"}`)
	if err := c.Delete(t.Context(), testStatus()); err != nil {
		t.Fatal(err)
	}
	wantRequest(
		t,
		w,
		"DELETE /apis/metallb.io/v1beta1/namespaces/herald/servicel2statuses/l2-a"+fmt.Sprintf(
			typed,
			jsonType,
			jsonType,
		),
	)
	if !strings.Contains(w.bodies[0], `"preconditions":{"uid":"u1"}`) {
		t.Errorf("body does not name the UID: %s", w.bodies[0])
	}
}

func TestClientErrorLeavesTheObject(t *testing.T) {
	t.Parallel()
	c, _ := testClient(
		t,
		http.StatusConflict,
		`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","code":409}`,
	)
	obj := testStatus()
	if err := c.PatchStatus(t.Context(), obj, types.MergePatchType, []byte(`{}`)); !apierrors.IsConflict(err) {
		t.Errorf("error %v, want a conflict", err)
	}
	if diff := cmp.Diff(testStatus(), obj); diff != "" {
		t.Errorf("object changed (-want +got):\n%s", diff)
	}
}

func TestClientKnowsItsKindsOnly(t *testing.T) {
	t.Parallel()
	c, w := testClient(t, http.StatusOK, "")
	if err := c.Create(t.Context(), &appsv1.Deployment{}); err == nil || len(w.requests) > 0 {
		t.Errorf("error %v after %d requests, want one before any request", err, len(w.requests))
	}
}

// TestResourceNames: the names of kinds in URLs are guessed.
func TestResourceNames(t *testing.T) {
	t.Parallel()
	want := []string{
		"bfdprofiles",
		"bgpadvertisements",
		"bgppeers",
		"bgpsessions",
		"communities",
		"configurationstates",
		"endpointslices",
		"ipaddresspools",
		"ipreservations",
		"l2advertisements",
		"namespaces",
		"nodes",
		"pods",
		"resourcequotas",
		"servicebgpstatuses",
		"servicel2statuses",
		"services",
	}
	var got []string
	for _, k := range append(ControllerKinds(), SpeakerKinds("n1", labels.Everything())...) {
		got = append(got, resourceOf(k.gvk))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, slices.Compact(got)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestClientUpdate(t *testing.T) {
	t.Parallel()
	c, w := testClient(
		t,
		http.StatusOK,
		`{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"j","namespace":"herald","resourceVersion":"8"},`+
			`"data":{"a":"b"}}`,
	)
	m := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "herald", Name: "j", ResourceVersion: "7"},
		Data:       map[string]string{"old": "entry"},
	}
	if err := c.Update(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	wantRequest(t, w, "PUT /api/v1/namespaces/herald/configmaps/j"+fmt.Sprintf(typed, protobufType, protobufType))
	if diff := cmp.Diff(map[string]string{"a": "b"}, m.Data); diff != "" || m.ResourceVersion != "8" {
		t.Errorf("version %s, data (-want +got):\n%s", m.ResourceVersion, diff)
	}
}

func TestListPresent(t *testing.T) {
	t.Parallel()
	c, w := testClient(
		t,
		http.StatusOK,
		`{"kind":"PartialObjectMetadataList","apiVersion":"meta.k8s.io/v1","metadata":{"resourceVersion":"8"},
"items":[{"metadata":{"name":"a","uid":"u1","resourceVersion":"3"}},{"metadata":{"name":"b","uid":"u2","resourceVersion":"7"}}]}`,
	)
	cluster := &Cluster{namespace: "herald", client: c}
	kinds := ControllerKinds()
	for _, k := range kinds {
		if resourceOf(k.gvk) != "services" && resourceOf(k.gvk) != "ipaddresspools" {
			continue
		}
		got, err := cluster.listPresent(t.Context(), k)
		if err != nil {
			t.Fatal(err)
		}
		want := present{version: 8, newest: 7, count: 2}
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(present{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", k, diff)
		}
	}
	const as = ` type "" accept "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"`
	if diff := cmp.Diff([]string{
		"GET /api/v1/services?limit=500" + as,
		"GET /apis/metallb.io/v1beta1/namespaces/herald/ipaddresspools?limit=500" + as,
	}, w.requests); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

// TestLongListOfReports: only reports may come from the cache of the API server, and only if they do not fit into a
// page.
func TestLongListOfReports(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind   Kind
		pages  int
		second string // the query of the second request
	}{
		{reportKinds(nil)[0], 1, ""},
		{reportKinds(nil)[0], 2, "limit=500&resourceVersion=0"},
		{configurationState(), 2, "continue=more&limit=500"},
	} {
		queries := make(chan string, 3)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			queries <- r.URL.RawQuery
			w.Header().Set("Content-Type", "application/json")
			more := map[bool]string{true: "more"}[len(queries) < tt.pages]
			fmt.Fprintf(
				w,
				`{"apiVersion": "metallb.io/v1beta1", "kind": "%sList", "metadata": {"continue": %q}, "items": [{}]}`,
				tt.kind.gvk.Kind,
				more,
			)
		}))
		c, err := NewClient(&rest.Config{Host: server.URL})
		if err == nil {
			_, err = c.list(t.Context(), tt.kind)
		}
		server.Close()
		close(queries)
		first := <-queries
		second := <-queries
		if err != nil || first != "limit=500" || second != tt.second {
			t.Errorf(
				"%s in %d pages: asked for %q and %q, want %q second; %v",
				tt.kind,
				tt.pages,
				first,
				second,
				tt.second,
				err,
			)
		}
	}
}
