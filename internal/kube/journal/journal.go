// SPDX-License-Identifier: Apache-2.0

// Package journal keeps two controllers that both believe that they lead from
// giving one address to two Services, and a new leader from not knowing what
// the old one was about to do.
//
// Each write of the controller carries the resource version of its Service, so
// a decision made on an old reading fails. But that protects one Service: an
// old leader that was paused and wakes up may give an address to a Service that
// nobody has touched since, although its successor has given the same address
// to another one. No version covers both.
//
// So there is one object that every change of addresses has to pass, a
// ConfigMap (Name) in Herald's namespace:
//
//	leader     Commit: "I am going to make these writes", compare-and-set;
//	           then the writes themselves, each bound to its version
//	successor  Take: "I am the holder now", compare-and-set. What the old
//	           leader has recorded is Open: it may happen yet, to a Service that
//	           still has the version. Plans count with it, and the first one
//	           writes to each such Service: then it cannot happen any more
//	old leader its next Commit conflicts: ErrLost, and it ends
//
// One request for each round that changes addresses is all that it costs. A
// settled cluster writes nothing.
//
// The ConfigMap also holds what the leader wants to remember from one term to the
// next; see SetRemembered.
package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Name is the name of the ConfigMap.
const Name = "herald-allocations"

// What the ConfigMap holds.
const (
	keyHolder     = "holder"
	keyWrites     = "writes"
	keyRemembered = "remembered"
)

// attempts is how often a request is repeated after a conflict that does not
// come from another leader.
const attempts = 5

// ErrLost says that this replica does not lead any more, or that somebody has
// deleted the journal. It has to begin anew.
var ErrLost = errors.New("the journal of allocations is in other hands: this replica does not lead any more")

// Client is the part of kube.Client that a Journal needs. Each method replaces
// obj with what the server says of it.
type Client interface {
	Get(ctx context.Context, name types.NamespacedName, obj snapshot.Object) error
	Create(ctx context.Context, obj snapshot.Object) error
	// Update fails with a conflict if the object is no longer of the version
	// that obj has.
	Update(ctx context.Context, obj snapshot.Object) error
	// Delete deletes obj, and no other of the same name.
	Delete(ctx context.Context, obj snapshot.Object) error
}

// Journal is a leader's hold of the journal, for one goroutine.
type Journal struct {
	client Client
	id     types.NamespacedName
	holder string
	log    *slog.Logger

	// object is the ConfigMap as it is if nobody else has written; nil if that
	// is not known.
	object *corev1.ConfigMap
	taken  bool
	// open are the writes that have not been answered for certain.
	open []Entry

	remembered []Memo
	news       bool // remembered is not stored yet
}

// New returns a journal that is not held yet. The holder names this start of
// this replica, and no other.
func New(c Client, namespace, holder string, log *slog.Logger) *Journal {
	return &Journal{client: c, id: types.NamespacedName{Namespace: namespace, Name: Name}, holder: holder, log: log}
}

// Take makes this replica the holder. From then on no other one can commit.
// Open returns what the previous holder may have under way, Remembered what it
// remembered. After an error it may be called again.
func (j *Journal) Take(ctx context.Context) error {
	if j.taken {
		return nil
	}
	if err := j.store(ctx, nil); err != nil {
		return err
	}
	j.taken = true
	return nil
}

// Commit records the writes that change addresses, and what is to be remembered;
// the others need no record. When it returns nil they may be sent, and are Open. If
// there is nothing new, nothing is requested. After any error none of them may be sent; ErrLost is
// final.
func (j *Journal) Commit(ctx context.Context, writes []status.Write) error {
	next := entries(writes)
	switch {
	case len(next) == 0 && !j.news:
		return nil
	case !j.taken:
		return ErrLost
	}
	return j.store(ctx, next)
}

// store writes the ConfigMap in the name of this holder, with these entries in addition. Whatever else a user has put into
// it goes: it would be written with each commit.
func (j *Journal) store(ctx context.Context, next []Entry) error {
	for range attempts {
		if err := j.look(ctx); err != nil {
			return err
		}
		open := merge(j.open, next)
		obj := j.object.DeepCopy()
		obj.BinaryData, obj.Data = nil, map[string]string{keyHolder: j.holder, keyWrites: encode(open), keyRemembered: encode(j.remembered)}
		err := j.put(ctx, obj)
		if err == nil {
			j.object, j.open, j.news = obj, open, false
			return nil
		}
		j.object = nil // another leader or a user was quicker, or the answer was lost
		if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) && !apierrors.IsNotFound(err) {
			return fmt.Errorf("write to ConfigMap %s: %w", j.id, err)
		}
	}
	return fmt.Errorf("write to ConfigMap %s: it changes all the time", j.id)
}

// look reads the ConfigMap if it is not known. A holder makes sure that it still is the
// holder; a new one goes on with what is there.
func (j *Journal) look(ctx context.Context) error {
	if j.object != nil {
		return nil
	}
	have := &corev1.ConfigMap{}
	err := j.client.Get(ctx, j.id, have)
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("read ConfigMap %s: %w", j.id, err)
	}
	if j.taken && (err != nil || have.Data[keyHolder] != j.holder) {
		j.taken = false
		return ErrLost
	}
	if err != nil {
		have = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: j.id.Namespace, Name: j.id.Name, Annotations: map[string]string{
			"kubernetes.io/description": "Herald's controller records pending address changes here, for the next leader. Do not edit.",
		}}}
	}
	if !j.taken {
		j.read(have)
	}
	j.object = have
	return nil
}

// read goes on with what the previous holder has left, as far as it can be read.
func (j *Journal) read(have *corev1.ConfigMap) {
	open, err := decode[Entry](have.Data[keyWrites])
	memos, err2 := decode[Memo](have.Data[keyRemembered])
	if err := errors.Join(err, err2); err != nil {
		j.log.Warn("cannot read all of the journal; going on with what can be read", "configMap", j.id.String(), "error", err)
	}
	j.remembered = memos
	j.open = slices.DeleteFunc(open, func(e Entry) bool {
		// A request for it would fail for ever, and nothing is planned before it succeeds.
		wrong := append(validation.IsDNS1123Label(e.Namespace), validation.IsDNS1123Label(e.Name)...)
		if len(wrong) > 0 {
			j.log.Warn("going on without an entry of the journal: no Service can have this name", "service", e.Key().String(), "error", wrong[0])
		}
		return len(wrong) > 0
	})
}

// Taken reports whether this replica is the holder, as far as it knows.
func (j *Journal) Taken() bool { return j.taken }

// Open returns the writes that may be under way: those of the last Commits,
// and those that the previous holder has left, but for those that are Closed.
func (j *Journal) Open() []Entry { return slices.Clone(j.open) }

// Close notes that no write to this version of a Service is under way any
// more: the Service has another version, because one was carried out, or is
// gone. That needs no request.
func (j *Journal) Close(uid types.UID, version string) {
	j.open = slices.DeleteFunc(j.open, func(e Entry) bool { return e.Targets(uid, version) })
}

// Refused notes that a write of the last Commit will never be carried out. That says nothing about older ones to the same
// version of the Service: those stay open. It needs no request.
func (j *Journal) Refused(w *status.Write) {
	uid, version := w.Object.GetUID(), w.Object.GetResourceVersion()
	j.open = slices.DeleteFunc(j.open, func(e Entry) bool {
		return e.Targets(uid, version) && slices.Equal(e.Addresses, w.Addresses) && !e.again
	})
}

// Remembered returns what SetRemembered was given last, by this leader or by
// one before it.
func (j *Journal) Remembered() []Memo { return j.remembered }

// SetRemembered says what the next leaders shall find. It makes no request: the next
// Commit does.
func (j *Journal) SetRemembered(list []Memo) { j.remembered, j.news = list, true }

// put creates or updates the ConfigMap. The API server refuses every change of an immutable one, and also to make it
// mutable again, so a copy replaces it.
func (j *Journal) put(ctx context.Context, obj *corev1.ConfigMap) error {
	if obj.Immutable != nil && *obj.Immutable {
		j.log.Warn("the journal is immutable, so no address could be given; replacing it with a mutable copy", "configMap", j.id.String())
		if err := j.client.Delete(ctx, obj); err != nil {
			return err
		}
		obj.Immutable = nil
		obj.ObjectMeta = metav1.ObjectMeta{Namespace: obj.Namespace, Name: obj.Name, Labels: obj.Labels, Annotations: obj.Annotations}
	}
	if obj.ResourceVersion == "" {
		return j.client.Create(ctx, obj)
	}
	return j.client.Update(ctx, obj)
}
