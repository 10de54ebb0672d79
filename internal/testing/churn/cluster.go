// SPDX-License-Identifier: Apache-2.0

// Package churn edits a small cluster at random, and serves it like an API server. The controller's and the speaker's
// tests use it to compare each daemon with the plain planners:
//
//	         /--RoundTrip--> selections --> transforms --> cache --> stages --\
//	Cluster <                                                                  > the same result
//	         \--Objects----> snapshot.Build --> Plan -------------------------/
//
// It finds the fields of each kind by reflection, so it covers a new field automatically. A string field with a format
// of its own should also get a few valid values in words.go.
package churn

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const (
	// Namespace is Herald's own.
	Namespace = "herald"
	// Node is the node whose Pods are in Objects.NodePods.
	Node = "n1"
	// SpeakerLabel is the label of the speakers' Pods, as a selector.
	SpeakerLabel = "component=speaker"
)

// Cluster is a set of objects that changes at random. The same seed and the same calls give the same objects. Only
// RoundTrip may be called concurrently with other methods.
type Cluster struct {
	// Now is the cluster's clock, which Step advances.
	Now time.Time

	filler
	// kinds has each kind once for each unit of its weight.
	kinds []*kind
	// resources is the result of the function with that name.
	resources map[string]schema.GroupVersionKind
	// edits describes the edits of the last Step.
	edits []string

	mu sync.Mutex // guards the rest
	// objects are replaced, and never modified.
	objects map[objectID]snapshot.Object
	// events has all changes. The resource version of each is its index plus 1.
	events []event
	// outages counts the times that all watches have expired.
	outages int
	// changed is closed and replaced after each event or outage.
	changed chan struct{}
}

type objectID struct {
	kind string
	snapshot.Name
}

func idOf(obj snapshot.Object) objectID {
	return objectID{kind: reflect.TypeOf(obj).Elem().Name(), Name: snapshot.NameOf(obj)}
}

// event is a change of an object. before is nil if it was created, and after is nil if it was deleted.
type event struct{ before, after snapshot.Object }

// New returns a working cluster in which most of the possible objects exist.
func New(seed uint64) *Cluster {
	c := &Cluster{
		Now:     time.Unix(1_800_000_000, 0),
		objects: map[objectID]snapshot.Object{},
		changed: make(chan struct{}),

		resources: resources(),
	}
	c.filler = filler{Rand: rand.New(rand.NewPCG(seed, 0)), words: words(), now: &c.Now}
	for _, k := range allKinds() {
		c.kinds = append(c.kinds, slices.Repeat([]*kind{k}, k.weight)...)
		for _, name := range k.names {
			if !c.OneIn(5) {
				c.put(c.newObject(k, name))
			}
		}
	}
	return c
}

// Edit creates, changes, recreates or deletes one object. Most edits change a single field, because a change of
// several would hide that one of them goes unnoticed.
func (c *Cluster) Edit() {
	k := pick(c.Rand, c.kinds)
	name := pick(c.Rand, k.names)
	id := objectID{kind: k.name, Name: parseName(name)}
	old := c.objects[id]
	var what string
	switch {
	case old == nil || c.OneIn(10):
		what = "created"
		c.remove(id)
		c.put(c.newObject(k, name))
	case c.OneIn(12):
		what = "deleted"
		c.remove(id)
	default:
		obj := old.DeepCopyObject().(snapshot.Object)
		what = c.editField(k, obj)
		obj.SetGeneration(old.GetGeneration() + 1)
		c.put(obj)
	}
	c.edits = append(c.edits, fmt.Sprintf("%s %s: %s", k.name, name, what))
}

// newObject returns a working object of a kind, often with a few fields changed.
func (c *Cluster) newObject(k *kind, name string) snapshot.Object {
	obj := k.simplest(name)
	if len(k.variants) > 0 && c.OneIn(2) {
		expandInto(obj, pick(c.Rand, k.variants))
	}
	obj.SetUID(types.UID(fmt.Sprint("uid-", len(c.events))))
	obj.SetGeneration(1)
	obj.SetCreationTimestamp(metav1.NewTime(c.Now))
	for range c.IntN(k.initialEdits + 1) {
		c.editField(k, obj)
	}
	return obj
}

// editField changes one field of an object, or resets it to its simplest value. It describes the result.
func (c *Cluster) editField(k *kind, obj snapshot.Object) string {
	path := pick(c.Rand, k.fields)
	if len(k.often) > 0 && !c.OneIn(3) {
		path = pick(c.Rand, k.often)
	}
	field, fieldName := fieldAt(obj, path)
	simplest, _ := fieldAt(k.simplest(formatName(obj)), path)
	if !reflect.DeepEqual(field.Interface(), simplest.Interface()) && c.OneIn(3) {
		field.Set(simplest)
	} else {
		c.change(field, fieldName)
	}
	if k.admit != nil {
		k.admit(obj)
	}
	return fmt.Sprintf("%s = %s", path, encode(field.Interface()))
}

// put creates or replaces an object. It stores what a client would decode.
func (c *Cluster) put(obj snapshot.Object) {
	c.putEncoded(obj, encode(obj))
}

// putEncoded is put for the JSON of an object that has the kind of like.
func (c *Cluster) putEncoded(like snapshot.Object, encoded []byte) {
	obj := reflect.New(reflect.TypeOf(like).Elem()).Interface().(snapshot.Object)
	utilruntime.Must(json.Unmarshal(encoded, obj))
	c.mu.Lock()
	defer c.mu.Unlock()
	obj.SetResourceVersion(strconv.Itoa(len(c.events) + 1))
	c.events = append(c.events, event{before: c.objects[idOf(obj)], after: obj})
	c.objects[idOf(obj)] = obj
	c.wakeWatches()
}

// remove deletes an object if it exists.
func (c *Cluster) remove(id objectID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.objects[id]; old != nil {
		c.events = append(c.events, event{before: old})
		delete(c.objects, id)
		c.wakeWatches()
	}
}

// list returns the objects of a kind, sorted by name.
func (c *Cluster) list(kind string) (objs []snapshot.Object) {
	for id, obj := range c.objects { // sorted below
		if id.kind == kind {
			objs = append(objs, obj)
		}
	}
	slices.SortFunc(objs, snapshot.CompareNames)
	return objs
}

// Objects returns all objects with all their fields. They must not be modified.
func (c *Cluster) Objects() snapshot.Objects {
	var objs snapshot.Objects
	for _, list := range objs.Lists() {
		list.Set(c.list(list.Kind))
	}
	pods := objs.HeraldPods
	objs.HeraldPods = nil
	for _, pod := range pods {
		if isSpeaker(pod) {
			objs.HeraldPods = append(objs.HeraldPods, pod)
		}
		if pod.Spec.NodeName == Node {
			objs.NodePods = append(objs.NodePods, pod)
		}
	}
	if apiServers := c.objects[objectID{"EndpointSlice", snapshot.Name(kube.APIServerEndpoints())}]; apiServers != nil {
		objs.APIServers = []*discoveryv1.EndpointSlice{apiServers.(*discoveryv1.EndpointSlice)}
	}
	return objs
}

func isSpeaker(pod *corev1.Pod) bool {
	return pod.Namespace == Namespace && pod.Labels["component"] == "speaker"
}

func encode(value any) []byte {
	encoded, err := json.Marshal(value)
	utilruntime.Must(err)
	return encoded
}
