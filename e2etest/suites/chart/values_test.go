// SPDX-License-Identifier: Apache-2.0

package chart

import (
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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// A typo is rejected, and the error names its path.
func TestSchemaRejects(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ set, want string }{
		{"speakr.logLevel=debug", "additional properties 'speakr' not allowed"},
		{"speaker.tolerateMastr=true", "additional properties 'tolerateMastr' not allowed"},
		{"controller.loglevel=debug", "additional properties 'loglevel' not allowed"},
		{"controller.logLevel=verbose", "/controller/logLevel"},
		{"controller.image.pullPolicy=always", "/controller/image/pullPolicy"},
		{"controller.replicas=0", "/controller/replicas"},
		{"controller.livenessProbe.failures=1", "additional properties 'failures' not allowed"},
		{"controller.resources.limit.cpu=1", "additional properties 'limit' not allowed"},
		{"speaker.image.digest=abc", "/speaker/image/digest"},
		{"speaker.minReadySeconds=-1", "/speaker/minReadySeconds"},
		{"controller.podDisruptionBudget.minAvailable=half", "/controller/podDisruptionBudget/minAvailable"},
		{"global.imagePullSecrets[0].secret=a", "/global/imagePullSecrets/0"},
		{"enabled=false", "condition: herald.enabled"},
		{"ipAddressPools[0].name=a,ipAddressPools[0].addresses={fd00::/120}", "'addresses' not allowed"},
		{"bgpPeers[0].name=a,bgpPeers[0].spec.myAsn=1", "BGPPeer a: unknown field spec.myAsn"},
		{"bgpPeers[0].name=a,bgpPeers[0].spec.password=x", "use spec.passwordSecret"},
		{"bfdProfiles[0].name=a,bfdProfiles[1].name=a", "BFDProfile a is already defined"},
		{"addresses=fd00::/120,l2Advertisements[0].name=default", "already defined by addresses"},
		{"dhcp=true,ipAddressPools[0].name=dhcp", "IPAddressPool dhcp is already defined by dhcp"},
		{"speaker.memberlist.mlBindPort=70000", "/speaker/memberlist/mlBindPort"},
		{"speaker.memberlist.mlSecretKeyPath=etc", "/speaker/memberlist/mlSecretKeyPath"},
		{"speaker.excludeInterfaces.patterns={^(}", "/speaker/excludeInterfaces/patterns/0"},
		{"speaker.updateStrategy.type=Recreate", "/speaker/updateStrategy/type"},
		{"speaker.tolerations[0].effect=NoWay", "/speaker/tolerations/0/effect"},
		{"addresses=192.168.2.130-140", `addresses: "192.168.2.130-140" must be a range`},
		{"addresses=192.168.2.300/32", `addresses: "192.168.2.300/32" must be a range`},
		{"addresses={fd00::/120,192.168.2.130}", `addresses: "192.168.2.130" must be a range`},
		{"speaker.failoverAfter=3", "/speaker/failoverAfter"},
		{"speaker.failoverAfter=100ms", "from 250ms to 10s"},
		{"speaker.failoverAfter=30s", "from 250ms to 10s"},
		{"speaker.l2Probe=never", "/speaker/l2Probe"},
		{"speaker.l2Probe=300", "/speaker/l2Probe"},
		{"speaker.l2Refresh=soon", "/speaker/l2Refresh"},
		{"speaker.announceDelay=5", "/speaker/announceDelay"},
		{"prometheus.metricsPort=http", "/prometheus/metricsPort"},
		{"loadBalancerClass=a b", "/loadBalancerClass"},
		{"crds.enable=false", "additional properties 'enable' not allowed"},
	} {
		t.Run(tc.set, func(t *testing.T) {
			t.Parallel()
			_, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), "template", "rel", chart, "--set", tc.set)
			if err == nil {
				t.Fatal("want an error, it was rendered")
			}
			if !strings.Contains(msg, tc.want) {
				t.Errorf("want a message with %q, got\n%s", tc.want, msg)
			}
		})
	}
}

// MetalLB values that have the same meaning in Herald.
const metallbValues = `
loadBalancerClass: ""
rbac: {create: true}
crds: {enabled: true}
prometheus: {metricsPort: 7472, scrapeAnnotations: true}
controller:
  logLevel: debug
  image: {repository: example.com/controller, tag: v1, pullPolicy: IfNotPresent}
  strategy: {type: RollingUpdate}
  serviceAccount: {create: true, name: ctl, annotations: {a: b}}
  resources: {limits: {cpu: 100m, memory: 100Mi}}
  nodeSelector: {role: infra}
  tolerations: [{key: infra, operator: Exists, effect: NoSchedule}]
  priorityClassName: infra
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
  podAnnotations: {note: x}
  labels: {team: net}
  livenessProbe: {enabled: true, failureThreshold: 5}
  readinessProbe: {enabled: false}
speaker:
  logLevel: warn
  tolerateMaster: false
  ignoreExcludeLB: true
  secretName: gossip
  memberlist: {enabled: true, mlBindPort: 7950, mlBindAddrOverride: 10.0.0.1, mlSecretKeyPath: /etc/key}
  excludeInterfaces: {enabled: false}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 2}}
  tolerations: [{operator: Exists}]
  priorityClassName: own-class
  labels: {team: net}
`

func TestMetalLBValues(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(metallbValues), 0o600); err != nil {
		t.Fatal(err)
	}
	objs := render(t, "--values", file)
	controller, speaker := pods(t, objs)
	deployment := one[*appsv1.Deployment](t, objs)
	daemonSet := one[*appsv1.DaemonSet](t, objs)
	for what, ok := range map[string]bool{
		"controller image":       controller.Containers[0].Image == "example.com/controller:v1",
		"pull policy":            controller.Containers[0].ImagePullPolicy == corev1.PullIfNotPresent,
		"controller log level":   hasArg(controller, "--log-level=debug"),
		"controller account":     controller.ServiceAccountName == "ctl",
		"resources":              controller.Containers[0].Resources.Limits.Memory().String() == "100Mi",
		"node selector":          controller.NodeSelector["role"] == "infra",
		"controller tolerations": len(controller.Tolerations) == 1 && controller.Tolerations[0].Key == "infra",
		"priority":               controller.PriorityClassName == "infra",
		"priority of speakers":   speaker.PriorityClassName == "own-class",
		"own affinity replaces":  controller.Affinity.NodeAffinity != nil && controller.Affinity.PodAntiAffinity == nil,
		"annotation":             deployment.Spec.Template.Annotations["note"] == "x",
		"scrape annotation":      deployment.Spec.Template.Annotations["prometheus.io/port"] == "7472",
		"controller labels":      deployment.Spec.Template.Labels["team"] == "net",
		"liveness":               controller.Containers[0].LivenessProbe.FailureThreshold == 5,
		"no readiness":           controller.Containers[0].ReadinessProbe == nil,
		"secret of controller":   env(controller, "METALLB_ML_SECRET_NAME") == "gossip",
		"metrics port":           hasArg(controller, "--port=7472") && hasArg(speaker, "--port=7472"),
		"speaker log level":      hasArg(speaker, "--log-level=warn"),
		"ignore exclude":         hasArg(speaker, "--ignore-exclude-lb"),
		"gossip port":            hasArg(speaker, "--ml-bindport=7950"),
		"gossip address":         env(speaker, "METALLB_ML_BIND_ADDR") == "10.0.0.1",
		"gossip key":             env(speaker, "METALLB_ML_SECRET_KEY_PATH") == "/etc/key",
		"no exclusions": strings.HasSuffix(strings.TrimSpace(one[*corev1.ConfigMap](t,
			objs).Data["excludel2.yaml"]), "[]"),
		"update strategy":     daemonSet.Spec.UpdateStrategy.RollingUpdate.MaxUnavailable.IntValue() == 2,
		"speaker tolerations": len(speaker.Tolerations) == 1 && speaker.Tolerations[0].Key == "",
		"speaker labels":      daemonSet.Spec.Template.Labels["team"] == "net",
	} {
		if !ok {
			t.Errorf("%s: the value has no effect", what)
		}
	}
}

// helm upgrade --reuse-values omits the values that were added since the previous release.
func TestReusedValues(t *testing.T) {
	t.Parallel()
	var gone []string
	for _, name := range []string{
		"networkpolicies", "prometheus.serviceMonitor", "prometheus.prometheusRule", "prometheus.grafanaDashboard",
		"prometheus.rbacPrometheus",
		"controller.startupProbe", "speaker.startupProbe", "controller.extraContainers", "speaker.extraContainers",
		"controller.topologySpreadConstraints", "controller.podDisruptionBudget",
		"controller.extraVolumes", "controller.extraVolumeMounts", "speaker.extraVolumes", "speaker.extraVolumeMounts",
		"controller.runtimeClassName", "speaker.runtimeClassName",
		"global", "enabled", "commonLabels", "extraObjects", "fallbackImages", "speaker.extraArgs", "speaker.extraEnv",
	} {
		gone = append(gone, name+"=null")
	}
	set := strings.Join(gone, ",")
	wantController, wantSpeaker := pods(t, render(t))
	controller, speaker := pods(t, render(t, "--set", set+",prometheus.secure=true"))
	if diff := cmp.Diff(wantController, controller) + cmp.Diff(wantSpeaker, speaker); diff != "" {
		t.Errorf("Pods (-with the new values +without):\n%s", diff)
	}
	render(t, "--set", set+",prometheus.podMonitor.enabled=true,prometheus.secure=true,prometheus.serviceAccount=prom")
}

func TestHeraldSpecificValues(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		set  string
		ok   func(*testing.T, objects) bool
	}{
		{"class reaches both", "loadBalancerClass=herald.io/lb", func(t *testing.T, o objects) bool {
			c, s := pods(t, o)
			return hasArg(c, "--lb-class=herald.io/lb") && hasArg(s, "--lb-class=herald.io/lb")
		}},
		{"times", "speaker.failoverAfter=3s,speaker.l2Probe=2s", func(t *testing.T, o objects) bool {
			_, s := pods(t, o)
			return hasArg(s, "--failover-after=3s") && hasArg(s, "--l2-probe=2s")
		}},
		{"no RBAC", "rbac.create=false", func(_ *testing.T, o objects) bool {
			return len(find[*rbacv1.ClusterRole](o))+len(find[*rbacv1.Role](o))+len(find[*rbacv1.RoleBinding](o))+
				len(find[*rbacv1.ClusterRoleBinding](o)) == 0
		}},
		{"no accounts", "controller.serviceAccount.create=false,speaker.serviceAccount.create=false",
			func(t *testing.T, o objects) bool {
				c, s := pods(t, o)
				return len(find[*corev1.ServiceAccount](o)) == 0 &&
					c.ServiceAccountName == "default" && s.ServiceAccountName == "default"
			}},
		{"Pod monitors", "prometheus.podMonitor.enabled=true,prometheus.podMonitor.interval=30s",
			func(_ *testing.T, o objects) bool {
				return len(customResources(o, "PodMonitor")) == 2
			}},
		{"registry credentials", "imagePullSecrets[0].name=reg", func(t *testing.T, o objects) bool {
			c, s := pods(t, o)
			return c.ImagePullSecrets[0].Name == "reg" && s.ImagePullSecrets[0].Name == "reg"
		}},
		{"runtime class", "controller.runtimeClassName=a,speaker.runtimeClassName=b",
			func(t *testing.T, o objects) bool {
				c, s := pods(t, o)
				return *c.RuntimeClassName == "a" && *s.RuntimeClassName == "b"
			}},
		{"extra containers", "controller.extraContainers[0].name=x,speaker.extraContainers[0].name=y",
			func(t *testing.T, o objects) bool {
				c, s := pods(t, o)
				inController := len(c.Containers) == 2 && c.Containers[1].Name == "x"
				return inController && len(s.Containers) == 2 && s.Containers[1].Name == "y"
			}},
		{"startup probe", "speaker.startupProbe.enabled=true,speaker.startupProbe.periodSeconds=7",
			func(t *testing.T, o objects) bool {
				c, s := pods(t, o)
				p := s.Containers[0].StartupProbe
				configured := p.PeriodSeconds == 7 && p.FailureThreshold == 30 && p.HTTPGet.Path == "/healthz"
				return c.Containers[0].StartupProbe == nil && configured
			}},
		{"spread", "controller.topologySpreadConstraints[0].maxSkew=1," +
			"controller.topologySpreadConstraints[0].topologyKey=zone", func(t *testing.T, o objects) bool {
			c, _ := pods(t, o)
			spread := c.TopologySpreadConstraints[0]
			selector, err := metav1.LabelSelectorAsSelector(spread.LabelSelector)
			if err != nil {
				return false
			}
			podLabels := labels.Set(one[*appsv1.Deployment](t, o).Spec.Template.Labels)
			return spread.TopologyKey == "zone" && !selector.Empty() && selector.Matches(podLabels)
		}},
		{"network policy", "networkpolicies.enabled=true,networkpolicies.apiPort=443",
			func(t *testing.T, o objects) bool {
				p := controllerPolicy(t, o)
				podLabels := labels.Set(one[*appsv1.Deployment](t, o).Spec.Template.Labels)
				return p.Spec.Egress[0].Ports[0].Port.IntValue() == 443 &&
					p.Spec.Ingress[0].Ports[0].Port.StrVal == "monitoring" &&
					labels.SelectorFromSet(p.Spec.PodSelector.MatchLabels).Matches(podLabels)
			}},
		{"network policy lets the controller confirm dead nodes", "networkpolicies.enabled=true",
			func(t *testing.T, o objects) bool {
				ports := controllerPolicy(t, o).Spec.Egress[0].Ports
				return len(ports) == 2 && ports[1].Port.IntValue() == 10250
			}},
		{"network policy without dead nodes", "networkpolicies.enabled=true,controller.deadNodes=false",
			func(t *testing.T, o objects) bool {
				return len(controllerPolicy(t, o).Spec.Egress[0].Ports) == 1
			}},
		{"network policy for all", "networkpolicies.enabled=true,networkpolicies.defaultDeny=true",
			func(_ *testing.T, o objects) bool {
				return len(find[*networkingv1.NetworkPolicy](o)) == 2 // also the controller's
			}},
		{"Prometheus finds the Pods", "prometheus.podMonitor.enabled=true,prometheus.serviceAccount=prom",
			func(_ *testing.T, o objects) bool {
				return slices.ContainsFunc(find[*rbacv1.RoleBinding](o),
					func(b *rbacv1.RoleBinding) bool { return b.Subjects[0].Name == "prom" })
			}},
		{"full name", "fullnameOverride=lb",
			func(t *testing.T, o objects) bool { return one[*appsv1.DaemonSet](t, o).Name == "lb-speaker" }},
		{"probe ports", "controller.healthProbePort=1,speaker.healthProbePort=2", func(t *testing.T, o objects) bool {
			c, s := pods(t, o)
			return hasArg(c, "--health-probe-port=1") && hasArg(s, "--health-probe-port=2") &&
				slices.ContainsFunc(s.Containers[0].Ports,
					func(p corev1.ContainerPort) bool { return p.Name == "health" && p.ContainerPort == 2 })
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if !tc.ok(t, render(t, "--set", tc.set)) {
				t.Errorf("--set %s has not the effect wanted", tc.set)
			}
		})
	}
}

func TestExtraArgsAndEnv(t *testing.T) {
	t.Parallel()
	c, s := pods(t, render(t,
		"--set", "controller.extraArgs={--a},controller.extraEnv[0].name=A,controller.extraEnv[0].value=a",
		"--set", "speaker.extraArgs={--b},speaker.extraEnv[0].name=B,speaker.extraEnv[0].value=b",
	))
	if !hasArg(c, "--a") || !hasArg(s, "--b") {
		t.Error("extraArgs has no effect")
	}
	if env(c, "A") != "a" || env(s, "B") != "b" {
		t.Error("extraEnv has no effect")
	}
}

func TestExtraVolumes(t *testing.T) {
	t.Parallel()
	// The certificate is the controller's only volume of its own, and it is optional.
	for _, certificate := range []string{"", "metrics"} {
		base := "tls.controllerMetricsTLSSecret=" + certificate
		wantController, wantSpeaker := pods(t, render(t, "--set", base))
		args := []string{"--set", base}
		for name, want := range map[string]*corev1.PodSpec{"controller": &wantController, "speaker": &wantSpeaker} {
			args = append(args,
				"--set-json", name+`.extraVolumes=[{"name":"`+name+`"}]`,
				"--set-json", name+`.extraVolumeMounts=[{"name":"`+name+`","mountPath":"/extra"}]`)
			want.Volumes = append(want.Volumes, corev1.Volume{Name: name})
			container := &want.Containers[0]
			container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: "/extra"})
		}
		controller, speaker := pods(t, render(t, args...))
		if diff := cmp.Diff(wantController, controller) + cmp.Diff(wantSpeaker, speaker); diff != "" {
			t.Errorf("Pods with %s (-want +got):\n%s", base, diff)
		}
	}
}

func TestGlobalImagePullSecrets(t *testing.T) {
	t.Parallel()
	controller, speaker := pods(t, render(t, "--set", "imagePullSecrets[0].name=a",
		"--set-json", `global.imagePullSecrets=["a","b",{"name":"c"}]`))
	want := []corev1.LocalObjectReference{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	if diff := cmp.Diff(want, controller.ImagePullSecrets) + cmp.Diff(want, speaker.ImagePullSecrets); diff != "" {
		t.Errorf("imagePullSecrets (-want +got):\n%s", diff)
	}
}

func TestMinReadySeconds(t *testing.T) {
	t.Parallel()
	objs := render(t, "--set", "controller.minReadySeconds=5,speaker.minReadySeconds=7")
	controller := one[*appsv1.Deployment](t, objs).Spec.MinReadySeconds
	speaker := one[*appsv1.DaemonSet](t, objs).Spec.MinReadySeconds
	if controller != 5 || speaker != 7 {
		t.Errorf("minReadySeconds is %d for the controller and %d for the speaker, want 5 and 7", controller, speaker)
	}
}

func TestPodDisruptionBudget(t *testing.T) {
	t.Parallel()
	const prefix = "controller.podDisruptionBudget."
	for set, want := range map[string]policyv1.PodDisruptionBudgetSpec{
		"maxUnavailable=0": {MaxUnavailable: new(intstr.FromInt32(0))},
		"minAvailable=0":   {MinAvailable: new(intstr.FromInt32(0))},
		"minAvailable=50%": {MinAvailable: new(intstr.FromString("50%"))},
		"unhealthyPodEvictionPolicy=AlwaysAllow": {
			MaxUnavailable:             new(intstr.FromInt32(1)),
			UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
		},
	} {
		got := one[*policyv1.PodDisruptionBudget](t, render(t, "--set", prefix+"enabled=true,"+prefix+set)).Spec
		got.Selector = nil // see TestController
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", set, diff)
		}
	}
	if len(find[*policyv1.PodDisruptionBudget](render(t))) != 0 {
		t.Error("the default values render a PodDisruptionBudget, which blocks draining a single node")
	}
}

func TestIconIsInRepository(t *testing.T) {
	t.Parallel()
	metadata, err := os.ReadFile(repo.Path("charts/herald/Chart.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(metadata), "\nicon: https://raw.githubusercontent.com/heraldlb/herald/main/")
	if !found {
		t.Fatal("Chart.yaml has no icon from this repository")
	}
	path, _, _ := strings.Cut(rest, "\n")
	if _, err := os.Stat(repo.Path(path)); err != nil {
		t.Error(err)
	}
}

// controllerPolicy returns the NetworkPolicy of the controller.
func controllerPolicy(t *testing.T, objs objects) *networkingv1.NetworkPolicy {
	t.Helper()
	for _, policy := range find[*networkingv1.NetworkPolicy](objs) {
		if policy.Name == "rel-herald-controller" {
			return policy
		}
	}
	t.Fatal("the controller has no NetworkPolicy")
	return nil
}
