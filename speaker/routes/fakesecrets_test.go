// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// fakeSecrets is an API server that serves Secrets by name. Like Kubernetes 1.31, it has no streaming lists.
type fakeSecrets struct {
	mu       sync.Mutex // guards the rest
	objects  map[string]*corev1.Secret
	watches  []fakeWatch
	err      error
	requests int
}

type fakeWatch struct {
	*watch.ProxyWatcher

	name   string
	events chan watch.Event
}

func newFakeSecrets() *fakeSecrets { return &fakeSecrets{objects: map[string]*corev1.Secret{}} }

func selectedName(o metav1.ListOptions) string {
	return strings.TrimPrefix(o.FieldSelector, "metadata.name=")
}

func (f *fakeSecrets) List(_ context.Context, o metav1.ListOptions) (*corev1.SecretList, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	list := &corev1.SecretList{}
	if secret := f.objects[selectedName(o)]; secret != nil {
		list.Items = append(list.Items, *secret)
	}
	return list, f.err
}

func (f *fakeSecrets) Watch(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	if f.err != nil {
		return nil, f.err
	}
	if o.SendInitialEvents != nil {
		return nil, apierrors.NewBadRequest("sendInitialEvents is not supported")
	}
	events := make(chan watch.Event, 1)
	w := fakeWatch{ProxyWatcher: watch.NewProxyWatcher(events), name: selectedName(o), events: events}
	f.watches = append(f.watches, w)
	w.send(f.objects[w.name]) // it may have changed since the list
	return w, nil
}

// send delivers the new version of the Secret, or its deletion.
func (w fakeWatch) send(secret *corev1.Secret) {
	event := watch.Event{Type: watch.Modified, Object: secret}
	if secret == nil {
		event = watch.Event{Type: watch.Deleted, Object: &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: w.name}}}
	}
	select {
	case w.events <- event:
	case <-w.StopChan():
	}
}

// set creates or updates a password Secret.
func (f *fakeSecrets) set(name, password string) {
	f.store(name, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Type:       corev1.SecretTypeBasicAuth,
		Data:       map[string][]byte{corev1.BasicAuthPasswordKey: []byte(password)},
	})
}

func (f *fakeSecrets) remove(name string) { f.store(name, nil) }

func (f *fakeSecrets) store(name string, secret *corev1.Secret) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.objects[name] = secret
	for _, w := range f.watches {
		if w.name == name {
			w.send(secret)
		}
	}
}

// fail ends all watches, and answers further requests with err, unless that is nil.
func (f *fakeSecrets) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
	for _, w := range f.watches {
		close(w.events)
	}
	f.watches = nil
}

// takeRequests returns the number of requests since its last call.
func (f *fakeSecrets) takeRequests() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.requests
	f.requests = 0
	return n
}

// watched returns the names of the Secrets with an open watch, in the order in which those were opened.
func (f *fakeSecrets) watched() (names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watches {
		if !w.Stopping() {
			names = append(names, w.name)
		}
	}
	return names
}
