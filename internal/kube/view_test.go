// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
)

// wire is an API server that notes requests, and always gives the same answer.
type wire struct {
	requests []string // method, URL, and the first type that the client accepts
	status   int
	answer   string
}

func (w *wire) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	accept, _, _ := strings.Cut(r.Header.Get("Accept"), ",")
	w.requests = append(w.requests, fmt.Sprintf("%s %s %s", r.Method, r.URL, accept))
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(w.status)
	_, _ = io.WriteString(rw, w.answer)
}

func testServer(t *testing.T, status int, answer string) (*rest.Config, *wire) {
	t.Helper()
	w := &wire{status: status, answer: answer}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL}, w
}

// TestResourceNames checks the resource names that are derived from kinds without discovery.
func TestResourceNames(t *testing.T) {
	t.Parallel()
	want := strings.Fields(`bfdprofiles bgpadvertisements bgppeers bgpsessions communities configurationstates
		endpointslices ipaddresspools ipreservations l2advertisements namespaces nodes pods resourcequotas
		servicebgpstatuses servicel2statuses services`)
	all := controllerSelection()
	maps.Copy(all, speakerSelection())
	var got []string
	for obj := range all {
		got = append(got, ResourceOf(KindOf(obj, NewScheme())).Resource)
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, slices.Compact(got)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestUndecodableObject checks that a list has all objects, although the status of one cannot be decoded.
func TestUndecodableObject(t *testing.T) {
	t.Parallel()
	cfg, _ := testServer(t, http.StatusOK, `{"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPoolList", "items": [
		{"metadata": {"name": "bad"}, "spec": {"addresses": ["192.0.2.0/28"]},
		 "status": {"assignedIPv4": 1, "conditions": [{"lastTransitionTime": "2026-12-25t10:00:00z"}]}},
		{"metadata": {"name": "good"}, "status": {"assignedIPv4": 2}}]}`)
	c, err := NewViewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var list v1beta1.IPAddressPoolList
	if err := c.List(t.Context(), &list); err != nil || len(list.Items) != 2 {
		t.Fatalf("%d pools, error %v; want 2", len(list.Items), err)
	}
	bad := list.Items[0]
	if bad.SpecError != "" || len(bad.Spec.Addresses) != 1 {
		t.Errorf("the spec is lost too: %+v", bad)
	}
	if !strings.Contains(bad.StatusError, "2026-12-25t10") || bad.Status.AssignedIPv4 != 0 {
		t.Errorf("want an empty status, and an error that names the value: %+v", bad)
	}
	if good := list.Items[1]; good.StatusError != "" || good.Status.AssignedIPv4 != 2 {
		t.Errorf("the other pool is affected: %+v", good)
	}
}

// TestLongListOfReports checks that only reports may come from the watch cache of the API server, and only if they do
// not fit into a page.
func TestLongListOfReports(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		list   client.ObjectList
		pages  int
		second string // the query of the second request
	}{
		{&v1beta1.ServiceL2StatusList{}, 1, ""},
		{&v1beta1.ServiceL2StatusList{}, 2, "limit=500&resourceVersion=0"},
		{&v1beta1.ConfigurationStateList{}, 2, "continue=more&limit=500"},
	} {
		kind := KindOf(tt.list, NewScheme()).Kind
		queries := make(chan string, 3)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			queries <- r.URL.RawQuery
			w.Header().Set("Content-Type", "application/json")
			more := map[bool]string{true: "more"}[len(queries) < tt.pages]
			fmt.Fprintf(w,
				`{"apiVersion": "metallb.io/v1beta1", "kind": "%sList", "metadata": {"continue": %q}, "items": [{}]}`,
				kind, more)
		}))
		c, err := NewViewClient(&rest.Config{Host: server.URL})
		if err == nil {
			err = c.List(t.Context(), tt.list)
		}
		server.Close()
		close(queries)
		first := <-queries
		second := <-queries
		if err != nil || first != "limit=500" || second != tt.second {
			t.Errorf("%s in %d pages: asked for %q and %q, want %q second; %v",
				kind, tt.pages, first, second, tt.second, err)
		}
	}
}
