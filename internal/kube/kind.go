// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// cachedKind is the state of one kind in a Cache. It has either an informer, or a table and its reflector.
type cachedKind struct {
	gvk       schema.GroupVersionKind
	selection cache.ByObject
	informer  toolscache.SharedIndexInformer
	table     anyTableStore
	reflector *toolscache.Reflector
	// listError is the error from the most recent list request, or nil.
	listError atomic.Pointer[error]
	// missing means that the API server does not know the kind.
	missing atomic.Bool
	// connecting means that a watch is waiting for the API server to accept it.
	connecting atomic.Bool
	written    lastWrite
	// tombstones keeps deleted objects in List results until it is clear that they did not disappear along with their
	// CRD. It is nil except for the kinds in keepTombstones.
	tombstones *tombstones
	// lastList is the last result of objects, or nil.
	lastList atomic.Pointer[objectList]
}

// objectList has the objects of a kind at one version of its informer's store, and of its tombstones.
type objectList struct {
	version    string
	tombstones uint64
	objects    []snapshot.Object
}

// store is what a table and the store of an informer have in common.
type store interface {
	// LastStoreSyncResourceVersion returns the resource version of the last list or event that the store reflects.
	LastStoreSyncResourceVersion() string
	List() []any
}

// String returns the kind as users write it, such as BGPPeer.metallb.io.
func (k *cachedKind) String() string { return k.gvk.GroupKind().String() }

func (k *cachedKind) store() store {
	if k.table != nil {
		return k.table
	}
	return k.informer.GetStore()
}

// hasSynced reports whether the first list has arrived.
func (k *cachedKind) hasSynced() bool {
	if k.table != nil {
		return k.table.hasSynced()
	}
	return k.informer.HasSynced()
}

// objects returns the objects of an informer and the tombstones, sorted by name and without copying them. Until one
// changes, it normally returns the same slice.
func (k *cachedKind) objects() []snapshot.Object {
	current := &objectList{version: k.store().LastStoreSyncResourceVersion()}
	if k.tombstones != nil {
		current.tombstones = k.tombstones.revision.Load()
	}
	last := k.lastList.Load()
	sameVersion := last != nil && last.version == current.version && last.tombstones == current.tombstones
	if sameVersion && current.version != "" && k.notRelistedSince(last) {
		return last.objects
	}
	stored := func() (objects []snapshot.Object) {
		for _, item := range k.store().List() {
			objects = append(objects, item.(snapshot.Object))
		}
		return objects
	}
	if k.tombstones != nil {
		current.objects = k.tombstones.addTo(stored)
	} else {
		current.objects = stored()
	}
	slices.SortFunc(current.objects, snapshot.CompareNames)
	k.lastList.Store(current)
	return current.objects
}

// notRelistedSince reports whether the store is known not to have been refilled since a list was made. The version
// cannot tell, because versions repeat after an etcd restore. A relist replaces every object, so one check is enough.
func (k *cachedKind) notRelistedSince(list *objectList) bool {
	if len(list.objects) == 0 {
		return false
	}
	first := list.objects[0]
	return k.get(client.ObjectKeyFromObject(first)) == first
}

// get returns an object without copying it, or nil.
func (k *cachedKind) get(key client.ObjectKey) client.Object {
	if k.table != nil {
		return k.table.get(key)
	}
	name := toolscache.NamespacedNameAsObjectName(key)
	item, _, _ := k.informer.GetStore().GetByKey(name.String()) // a store in memory has no errors
	obj, _ := item.(client.Object)
	return obj
}

// onChange calls changed after an object was added or deleted, or has changed in more than its resource version.
// changed must not block.
func (k *cachedKind) onChange(changed func(client.ObjectKey)) error {
	if k.table != nil {
		k.table.subscribe(changed)
		return nil
	}
	notify := func(obj any) {
		name, _ := toolscache.DeletionHandlingObjectToName(obj) // each object has metadata
		changed(name.AsNamespacedName())
	}
	_, err := k.informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    notify,
		DeleteFunc: notify,
		UpdateFunc: func(before, after any) {
			if !snapshot.SameContent(before.(client.Object), after.(client.Object)) {
				notify(after)
			}
		},
	})
	return err
}
