// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// A release may have any name and live in any namespace.
func TestRendersInAnyNamespace(t *testing.T) {
	t.Parallel()
	for _, namespace := range []string{"metallb-system", "default", "lb"} {
		t.Run(namespace, func(t *testing.T) {
			t.Parallel()
			for _, o := range renderAs(t, "rel", namespace) {
				checkNamespace(t, o, namespace)
			}
		})
	}
}

// checkNamespace checks that an object is cluster-scoped or in the namespace, and binds only subjects in it.
func checkNamespace(t *testing.T, o runtime.Object, namespace string) {
	t.Helper()
	clusterWide := []string{
		"ClusterRole",
		"ClusterRoleBinding",
		"CustomResourceDefinition",
		"ValidatingAdmissionPolicy",
		"ValidatingAdmissionPolicyBinding",
	}
	m, err := meta.Accessor(o)
	if err != nil {
		t.Fatal(err)
	}
	kind := o.GetObjectKind().GroupVersionKind().Kind
	want := namespace
	if slices.Contains(clusterWide, kind) {
		want = ""
	}
	if m.GetNamespace() != want {
		t.Errorf("%s %s: want namespace %q, got %q", kind, m.GetName(), want, m.GetNamespace())
	}
	if b, ok := o.(*rbacv1.ClusterRoleBinding); ok && b.Subjects[0].Namespace != namespace {
		t.Errorf("%s binds a subject in namespace %q", b.Name, b.Subjects[0].Namespace)
	}
	if b, ok := o.(*rbacv1.RoleBinding); ok && b.Subjects[0].Namespace != namespace {
		t.Errorf("%s binds a subject in namespace %q", b.Name, b.Subjects[0].Namespace)
	}
}

// The controller tolerates a node failure or drain, and runs unprivileged.
func TestController(t *testing.T) {
	t.Parallel()
	objs := render(t)
	d := one[*appsv1.Deployment](t, objs)
	if *d.Spec.Replicas != 2 {
		t.Errorf("replicas: want 2, got %d", *d.Spec.Replicas)
	}
	pdb := one[*policyv1.PodDisruptionBudget](t, render(t, "--set", "controller.podDisruptionBudget.enabled=true"))
	if pdb.Spec.MaxUnavailable.IntValue() != 1 || pdb.Spec.MinAvailable != nil {
		t.Errorf("disruption budget: want maxUnavailable 1, got %+v", pdb.Spec)
	}
	if !labels.SelectorFromSet(pdb.Spec.Selector.MatchLabels).Matches(labels.Set(d.Spec.Template.Labels)) {
		t.Errorf("disruption budget selects %v, the Pods have %v", pdb.Spec.Selector.MatchLabels,
			d.Spec.Template.Labels)
	}
	pod := d.Spec.Template.Spec
	if pod.HostNetwork || pod.HostPID || pod.HostIPC {
		t.Error("the controller shares a namespace with the host")
	}
	if pod.PriorityClassName != "system-cluster-critical" || pod.Containers[0].Resources.Requests.Cpu().IsZero() {
		t.Errorf("priority class %q, requests %v", pod.PriorityClassName, pod.Containers[0].Resources.Requests)
	}
	wantPod := &corev1.PodSecurityContext{
		RunAsNonRoot: new(true), RunAsUser: new(int64(65532)), RunAsGroup: new(int64(65532)),
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	if diff := cmp.Diff(wantPod, pod.SecurityContext); diff != "" {
		t.Errorf("Pod security context (-want +got):\n%s", diff)
	}
	want := &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	if diff := cmp.Diff(want, pod.Containers[0].SecurityContext); diff != "" {
		t.Errorf("container security context (-want +got):\n%s", diff)
	}
}

// The speaker uses the host's network with NET_RAW and nothing else, on every node.
func TestSpeaker(t *testing.T) {
	t.Parallel()
	_, pod := pods(t, render(t))
	if !pod.HostNetwork || pod.HostPID || pod.HostIPC {
		t.Errorf("want the host's network only, got network %t, PID %t, IPC %t", pod.HostNetwork, pod.HostPID,
			pod.HostIPC)
	}
	want := &corev1.SecurityContext{
		RunAsUser: new(
			int64(0),
		), RunAsGroup: new(int64(0)), AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"NET_RAW"}},
	}
	if diff := cmp.Diff(want, pod.Containers[0].SecurityContext); diff != "" {
		t.Errorf("container security context (-want +got):\n%s", diff)
	}
	_, admin := pods(t, render(t, "--set", "speaker.netAdmin=true"))
	want.Capabilities.Add = append(want.Capabilities.Add, "NET_ADMIN")
	if diff := cmp.Diff(want, admin.Containers[0].SecurityContext); diff != "" {
		t.Errorf("with speaker.netAdmin (-want +got):\n%s", diff)
	}
	if pod.PriorityClassName != "system-node-critical" {
		t.Errorf("priority class: want system-node-critical, got %q", pod.PriorityClassName)
	}
	wantTolerations := []corev1.Toleration{
		{
			Key:      "node-role.kubernetes.io/control-plane",
			Operator: corev1.TolerationOpExists,
			Effect:   corev1.TaintEffectNoSchedule,
		},
		{
			Key:      "node-role.kubernetes.io/master",
			Operator: corev1.TolerationOpExists,
			Effect:   corev1.TaintEffectNoSchedule,
		},
	}
	if diff := cmp.Diff(wantTolerations, pod.Tolerations); diff != "" {
		t.Errorf("tolerations (-want +got):\n%s", diff)
	}
}

// References between the chart's objects must resolve.
func TestReferences(t *testing.T) {
	t.Parallel()
	objs := render(t)
	_, speaker := pods(t, objs)
	speakerLabels := one[*appsv1.DaemonSet](t, objs).Spec.Template.Labels

	found, err := labels.Parse(env(speaker, "METALLB_ML_LABELS"))
	if err != nil || !found.Matches(labels.Set(speakerLabels)) {
		t.Errorf("METALLB_ML_LABELS %q does not find Pods labelled %v (%v)", env(speaker, "METALLB_ML_LABELS"),
			speakerLabels, err)
	}
	if found.Matches(labels.Set(one[*appsv1.Deployment](t, objs).Spec.Template.Labels)) {
		t.Errorf("METALLB_ML_LABELS %q also finds the controller", found)
	}
	controller, _ := pods(t, objs)
	secret := env(controller, "METALLB_ML_SECRET_NAME")
	volumes := map[string]corev1.Volume{}
	for _, v := range speaker.Volumes {
		volumes[v.Name] = v
	}
	if got := volumes["memberlist"].Secret.SecretName; got != secret {
		t.Errorf("the controller makes Secret %q, the speakers mount %q", secret, got)
	}
	config := one[*corev1.ConfigMap](t, objs)
	if got := volumes["excludel2"].ConfigMap.Name; got != config.Name {
		t.Errorf("the speakers mount ConfigMap %q, the chart has %q", got, config.Name)
	}
	for _, m := range speaker.Containers[0].VolumeMounts {
		if m.Name == "memberlist" && m.MountPath != env(speaker, "METALLB_ML_SECRET_KEY_PATH") {
			t.Errorf("the key is mounted at %s, the speaker looks in %s", m.MountPath,
				env(speaker, "METALLB_ML_SECRET_KEY_PATH"))
		}
		if m.Name == "excludel2" && !hasArg(speaker, "--excludel2-config="+m.MountPath+"/"+onlyKey(t, config.Data)) {
			t.Errorf("no argument names %s/%s: %v", m.MountPath, onlyKey(t, config.Data), speaker.Containers[0].Args)
		}
	}
	accounts := []string{}
	for _, sa := range find[*corev1.ServiceAccount](objs) {
		accounts = append(accounts, sa.Name)
	}
	if want := []string{controller.ServiceAccountName, speaker.ServiceAccountName}; !slices.Equal(accounts, want) {
		t.Errorf("service accounts: want %v, got %v", want, accounts)
	}
}

// The binaries accept every flag that the chart passes.
func TestFlagsAreKnown(t *testing.T) {
	t.Parallel()
	controller, speaker := pods(
		t,
		render(
			t,
			"--set",
			"loadBalancerClass=a.b/c,speaker.ignoreExcludeLB=true,speaker.failoverAfter=3s,"+
				"speaker.l2Probe=1s,speaker.l2ProbeMaxBackoff=1m,speaker.l2Refresh=0s,speaker.l2RateLimit=0,"+
				"speaker.l2ProxyTimeout=10m,speaker.announceDelay=1s,"+
				"speaker.bgpShutdownDelay=0s,speaker.noBFD=true,prometheus.secure=true,tls.controllerMetricsTLSSecret=a,"+
				"tls.speakerMetricsTLSSecret=b,speaker.savedPlanMaxAge=1h,speaker.netAdmin=true,"+
				"speaker.bgpConflictHoldDown=0s,speaker.bgpReadyTimeout=2m,speaker.bgpLoopGuard=false,"+
				"speaker.l2AnswerPing=true,speaker.connectionHandoffTimeout=1m,speaker.clusterNetworks={10.0.0.0/8}",
		),
	)
	for name, pod := range map[string]corev1.PodSpec{"controller": controller, "speaker": speaker} {
		help, more, err := command(t, binaryPath(t, name, "build"), "--help")
		if err != nil {
			t.Errorf("%s --help: %v", name, err)
		}
		for _, arg := range pod.Containers[0].Args {
			flag, _, _ := strings.Cut(arg, "=")
			if !strings.Contains(help+more, flag+" ") && !strings.Contains(help+more, flag+"[=true|false] ") {
				t.Errorf("%s has no %s flag", name, flag)
			}
		}
	}
}

// GitOps tools differ in whether and when they run Helm hooks, so the chart has none.
func TestNoHooks(t *testing.T) {
	t.Parallel()
	for _, o := range render(t, "--set=addresses=192.0.2.0/28,networkpolicies.enabled=true") {
		m, err := meta.Accessor(o)
		if err != nil {
			t.Fatal(err)
		}
		if hook := m.GetAnnotations()["helm.sh/hook"]; hook != "" {
			t.Errorf("%T %s is a %s hook", o, m.GetName(), hook)
		}
	}
}

// In a namespace with a default-deny policy, each Pod that is not on the host network needs a policy that lets it reach
// the API server.
func TestEveryPodHasNetworkPolicy(t *testing.T) {
	t.Parallel()
	objs := render(t, "--set", "networkpolicies.enabled=true,networkpolicies.apiPort=443")
	for _, o := range objs {
		var pod corev1.PodTemplateSpec
		switch workload := o.(type) {
		case *appsv1.Deployment:
			pod = workload.Spec.Template
		case *appsv1.DaemonSet:
			pod = workload.Spec.Template
		default:
			continue
		}
		allows := func(p *networkingv1.NetworkPolicy) bool {
			selects := labels.SelectorFromSet(p.Spec.PodSelector.MatchLabels).Matches(labels.Set(pod.Labels))
			return selects && p.Spec.Egress[0].Ports[0].Port.IntValue() == 443
		}
		if !pod.Spec.HostNetwork && !slices.ContainsFunc(find[*networkingv1.NetworkPolicy](objs), allows) {
			t.Errorf("no NetworkPolicy lets the Pod of the %T reach the API server", o)
		}
	}
}

// Argo CD renders the chart before and after its CRDs exist. Both must give the same objects.
func TestSameWithAndWithoutCRDs(t *testing.T) {
	t.Parallel()
	const values = "--set=addresses=192.0.2.0/28,dhcp=true,l2Advertisements[0].name=all"
	before := render(t, values)
	after := render(t, values, "--api-versions=metallb.io/v1beta1/IPAddressPool,metallb.io/v1beta1/L2Advertisement")
	if diff := cmp.Diff(before, after); diff != "" {
		t.Errorf("objects (-without CRDs +with):\n%s", diff)
	}
}

// GOMEMLIMIT follows the container's memory limit, minus headroom. It is unset if there is no limit.
func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	controller, speaker := pods(t, render(t))
	for name, pod := range map[string]corev1.PodSpec{"controller": controller, "speaker": speaker} {
		c := pod.Containers[0]
		if c.Resources.Limits.Memory().Cmp(*c.Resources.Requests.Memory()) <= 0 ||
			c.Resources.Requests.Memory().IsZero() {
			t.Errorf("%s: a request of %s, a limit of %s", name, c.Resources.Requests.Memory(),
				c.Resources.Limits.Memory())
		}
		i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "MEMORY_LIMIT_MIB" })
		if i < 0 || c.Env[i].ValueFrom.ResourceFieldRef.Resource != "limits.memory" ||
			env(pod, "GOMEMLIMIT") != "$(MEMORY_LIMIT_MIB)000000" {
			t.Errorf("%s: GOMEMLIMIT does not follow the limit: %+v", name, c.Env)
		}
	}
	controller, speaker = pods(t, render(t, "--set", "controller.resources.limits=null,speaker.resources.limits.memory=null"))
	if env(controller, "GOMEMLIMIT")+env(speaker, "GOMEMLIMIT") != "" {
		t.Error("GOMEMLIMIT is set without a limit: it would be the memory of the node")
	}
}

// By default, both components authorize scrapes through the API server.
func TestSecureMetrics(t *testing.T) {
	t.Parallel()
	objs := render(
		t,
		"--set",
		"prometheus.podMonitor.enabled=true,prometheus.serviceAccount=prom,"+
			"prometheus.namespace=monitoring,"+
			"tls.controllerMetricsTLSSecret=ctl,tls.speakerMetricsTLSSecret=spk",
	)
	controller, speaker := pods(t, objs)
	for secret, pod := range map[string]corev1.PodSpec{"ctl": controller, "spk": speaker} {
		c := pod.Containers[0]
		mounted := slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Secret != nil && v.Secret.SecretName == secret &&
				slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
					return m.Name == v.Name && hasArg(pod, "--metrics-cert-path="+m.MountPath)
				})
		})
		if hasArg(pod, "--metrics-secure=false") || !mounted {
			t.Errorf("%s: arguments %v, volumes %+v", c.Name, c.Args, pod.Volumes)
		}
	}
	subjects := map[string][]string{}
	for _, b := range find[*rbacv1.ClusterRoleBinding](objs) {
		for _, s := range b.Subjects {
			subjects[b.RoleRef.Name] = append(subjects[b.RoleRef.Name], s.Namespace+"/"+s.Name)
		}
	}
	own := one[*appsv1.Deployment](t, objs).Namespace + "/"
	for role, want := range map[string][]string{
		"rel-herald-metrics-reader": {"monitoring/prom", own + "rel-herald-metrics-reader"},
	} {
		if diff := cmp.Diff(want, subjects[role]); diff != "" {
			t.Errorf("subjects of %s (-want +got):\n%s", role, diff)
		}
	}
	token := one[*corev1.Secret](t, objs)
	for _, m := range customResources(objs, "PodMonitor") {
		endpoints, _, _ := unstructured.NestedSlice(m.Object, "spec", "podMetricsEndpoints")
		e := endpoints[0].(map[string]any)
		name, _, _ := unstructured.NestedString(e, "authorization", "credentials", "name")
		if e["scheme"] != "https" || name != token.Name {
			t.Errorf("PodMonitor %s: scheme %v, token of Secret %q", m.GetName(), e["scheme"], name)
		}
	}
}

// The release installs the CRDs, and an uninstall keeps them.
func TestCRDs(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(repo.Path("config/crd/*_*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no CRDs in config/crd: %v", err)
	}
	crds := customResources(render(t), "CustomResourceDefinition")
	if len(crds) != len(files) {
		t.Errorf("config/crd has %d CRDs, the chart %d", len(files), len(crds))
	}
	for _, crd := range crds {
		if got := crd.GetAnnotations()["helm.sh/resource-policy"]; got != "keep" {
			t.Errorf("%s: want resource-policy keep, got %q: helm uninstall would delete every pool of the cluster",
				crd.GetName(), got)
		}
		if crd.GetAnnotations()["argocd.argoproj.io/ignore-healthcheck"] != "true" {
			t.Errorf("%s: without ignore-healthcheck, a new Argo CD Application can stay Degraded", crd.GetName())
		}
	}
	if left := customResources(render(t, "--set", "crds.enabled=false"), "CustomResourceDefinition"); len(left) != 0 {
		t.Errorf("crds.enabled=false leaves %d CRDs", len(left))
	}
}

// The sample is MetalLB's quickstart configuration, which must work unmodified.
func TestQuickstartIsUnedited(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(repo.Path("config/samples/quickstart.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	const want = "3afd68079b3402193d88d69caad443b2bbff5a217370ac596c7feca29f5f8626"
	if got := fmt.Sprintf("%x", sha256.Sum256(text)); got != want {
		t.Errorf("quickstart.yaml was changed: want SHA-256 %s, got %s", want, got)
	}
	objs, err := decode(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if len(objs) != 4 {
		t.Errorf("want 4 objects, got %d", len(objs))
	}
}

// kubectl apply -k config/default installs what the chart's defaults install.
func TestKustomizeEqualsChart(t *testing.T) {
	t.Parallel()
	out, msg, err := command(
		t,
		binaryPath(t, "kubernetes/kubectl", "bin/kubernetes"),
		"kustomize",
		repo.Path("config/default"),
	)
	if err != nil {
		t.Fatalf("kubectl kustomize: %v\n%s", err, msg)
	}
	objs, err := decode(out)
	if err != nil {
		t.Fatal(err)
	}
	got := names(t, objs)
	// The warnings name the namespace, which users of kustomize may change.
	want := append(names(t, renderAs(t, "herald", "metallb-system", "--set", "warnings=false")),
		"Namespace/metallb-system")
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("objects of config/default (-chart +kustomize), try make generate:\n%s", diff)
	}
	wantController, wantSpeaker := pods(t, renderAs(t, "herald", "metallb-system"))
	gotController, gotSpeaker := pods(t, objs)
	if diff := cmp.Diff(wantController, gotController); diff != "" {
		t.Errorf("controller (-chart +kustomize):\n%s", diff)
	}
	if diff := cmp.Diff(wantSpeaker, gotSpeaker); diff != "" {
		t.Errorf("speaker (-chart +kustomize):\n%s", diff)
	}
}

// The notes end with a manifest that can be pasted into a shell.
func TestNotes(t *testing.T) {
	t.Parallel()
	out, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), "install", "rel", chart, "--namespace", "lb",
		"--dry-run=client")
	if err != nil {
		t.Fatalf("helm install --dry-run: %v\n%s", err, msg)
	}
	_, notes, ok := strings.Cut(out, "NOTES:")
	if !ok {
		t.Fatal("no NOTES in the output of helm install")
	}
	_, rest, _ := strings.Cut(notes, "<<EOF\n")
	manifest, _, ok := strings.Cut(rest, "\nEOF\n") // a shell does not end at an indented one
	if !ok {
		t.Fatalf("no manifest between <<EOF and EOF in\n%s", notes)
	}
	objs, err := decode(manifest)
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"IPAddressPool", "L2Advertisement"} {
		found := customResources(objs, kind)
		if len(found) != 1 || found[0].GetNamespace() != "lb" {
			t.Errorf("want one %s in namespace lb, got %v", kind, found)
		}
	}
}

func customResources(objs objects, kind string) []*unstructured.Unstructured {
	return slices.DeleteFunc(find[*unstructured.Unstructured](objs),
		func(u *unstructured.Unstructured) bool { return u.GetKind() != kind })
}

// names returns Kind/name of every object, sorted.
func names(t *testing.T, objs objects) []string {
	t.Helper()
	all := make([]string, 0, len(objs))
	for _, o := range objs {
		m, err := meta.Accessor(o)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, o.GetObjectKind().GroupVersionKind().Kind+"/"+m.GetName())
	}
	slices.Sort(all)
	return all
}

// env returns the fixed value of a variable of the first container.
func env(pod corev1.PodSpec, name string) string {
	for _, e := range pod.Containers[0].Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

func hasArg(pod corev1.PodSpec, arg string) bool { return slices.Contains(pod.Containers[0].Args, arg) }

func onlyKey(t *testing.T, data map[string]string) string {
	t.Helper()
	if len(data) != 1 {
		t.Fatalf("want one key, got %d", len(data))
	}
	for k := range data {
		return k
	}
	return ""
}
