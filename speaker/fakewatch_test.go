// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"syscall"
)

// watch streams what happens to the objects of a query: with the list first,
// if that is asked for.
func (c *fakeClient) watch(r *http.Request, q query) *http.Response {
	reader, writer := io.Pipe()
	go func() {
		w := fakeWatch{client: c, q: q, out: json.NewEncoder(writer), done: r.Context().Done(), held: map[string]bool{}}
		err := w.run(r)
		_ = writer.CloseWithError(err)
	}()
	go func() { // a pipe does not know of the context
		<-r.Context().Done()
		_ = writer.CloseWithError(r.Context().Err())
	}()
	return &http.Response{
		StatusCode: http.StatusOK, Status: "200 OK", Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: reader, ContentLength: -1, Request: r,
	}
}

type fakeWatch struct {
	client *fakeClient
	q      query
	out    *json.Encoder
	done   <-chan struct{}
	held   map[string]bool // what the watcher has
}

// run works until the watch is over: nil for an ordinary end.
func (w *fakeWatch) run(r *http.Request) error {
	a := w.client.api
	at, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if r.URL.Query().Get("sendInitialEvents") == "true" {
		version, err := w.sendInitialEvents()
		if err != nil {
			return err
		}
		at = version
	} else if at == 0 {
		return w.send("ERROR", failure(http.StatusGone, "Expired"))
	}
	for {
		a.mu.Lock()
		i, _ := slices.BinarySearchFunc(a.log, at+1, func(c fakeChange, v int) int { return c.version - v })
		updates := slices.Clone(a.log[i:])
		changed := a.changed
		a.mu.Unlock()
		if a.wasCutOff.Load() && a.down.Load() {
			return syscall.ETIMEDOUT
		}
		if len(updates) == 0 {
			select {
			case <-w.done:
				return nil
			case <-changed:
			}
			continue
		}
		if w.client.isDead() {
			return nil
		}
		if err := w.sendChanges(updates); err != nil {
			return err
		}
		at = updates[len(updates)-1].version
	}
}

// sendInitialEvents sends the current objects and the bookmark that ends them. It returns their resource version.
func (w *fakeWatch) sendInitialEvents() (int, error) {
	a := w.client.api
	a.mu.Lock()
	items, version := a.selected(w.q)
	a.mu.Unlock()
	for _, obj := range items {
		if err := w.send("ADDED", obj); err != nil {
			return 0, err
		}
	}
	return version, w.send("BOOKMARK", fakeObject{
		"kind": fakeKinds[w.q.resource][0], "apiVersion": fakeKinds[w.q.resource][1],
		"metadata": fakeObject{
			"resourceVersion": strconv.Itoa(version),
			"annotations":     fakeObject{"k8s.io/initial-events-end": "true"},
		},
	})
}

// sendChanges sends the changes that the query selects.
func (w *fakeWatch) sendChanges(changes []fakeChange) error {
	for _, c := range changes {
		if !w.q.selects(c.resource, c.object) {
			continue
		}
		if err := w.send(c.kind, c.object); err != nil {
			return err
		}
	}
	return nil
}

func (w *fakeWatch) send(kind string, obj fakeObject) error {
	return w.out.Encode(fakeObject{"type": kind, "object": obj})
}

// kinds of what a speaker watches.
var fakeKinds = map[string][2]string{
	"daemonsets": {"DaemonSet", "apps/v1"},
	"services":   {"Service", "v1"}, "nodes": {"Node", "v1"}, "namespaces": {"Namespace", "v1"}, "pods": {"Pod", "v1"},
	"endpointslices":            {"EndpointSlice", "discovery.k8s.io/v1"},
	"ipaddresspools":            {"IPAddressPool", "metallb.io/v1beta1"},
	"l2advertisements":          {"L2Advertisement", "metallb.io/v1beta1"},
	"bgpadvertisements":         {"BGPAdvertisement", "metallb.io/v1beta1"},
	"bgppeers":                  {"BGPPeer", "metallb.io/v1beta2"},
	"bfdprofiles":               {"BFDProfile", "metallb.io/v1beta1"},
	"communities":               {"Community", "metallb.io/v1beta1"},
	"servicel2statuses":         {"ServiceL2Status", "metallb.io/v1beta1"},
	"servicebgpstatuses":        {"ServiceBGPStatus", "metallb.io/v1beta1"},
	"configurationstates":       {"ConfigurationState", "metallb.io/v1beta1"},
	"customresourcedefinitions": {"PartialObjectMetadata", "meta.k8s.io/v1"},
	"bgpsessions":               {"BGPSession", "heraldlb.io/v1alpha1"},
}
