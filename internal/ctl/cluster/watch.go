// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

const (
	// RefreshInterval is how long a Watcher reuses what it does not watch: single objects such as the leader's Lease,
	// and the answer that a kind is missing or forbidden.
	RefreshInterval = 10 * time.Second
	// answerTimeout limits the wait for a single object.
	answerTimeout = 5 * time.Second
)

// Watcher takes repeated snapshots of a cluster, with almost no load on the API server. It never returns an outdated
// one: each list comes either from a kube.Mirror that is current, or from a new request. It is not safe for concurrent
// use.
type Watcher struct {
	client *watchedClient
	last   *State    // the result of the last Read
	readAt time.Time // when the lists of last were read
}

// NewWatcher returns a Watcher that calls changed when a watch reports a change, or ends. Both clients are results of
// kube.NewViewClient, but the one for watches must not have a timeout. changed must not block.
func NewWatcher(requests client.Client, watches client.WithWatch, changed func()) *Watcher {
	return &Watcher{client: &watchedClient{
		Client:    requests,
		watches:   watches,
		changed:   changed,
		mirrors:   map[request]*kube.Mirror{},
		responses: map[request]response{},
	}}
}

// Read is like the function Read, but returns the same State as before if nothing has changed. Its watches run until
// ctx ends.
func (w *Watcher) Read(ctx context.Context, opt ReadOptions) (*State, error) {
	err := w.ping(ctx)
	if err == nil {
		err = w.refresh(ctx, opt)
	}
	if err != nil {
		w.Reset() // the watches may be waiting on a dead connection
		return nil, err
	}
	return w.last, nil
}

// Reset ends all watches, so that the next Read requests everything again.
func (w *Watcher) Reset() { w.client.reset() }

// ping checks that the API server answers. The watches take longer to notice an outage, and cannot say what is wrong.
func (w *Watcher) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	r := &reader{ctx: ctx, from: w.client.Client, state: &State{}}
	r.getOptional("Namespace", "", metav1.NamespaceDefault, &corev1.Namespace{}, "")
	return r.err
}

// refresh brings w.last up to date.
func (w *Watcher) refresh(ctx context.Context, opt ReadOptions) error {
	if dirty := w.client.dirty.Swap(false); !dirty && opt.Now.Sub(w.readAt) < RefreshInterval {
		return nil
	}
	c, err := Read(ctx, w.client, opt)
	if err != nil {
		return err
	}
	w.readAt = opt.Now
	if w.last == nil || !equalExceptTime(*w.last, *c) {
		w.last = c
	}
	return nil
}

func equalExceptTime(a, b State) bool {
	a.Taken = b.Taken
	return reflect.DeepEqual(a, b)
}

// watchedClient answers repeated requests from memory. It watches lists. It does not watch single objects, because the
// user may have no right to. It is safe for concurrent use.
type watchedClient struct {
	client.Client
	watches client.WithWatch
	changed func()
	// dirty means that some list may differ from its last result.
	dirty atomic.Bool

	mu        sync.Mutex // guards the maps
	mirrors   map[request]*kube.Mirror
	responses map[request]response
}

// request identifies an object or, if the key has no name, a list.
type request struct {
	kind reflect.Type
	key  client.ObjectKey
}

// response is an answer of the API server that is reused for RefreshInterval.
type response struct {
	// served is the time on the API server's clock.
	served time.Time

	obj client.Object // nil for a list
	err error
	at  time.Time
}

// List implements client.Reader. A kind that cannot be watched, as for lack of permission, is listed every time.
func (c *watchedClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	namespace := (&client.ListOptions{}).ApplyOptions(opts).Namespace
	req := request{kind: reflect.TypeOf(list), key: client.ObjectKey{Namespace: namespace}}
	if objects, current := c.mirrored(req); current {
		return meta.SetList(list, objects)
	}
	if refusal, ok := c.recall(req); ok {
		return refusal.err
	}
	if err := c.Client.List(ctx, list, opts...); err != nil {
		if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
			c.remember(req, response{err: err})
		}
		return err
	}
	c.startMirror(ctx, req, list)
	return nil
}

// Get implements client.Reader.
func (c *watchedClient) Get(ctx context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	req := request{kind: reflect.TypeOf(obj), key: key}
	res, ok := c.recall(req)
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, answerTimeout)
		defer cancel()
		res.obj = obj.DeepCopyObject().(client.Object)
		res.err = c.Client.Get(kube.WithServerTime(ctx, &res.served), key, res.obj)
		c.remember(req, res)
	}
	kube.NoteServerTime(ctx, res.served)
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(res.obj).Elem())
	return res.err
}

// startMirror follows the changes to a list that was just read.
func (c *watchedClient) startMirror(ctx context.Context, req request, list client.ObjectList) {
	changed := func() {
		c.dirty.Store(true)
		c.changed()
	}
	mirror, err := kube.NewMirror(ctx, c.watches, list, changed, client.InNamespace(req.key.Namespace))
	if err != nil {
		c.dirty.Store(true)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mirrors[req] = mirror
}

// mirrored returns the items of a list, if a watch keeps them current.
func (c *watchedClient) mirrored(req request) (objects []runtime.Object, current bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mirror := c.mirrors[req]; mirror != nil {
		return mirror.Objects()
	}
	return nil, false
}

// recall returns the response to a request, if it is recent enough.
func (c *watchedClient) recall(req request) (response, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	res := c.responses[req]
	return res, time.Since(res.at) < RefreshInterval
}

func (c *watchedClient) remember(req request, res response) {
	c.mu.Lock()
	defer c.mu.Unlock()
	res.at = time.Now()
	c.responses[req] = res
}

func (c *watchedClient) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, mirror := range c.mirrors {
		mirror.Stop()
	}
	clear(c.mirrors)
	clear(c.responses)
	c.dirty.Store(true)
}
