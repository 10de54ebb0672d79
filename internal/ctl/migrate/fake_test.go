// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/rollout"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/kube"
)

var errInjected = errors.New("injected failure")

// fault makes one request fail.
type fault struct {
	request int // counted from 1
	// responseLost is true if the request takes effect, and false if it is refused.
	responseLost bool
}

// objectKey omits the API group, so that test data needs no apiVersion.
type objectKey struct{ Kind, Namespace, Name string }

// fakeCluster simulates the API server, the workload controllers and Helm. Unlike controller-runtime's fake client, it
// is cheap to copy, which the fault injection tests do for every request.
type fakeCluster struct {
	client.Client // nil: a migration uses only the methods below

	t             *testing.T
	objects       map[objectKey]string // JSON
	releaseStatus string
	releaseArgs   []string // of the latest revision
	releaseValues string   // JSON
	editedByHand  bool     // someone has changed the release's objects with kubectl
	heraldCrashes bool
	problems      []status.Finding // of heraldctl status
	// read returns the cluster as heraldctl sees it. If it is nil, there are no Services.
	read func(tookOver bool) (*cluster.State, error)

	fault    fault
	requests []string
	warnings []string
}

// newFakeCluster returns a cluster with the objects in a YAML list.
func newFakeCluster(t *testing.T, manifest string) *fakeCluster {
	t.Helper()
	c := &fakeCluster{t: t, objects: map[objectKey]string{}}
	var objects []map[string]any
	c.must(yaml.Unmarshal([]byte(manifest), &objects))
	for _, o := range objects {
		c.store(&unstructured.Unstructured{Object: o})
	}
	return c
}

func (c *fakeCluster) clone() *fakeCluster {
	return &fakeCluster{t: c.t, objects: maps.Clone(c.objects), releaseStatus: c.releaseStatus, releaseArgs: c.releaseArgs}
}

func (c *fakeCluster) cluster() Cluster {
	warn := func(message string) { c.warnings = append(c.warnings, message) }
	return Cluster{
		Client: c, Helm: c.helm, Exec: c.exec, Warn: warn, AwaitHealthy: c.awaitHealthy, View: c.view,
	}
}

// readAfterTakeover is a request whose failure is retried or, in a rollback, only a warning.
const readAfterTakeover = "check Services after the takeover"

func (c *fakeCluster) view(context.Context, Found) (*ctl.View, error) {
	tookOver := c.objects[metallbSpeakerKey] != "" && workloadOf(c.fields(metallbSpeakerKey)).Stopped
	request := "check Services"
	if tookOver {
		request = readAfterTakeover
	}
	if c.read == nil {
		return ctl.NewView(&cluster.State{}), c.serveReadOnly(request)
	}
	state, err := c.read(tookOver)
	if err != nil {
		return nil, err
	}
	return ctl.NewView(state), nil
}

func (c *fakeCluster) awaitHealthy(_ context.Context, out io.Writer, _ string, scope status.Scope) error {
	for _, p := range c.problems {
		fmt.Fprintln(out, "Problem:", p.Kind)
	}
	if slices.ContainsFunc(c.problems, scope) {
		return status.ErrUnhealthy
	}
	return c.serveReadOnly("check status")
}

func (c *fakeCluster) must(err error) {
	if err != nil {
		c.t.Helper()
		c.t.Fatal(err)
	}
}

// serve records a request and handles it, subject to the fault.
func (c *fakeCluster) serve(request string, handle func() error) error {
	c.requests = append(c.requests, request)
	if len(c.requests) != c.fault.request {
		return handle()
	}
	if c.fault.responseLost {
		_ = handle()
	}
	return errInjected
}

// serveReadOnly is serve for a request that has no effect.
func (c *fakeCluster) serveReadOnly(request string) error {
	return c.serve(request, func() error { return nil })
}

// serveObject is serve for a request that names an object, which must exist unless the request creates it.
func (c *fakeCluster) serveObject(verb string, obj client.Object, dryRun []string, handle func(objectKey)) error {
	key := keyFor(obj)
	return c.serve(fmt.Sprint(verb, " ", key, dryRun), func() error {
		_, exists := c.objects[key]
		switch {
		case len(dryRun) > 0:
		case verb == "create" && exists:
			return apierrors.NewAlreadyExists(schema.GroupResource{Resource: key.Kind}, key.Name)
		case verb != "create" && !exists:
			return apierrors.NewNotFound(schema.GroupResource{Resource: key.Kind}, key.Name)
		default:
			handle(key)
		}
		return nil
	})
}

func keyFor(obj client.Object) objectKey {
	return objectKey{obj.GetObjectKind().GroupVersionKind().Kind, obj.GetNamespace(), obj.GetName()}
}

func (c *fakeCluster) store(obj client.Object) {
	data, err := json.Marshal(obj)
	c.must(err)
	c.objects[keyFor(obj)] = string(data)
}

func (c *fakeCluster) load(key objectKey, apiVersion string) (u unstructured.Unstructured) {
	c.must(json.Unmarshal([]byte(c.objects[key]), &u.Object))
	u.SetAPIVersion(apiVersion)
	return u
}

func (c *fakeCluster) fields(key objectKey) (o *object) {
	c.must(json.Unmarshal([]byte(c.objects[key]), &o))
	return o
}

// daemonSet returns a workload as a DaemonSet.
func (c *fakeCluster) daemonSet(key objectKey) (set *appsv1.DaemonSet) {
	c.must(json.Unmarshal([]byte(c.objects[key]), &set))
	return set
}

// isReady reports whether a DaemonSet is running and rolled out.
func (c *fakeCluster) isReady(key objectKey) bool {
	return !workloadOf(c.fields(key)).Stopped && rollout.OfDaemonSet(c.daemonSet(key)).Done()
}

func (c *fakeCluster) merge(key objectKey, patch string) {
	merged, err := jsonpatch.MergePatch([]byte(c.objects[key]), []byte(patch))
	c.must(err)
	c.objects[key] = string(merged)
}

func (k objectKey) isWorkload() bool { return k.Kind == "Deployment" || k.Kind == "DaemonSet" }

// finishRollout brings a workload's status up to date.
func (c *fakeCluster) finishRollout(key objectKey) {
	if c.heraldCrashes && strings.HasPrefix(key.Name, "herald-") {
		return
	}
	o := c.fields(key)
	pods := 1
	if workloadOf(o).Stopped {
		pods = 0
	}
	c.merge(key, fmt.Sprintf(`{"status": {"observedGeneration": %d,
		"replicas": %[2]d, "updatedReplicas": %[2]d, "availableReplicas": %[2]d,
		"desiredNumberScheduled": %[2]d, "currentNumberScheduled": %[2]d, "updatedNumberScheduled": %[2]d,
		"numberReady": %[2]d, "numberAvailable": %[2]d}}`, c.daemonSet(key).Generation, pods))
	if c.heraldCrashes && key == metallbSpeakerKey && c.objects[heraldSpeakerKey] != "" {
		c.merge(key, `{"status": {"desiredNumberScheduled": 2}}`) // an old Herald Pod holds the second node's ports
	}
}

// Get finishes a rollout only after it has been polled, so that a missing wait is noticed.
func (c *fakeCluster) Get(_ context.Context, name client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	gvk, err := apiutil.GVKForObject(obj, fakeScheme)
	c.must(err)
	obj.GetObjectKind().SetGroupVersionKind(gvk)
	obj.SetNamespace(name.Namespace)
	obj.SetName(name.Name)
	return c.serveObject("get", obj, nil, func(key objectKey) {
		stored := c.load(key, gvk.GroupVersion().String())
		if u, ok := obj.(*unstructured.Unstructured); ok {
			*u = stored
		} else {
			c.must(runtime.DefaultUnstructuredConverter.FromUnstructured(stored.Object, obj))
		}
		if key.isWorkload() {
			c.finishRollout(key)
		}
	})
}

// List returns nothing for the typed lists that explain a holdup. Those are best effort, so they get no faults.
func (c *fakeCluster) List(_ context.Context, into client.ObjectList, opts ...client.ListOption) error {
	l, ok := into.(*unstructured.UnstructuredList)
	if !ok {
		return nil
	}
	itemKind := strings.TrimSuffix(l.GetKind(), "List")
	namespace := new(client.ListOptions).ApplyOptions(opts).Namespace
	return c.serve("list "+itemKind, func() error {
		if itemKind == "FRRConfiguration" && c.objects[crdKey(frrConfigurations)] == "" {
			return &meta.NoKindMatchError{GroupKind: kindFRRConfiguration.gvk().GroupKind()}
		}
		for key := range c.objects {
			if key.Kind == itemKind && (namespace == allNamespaces || key.Namespace == namespace) {
				l.Items = append(l.Items, c.load(key, l.GetAPIVersion()))
			}
		}
		slices.SortFunc(l.Items, func(a, b unstructured.Unstructured) int {
			return strings.Compare(a.GetNamespace()+"/"+a.GetName(), b.GetNamespace()+"/"+b.GetName())
		})
		return nil
	})
}

func crdKey(name string) objectKey { return objectKey{Kind: "CustomResourceDefinition", Name: name} }

func (c *fakeCluster) Create(_ context.Context, obj client.Object, opts ...client.CreateOption) error {
	dryRun := new(client.CreateOptions).ApplyOptions(opts).DryRun
	return c.serveObject("create", obj, dryRun, func(objectKey) { c.store(obj) })
}

func (c *fakeCluster) Update(_ context.Context, obj client.Object, opts ...client.UpdateOption) error {
	dryRun := new(client.UpdateOptions).ApplyOptions(opts).DryRun
	return c.serveObject("update", obj, dryRun, func(objectKey) { c.store(obj) })
}

func (c *fakeCluster) Delete(_ context.Context, obj client.Object, opts ...client.DeleteOption) error {
	dryRun := new(client.DeleteOptions).ApplyOptions(opts).DryRun
	return c.serveObject("delete", obj, dryRun, func(key objectKey) { delete(c.objects, key) })
}

func (c *fakeCluster) Patch(_ context.Context, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
	dryRun := new(client.PatchOptions).ApplyOptions(opts).DryRun
	return c.serveObject("patch", obj, dryRun, func(key objectKey) {
		data, err := patch.Data(obj)
		c.must(err)
		c.merge(key, string(data))
		if key.isWorkload() {
			c.merge(key, `{"metadata": {"generation": 1}, "status": {"observedGeneration": 0}}`)
		}
	})
}

var fakeScheme = kube.NewScheme()

func (*fakeCluster) Scheme() *runtime.Scheme { return fakeScheme }

func (*fakeCluster) IsObjectNamespaced(runtime.Object) (bool, error) { return true, nil }

func (c *fakeCluster) exec(_ context.Context, pod client.ObjectKey, _ string, command ...string) (string, error) {
	const failedSessions = `Neighbor  EstdCnt DropCnt ResetTime Reason
192.0.2.1       0       0     never Notification received (Cease/Connection Collision Resolution)
192.0.2.2       0       0     never Waiting for peer OPEN
`
	return failedSessions, c.serveReadOnly(fmt.Sprint("exec ", pod, command))
}

// The fake chart's objects. They are always in the lb namespace. As with Helm 3, the speaker lists no UDP port.
const (
	heraldCRDs = `
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: bgpsessions.heraldlb.io}, spec: {}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: bgppeers.metallb.io}, spec: {from: herald}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}, spec: {quotas: {}}}`
	heraldBinding    = `{"kind": "ClusterRoleBinding", "metadata": {"name": "herald-speaker"}, "subjects": [{"namespace": "lb"}]}`
	heraldController = `{"apiVersion": "apps/v1", "kind": "Deployment",
  "metadata": {"name": "herald-controller", "namespace": "lb", "generation": 1,
    "labels": {"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "controller"}},
  "spec": {"selector": {}}}`
	heraldSpeaker = `{"apiVersion": "apps/v1", "kind": "DaemonSet",
  "metadata": {"name": "herald-speaker", "namespace": "lb", "generation": 1,
    "labels": {"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}},
  "spec": {"selector": {}, "template": {"spec": {"containers": [{"ports": [{"name": "memberlist-tcp", "containerPort": %d}]}]}}}}`
	heraldOnTaintedNode = `{"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "tainted"},
  "metadata": {"name": "herald-speaker-a", "namespace": "lb",
    "labels": {"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}}}`
)

const (
	defaultPort    = 7946
	sideBySideFlag = "--set=speaker.memberlist.mlBindPort=7956"
	// tolerateFlag gives Herald a speaker on the tainted node.
	tolerateFlag = "--set=speaker.tolerations=all"
	secureFlag   = "--set=prometheus.secure=true"
)

var (
	heraldSpeakerKey     = objectKey{"DaemonSet", "lb", "herald-speaker"}
	metallbControllerKey = objectKey{"Deployment", "lb", "controller"}
	metallbSpeakerKey    = objectKey{"DaemonSet", "lb", "speaker"}
)

// Answers that were recorded from Helm 4.2, with the status left open.
const (
	helmList = `[{"name":"herald","namespace":"lb","revision":"1","updated":"2027-01-05 12:16:51.831446078 +0000 UTC",` +
		`"status":%q,"chart":"herald-0.1.0","app_version":"v1"}]`
	helmMetadata = `{"name":"herald","chart":"herald","version":"0.1.0","appVersion":"v1","namespace":"lb",` +
		`"revision":1,"status":%q,"deployedAt":"2027-01-05T12:16:46Z","applyMethod":"ssa"}`
	helmInProgress   = "UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress"
	helmUninstalling = `UPGRADE FAILED: "herald" has no deployed releases`
	helmConflict     = `UPGRADE FAILED: conflict occurred while applying object lb/herald-speaker apps/v1, ` +
		`Kind=DaemonSet: Apply failed with 1 conflict: conflict with "kubectl-edit"`
)

func (c *fakeCluster) helm(_ context.Context, _ io.Reader, args ...string) ([]byte, error) {
	verb := args[0]
	var out string
	switch {
	case slices.Contains(args, "--help"):
		out = "--take-ownership"
	case slices.Contains(args, "--show-only=templates/crds.yaml"):
		out = heraldCRDs
	case verb == "template":
		out = strings.Join(heraldWorkloads(args), "\n---\n")
	case verb == "list" && c.releaseStatus == "":
		out = "[]"
	case verb == "list":
		out = fmt.Sprintf(helmList, c.releaseStatus)
	case verb == "get" && args[1] == "metadata":
		out = fmt.Sprintf(helmMetadata, c.releaseStatus)
	case verb == "get":
		out = cmp.Or(c.releaseValues, "null")
	case verb == "rollback":
		return nil, c.changeRelease("pending-rollback", "deployed", c.store, c.releaseArgs)
	case verb == "uninstall":
		return nil, c.changeRelease("uninstalling", "", c.drop, c.releaseArgs)
	case strings.HasPrefix(c.releaseStatus, "pending-"):
		return nil, errors.New(helmInProgress)
	case c.releaseStatus == "uninstalling":
		return nil, errors.New(helmUninstalling)
	case slices.Contains(args, "--dry-run=server"):
		out = fmt.Sprintf(`{"manifest": %q, "config": %s}`, strings.Join(heraldWorkloads(args), "\n---\n"), valuesOf(args))
	default:
		return nil, c.upgradeRelease(args)
	}
	return []byte(out), c.serveReadOnly("helm " + verb)
}

func (c *fakeCluster) drop(obj client.Object) { delete(c.objects, keyFor(obj)) }

func (c *fakeCluster) upgradeRelease(args []string) error {
	metalLBRuns := c.objects[metallbSpeakerKey] != "" && !hasNoPods(c.daemonSet(metallbSpeakerKey))
	switch {
	case metalLBRuns && !slices.Contains(args, sideBySideFlag): // Helm would succeed, but the speakers would crash
		return errors.New("MetalLB's speakers still use the default ports")
	case c.editedByHand && !slices.Contains(args, "--force-conflicts"):
		return errors.New(helmConflict)
	case c.releaseStatus == "":
		return c.changeRelease("pending-install", "deployed", c.store, args)
	}
	return c.changeRelease("pending-upgrade", "deployed", c.store, args)
}

// valuesOf returns the values that these Helm arguments set, as JSON.
func valuesOf(args []string) string {
	speaker := map[string]any{}
	if slices.Contains(args, sideBySideFlag) {
		speaker["memberlist"] = map[string]int{"mlBindPort": sideBySidePort}
	}
	if slices.Contains(args, tolerateFlag) {
		speaker["tolerations"] = "all"
	}
	values, _ := json.Marshal(map[string]any{"speaker": speaker})
	return string(values)
}

// heraldWorkloads renders the fake chart's workloads for these Helm arguments.
func heraldWorkloads(args []string) []string {
	if slices.Contains(args, "--set=speaker.enabled=false") {
		return []string{heraldController}
	}
	port := defaultPort
	if slices.Contains(args, sideBySideFlag) {
		port = sideBySidePort
	}
	workloads := []string{fmt.Sprintf(heraldSpeaker, port), heraldController}
	if slices.Contains(args, tolerateFlag) {
		workloads = append(workloads, heraldOnTaintedNode)
	}
	return workloads
}

// changeRelease takes several requests, like Helm, so a fault can leave the release pending and partly applied.
func (c *fakeCluster) changeRelease(during, after string, change func(client.Object), args []string) error {
	setStatus := func(status string) error {
		return c.serve(fmt.Sprintf("helm: set status %q", status), func() error {
			c.releaseStatus = status
			c.releaseArgs = args
			return nil
		})
	}
	if err := setStatus(during); err != nil {
		return err
	}
	c.releaseValues = valuesOf(args)
	for _, manifest := range append([]string{heraldBinding}, heraldWorkloads(args)...) {
		u := &unstructured.Unstructured{}
		c.must(json.Unmarshal([]byte(manifest), &u.Object))
		err := c.serve("helm: write "+u.GetKind(), func() error {
			change(u)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return setStatus(after)
}

// desiredState returns the release's status and all objects, without the fields that rollouts change.
func (c *fakeCluster) desiredState() map[objectKey]string {
	state := map[objectKey]string{{Kind: "Helm release"}: c.releaseStatus}
	for key := range c.objects {
		u := c.load(key, "")
		u.SetGeneration(0)
		delete(u.Object, "status")
		unstructured.RemoveNestedField(u.Object, "spec", "template", "metadata", "annotations")
		state[key] = fmt.Sprint(u.Object)
	}
	return state
}
