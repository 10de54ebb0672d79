// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/managedfields/managedfieldstest"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
)

var (
	diffSeed      = flag.Uint64("diff-seed", 1, "the seed of the first history in TestDiffPredictsController")
	diffHistories = flag.Uint64("diff-histories", 20, "the number of histories in TestDiffPredictsController")
)

// TestDiffPredictsController merges random pull requests into a repository, which a GitOps tool applies to a cluster
// with a running controller. Each time, the IPs, the Valid conditions and the speakers' plans must change as heraldctl
// diff has predicted.
func TestDiffPredictsController(t *testing.T) {
	t.Parallel()
	const pullRequestsPerHistory = 40
	seen := sets.New[string]()
	scheme := kube.NewScheme()
	previewer := manifest.NewPreviewer()
	for seed := *diffSeed; seed < *diffSeed+*diffHistories && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			c := newEditedCluster(t, scheme, seed)
			for range pullRequestsPerHistory {
				c.repository.mergeRandomPullRequest()
				seen.Insert(c.checkPrediction(previewer)...)
				c.patchRarely()
			}
		})
	}
	want := []string{
		"ChangesIP", "GetsIP", "LosesIP", "Refused", "Unannounced", "LosesPort", "Moves", "Rerouted", "Interrupted",
		"Invalid", "Deleted", "Opens", "Resets", "Closes", "harmless",
	}
	if missing := sets.New(want...).Difference(seen); !t.Failed() && len(missing) > 0 {
		t.Errorf("the histories do not cover %v", sets.List(missing))
	}
}

// memoryWindow outlasts a history.
const memoryWindow = 24 * time.Hour

// editedCluster is the API server of one controller.
type editedCluster struct {
	fakeCluster
	t          *testing.T
	seed       uint64
	repository *repository
	controller *allocationReconciler
	journal    memoStore
	writes     int // in the latest reconcile
	// applied are the objects that users have written, with their managed fields.
	applied map[cluster.ObjectID]*unstructured.Unstructured
	// lastManifests has the input of the last write to each of them.
	lastManifests map[cluster.ObjectID]*unstructured.Unstructured
	// lost has the IPs that the controller has taken from each Service since the last prediction.
	lost map[string][]netip.Addr
	// owners are the nodes that answer ARP and NDP.
	owners map[netip.Addr]model.NodeName
}

// cacheWithScheme saves fakeCache the work of building a scheme for each list.
type cacheWithScheme struct {
	*fakeCache
	scheme *runtime.Scheme
}

func (c cacheWithScheme) Scheme() *runtime.Scheme { return c.scheme }

func newEditedCluster(t *testing.T, scheme *runtime.Scheme, seed uint64) *editedCluster {
	c := &editedCluster{
		t:             t,
		seed:          seed,
		repository:    newRepository(t, seed),
		applied:       map[cluster.ObjectID]*unstructured.Unstructured{},
		lastManifests: map[cluster.ObjectID]*unstructured.Unstructured{},
		lost:          map[string][]netip.Addr{},
	}
	c.controller = newController(&c.fakeCluster)
	c.client = cacheWithScheme{&fakeCache{objs: &c.objs}, scheme}
	c.controller.writer = c
	c.controller.memory = memory.New(memoryWindow, &c.journal)
	for _, obj := range c.repository.infrastructure() {
		c.write(obj, "kubelet", false)
	}
	return c
}

func (c *editedCluster) must(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *editedCluster) list(kind string) snapshot.List {
	lists := c.objs.Lists()
	return lists[slices.IndexFunc(lists, func(l snapshot.List) bool { return l.Kind == kind })]
}

// Apply implements writer.
func (c *editedCluster) Apply(_ context.Context, writes []status.Write) writer.Outcome {
	for _, w := range writes {
		if w.Create {
			continue // the controller's ConfigurationState
		}
		c.writes++
		list := c.list(reflect.TypeOf(w.Object).Elem().Name())
		next := list.New()
		if list.Kind == "Service" {
			next = patchedService(c.t, w)
			c.noteLost(w.Object.(*corev1.Service), next.(*corev1.Service))
		} else {
			c.must(json.Unmarshal(c.mergePatch(w.Object, w.Patch), next))
		}
		items := list.Items()
		items[indexOfObject(items, next)] = next
		list.Set(items)
	}
	return writer.Outcome{}
}

func (c *editedCluster) noteLost(before, after *corev1.Service) {
	key := snapshot.NameOf(before).String()
	lost := sets.New(snapshot.Assigned(before)...).Delete(snapshot.Assigned(after)...)
	c.lost[key] = append(c.lost[key], lost.UnsortedList()...)
}

func (c *editedCluster) mergePatch(obj snapshot.Object, patch []byte) []byte {
	encoded, err := json.Marshal(obj)
	c.must(err)
	encoded, err = jsonpatch.MergePatch(encoded, patch)
	c.must(err)
	return encoded
}

func indexOfObject(items []snapshot.Object, obj snapshot.Object) int {
	return slices.IndexFunc(items, func(item snapshot.Object) bool { return item.GetUID() == obj.GetUID() })
}

// write sends an object through the API server's field manager, as a server-side apply or as an update. It reports
// whether the object has changed.
func (c *editedCluster) write(obj *unstructured.Unstructured, manager string, isApply bool) (changed bool) {
	id := cluster.IDOf(obj.GetKind(), obj)
	live := c.applied[id]
	if isApply && c.isApplied(id, obj) {
		return false
	}
	if live == nil {
		live = &unstructured.Unstructured{}
		live.SetGroupVersionKind(obj.GroupVersionKind())
	}
	fields := managedfieldstest.NewFakeFieldManager(managedfields.NewDeducedTypeConverter(), obj.GroupVersionKind())
	var result runtime.Object
	var err error
	if isApply {
		result, err = fields.Apply(live.DeepCopy(), obj.DeepCopy(), manager, true)
	} else {
		result, err = fields.Update(live.DeepCopy(), obj.DeepCopy(), manager)
	}
	c.must(err)
	next := result.(*unstructured.Unstructured)
	content := func(obj *unstructured.Unstructured) []any {
		return []any{obj.GetName(), obj.GetLabels(), obj.GetAnnotations(), obj.Object["spec"]}
	}
	c.applied[id] = next
	c.lastManifests[id] = obj
	if reflect.DeepEqual(content(live), content(next)) {
		return false
	}
	encoded, err := next.MarshalJSON()
	c.must(err)
	typed := c.list(id.Kind).New()
	c.must(json.Unmarshal(encoded, typed))
	typed.SetManagedFields(nil)
	c.store(id, typed)
	return true
}

// isApplied reports whether applying a manifest again would change nothing. The field manager is slow.
func (c *editedCluster) isApplied(id cluster.ObjectID, manifest *unstructured.Unstructured) bool {
	return c.lastManifests[id] == manifest && c.applied[id] != nil
}

func (c *editedCluster) delete(id cluster.ObjectID) {
	delete(c.applied, id)
	list := c.list(id.Kind)
	list.Set(slices.DeleteFunc(list.Items(), func(obj snapshot.Object) bool { return cluster.IDOf(id.Kind, obj) == id }))
}

// store creates or replaces an object in the controller's cache.
func (c *editedCluster) store(id cluster.ObjectID, obj snapshot.Object) {
	time.Sleep(time.Second)
	list := c.list(id.Kind)
	items := list.Items()
	i := slices.IndexFunc(items, func(item snapshot.Object) bool { return cluster.IDOf(id.Kind, item) == id })
	if i < 0 {
		obj.SetCreationTimestamp(metav1.Now())
		obj.SetUID(types.UID(fmt.Sprint(id, time.Now().Unix())))
		list.Set(append(items, obj))
		return
	}
	previous := items[i]
	items[i] = obj
	list.Set(items)
	field := func(obj snapshot.Object, name string) reflect.Value {
		return reflect.ValueOf(obj).Elem().FieldByName(name)
	}
	obj.SetCreationTimestamp(previous.GetCreationTimestamp())
	obj.SetUID(previous.GetUID())
	field(obj, "Status").Set(field(previous, "Status"))
	if svc, ok := obj.(*corev1.Service); ok {
		for name, value := range previous.GetAnnotations() {
			if name == api.AnnotationAllocatedFromPool || name == api.AnnotationAssignedAt {
				metav1.SetMetaDataAnnotation(&svc.ObjectMeta, name, value)
			}
		}
		if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
			svc.Status.LoadBalancer.Ingress = nil
		}
	}
}

// sync applies the repository, prunes, and then applies the chart values. The controller runs between the objects.
func (c *editedCluster) sync() {
	listed := sets.New[cluster.ObjectID]()
	for _, obj := range c.repository.objects {
		listed.Insert(cluster.IDOf(obj.GetKind(), obj))
		if c.write(obj, "kustomize-controller", true) {
			c.settle()
		}
	}
	for id, obj := range c.applied {
		if !listed.Has(id) && obj.GetLabels()["repository"] != "" {
			c.delete(id)
		}
	}
	c.settle()

	values, err := chartobject.Parse(c.repository.values)
	c.must(err)
	writes, err := (&chartObjectReconciler{client: c.client, namespace: ns, wanted: values}).plan(c.t.Context())
	c.must(err)
	for _, w := range writes {
		w.object.SetNamespace(ns)
		if w.action == chartDelete {
			c.delete(cluster.IDOf(w.object.GetKind(), w.object))
		} else {
			c.write(w.object, chartobject.Manager, true)
		}
	}
	c.settle()
}

// patchRarely sets a field of a pool by hand. Later applies keep it, unless they set it too.
func (c *editedCluster) patchRarely() {
	pool := c.applied[cluster.ObjectID{Kind: snapshot.KindPool, Namespace: ns, Name: c.repository.pick("p", "default")}]
	if pool == nil || c.repository.random.IntN(10) > 0 {
		return
	}
	pool = pool.DeepCopy()
	c.must(unstructured.SetNestedField(pool.Object, c.repository.random.IntN(2) == 0, "spec", "autoAssign"))
	c.repository.log("kubectl patch", pool)
	c.write(pool, "kubectl-patch", false)
	c.settle()
}

// settle reconciles until the controller writes nothing, and holds no revocation.
func (c *editedCluster) settle() {
	for range 20 {
		time.Sleep(time.Millisecond)
		c.writes = 0
		_, err := reconcileOnce(c.t, c.controller)
		c.must(err)
		if c.writes > 0 {
			continue
		}
		if c.controller.revocations.nextDue(time.Now()).IsZero() {
			return
		}
		time.Sleep(revocationGrace)
	}
	c.t.Fatalf("-diff-seed=%d: the controller keeps writing", c.seed)
}

// state returns the cluster as heraldctl reads it.
func (c *editedCluster) state() *cluster.State {
	state := &cluster.State{Namespace: ns, Taken: metav1.Now(), Objects: c.objs}
	for _, m := range c.journal.list {
		state.Remembered = append(state.Remembered, cluster.RememberedService{
			Namespace: m.Key.Namespace,
			Name:      m.Key.Name,
			Addresses: m.Addresses,
			Until:     metav1.NewTime(m.Until),
			Released:  m.Released,
			Displaced: m.Displaced,
		})
	}
	for id, obj := range c.applied {
		state.ManagedObjects = append(state.ManagedObjects, cluster.ManagedObject{ObjectID: id, Managers: cluster.ManagersOf(obj)})
	}
	state.L2Statuses = c.l2Statuses()
	return state
}

// userView is what a user can see of a cluster. The keys of Services are "namespace/name".
type userView struct {
	ips map[string][]netip.Addr
	// ports has the only port of each LoadBalancer Service.
	ports map[string]int32
	// refusals has the reason of each Allocated condition that is False.
	refusals map[string]string
	// invalid has the objects with Valid=False, as "Kind/name".
	invalid sets.Set[string]
}

func (c *editedCluster) observe() userView {
	o := userView{ips: map[string][]netip.Addr{}, refusals: map[string]string{}, invalid: sets.New[string]()}
	o.ports = map[string]int32{}
	for _, svc := range c.objs.Services {
		key := snapshot.NameOf(svc).String()
		if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
			o.ports[key] = svc.Spec.Ports[0].Port
		}
		o.ips[key] = snapshot.Assigned(svc)
		if meta.IsStatusConditionFalse(svc.Status.Conditions, api.ConditionAllocated) {
			o.refusals[key] = meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated).Reason
		}
	}
	for _, list := range append(c.objs.Configuration(), c.list("IPReservation")) {
		for _, obj := range list.Items() {
			conditions := reflect.ValueOf(obj).Elem().FieldByName("Status").FieldByName("Conditions").Interface()
			if meta.IsStatusConditionFalse(conditions.([]metav1.Condition), api.ConditionValid) {
				o.invalid.Insert(list.Kind + "/" + obj.GetName())
			}
		}
	}
	return o
}

// losesIP reports whether a Service has lost one of its old IPs during the last sync, if only for a moment.
func (c *editedCluster) losesIP(key string, old, ips []netip.Addr) bool {
	return !sets.New(ips...).HasAll(old...) || sets.New(c.lost[key]...).HasAny(old...)
}

// checkPrediction syncs the repository, and returns the kinds of change that were predicted.
func (c *editedCluster) checkPrediction(previewer *manifest.Previewer) (predicted []string) {
	before, wireBefore := c.observe(), c.observeWire()
	state := c.state()
	options := manifest.Options{DefaultNamespace: ns, Prune: true, Selector: labels.Set{"repository": "main"}.AsSelector()}
	changes, err := previewer.Preview(c.t.Context(), state, c.repository.render(), options)
	c.must(err)
	report := diff.Predict(state, changes)
	clear(c.lost)
	c.sync()
	after, wireAfter := c.observe(), c.observeWire()

	var got, want []string
	for _, s := range report.Services {
		got = append(got, fmt.Sprint(s.Key(), s.Before, s.After, s.Unannounced, s.Harmful))
		predicted = append(predicted, string(s.Change))
	}
	for key := range sets.KeySet(before.ips).Union(sets.KeySet(after.ips)) {
		old, ips := before.ips[key], after.ips[key]
		fellSilent := !sets.New(wireBefore.silent(old)...).HasAll(wireAfter.silent(ips)...)
		disturbed := slices.ContainsFunc(old, func(ip netip.Addr) bool { return wireBefore.disturbs(wireAfter, ip) })
		refused := after.refusals[key] != "" && after.refusals[key] != before.refusals[key]
		losesPort := len(old) > 0 && before.ports[key] != after.ports[key]
		harmed := c.losesIP(key, old, ips) || losesPort || fellSilent || disturbed || (refused && before.refusals[key] == "")
		if harmed || refused || len(ips) != len(old) {
			want = append(want, fmt.Sprint(key, " ", old, ips, wireAfter.silent(ips), harmed))
		}
	}
	if len(report.Services) > 0 && !report.HarmsServices() {
		predicted = append(predicted, "harmless")
	}

	for _, s := range report.Sessions {
		predicted = append(predicted, string(s.Event))
		for _, node := range s.Nodes {
			got = append(got, fmt.Sprint(sessionName{node, s.Peer}, s.Event))
		}
	}
	want = append(want, wireBefore.sessionEvents(wireAfter)...)

	invalid := sets.New[string]()
	for _, p := range report.Objects {
		predicted = append(predicted, string(p.Result))
		if p.Result == diff.Invalid || p.Result == diff.Rejected {
			invalid.Insert(p.Kind + "/" + p.Name)
		}
	}
	// An object that was invalid already is listed only if it is among the manifests, or has another error.
	edited := sets.New[string]()
	for _, edit := range changes.All() {
		edited.Insert(edit.Kind + "/" + edit.Name)
	}
	got = append(got, sets.List(invalid)...)
	unlisted := before.invalid.Difference(edited).Difference(invalid)
	want = append(want, sets.List(after.invalid.Difference(unlisted))...)
	if d := cmp.Diff(want, got, cmpopts.SortSlices(strings.Compare)); d != "" {
		history := strings.Join(c.repository.history, "\n")
		c.t.Fatalf("-diff-seed=%d:\n%s\n%+v\n(-happened +predicted):\n%s", c.seed, history, report, d)
	}
	return predicted
}
