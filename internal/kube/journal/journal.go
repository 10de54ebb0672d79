// SPDX-License-Identifier: Apache-2.0

// Package journal is a write-ahead log for IP allocations. It keeps two controllers that both believe that they are
// the leader from giving one IP to two Services. It also tells a new leader what the previous one was about to do.
//
// Each write of the controller carries the resource version of its Service, so a decision made on a stale snapshot
// fails. But that protects only one Service. A previous leader that was paused and resumes may give an IP to a Service
// that nobody has touched since, although the new leader has given the same IP to another one. No resource version
// covers both.
//
// So every change of IPs has to pass through one object, a ConfigMap (Name) in Herald's namespace:
//
//	leader           Commit records the intended writes, with compare-and-swap. Only then it sends them, each
//	                 bound to a resource version.
//	new leader       Take makes it the holder, with compare-and-swap. What the previous leader has recorded is
//	                 InFlight: it may still take effect on a Service that has the recorded version. Plans allow for
//	                 that. The first plan writes to each such Service, after which it cannot happen any more.
//	previous leader  Its next Commit conflicts and returns ErrLost, and it exits.
//
// This costs one request for each reconcile that changes IPs. A converged cluster writes nothing.
//
// The ConfigMap also carries the IPs of recently deleted Services from one leader to the next; see SetRemembered.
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

// maxAttempts bounds the attempts to write the ConfigMap, after conflicts that no other leader has caused.
const maxAttempts = 5

// ErrLost means that another replica has taken the journal, or that somebody has deleted it. The process must restart.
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
	// rememberedDirty means that remembered has changed since it was last stored.
	rememberedDirty bool
}

// New returns a Journal that is not taken yet. c must not read ConfigMaps from a cache. holder must be unique to this
// process.
func New(c client.Client, namespace, holder string, log *slog.Logger) *Journal {
	return &Journal{client: c, name: types.NamespacedName{Namespace: namespace, Name: Name}, holder: holder, log: log}
}

// Take makes this replica the holder, so that no other one can commit. InFlight then returns the writes that the previous
// holder may have in flight, and Remembered its memos. After an error Take may be called again; after success it does
// nothing.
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

// Commit records those of the writes that change IPs, and the memos of SetRemembered. It makes no request if there is
// nothing to record.
//
// If it returns nil, these writes may be sent, and are InFlight. After any error none of them may be sent. ErrLost is
// final.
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

// InFlight returns the writes that may be in flight: those that this or a previous holder has committed, and that neither
// MarkResolved nor MarkRefused has removed.
func (j *Journal) InFlight() []Entry { return slices.Clone(j.inFlight) }

// MarkResolved notes that no write to this version of a Service can take effect any more, because the Service has another
// version or is gone. It makes no request.
func (j *Journal) MarkResolved(uid types.UID, version string) {
	j.inFlight = slices.DeleteFunc(j.inFlight, func(e Entry) bool { return e.Targets(uid, version) })
}

// MarkRefused notes that a write of the last Commit will never take effect. That says nothing about earlier writes to the
// same version of the Service, so those stay in flight. It makes no request.
func (j *Journal) MarkRefused(w *status.Write) {
	refused := entryOf(w)
	j.inFlight = slices.DeleteFunc(j.inFlight, func(e Entry) bool { return e.sameWrite(refused) && !e.repeated })
}

// Remembered returns what SetRemembered was last given, by this leader or by a previous one.
func (j *Journal) Remembered() []Memo { return j.remembered }

// SetRemembered replaces the memos that later leaders find. It makes no request: the next Commit stores them.
func (j *Journal) SetRemembered(memos []Memo) {
	j.remembered = memos
	j.rememberedDirty = true
}

// store writes the ConfigMap with this replica as the holder, and with the added entries besides those in flight. It
// drops any other data that a user has put there, because each commit would have to write them again.
func (j *Journal) store(ctx context.Context, added []Entry) error {
	for range maxAttempts {
		if err := j.fetch(ctx); err != nil {
			return err
		}
		inFlight := merge(j.inFlight, added)
		obj := j.cached.DeepCopy()
		obj.BinaryData = nil
		obj.Data = map[string]string{keyHolder: j.holder, keyWrites: encode(inFlight), keyRemembered: encode(j.remembered)}
		err := j.put(ctx, obj)
		if err == nil {
			j.cached = obj
			j.inFlight = inFlight
			j.rememberedDirty = false
			return nil
		}
		j.cached = nil // another leader or a user was quicker, or the response was lost
		lostRace := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
		if !lostRace {
			return fmt.Errorf("write to ConfigMap %s: %w", j.name, err)
		}
	}
	return fmt.Errorf("write to ConfigMap %s: too many conflicts", j.name)
}

// fetch reads the ConfigMap unless it is cached. For the holder, it returns ErrLost if the ConfigMap is gone or names
// another one. For any other replica, it loads what the previous holder has left.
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
	j.inFlight = nil
	for _, e := range entries {
		problems := slices.Concat(validation.IsDNS1123Label(e.Namespace), validation.IsDNS1123Label(e.Name))
		if len(problems) > 0 {
			// A request for this Service would fail for ever, and nothing is planned before it succeeds.
			j.log.Warn("ignoring a journal entry with an invalid Service name",
				"service", e.Key().String(), "error", problems[0])
			continue
		}
		j.inFlight = append(j.inFlight, e)
	}
}

// put creates or updates the ConfigMap. The API server refuses every change of an immutable ConfigMap, including
// making it mutable again, so put replaces such a one with a copy.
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
