// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// lookupTime is the response time for a CustomResourceDefinition. A cache has to keep a deleted object meanwhile.
const lookupTime = time.Second

// Config returns the configuration of a client that can list and watch the cluster's objects.
func (c *Cluster) Config() *rest.Config { return &rest.Config{Host: "http://api", Transport: c} }

// RoundTrip implements http.RoundTripper.
func (c *Cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "/customresourcedefinitions/") { // they are all long established
		time.Sleep(lookupTime)
		typeMeta := metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata"}
		return respond(http.StatusOK, metav1.PartialObjectMetadata{TypeMeta: typeMeta}), nil
	}
	q, err := c.parseQuery(r)
	switch options := r.URL.Query(); {
	case err != nil:
		return nil, err
	case options.Has("sendInitialEvents"):
		return respond(http.StatusBadRequest, statusOf(apierrors.NewBadRequest("use an ordinary list"))), nil
	case options.Has("watch"):
		version, err := strconv.Atoi(options.Get("resourceVersion"))
		return c.serveWatch(r.Context(), q, version), err
	}
	return c.serveList(q), nil
}

// query is the kind and the selectors of a list or a watch.
type query struct {
	gvk       schema.GroupVersionKind
	namespace string
	labels    k8slabels.Selector
	fields    fields.Selector
}

func (c *Cluster) parseQuery(r *http.Request) (q query, err error) {
	dir, resource := path.Split(r.URL.Path)
	_, namespace, _ := strings.Cut(dir, "/namespaces/")
	q.namespace = strings.TrimSuffix(namespace, "/")
	q.gvk = c.resources[resource]
	if q.labels, err = k8slabels.Parse(r.URL.Query().Get("labelSelector")); err != nil {
		return q, err
	}
	q.fields, err = fields.ParseSelector(r.URL.Query().Get("fieldSelector"))
	return q, err
}

// resources returns the kinds in snapshot.Objects by their names in URLs.
func resources() map[string]schema.GroupVersionKind {
	scheme := kube.NewScheme()
	kinds := map[string]schema.GroupVersionKind{}
	for _, list := range new(snapshot.Objects).Lists() {
		gvk := kube.KindOf(list.New(), scheme)
		kinds[kube.ResourceOf(gvk).Resource] = gvk
	}
	return kinds
}

// selects reports whether an object, which may be nil, matches the query.
func (q *query) selects(obj snapshot.Object) bool {
	if obj == nil || idOf(obj).kind != q.gvk.Kind || (q.namespace != "" && obj.GetNamespace() != q.namespace) {
		return false
	}
	selectable := fields.Set{"metadata.namespace": obj.GetNamespace(), "metadata.name": obj.GetName()}
	switch obj := obj.(type) {
	case *corev1.Service:
		selectable["spec.type"] = string(obj.Spec.Type)
	case *corev1.Pod:
		selectable["spec.nodeName"] = obj.Spec.NodeName
	}
	return q.fields.Matches(selectable) && q.labels.Matches(k8slabels.Set(obj.GetLabels()))
}

func (c *Cluster) serveList(q query) *http.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	return respond(http.StatusOK, map[string]any{
		"apiVersion": q.gvk.GroupVersion().String(),
		"kind":       q.gvk.Kind + "List",
		"metadata":   metav1.ListMeta{ResourceVersion: strconv.Itoa(len(c.events))},
		"items":      slices.DeleteFunc(c.list(q.gvk.Kind), func(obj snapshot.Object) bool { return !q.selects(obj) }),
	})
}

// serveWatch streams the events that follow a resource version.
func (c *Cluster) serveWatch(ctx context.Context, q query, version int) *http.Response {
	body, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) })
	go func() { _ = out.CloseWithError(c.sendEvents(ctx, json.NewEncoder(out), q, version)) }()
	header := http.Header{"Content-Type": {runtime.ContentTypeJSON}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body}
}

// watchEvent is an event as the API server encodes it.
type watchEvent struct {
	Type   watch.EventType `json:"type"`
	Object any             `json:"object"`
}

// sendEvents returns when the watch has expired, or its client has gone.
func (c *Cluster) sendEvents(ctx context.Context, out *json.Encoder, q query, version int) error {
	c.mu.Lock()
	outages := c.outages
	c.mu.Unlock()
	for {
		c.mu.Lock()
		events, changed, expired := c.events[version:], c.changed, c.outages != outages
		c.mu.Unlock()
		if expired {
			return out.Encode(watchEvent{watch.Error, statusOf(apierrors.NewResourceExpired("list again"))})
		}
		for _, e := range events {
			version++
			if err := q.send(out, e, version); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

// send sends an event if it concerns the query. An object that stops matching is sent as deleted.
func (q *query) send(out *json.Encoder, e event, version int) error {
	var eventType watch.EventType
	obj := e.after
	switch before, after := q.selects(e.before), q.selects(e.after); {
	case before && after:
		eventType = watch.Modified
	case after:
		eventType = watch.Added
	case before:
		eventType, obj = watch.Deleted, e.before
	default:
		return nil
	}
	obj = obj.DeepCopyObject().(snapshot.Object)
	obj.SetResourceVersion(strconv.Itoa(version))
	obj.GetObjectKind().SetGroupVersionKind(q.gvk)
	return out.Encode(watchEvent{eventType, obj})
}

// expireWatches ends all watches, so that their clients have to list again.
func (c *Cluster) expireWatches() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outages++
	c.wakeWatches()
}

// wakeWatches must be called with c.mu held.
func (c *Cluster) wakeWatches() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func statusOf(err *apierrors.StatusError) metav1.Status {
	status := err.Status()
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	return status
}

func respond(code int, body any) *http.Response {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	w.WriteHeader(code)
	w.Body.Write(encode(body))
	return w.Result()
}
