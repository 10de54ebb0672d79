// SPDX-License-Identifier: Apache-2.0

package diff

import (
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

// forever is how long a simulation remembers former IPs. It exceeds the time that the controller's memos have left.
const forever = 365 * 24 * time.Hour

// simulation runs the controller's planner on a copy of a cluster, and applies its writes to that copy.
type simulation struct {
	state  cluster.State
	memory *memory.Memory
	// steps counts the reconciles and the new objects, to give them times in that order.
	steps int
	// losses has the first IP that each Service has lost.
	losses map[model.ServiceKey]loss
}

// loss is an IP that a reconcile has taken from a Service.
type loss struct {
	ipam.Cleared
	// after is the edit that preceded the reconcile, if other edits were still to come.
	after *manifest.Edit
}

func newSimulation(c *cluster.State) *simulation {
	var store memos
	for _, m := range c.Remembered {
		key := model.ServiceKey{Namespace: m.Namespace, Name: m.Name}
		remembered := model.Remembered{Key: key, Addresses: m.Addresses, Released: m.Released, Displaced: m.Displaced}
		store = append(store, journal.Memo{Remembered: remembered, Until: m.Until.Time})
	}
	return &simulation{state: *c, memory: memory.New(forever, store), losses: map[model.ServiceKey]loss{}}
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

// apply stores the edits, and returns the outcome.
//
// kubectl sends one object at a time, and the controller does not wait for the rest. If a range leaves one pool before
// it joins another, its Services are renumbered in between. So apply reconciles after each edit that could do that.
func (s *simulation) apply(edits []manifest.Edit) *Outcome {
	for i := range edits {
		edit := &edits[i]
		if edit.Object == nil {
			continue
		}
		previous := s.store(edit)
		if isLast := i == len(edits)-1; !isLast && mayDisplace(previous, edit) {
			s.settle(edit)
		}
	}
	return s.settle(nil)
}

// mayDisplace reports whether an edit can take IPs from Services other than itself. previous may be nil.
func mayDisplace(previous snapshot.Object, edit *manifest.Edit) bool {
	switch previous := previous.(type) {
	case *v1beta1.IPAddressPool:
		return !equality.Semantic.DeepEqual(previous.Spec, edit.Object.(*v1beta1.IPAddressPool).Spec)
	case *corev1.Namespace:
		return !maps.Equal(previous.Labels, edit.Object.GetLabels())
	}
	return false
}

// store creates or replaces an object. It returns the previous version, or nil.
func (s *simulation) store(edit *manifest.Edit) (previous snapshot.Object) {
	lists := s.state.Lists()
	list := lists[slices.IndexFunc(lists, func(l snapshot.List) bool { return l.Kind == edit.Kind })]
	obj := edit.Object.DeepCopyObject().(snapshot.Object)
	items := list.Items()
	i := slices.IndexFunc(items, func(item snapshot.Object) bool {
		return item.GetName() == edit.Name && item.GetNamespace() == edit.Namespace
	})
	if i < 0 {
		if edit.Creates {
			obj.SetCreationTimestamp(metav1.NewTime(s.tick()))
			obj.SetUID(uuid.NewUUID())
		}
		list.Set(append(items, obj))
		return nil
	}
	previous, items[i] = items[i], obj
	list.Set(items)
	obj.SetCreationTimestamp(previous.GetCreationTimestamp())
	obj.SetUID(previous.GetUID())
	statusOf(obj).Set(statusOf(previous))
	if svc, isService := obj.(*corev1.Service); isService {
		keepAllocation(svc, previous.(*corev1.Service))
	}
	return previous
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
func (s *simulation) settle(after *manifest.Edit) *Outcome {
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
			return &Outcome{pools: s.state.Pools, snapshot: snap, problems: problems, plan: plan}
		}
		s.state.Objects = next
	}
}

func (s *simulation) noteLosses(plan *ipam.Result, held sets.Set[model.ServiceKey], after *manifest.Edit) {
	for i := range plan.Services {
		d := &plan.Services[i]
		if _, noted := s.losses[d.Key]; !noted && len(d.Cleared) > 0 && !held.Has(d.Key) {
			s.losses[d.Key] = loss{Cleared: d.Cleared[0], after: after}
		}
	}
}
