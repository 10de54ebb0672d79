// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// maxReconciles bounds the reconciles after one edit. The controller needs several, because it hands an IP to another
// Service only after it has seen it released.
const maxReconciles = 20

// maxPlannedObjects bounds the work of reconciling between edits: the number of such edits, times that of the Services
// and Nodes.
const maxPlannedObjects = 20_000

// forever is how long a simulation remembers former IPs. It exceeds the time that the controller's memos have left.
const forever = 365 * 24 * time.Hour

// simulation runs the controller's planner on a copy of a cluster, and applies its writes to that copy.
type simulation struct {
	state  cluster.State
	memory *memory.Memory
	// pending has the objects of each kind that was edited since the last reconcile.
	pending map[string]objectsByID
	// batched means that some edit was not followed by a reconcile, to save time.
	batched bool
	// steps counts the reconciles and the new objects, to give them times in that order.
	steps int
	// losses has the IPs that each Service has lost, in that order.
	losses map[model.ServiceKey][]loss
}

type objectsByID map[cluster.ObjectID]snapshot.Object

// loss is an IP that a reconcile has taken from a Service.
type loss struct {
	ipam.Cleared
	// after is the edit that preceded the reconcile, if other edits were still to come.
	after *manifest.Edit
}

func (l loss) String() string {
	switch {
	case l.after == nil:
		return fmt.Sprintf("%s is cleared: %s", l.Address, l.Why)
	case l.after.Action == manifest.Delete:
		return fmt.Sprintf("%s is cleared before the chart values are applied: %s", l.Address, l.Why)
	}
	return fmt.Sprintf("%s is cleared as soon as %s %s is applied: %s", l.Address, l.after.Kind, l.after.Name, l.Why)
}

func newSimulation(c *cluster.State) *simulation {
	var store memos
	for _, m := range c.Remembered {
		key := model.ServiceKey{Namespace: m.Namespace, Name: m.Name}
		remembered := model.Remembered{Key: key, Addresses: m.Addresses, Released: m.Released, Displaced: m.Displaced}
		store = append(store, journal.Memo{Remembered: remembered, Until: m.Until.Time})
	}
	return &simulation{
		state:   *c,
		memory:  memory.New(forever, store),
		pending: map[string]objectsByID{},
		losses:  map[model.ServiceKey][]loss{},
	}
}

// memos is a memory.Store that is only read.
type memos []journal.Memo

// Remembered implements memory.Store.
func (m memos) Remembered() []journal.Memo { return m }

// SetRemembered implements memory.Store.
func (memos) SetRemembered([]journal.Memo) {}

// tick returns the next timestamp for an object. These have a resolution of one second.
func (s *simulation) tick() time.Time {
	s.steps++
	return s.state.Taken.Add(time.Duration(s.steps) * time.Second)
}

// apply stores the changes, and returns the outcome.
//
// Tools send one object at a time, and the controller does not wait for the rest. If a range leaves one pool before it
// joins another, its Services are renumbered in between. So apply reconciles after each edit. The exceptions are those
// of the controller: it waits for a series of deletions to end, and applies the chart values all at once.
func (s *simulation) apply(changes *manifest.Changes) *outcome {
	edits := effective(changes.Edits)
	// Each reconcile plans the whole cluster. In a large one, only the edits that endanger IPs are sure to get one.
	spare := maxPlannedObjects / (1 + len(s.state.Services) + len(s.state.Nodes))
	for i := range edits {
		edit := &edits[i]
		previous := s.store(edit)
		switch isLast := i == len(edits)-1; {
		case isLast && changes.Release == nil:
		case !isLast && edit.Action == manifest.Delete && edits[i+1].Action == manifest.Delete:
		case spare > 0 || mayDisplace(previous, edit):
			spare--
			s.settle(edit)
		default:
			s.batched = true
		}
	}
	if release := changes.Release; release != nil {
		s.state.LBClass = release.LBClass
		s.state.IgnoreExcludeLB = release.IgnoreExcludeLB
		s.state.DrainOnCordon = release.DrainOnCordon
		s.state.NoSpeakers = release.NoSpeakers
		for _, edit := range effective(release.Edits) {
			s.store(&edit)
		}
	}
	return s.settle(nil)
}

// effective returns the edits that change something.
func effective(edits []manifest.Edit) []manifest.Edit {
	return slices.DeleteFunc(slices.Clone(edits), func(e manifest.Edit) bool {
		return e.Action != manifest.Create && e.Action != manifest.Update && e.Action != manifest.Delete
	})
}

// mayDisplace reports whether an edit can take IPs from Services other than itself. previous may be nil.
func mayDisplace(previous snapshot.Object, edit *manifest.Edit) bool {
	switch previous := previous.(type) {
	case *v1beta1.IPAddressPool:
		pool, exists := edit.Object.(*v1beta1.IPAddressPool)
		return !exists || !equality.Semantic.DeepEqual(previous.Spec, pool.Spec)
	case *corev1.Namespace:
		return edit.Object != nil && !maps.Equal(previous.Labels, edit.Object.GetLabels())
	}
	return false
}

// store creates, replaces or deletes an object. It returns the previous version, or nil.
func (s *simulation) store(edit *manifest.Edit) (previous snapshot.Object) {
	objects := s.pendingObjects(edit.Kind)
	previous = objects[edit.ObjectID]
	if edit.Action == manifest.Delete {
		delete(objects, edit.ObjectID)
		return previous
	}
	obj := edit.Object.DeepCopyObject().(snapshot.Object)
	objects[edit.ObjectID] = obj
	if previous == nil { // an Update is of one of State.OtherServices
		if edit.Action == manifest.Create {
			obj.SetCreationTimestamp(metav1.NewTime(s.tick()))
			obj.SetUID(uuid.NewUUID())
		}
		return nil
	}
	obj.SetCreationTimestamp(previous.GetCreationTimestamp())
	obj.SetUID(previous.GetUID())
	statusOf(obj).Set(statusOf(previous))
	if svc, isService := obj.(*corev1.Service); isService {
		keepAllocation(svc, previous.(*corev1.Service))
	}
	return previous
}

// pendingObjects returns the objects of a kind, for the caller to change.
func (s *simulation) pendingObjects(kind string) objectsByID {
	for _, list := range s.state.Lists() {
		if list.Kind != kind || s.pending[kind] != nil {
			continue
		}
		s.pending[kind] = objectsByID{}
		for _, obj := range list.Items() {
			s.pending[kind][cluster.IDOf(kind, obj)] = obj
		}
	}
	return s.pending[kind]
}

// flush copies the pending objects to the state.
func (s *simulation) flush() {
	for _, list := range s.state.Lists() {
		if objects, isPending := s.pending[list.Kind]; isPending {
			list.Set(slices.SortedFunc(maps.Values(objects), func(a, b snapshot.Object) int {
				return snapshot.NameOf(a).Compare(snapshot.NameOf(b))
			}))
		}
	}
	clear(s.pending)
}

func statusOf(obj snapshot.Object) reflect.Value {
	return reflect.ValueOf(obj).Elem().FieldByName("Status")
}

// keepAllocation gives an edited Service the annotations that the controller has written so far. If the Service is no
// longer a LoadBalancer, the API server clears its IPs.
func keepAllocation(svc, previous *corev1.Service) {
	for _, name := range []string{api.AnnotationAllocatedFromPool, api.AnnotationAssignedAt} {
		delete(svc.Annotations, name)
		if value, ok := previous.Annotations[name]; ok {
			metav1.SetMetaDataAnnotation(&svc.ObjectMeta, name, value)
		}
	}
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		svc.Status = corev1.ServiceStatus{}
	}
}

// settle reconciles until nothing changes. after is the latest edit if others are still to come, or nil.
func (s *simulation) settle(after *manifest.Edit) *outcome {
	s.flush()
	for reconciles := 1; ; reconciles++ {
		snap, problems, accepted := snapshot.BuildAndAccept(s.state.Objects, s.state.SnapshotOptions())
		now := s.state.Taken.Add(time.Duration(s.steps) * time.Millisecond) // a faster clock would let memos expire
		snap.Remembered = s.memory.Update(s.state.Services, now)
		plan := dynamic.Plan(snap).Result
		options := status.ControllerOptions{
			Namespace: s.state.Namespace,
			Now:       s.tick(),
			Pools:     snap.Pools,
			Accepted:  accepted,
		}
		next, changed, held := status.Preview(s.state.Objects, plan, problems, options)
		s.memory.Follow(snap.Services, &plan, held, now)
		s.noteLosses(&plan, held, after)
		if !changed || reconciles == maxReconciles {
			return &outcome{state: s.state, snapshot: snap, problems: problems, plan: plan}
		}
		s.state.Objects = next
	}
}

// asIs returns the state as an outcome in which each Service has the IPs of its status.
func (s *simulation) asIs() *outcome {
	snap, problems := snapshot.Build(s.state.Objects, s.state.SnapshotOptions())
	s.memory.Update(s.state.Services, s.state.Taken.Time) // so that it notices deletions
	plan := dynamic.Plan(snap).Result
	for i := range snap.Services {
		svc := &snap.Services[i]
		d := plan.DecisionOf(svc.Key)
		if isLeftAlone := svc.Contested || svc.Deleting || d.Reason.Code == reason.OtherLoadBalancer; !isLeftAlone {
			d.Addresses = svc.Assigned
			d.Pools = svc.AssignedPools
		}
	}
	return &outcome{state: s.state, snapshot: snap, problems: problems, plan: plan}
}

func (s *simulation) noteLosses(plan *ipam.Result, held sets.Set[model.ServiceKey], after *manifest.Edit) {
	for i := range plan.Services {
		d := &plan.Services[i]
		if held.Has(d.Key) {
			continue
		}
		for _, cleared := range d.Cleared {
			s.losses[d.Key] = append(s.losses[d.Key], loss{Cleared: cleared, after: after})
		}
	}
}
