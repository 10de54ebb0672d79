// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// resources are those that the fake API server has, with their kinds and their lists in a dump. It answers other
// requests with NotFound or Forbidden, which heraldctl tolerates.
var resources = map[string]struct{ kind, list string }{
	"services":          {"Service", "services"},
	"nodes":             {"Node", "nodes"},
	"namespaces":        {"Namespace", "namespaces"},
	"endpointslices":    {"EndpointSlice", "endpointSlices"},
	"ipaddresspools":    {"IPAddressPool", "ipAddressPools"},
	"l2advertisements":  {"L2Advertisement", "l2Advertisements"},
	"servicel2statuses": {"ServiceL2Status", "serviceL2Statuses"},
}

// apiServer serves lists and watches on the loopback address.
type apiServer struct {
	*httptest.Server

	mu       sync.Mutex // guards the fields below
	lists    map[string][]object
	watches  []chan object // the watches of Services
	noWatch  bool          // watching is forbidden
	isSilent bool          // requests get no answer, and watches no events
}

// startAPIServer serves a cluster with the Services web and api, until the test ends.
func startAPIServer(t *testing.T) *apiServer {
	t.Helper()
	a := &apiServer{lists: objects(size{nodes: 3, services: 2})}
	a.Server = httptest.NewServer(a)
	t.Cleanup(a.stop)
	return a
}

// stop closes the port and all connections.
func (a *apiServer) stop() { _ = a.Config.Close() }

// restart listens on the same port again.
func (a *apiServer) restart(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", a.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	a.Server = &httptest.Server{Listener: l, Config: &http.Server{Handler: a}}
	a.Start()
}

func (a *apiServer) set(flag *bool, value bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	*flag = value
}

// deleteFirstService deletes shop/web.
func (a *apiServer) deleteFirstService() {
	a.mu.Lock()
	defer a.mu.Unlock()
	deleted := object{"apiVersion": "v1", "kind": "Service", "metadata": a.lists["services"][0]["metadata"]}
	a.lists["services"] = a.lists["services"][1:]
	if a.isSilent {
		return
	}
	for _, events := range a.watches {
		events <- object{"type": "DELETED", "object": deleted}
	}
}

func (a *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	resource, known := resources[name]
	isWatch := r.URL.Query().Has("watch")
	events := make(chan object, 1)
	a.mu.Lock()
	items, noWatch, isSilent := a.lists[resource.list], a.noWatch, a.isSilent
	if isWatch && name == "services" {
		a.watches = append(a.watches, events)
	}
	a.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	switch {
	case isSilent:
		<-r.Context().Done()
	case isWatch && noWatch, slices.Contains([]string{"pods", "daemonsets", "resourcequotas"}, name):
		w.WriteHeader(http.StatusForbidden)
	case !known:
		w.WriteHeader(http.StatusNotFound)
	case isWatch:
		stream(w, r, events)
	default:
		_ = json.NewEncoder(w).Encode(object{"apiVersion": apiVersion(r), "kind": resource.kind + "List", "items": items})
	}
}

// apiVersion returns the group and version in a path such as /api/v1/nodes or /apis/metallb.io/v1beta1/bgppeers.
func apiVersion(r *http.Request) string {
	elements := strings.Split(r.URL.Path, "/")
	if elements[1] == "api" {
		return elements[2]
	}
	return path.Join(elements[2:4]...)
}

func stream(w http.ResponseWriter, r *http.Request, events <-chan object) {
	for http.NewResponseController(w).Flush() == nil {
		select {
		case event := <-events:
			_ = json.NewEncoder(w).Encode(event)
		case <-r.Context().Done():
			return
		}
	}
}
