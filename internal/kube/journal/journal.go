// SPDX-License-Identifier: Apache-2.0

// Package journal is a write-ahead log for IP allocations. It prevents two controllers that both believe they are the
// leader from assigning one IP to two Services. It also tells a new leader what its predecessor was about to do.
//
// Every assignment carries the resource version of its Service, but that protects only this one Service. Suppose the
// leader decides to give an IP to Service a, and is paused before it sends the write. A new leader gives the same IP to
// Service b. When the old leader resumes, its write succeeds, because a has not changed.
//
// Every assignment therefore goes through a single object, the ConfigMap called Name in Herald's namespace:
//
//	leader      Commit records the intended writes with a compare-and-swap. Only then are they sent.
//	new leader  Take makes it the holder, also with a compare-and-swap. InFlight then returns the writes that the
//	            old leader recorded, whose IPs must not go to other Services yet. The first plan writes to each
//	            affected Service, which changes its resource version and so invalidates the old write.
//	old leader  Its next Commit conflicts and returns ErrLost, and the process exits.
//
// This costs one request for each reconcile that assigns IPs, and none in a converged cluster. See
// docs/development/design.md#the-allocation-journal.
//
// The ConfigMap also carries memos from one leader to the next: the IPs that Services have recently given up. See
// SetRemembered.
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
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/status"
)

// Name is the name of the journal's ConfigMap.
const Name = "herald-allocations"

// The keys of the ConfigMap's data.
const (
	keyHolder     = "holder"     // identifies the process that may commit
	keyWrites     = "writes"     // one Entry per line
	keyRemembered = "remembered" // one Memo per line
)

// description explains the ConfigMap to a user who comes across it.
const description = "Herald's controller records pending address changes here, for the next leader. Do not edit."

// maxAttempts limits the attempts to write the ConfigMap when they conflict, for example with a user's edits.
const maxAttempts = 5

// ErrLost means that another replica has taken the journal, or that someone has deleted it. The process must restart.
var ErrLost = errors.New("the allocation journal has another holder: this replica is no longer the leader")

// Journal is one replica's handle on the journal. It is not safe for concurrent use.
type Journal struct {
	client client.Client
	name   types.NamespacedName // of the ConfigMap
	holder string
	log    *slog.Logger

	// cached is the ConfigMap as this replica last read or wrote it, or nil if it must be read again.
	cached *corev1.ConfigMap
	// taken means that this replica is the holder, as far as it knows.
	taken bool
	// inFlight are the writes whose outcome is not known.
	inFlight []Entry

	remembered []Memo
	// rememberedText is the encoding of remembered, or empty if it has not been encoded yet. Each commit writes it.
	rememberedText string
	// rememberedDirty means that remembered has changed since it was last stored.
	rememberedDirty bool
}

// New returns a Journal that is not taken yet. c must not read ConfigMaps from a cache. holder must be unique to this
// process.
func New(c client.Client, namespace, holder string, log *slog.Logger) *Journal {
	return &Journal{client: c, name: types.NamespacedName{Namespace: namespace, Name: Name}, holder: holder, log: log}
}

// Take makes this replica the holder, so that no other one can commit. InFlight then returns the writes that the
// previous holder may have in flight, and Remembered its memos. After an error Take may be called again; after success
// it does nothing.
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

// Taken reports whether this replica is the holder, as far as it knows.
func (j *Journal) Taken() bool { return j.taken }

// Commit records the writes that change IPs, and any memos passed to SetRemembered. It makes no request if there is
// nothing to record.
//
// On success, those writes may be sent, and InFlight includes them. After an error, none of them may be sent. ErrLost
// is permanent.
func (j *Journal) Commit(ctx context.Context, writes []status.Write) error {
	added := entriesOf(writes)
	if len(added) == 0 && !j.rememberedDirty {
		return nil
	}
	if !j.taken {
		return ErrLost
	}
	return j.store(ctx, added)
}

// InFlight returns the writes that may be in flight: those that this or a previous holder has committed, and that
// neither MarkResolved nor MarkRefused has removed.
func (j *Journal) InFlight() []Entry { return slices.Clone(j.inFlight) }

// MarkResolved removes all writes to the given version of a Service from InFlight. Call it once the Service has a
// different version or is gone, so that none of them can be applied any more. It makes no request.
func (j *Journal) MarkResolved(uid types.UID, version string) {
	j.inFlight = slices.DeleteFunc(j.inFlight, func(e Entry) bool { return e.Targets(uid, version) })
}

// MarkRefused removes a write of the last Commit from InFlight, because the API server has definitively rejected it,
// or it was never sent. Earlier writes to the same version of the Service may still be applied, so they remain. It
// makes no request.
func (j *Journal) MarkRefused(w *status.Write) {
	refused := entryOf(w)
	j.inFlight = slices.DeleteFunc(j.inFlight, func(e Entry) bool { return e.sameWrite(refused) && !e.repeated })
}

// Remembered returns what SetRemembered was last given, by this leader or by a previous one.
func (j *Journal) Remembered() []Memo { return j.remembered }

// SetRemembered replaces the memos that later leaders find. It makes no request: the next Commit stores them.
func (j *Journal) SetRemembered(memos []Memo) {
	j.remembered = memos
	j.rememberedText = ""
	j.rememberedDirty = true
}

// store writes the ConfigMap with this replica as the holder, and with the added entries besides those in flight. It
// drops any other data that a user has put there, because each commit would have to write them again.
func (j *Journal) store(ctx context.Context, added []Entry) error {
	for range maxAttempts {
		if err := j.fetch(ctx); err != nil {
			return err
		}
		if j.rememberedText == "" {
			j.rememberedText = encode(j.remembered)
		}
		inFlight := merge(j.inFlight, added)
		obj := j.cached.DeepCopy()
		obj.BinaryData = nil
		obj.Data = map[string]string{
			keyHolder:     j.holder,
			keyWrites:     encode(inFlight),
			keyRemembered: j.rememberedText,
		}
		err := j.put(ctx, obj)
		if err == nil {
			j.cached = obj
			j.inFlight = inFlight
			j.rememberedDirty = false
			return nil
		}
		j.cached = nil // someone else changed the ConfigMap, or the response was lost
		lostRace := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
		if !lostRace {
			return fmt.Errorf("write to ConfigMap %s: %w", j.name, err)
		}
	}
	return fmt.Errorf("write to ConfigMap %s: too many conflicts", j.name)
}

// fetch reads the ConfigMap unless it is cached. If this replica has taken the journal, fetch returns ErrLost when the
// ConfigMap is gone or names a different holder. Otherwise it loads the previous holder's entries and memos.
func (j *Journal) fetch(ctx context.Context) error {
	if j.cached != nil {
		return nil
	}
	obj := &corev1.ConfigMap{}
	err := j.client.Get(ctx, j.name, obj)
	missing := apierrors.IsNotFound(err)
	if err != nil && !missing {
		return fmt.Errorf("read ConfigMap %s: %w", j.name, err)
	}
	if j.taken && (missing || obj.Data[keyHolder] != j.holder) {
		j.taken = false
		return ErrLost
	}
	if missing {
		obj = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
			Namespace:   j.name.Namespace,
			Name:        j.name.Name,
			Annotations: map[string]string{"kubernetes.io/description": description},
		}}
	}
	if !j.taken {
		j.load(obj)
	}
	j.cached = obj
	return nil
}

// load adopts the entries and memos that the previous holder has left. It logs and skips those that are invalid.
func (j *Journal) load(obj *corev1.ConfigMap) {
	entries, entriesErr := decode[Entry](obj.Data[keyWrites])
	memos, memosErr := decode[Memo](obj.Data[keyRemembered])
	if err := errors.Join(entriesErr, memosErr); err != nil {
		j.log.Warn("cannot read all of the journal; continuing with what can be read",
			"configMap", j.name.String(), "error", err)
	}
	j.remembered = memos
	j.rememberedText = ""
	j.inFlight = nil
	for _, e := range entries {
		problems := slices.Concat(validation.IsDNS1123Label(e.Namespace), validation.IsDNS1123Label(e.Name))
		if len(problems) > 0 {
			// Looking up this Service would always fail, and that would block all planning.
			j.log.Warn("ignoring a journal entry with an invalid Service name",
				"service", e.Key().String(), "error", problems[0])
			continue
		}
		j.inFlight = append(j.inFlight, e)
	}
}

// put creates or updates the ConfigMap. If someone has marked it immutable, which cannot be undone, put deletes it and
// creates a mutable copy.
func (j *Journal) put(ctx context.Context, obj *corev1.ConfigMap) error {
	if ptr.Deref(obj.Immutable, false) {
		j.log.Warn("the journal is immutable, which blocks allocation; replacing it with a mutable copy",
			"configMap", j.name.String())
		if err := j.client.Delete(ctx, obj, client.Preconditions{UID: &obj.UID}); err != nil {
			return err
		}
		obj.Immutable = nil
		obj.ObjectMeta = metav1.ObjectMeta{
			Namespace:   obj.Namespace,
			Name:        obj.Name,
			Labels:      obj.Labels,
			Annotations: obj.Annotations,
		}
	}
	if obj.ResourceVersion == "" {
		return j.client.Create(ctx, obj)
	}
	return j.client.Update(ctx, obj)
}
