// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const (
	// mirrorWatchSeconds is how long the API server keeps each watch of a Mirror open. A stalled watch is as silent as
	// one without changes, so only its timely end proves that it has delivered everything.
	mirrorWatchSeconds = 4
	// mirrorMaxLag is how long a Mirror waits for that end.
	mirrorMaxLag = 8 * time.Second
)

// Mirror keeps the result of a list request up to date with a series of short watches. Unlike an informer, it gives up
// when one of them fails or stalls, so it knows whether its objects are current. It is safe for concurrent use.
type Mirror struct {
	client client.WithWatch
	list   client.ObjectList
	opts   []client.ListOption
	cancel context.CancelFunc
	// version is the resource version at which the next watch starts. Only follow uses it.
	version string

	mu      sync.Mutex // guards the fields below
	objects map[client.ObjectKey]client.Object
	ended   bool
}

// NewMirror follows the changes to a list that c has just returned for opts, until ctx ends or a watch fails. It calls
// changed after each change, and when it has ended. changed must not block.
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
	m := &Mirror{
		client:  c,
		list:    list,
		opts:    opts,
		version: list.GetResourceVersion(),
		objects: make(map[client.ObjectKey]client.Object, len(items)),
	}
	for _, item := range items {
		m.apply(watch.Added, item.(client.Object))
	}
	ctx, m.cancel = context.WithCancel(ctx)
	first, err := m.startWatch(ctx)
	if err != nil {
		m.Stop()
		return nil, err
	}
	go m.follow(ctx, first, changed)
	return m, nil
}

// shortWatch is one watch of a Mirror. Its context ends after mirrorMaxLag.
type shortWatch struct {
	watch.Interface
	started time.Time
	cancel  context.CancelFunc
}

func (m *Mirror) startWatch(ctx context.Context) (*shortWatch, error) {
	w := &shortWatch{started: time.Now()}
	ctx, w.cancel = context.WithTimeout(ctx, mirrorMaxLag)
	options := &client.ListOptions{Raw: &metav1.ListOptions{
		ResourceVersion:     m.version,
		TimeoutSeconds:      new(int64(mirrorWatchSeconds)),
		AllowWatchBookmarks: true, // they keep the version of a quiet kind from expiring
	}}
	var err error
	if w.Interface, err = m.client.Watch(ctx, m.list, options.ApplyOptions(m.opts)); err != nil {
		w.cancel()
		return nil, err
	}
	return w, nil
}

// follow runs one watch after the other, until one fails.
func (m *Mirror) follow(ctx context.Context, w *shortWatch, changed func()) {
	var err error
	for err == nil && m.receive(w, changed) {
		w, err = m.startWatch(ctx)
	}
	m.Stop()
	changed()
}

// receive applies the events of a watch until it ends, and reports whether the API server has ended it on schedule.
func (m *Mirror) receive(w *shortWatch, changed func()) (onSchedule bool) {
	defer w.cancel()
	failed := false
	for event := range w.ResultChan() {
		if event.Type == watch.Error {
			failed = true
			w.Stop()
			continue
		}
		obj := event.Object.(client.Object)
		m.version = obj.GetResourceVersion()
		if event.Type != watch.Bookmark && m.apply(event.Type, obj) {
			changed()
		}
	}
	lasted := time.Since(w.started)
	endedEarly := lasted.Round(time.Second) < mirrorWatchSeconds*time.Second
	return !failed && !endedEarly && lasted < mirrorMaxLag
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

// Stop ends the Mirror.
func (m *Mirror) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
	m.cancel()
}

// Objects returns the objects in no particular order, or false if the Mirror has ended. They must not be changed.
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
