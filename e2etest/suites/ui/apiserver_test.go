// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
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
	log      []watchEvent  // the resource version is its length
	appended chan struct{} // closed and replaced when the log grows
	noWatch  bool          // watching is forbidden
	isSilent bool          // requests get no answer, and watches no events
	// servicesStall is isSilent for the requests about Services only.
	servicesStall bool
}

// watchEvent is a change to an object in a list of a dump.
type watchEvent struct {
	list   string
	Type   string `json:"type"`
	Object object `json:"object"`
}

// startAPIServer serves a cluster with the Services web and api, until the test ends.
func startAPIServer(t *testing.T) *apiServer {
	t.Helper()
	return serve(t, objects(size{nodes: 3, services: 2}))
}

// serve serves these objects until the test ends.
func serve(t *testing.T, lists map[string][]object) *apiServer {
	t.Helper()
	a := &apiServer{lists: lists, appended: make(chan struct{})}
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
func (a *apiServer) deleteFirstService() { a.remove("services", 0, 1) }

// remove deletes the objects from index i up to j of a list, and returns them.
func (a *apiServer) remove(list string, i, j int) []object {
	a.mu.Lock()
	defer a.mu.Unlock()
	removed := a.lists[list][i:j]
	a.lists[list] = slices.Concat(a.lists[list][:i], a.lists[list][j:])
	a.record(list, "DELETED", removed)
	return removed
}

// add creates objects.
func (a *apiServer) add(list string, added []object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lists[list] = slices.Concat(a.lists[list], added)
	a.record(list, "ADDED", added)
}

// record appends events to the log. The caller must hold a.mu.
func (a *apiServer) record(list, eventType string, changed []object) {
	for _, o := range changed {
		a.log = append(a.log, watchEvent{list: list, Type: eventType, Object: o})
	}
	close(a.appended)
	a.appended = make(chan struct{})
}

// stalls reports whether requests for a resource hang. The caller must hold a.mu.
func (a *apiServer) stalls(name string) bool {
	return a.isSilent || (a.servicesStall && name == "services")
}

func (a *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	resource, known := resources[name]
	isWatch := r.URL.Query().Has("watch")
	a.mu.Lock()
	items, version, noWatch, stalls := a.lists[resource.list], len(a.log), a.noWatch, a.stalls(name)
	a.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	switch {
	case stalls:
		<-r.Context().Done()
	case isWatch && noWatch, slices.Contains([]string{"pods", "daemonsets", "resourcequotas"}, name):
		w.WriteHeader(http.StatusForbidden)
	case !known:
		w.WriteHeader(http.StatusNotFound)
	case isWatch:
		a.stream(w, r, name)
	default:
		_ = json.NewEncoder(w).Encode(object{
			"apiVersion": apiVersion(r), "kind": resource.kind + "List", "items": items,
			"metadata": object{"resourceVersion": strconv.Itoa(version)},
		})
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

// stream answers a watch request. If the resource stalls meanwhile, the watch stays open, and never recovers.
func (a *apiServer) stream(w http.ResponseWriter, r *http.Request, name string) {
	version, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	var timeout <-chan time.Time
	if d, err := time.ParseDuration(r.URL.Query().Get("timeoutSeconds") + "s"); err == nil {
		timeout = time.After(d)
	}
	for timedOut := false; ; {
		a.mu.Lock()
		log, appended, stalls := a.log, a.appended, a.stalls(name)
		a.mu.Unlock()
		if stalls {
			<-r.Context().Done()
			return
		}
		for ; version < len(log); version++ {
			if event := log[version]; event.list == resources[name].list {
				event.Object = withType(event.Object, apiVersion(r), resources[name].kind, version+1)
				_ = json.NewEncoder(w).Encode(event)
			}
		}
		if http.NewResponseController(w).Flush() != nil || timedOut {
			return
		}
		select {
		case <-appended:
		case <-timeout:
			timedOut = true
		case <-r.Context().Done():
			return
		}
	}
}

// withType returns a copy of an object with the fields that it needs in a watch event.
func withType(o object, apiVersion, kind string, version int) object {
	metadata := maps.Clone(o["metadata"].(object))
	metadata["resourceVersion"] = strconv.Itoa(version)
	o = maps.Clone(o)
	maps.Copy(o, object{"apiVersion": apiVersion, "kind": kind, "metadata": metadata})
	return o
}
