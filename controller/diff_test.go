// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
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
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

var (
	diffSeed      = flag.Uint64("diff-seed", 1, "the seed of the first history in TestDiffPredictsController")
	diffHistories = flag.Uint64("diff-histories", 20, "the number of histories in TestDiffPredictsController")
)

// TestDiffPredictsController applies files of random edits to a cluster with a running allocationReconciler. Each time,
// the IPs, the Valid conditions and the speakers' plans must change as heraldctl diff has predicted.
func TestDiffPredictsController(t *testing.T) {
	t.Parallel()
	const filesPerHistory = 40
	seen := sets.New[string]()
	scheme := kube.NewScheme()
	for seed := *diffSeed; seed < *diffSeed+*diffHistories && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			c := newEditedCluster(t, scheme, seed)
			for range filesPerHistory {
				seen.Insert(c.checkPrediction(c.randomFile())...)
			}
		})
	}
	want := []string{"ChangesIP", "GetsIP", "Invalid", "LosesIP", "Refused", "Unannounced"}
	if !t.Failed() && !seen.HasAll(want...) {
		t.Errorf("the histories cover only %v, want %v", sets.List(seen), want)
	}
}

// memoryWindow outlasts a history.
const memoryWindow = 24 * time.Hour

// editedCluster is the API server of one controller.
type editedCluster struct {
	fakeCluster
	t          *testing.T
	seed       uint64
	random     *rand.Rand
	controller *allocationReconciler
	journal    memoStore
	writes     int      // in the latest reconcile
	history    []string // all edits so far
}

// cacheWithScheme saves fakeCache the work of building a scheme for each list.
type cacheWithScheme struct {
	*fakeCache
	scheme *runtime.Scheme
}

func (c cacheWithScheme) Scheme() *runtime.Scheme { return c.scheme }

func newEditedCluster(t *testing.T, scheme *runtime.Scheme, seed uint64) *editedCluster {
	c := &editedCluster{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0))}
	c.controller = newController(&c.fakeCluster)
	c.client = cacheWithScheme{&fakeCache{objs: &c.objs}, scheme}
	c.controller.writer = c
	c.controller.memory = memory.New(memoryWindow, &c.journal)
	for _, name := range []string{"a", "b"} {
		c.store(c.edit("Node", "", name, "", ""))
		c.store(c.edit("Namespace", "", name, "", ""))
	}
	for i := range randomServices {
		namespace, name := randomServiceName(i)
		labels := "labels: {kubernetes.io/service-name: " + name + "}"
		endpoints := "endpoints: [{addresses: [pod], nodeName: " + c.pick("a", "b") + "}]"
		c.store(c.edit("EndpointSlice", namespace, name+"-4", labels, "addressType: IPv4, "+endpoints))
		c.store(c.edit("EndpointSlice", namespace, name+"-6", labels, "addressType: IPv6, "+endpoints))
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
func (c *editedCluster) Apply(_ context.Context, writes []status.Write) kube.Outcome {
	for _, w := range writes {
		if w.Create {
			continue // the controller's ConfigurationState
		}
		c.writes++
		list := c.list(reflect.TypeOf(w.Object).Elem().Name())
		next := list.New()
		if list.Kind == "Service" {
			next = patchedService(c.t, w)
		} else {
			c.must(json.Unmarshal(c.mergePatch(w.Object, w.Patch), next))
		}
		items := list.Items()
		items[indexOfObject(items, next)] = next
		list.Set(items)
	}
	return kube.Outcome{}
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

// store does the API server's work. It reports whether it has changed the spec or the labels of an existing object.
func (c *editedCluster) store(edit manifest.Edit) (changed bool) {
	time.Sleep(time.Second)
	list := c.list(edit.Kind)
	items := list.Items()
	obj := edit.Object.DeepCopyObject().(snapshot.Object)
	i := indexOfObject(items, obj)
	if i < 0 {
		obj.SetCreationTimestamp(metav1.Now())
		list.Set(append(items, obj))
		return false
	}
	previous := items[i]
	items[i] = obj
	list.Set(items)
	field := func(obj snapshot.Object, name string) reflect.Value {
		return reflect.ValueOf(obj).Elem().FieldByName(name)
	}
	obj.SetCreationTimestamp(previous.GetCreationTimestamp())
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
	sameSpec := reflect.DeepEqual(field(obj, "Spec").Interface(), field(previous, "Spec").Interface())
	return !sameSpec || !reflect.DeepEqual(obj.GetLabels(), previous.GetLabels())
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
	return state
}

// userView is what a user can see of a cluster. The keys of Services are "namespace/name".
type userView struct {
	ips map[string][]netip.Addr
	// refusals has the reason of each Allocated condition that is False.
	refusals map[string]string
	// invalid has the objects with Valid=False, as "Kind/name".
	invalid sets.Set[string]
}

func (c *editedCluster) observe() userView {
	o := userView{ips: map[string][]netip.Addr{}, refusals: map[string]string{}, invalid: sets.New[string]()}
	for _, svc := range c.objs.Services {
		key := snapshot.NameOf(svc).String()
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

// unannounced returns the IPs of each Service for which no speaker has a candidate or a route.
func (c *editedCluster) unannounced() map[string][]netip.Addr {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: ns})
	announced := sets.New[netip.Addr]()
	for _, node := range snap.Nodes {
		plan := announce.Plan(&snap, node.Name)
		for _, g := range plan.Groups {
			if len(g.Candidates) > 0 {
				announced.Insert(g.Addresses...)
			}
		}
		for _, session := range bgp.Plan(&snap, node.Name, plan.BGP, bgp.Inputs{}).Sessions {
			for route := range session.Routes.Values() {
				announced.Insert(route.Prefix.Addr())
			}
		}
	}
	out := map[string][]netip.Addr{}
	for _, svc := range snap.Services {
		out[svc.Key.String()] = slices.DeleteFunc(slices.Clone(svc.Assigned), announced.Has)
	}
	return out
}

// checkPrediction applies a file, and returns the kinds of change that were predicted.
func (c *editedCluster) checkPrediction(file []manifest.Edit) (predicted []string) {
	before, silentBefore := c.observe(), c.unannounced()
	report := diff.Predict(c.state(), file)
	edited := sets.New[string]()
	for _, edit := range file {
		edited.Insert(edit.Kind + "/" + edit.Name)
		// The controller may run after any edit. These are the ones after which that can cost an IP.
		if c.store(edit) && (edit.Kind == snapshot.KindPool || edit.Kind == "Namespace") {
			c.settle()
		}
	}
	c.settle()
	after, silentAfter := c.observe(), c.unannounced()

	var got, want []string
	for _, s := range report.Services {
		got = append(got, fmt.Sprint(s.Namespace+"/"+s.Name, s.Before, s.After, s.Unannounced))
		predicted = append(predicted, string(s.Change))
	}
	for key, ips := range after.ips {
		moved := !sets.New(ips...).Equal(sets.New(before.ips[key]...))
		fellSilent := !sets.New(silentBefore[key]...).HasAll(silentAfter[key]...)
		refused := after.refusals[key] != "" && after.refusals[key] != before.refusals[key]
		if moved || fellSilent || refused {
			want = append(want, fmt.Sprint(key, before.ips[key], ips, silentAfter[key]))
		}
	}
	invalid := sets.New[string]()
	for _, p := range report.Objects {
		if p.Result == diff.Invalid {
			invalid.Insert(p.Kind + "/" + p.Name)
			predicted = append(predicted, string(p.Result))
		}
	}
	// An object that was invalid already is listed only if it is edited, or has another error.
	got = append(got, sets.List(invalid)...)
	unlisted := before.invalid.Difference(edited).Difference(invalid)
	want = append(want, sets.List(after.invalid.Difference(unlisted))...)
	if d := cmp.Diff(want, got, cmpopts.SortSlices(strings.Compare)); d != "" {
		c.t.Fatalf("-diff-seed=%d (-happened +predicted):\n%s\n%s", c.seed, d, strings.Join(c.history, "\n"))
	}
	return predicted
}

// edit returns an edit whose metadata and other fields are given as the content of YAML flow mappings.
func (c *editedCluster) edit(kind, namespace, name, metadata, fields string) manifest.Edit {
	text := fmt.Sprintf("{metadata: {%s}, %s}", metadata, fields)
	c.history = append(c.history, fmt.Sprintf("%s %s/%s %s", kind, namespace, name, text))
	obj := c.list(kind).New()
	c.must(yaml.Unmarshal([]byte(text), obj))
	obj.SetNamespace(namespace)
	obj.SetName(name)
	obj.SetUID(types.UID(kind + "/" + name))
	return manifest.Edit{Kind: kind, Namespace: namespace, Name: name, Object: obj, Creates: true}
}

func (c *editedCluster) pick(choices ...string) string { return choices[c.random.IntN(len(choices))] }

// rarely returns one of the fields, followed by a comma, in one of four calls. Otherwise it returns "".
func (c *editedCluster) rarely(fields ...string) string {
	return c.pick("", "", "", c.pick(fields...)+", ")
}

const randomServices = 8

func randomServiceName(i int) (namespace, name string) {
	return []string{"a", "b"}[i%2], fmt.Sprint("s", i)
}

func (c *editedCluster) randomFile() (file []manifest.Edit) {
	c.history = append(c.history, "---")
	for range 1 + c.random.IntN(4) {
		switch n := c.random.IntN(10); {
		case n < 4:
			file = append(file, c.randomService())
		case n < 7:
			file = append(file, c.randomPool())
		default:
			file = append(file, c.randomOther())
		}
	}
	return file
}

func (c *editedCluster) randomIP() string { return fmt.Sprint("192.0.2.", c.random.IntN(12)) }

func (c *editedCluster) randomService() manifest.Edit {
	namespace, name := randomServiceName(c.random.IntN(randomServices))
	annotations := c.rarely("metallb.io/allow-shared-ip: key") + c.rarely(
		"metallb.io/address-pool: "+c.pick("p", "q", "r"),
		"metallb.io/loadBalancerIPs: "+c.randomIP(),
		fmt.Sprintf(`metallb.io/loadBalancerIPs: "%s,%s"`, c.randomIP(), c.randomIP()),
	)
	const single, dual = "clusterIPs: [10.96.0.1]", `clusterIPs: [10.96.0.1, "fd00::1"], ipFamilyPolicy: `
	spec := fmt.Sprintf("spec: {%s type: %s, ports: [{port: %s}], %s}",
		c.rarely("externalTrafficPolicy: Local"),
		c.pick("LoadBalancer", "LoadBalancer", "LoadBalancer", "LoadBalancer", "ClusterIP"),
		c.pick("80", "443"),
		c.pick(single, single, dual+"PreferDualStack", dual+"RequireDualStack"))
	return c.edit("Service", namespace, name, "annotations: {"+annotations+"}", spec)
}

func (c *editedCluster) randomPool() manifest.Edit {
	first := c.random.IntN(10)
	addresses := fmt.Sprintf("192.0.2.%d-192.0.2.%d", first, first+c.random.IntN(4))
	addresses += c.pick("", fmt.Sprintf(`, "2001:db8::%d/127"`, 2*c.random.IntN(4)))
	options := c.rarely(
		"autoAssign: false",
		"serviceAllocation: {priority: 1, namespaces: [a]}",
		"serviceAllocation: {namespaceSelectors: [{matchLabels: {tier: gold}}]}",
		"quotas: [{ipv4: 1}]",
	)
	return c.edit(snapshot.KindPool, ns, c.pick("p", "q", "r"), "", "spec: {"+options+"addresses: ["+addresses+"]}")
}

func (c *editedCluster) randomOther() manifest.Edit {
	gold := c.pick("", "labels: {tier: gold}")
	nodes := c.rarely("nodeSelectors: [{matchLabels: {tier: gold}}]")
	switch kind := c.pick("Node", "Namespace", "IPReservation", "BGPPeer", "L2Advertisement", "BGPAdvertisement"); kind {
	case "Node", "Namespace":
		return c.edit(kind, "", c.pick("a", "b"), gold, "")
	case "IPReservation":
		return c.edit(kind, "a", "kept", "", "spec: {"+c.pick("addresses: ["+c.randomIP()+"]", "pool: p, ipv4: 1")+"}")
	case snapshot.KindPeer:
		options := nodes + c.rarely("dualStackAddressFamily: true", "bfdProfile: missing")
		return c.edit(kind, ns, "tor", "", "spec: {"+options+"myASN: 1, peerASN: 2, peerAddress: 172.16.0.1}")
	default:
		return c.edit(kind, ns, "ad", "", "spec: {"+nodes+"ipAddressPools: ["+c.pick("", "p", "q, r")+"]}")
	}
}
