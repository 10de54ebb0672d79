// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/status"
)

// The model's API server has resource versions, an event log per kind, optimistic concurrency, and as much of the
// status subresource as the controller uses.
//
// Stored objects are immutable: an update stores a new one. Caches and plans can therefore keep references to them.

// Errors of the API server.
var (
	errConflict   = errors.New("conflict")
	errNotFound   = errors.New("not found")
	errRefused    = errors.New("refused")
	errNoResponse = errors.New("no response")
)

// stored pairs an object with the intent that it was generated from. The oracle reads the intent instead of the spec,
// so that it shares no parser with the code under test.
type stored[O metav1.Object, I any] struct {
	obj    O
	intent *I
}

func (s stored[O, I]) uid() types.UID { return s.obj.GetUID() }

func (s stored[O, I]) version() int {
	v, err := strconv.Atoi(s.obj.GetResourceVersion())
	if err != nil {
		panic("model: resource version: " + err.Error())
	}
	return v
}

type (
	svc             = stored[*corev1.Service, svcIntent]
	pool            = stored[*v1beta1.IPAddressPool, poolIntent]
	storedNamespace = stored[*corev1.Namespace, nsIntent]
	storedState     = stored[*v1beta1.ConfigurationState, struct{}]
)

// versioned is an object that a table or cache can hold.
type versioned interface {
	uid() types.UID
	version() int
}

// table stores the objects of one kind.
type table[T versioned] struct {
	live map[string]T // by namespace/name
	log  []event[T]
}

type event[T versioned] struct {
	key     string
	val     T
	deleted bool
}

func (t *table[T]) put(key string, val T) {
	if t.live == nil {
		t.live = map[string]T{}
	}
	t.live[key] = val
	t.log = append(t.log, event[T]{key: key, val: val})
}

func (t *table[T]) remove(key string) {
	t.log = append(t.log, event[T]{key: key, val: t.live[key], deleted: true})
	delete(t.live, key)
}

func (t *table[T]) sorted() []T { return values(t.live) }

func values[T any](m map[string]T) []T {
	out := make([]T, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[k])
	}
	return out
}

type apiServer struct {
	rev  int
	uids int
	now  time.Time // whole seconds, like creation timestamps

	services   table[svc]
	pools      table[pool]
	namespaces table[storedNamespace]
	states     table[storedState]

	reservations table[storedReservation]

	patches int // applied so far; a sample is passed to checkMerge

	journals map[string]*corev1.ConfigMap
	// delayedRequests are still in flight, but their clients have given up on them.
	delayedRequests []func()
	// patchedFrom maps each patch to the view that it was computed from.
	patchedFrom map[string]*view
	// assignedFrom maps a Service key and an IP to the view from which that IP was last assigned to the Service.
	assignedFrom map[string]*view
}

// stamp sets the server-managed metadata of a new or updated object.
func (a *apiServer) stamp(m *metav1.ObjectMeta) {
	a.rev++
	m.ResourceVersion = strconv.Itoa(a.rev)
	if m.UID == "" {
		a.uids++
		m.UID = types.UID("uid-" + strconv.Itoa(a.uids))
		m.CreationTimestamp = metav1.NewTime(a.now)
		m.Generation = 1
	}
}

func (a *apiServer) putService(in *svcIntent) {
	key := in.key()
	next := in.object()
	if old, ok := a.services.live[key]; ok {
		next.ObjectMeta = *old.obj.ObjectMeta.DeepCopy()
		next.Status = *old.obj.Status.DeepCopy()
		for _, name := range inputAnnotations() {
			delete(next.Annotations, name)
		}
		next.Annotations = merged(next.Annotations, in.annotations())
		next.Labels = in.labels()
		next.Generation++
		if next.Spec.Type != corev1.ServiceTypeLoadBalancer {
			next.Status.LoadBalancer = corev1.LoadBalancerStatus{} // like the real API server
		}
		if in.deleting && next.DeletionTimestamp == nil {
			next.DeletionTimestamp = &metav1.Time{Time: a.now}
		}
	}
	a.storeService(svc{next, in})
}

func (a *apiServer) storeService(s svc) {
	a.stamp(&s.obj.ObjectMeta)
	a.services.put(s.intent.key(), s)
}

func (a *apiServer) putPool(in *poolIntent) {
	next := in.object()
	if old, ok := a.pools.live[in.name]; ok {
		next.ObjectMeta = *old.obj.ObjectMeta.DeepCopy()
		next.Status = *old.obj.Status.DeepCopy()
		next.Generation++
		if in.deleting && next.DeletionTimestamp == nil {
			next.DeletionTimestamp = &metav1.Time{Time: a.now}
		}
	}
	a.stamp(&next.ObjectMeta)
	a.pools.put(in.name, pool{next, in})
}

func (a *apiServer) putNamespace(in *nsIntent) {
	next := in.object()
	if old, ok := a.namespaces.live[in.name]; ok {
		next.ObjectMeta = *old.obj.ObjectMeta.DeepCopy()
		next.Labels = in.object().Labels
	}
	a.stamp(&next.ObjectMeta)
	a.namespaces.put(in.name, storedNamespace{next, in})
}

// announced is a condition that another writer updates concurrently with the allocator.
const announced = "heraldlb.io/Announced"

// announce updates the Announced condition of a Service.
func (a *apiServer) announce(s svc) {
	next := s.obj.DeepCopy()
	c := metav1.Condition{
		Type:    announced,
		Status:  metav1.ConditionTrue,
		Reason:  "Announcing",
		Message: fmt.Sprintf("revision %d", a.rev),
	}
	next.Status.Conditions = append(slices.DeleteFunc(next.Status.Conditions, func(c metav1.Condition) bool {
		return c.Type == announced
	}), c)
	a.storeService(svc{next, s.intent})
}

// patchBody lists the fields that the model supports in a patch. Any other field fails the test.
type patchBody struct {
	Metadata struct {
		ResourceVersion string
		UID             string
		Annotations     map[string]*string
	}
	Status json.RawMessage
}

type serviceStatus struct {
	LoadBalancer *struct {
		Ingress []corev1.LoadBalancerIngress
	}
	Conditions []struct {
		metav1.Condition
		Directive string `json:"$patch"`
	}
}

func decodeStrict(data []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// patchService applies a patch to services/status.
func (a *apiServer) patchService(key string, w *status.Write) (svc, error) {
	old, ok := a.services.live[key]
	if !ok {
		return svc{}, errNotFound
	}
	if w.Revokes {
		return a.revokeIPs(old, w)
	}
	var p patchBody
	var st serviceStatus
	if err := errors.Join(decodeStrict(w.Patch, &p), decodeStrict(orDefault(p.Status, []byte("{}")), &st)); err != nil {
		return svc{}, fmt.Errorf("patch %s of %s: %w", w.Patch, key, err)
	}
	if p.Metadata.ResourceVersion == "" || p.Metadata.UID == "" {
		return svc{}, fmt.Errorf("patch %s of %s lacks a resourceVersion or UID precondition", w.Patch, key)
	}
	if p.Metadata.ResourceVersion != old.obj.ResourceVersion || p.Metadata.UID != string(old.uid()) {
		return svc{}, errConflict
	}
	next := old.obj.DeepCopy()
	for name, value := range p.Metadata.Annotations {
		if value == nil {
			delete(next.Annotations, name)
			continue
		}
		next.Annotations = merged(next.Annotations, map[string]string{name: *value})
	}
	if st.LoadBalancer != nil {
		next.Status.LoadBalancer.Ingress = st.LoadBalancer.Ingress
	}
	next.Status.Conditions = patchConditions(next.Status.Conditions, &st)
	a.patches++
	if a.patches%200 == 1 {
		if err := checkMerge(old.obj, next, w.Patch); err != nil {
			return svc{}, err
		}
	}
	for i := range next.Status.LoadBalancer.Ingress {
		if in := &next.Status.LoadBalancer.Ingress[i]; in.IPMode == nil {
			vip := corev1.LoadBalancerIPModeVIP // the real API server's default
			in.IPMode = &vip
		}
	}
	s := svc{next, old.intent}
	a.storeService(s)
	return s, nil
}

// revokeIPs applies a patch that removes IPs. Its precondition is the list of IPs, not the resource version.
func (a *apiServer) revokeIPs(old svc, w *status.Write) (svc, error) {
	p, err := jsonpatch.DecodePatch(w.Patch)
	if err != nil {
		return svc{}, err
	}
	before, err := json.Marshal(old.obj)
	if err != nil {
		return svc{}, err
	}
	after, err := p.Apply(before)
	if err != nil {
		return svc{}, errConflict
	}
	var next corev1.Service
	if err := json.Unmarshal(after, &next); err != nil {
		return svc{}, err
	}
	s := svc{&next, old.intent}
	a.storeService(s)
	return s, nil
}

// checkMerge compares the model's result with a real strategic merge patch, which is too slow to use for every write.
func checkMerge(old, got *corev1.Service, patch []byte) error {
	before, err := json.Marshal(old)
	if err != nil {
		return err
	}
	after, err := strategicpatch.StrategicMergePatch(before, patch, corev1.Service{})
	if err != nil {
		return err
	}
	var want corev1.Service
	if err := json.Unmarshal(after, &want); err != nil {
		return err
	}
	plain, err := json.Marshal(got) // times lose their zone
	if err != nil {
		return err
	}
	var have corev1.Service
	if err := json.Unmarshal(plain, &have); err != nil {
		return err
	}
	byType := func(a, b metav1.Condition) int { return bytes.Compare([]byte(a.Type), []byte(b.Type)) }
	slices.SortFunc(want.Status.Conditions, byType)
	slices.SortFunc(have.Status.Conditions, byType)
	if len(want.Status.Conditions) == 0 {
		want.Status.Conditions = nil // treat an empty list as nil
	}
	if !reflect.DeepEqual(want.Status, have.Status) || !maps.Equal(want.Annotations, have.Annotations) {
		return fmt.Errorf("the model's merge of %s differs from the real one: %+v, want %+v",
			patch, have.Status, want.Status)
	}
	return nil
}

func (a *apiServer) patchPool(w *status.Write) (pool, error) {
	old, ok := a.pools.live[w.Object.GetName()]
	if !ok {
		return pool{}, errNotFound
	}
	next := old.obj.DeepCopy()
	if err := mergeStatus(w, next.ResourceVersion, &next.Status); err != nil {
		return pool{}, err
	}
	a.stamp(&next.ObjectMeta)
	p := pool{next, old.intent}
	a.pools.put(next.Name, p)
	return p, nil
}

func (a *apiServer) patchState(w *status.Write) (storedState, error) {
	old, ok := a.states.live[w.Object.GetName()]
	if ok == w.Create {
		return storedState{}, errConflict // exists already, or is gone
	}
	var next *v1beta1.ConfigurationState
	if w.Create {
		next = w.Object.DeepCopyObject().(*v1beta1.ConfigurationState)
	} else {
		next = old.obj.DeepCopy()
	}
	if err := mergeStatus(w, next.ResourceVersion, &next.Status); err != nil {
		return storedState{}, err
	}
	a.stamp(&next.ObjectMeta)
	s := storedState{next, nil}
	a.states.put(next.Name, s)
	return s, nil
}

// mergeStatus applies a JSON merge patch, which the controller uses for custom resources, to the status that into
// points to.
func mergeStatus(w *status.Write, version string, into any) error {
	var p patchBody
	if err := decodeStrict(w.Patch, &p); err != nil {
		return fmt.Errorf("patch %s: %w", w.Patch, err)
	}
	if p.Metadata.ResourceVersion != version {
		return errConflict
	}
	before, err := json.Marshal(into)
	if err != nil {
		return err
	}
	after, err := jsonpatch.MergePatch(before, p.Status)
	if err != nil {
		return err
	}
	reflect.ValueOf(into).Elem().SetZero()
	return decodeStrict(after, into)
}

func merged(into, add map[string]string) map[string]string {
	if into == nil {
		into = map[string]string{}
	}
	maps.Copy(into, add)
	return into
}

func orDefault(b, other []byte) []byte {
	if len(b) == 0 {
		return other
	}
	return b
}

// patchConditions applies the conditions of a strategic merge patch.
func patchConditions(conditions []metav1.Condition, patch *serviceStatus) []metav1.Condition {
	for _, c := range patch.Conditions {
		i := slices.IndexFunc(conditions, func(o metav1.Condition) bool { return o.Type == c.Type })
		switch {
		case c.Directive == "delete" && i >= 0:
			conditions = slices.Delete(conditions, i, i+1)
		case i >= 0:
			conditions[i] = c.Condition
		case c.Directive == "":
			conditions = append(conditions, c.Condition)
		}
	}
	return conditions
}
