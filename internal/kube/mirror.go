// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Mirror keeps the result of a list request up to date for as long as one watch lasts. Unlike an informer, it never
// reconnects, so it knows whether its objects are current. It is safe for concurrent use.
type Mirror struct {
	watch watch.Interface

	mu      sync.Mutex // guards the fields below
	objects map[client.ObjectKey]client.Object
	ended   bool
}

// NewMirror follows the changes to a list that c has just returned for opts, until ctx or the watch ends. It calls
// changed after each change, and when the watch has ended. changed must not block.
func NewMirror(
	ctx context.Context,
	c client.WithWatch,
	list client.ObjectList,
	changed func(),
	opts ...client.ListOption,
) (*Mirror, error) {
	items, err := meta.ExtractListWithAlloc(list)
	if err != nil {
		return nil, err
	}
	m := &Mirror{objects: make(map[client.ObjectKey]client.Object, len(items))}
	for _, item := range items {
		m.apply(watch.Added, item.(client.Object))
	}
	sinceList := &client.ListOptions{Raw: &metav1.ListOptions{
		ResourceVersion:     list.GetResourceVersion(),
		AllowWatchBookmarks: true, // they keep proxies from closing an idle connection
	}}
	if m.watch, err = c.Watch(ctx, list, sinceList.ApplyOptions(opts)); err != nil {
		return nil, err
	}
	go m.follow(changed)
	return m, nil
}

// follow applies the events of the watch until it ends or fails.
func (m *Mirror) follow(changed func()) {
	for event := range m.watch.ResultChan() {
		if event.Type == watch.Error {
			m.Stop()
		} else if event.Type != watch.Bookmark && m.apply(event.Type, event.Object.(client.Object)) {
			changed()
		}
	}
	m.Stop()
	changed()
}

// apply stores or deletes an object, and reports whether that has changed more than a resource version.
func (m *Mirror) apply(event watch.EventType, obj client.Object) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := client.ObjectKeyFromObject(obj)
	if event == watch.Deleted {
		delete(m.objects, key)
		return true
	}
	before, existed := m.objects[key]
	m.objects[key] = obj
	return !existed || !snapshot.SameContent(before, obj)
}

// Stop ends the watch.
func (m *Mirror) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
	m.watch.Stop()
}

// Objects returns the objects in no particular order, or false if the watch has ended. They must not be changed.
func (m *Mirror) Objects() (objects []runtime.Object, current bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return nil, false
	}
	objects = make([]runtime.Object, 0, len(m.objects))
	for _, obj := range m.objects {
		objects = append(objects, obj)
	}
	return objects, true
}
