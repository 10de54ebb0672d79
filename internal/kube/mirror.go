// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"

	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/latest"
)

// askAgain is how long an answer that no watch keeps up to date is good for, and how long a Mirror waits for a single
// object.
const askAgain = 10 * time.Second

// Mirror reads like a Client, but watches each kind that it has read once. So reading the cluster again after each
// change costs the API server nothing. Unlike a Cluster, it does with the kinds that its user may read. It may be used
// concurrently.
type Mirror struct {
	client  *Client
	ctx     context.Context // the watches end with it
	changed latest.Signal
	answers sync.Map // of *answer, by question
}

// answer is what the API server has said last.
type answer struct {
	mu      sync.Mutex // guards the rest
	items   []any
	err     error
	until   time.Time
	watched *Cluster // has the answer as soon as it is synced; nil: there is no watch
}

// NewMirror returns a mirror that watches until ctx ends.
func NewMirror(ctx context.Context, c *Client) *Mirror {
	// Without the empty logger, informers would log on the terminal.
	return &Mirror{client: c, ctx: klog.NewContext(ctx, klog.Logger{}), changed: latest.NewSignal()}
}

// Changed is signalled after something has changed.
func (m *Mirror) Changed() <-chan struct{} { return m.changed }

// List is that of Client. The objects are shared: they must not be changed.
func (m *Mirror) List(ctx context.Context, k Kind, o *snapshot.Objects) error {
	a := m.answer(fmt.Sprint(k.gvk, k.in, k.labels, k.fields))
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.watched != nil && a.watched.synced(true) == nil {
		a.items = nil
		a.until = time.Time{}
		k.put(o, a.watched.sources[0].store.List())
		return nil
	}
	if time.Now().After(a.until) {
		a.items, a.err = m.client.list(ctx, k)
		a.until = time.Now().Add(askAgain)
	}
	if a.err == nil && a.watched == nil {
		k.definition = ""
		k.idle = nil // it shows what is there
		changed := func(Kind) { m.changed.Notify() }
		a.watched, a.err = newCaches([]Kind{k}, m.client.watch(""), never, slog.New(slog.DiscardHandler), changed)
		if a.err == nil {
			go func(c *Cluster) { _ = c.RunCaches(m.ctx) }(a.watched) // it returns no error
		}
	}
	k.put(o, a.items)
	return a.err
}

// Get is that of Client. Its error is how a user learns that the API server is down.
func (m *Mirror) Get(ctx context.Context, name types.NamespacedName, obj snapshot.Object) error {
	a := m.answer(fmt.Sprintf("%T %s", obj, name))
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Now().After(a.until) {
		ctx, cancel := context.WithTimeout(ctx, askAgain)
		defer cancel()
		fresh := blank(obj)
		a.err = m.client.Get(ctx, name, fresh)
		a.items = []any{fresh}
		a.until = time.Now().Add(askAgain)
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(a.items[0]).Elem())
	return a.err
}

func (m *Mirror) answer(question string) *answer {
	a, _ := m.answers.LoadOrStore(question, &answer{})
	return a.(*answer)
}

// never is dialer.silencedAt for connections that no dialer has made.
func never() time.Time { return time.Time{} }
