// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

func warningsOf(t *testing.T, objs objects) string {
	t.Helper()
	return one[*appsv1.Deployment](t, objs).Annotations["heraldlb.io/chart-warnings"]
}

// A complete copy of MetalLB's default values installs Herald's images.
func TestMetalLBDefaults(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/metallb-keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	var newer []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			newer = append(newer, "--set-json="+strings.TrimSpace(line))
		}
	}
	older := slices.Clone(newer)
	slices.Reverse(older) // the last flag for a key wins
	for _, program := range []string{"helm3", "helm"} {
		for _, flags := range [][]string{older, newer} {
			controller, speaker := pods(t, template(t, program, append([]string{"rel", chart}, flags...)...))
			for _, c := range slices.Concat(controller.Containers, speaker.Containers) {
				if !strings.HasPrefix(c.Image, repo.Image(c.Name)+":") {
					t.Errorf("%s: the %s image is %s", program, c.Name, c.Image)
				}
			}
		}
	}
}

// These keys have another name in Herald's values.yaml, or are not listed there.
func TestMetalLBAliases(t *testing.T) {
	t.Parallel()
	objs := render(t, "--set=controller.livenessProbe.port=8081,controller.readinessProbe.port=8081",
		"--set=speaker.gratuitousARPInterval=30,speaker.revisionHistoryLimit=0,speaker.securityContext.fsGroup=7",
		"--set=prometheus.secure=true,prometheus.controllerMetricsTLSSecret=cert,tls.minVersion=VersionTLS12",
		"--set=prometheus.podMonitor.enabled=true,prometheus.podMonitor.tlsConfig.serverName=lb")
	controller, speaker := pods(t, objs)
	monitor := customResources(objs, "PodMonitor")[0]
	endpoints, _, _ := unstructured.NestedSlice(monitor.Object, "spec", "podMetricsEndpoints")
	serverName, _, _ := unstructured.NestedString(endpoints[0].(map[string]any), "tlsConfig", "serverName")
	for key, ok := range map[string]bool{
		"livenessProbe.port":         hasArg(controller, "--health-probe-port=8081"),
		"gratuitousARPInterval":      hasArg(speaker, "--l2-refresh=30s"),
		"revisionHistoryLimit":       *one[*appsv1.DaemonSet](t, objs).Spec.RevisionHistoryLimit == 0,
		"securityContext":            *speaker.SecurityContext.FSGroup == 7,
		"controllerMetricsTLSSecret": controller.Volumes[0].Secret.SecretName == "cert",
		"tlsConfig":                  serverName == "lb",
	} {
		if !ok {
			t.Errorf("%s has no effect", key)
		}
	}
	if warnings := warningsOf(t, objs); warnings != "" {
		t.Errorf("unexpected warnings:\n%s", warnings)
	}
}

func TestMetalLBIgnoredValues(t *testing.T) {
	t.Parallel()
	// The key that the warning must name, and the rest of the flag.
	ignored := map[string]string{
		"psp":                          ".create=true",
		"frrk8s":                       ".enabled=true",
		"frr-k8s":                      ".prometheus.serviceMonitor.enabled=true",
		"fullNameOverride":             "=lb",
		"crds.validationFailurePolicy": "=Ignore",
		"prometheus.rbacProxy":         ".tag=v1",
		"controller.command":           "=/controller",
		"controller.image":             ".tag=v0.14.9",
		"controller.tlsCipherSuites":   "=TLS_AES_128_GCM_SHA256",
		"controller.tlsMinVersion":     "=VersionTLS13",
		"controller.webhookMode":       "=disabled",
		"speaker.bgpDebounceTimeout":   "=100",
		"speaker.command":              "=/speaker",
		"speaker.frr":                  ".enabled=true",
		"speaker.frrMetrics":           ".resources.limits.cpu=1",
		"speaker.image":                ".repository=quay.io/metallb/speaker",
		"speaker.initContainers":       ".cpMetrics.resources.limits.cpu=1",
		"speaker.readinessProbe.port":  "=8081",
		"speaker.reloader":             ".resources.limits.cpu=1",
		"speaker.wanConfig":            "=true,speaker.failoverAfter=3s",
	}
	var flags []string
	for key, rest := range ignored {
		flags = append(flags, "--set="+key+rest)
	}
	warnings := warningsOf(t, render(t, flags...))
	words := strings.Fields(strings.NewReplacer(",", "", ":", "").Replace(warnings))
	for key := range ignored {
		if !slices.Contains(words, key) {
			t.Errorf("no warning about %s in:\n%s", key, warnings)
		}
	}
	install := append([]string{"install", "rel", chart, "--dry-run=client"}, flags...)
	out, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), install...)
	if err != nil || strings.Count(out, "\nWARNING: ") != strings.Count(warnings, "\n") {
		t.Errorf("the notes do not repeat the warnings: %v\n%s", err, msg)
	}
}

// A single error lists all values that would be harmful to ignore, each with advice.
func TestMetalLBRejectedValues(t *testing.T) {
	t.Parallel()
	rejected := map[string]string{
		"configInline.address-pools[0].name=a":                   "configInline: the ConfigMap format",
		"existingConfigMap=config":                               "existingConfigMap: the ConfigMap format",
		"controller.enabled=false":                               "no Service gets an IP",
		"controller.webhookMode=onlywebhook":                     "always allocates IPs",
		"controller.image.repository=bitnami/metallb-controller": "metallb-controller is a MetalLB image",
		"speaker.image.repository=example.com/metallb/speaker":   "speaker is a MetalLB image",
		"speaker.memberlist.enabled=false":                       "Allow TCP and UDP port 7946",
		"speaker.wanConfig=true":                                 "Set speaker.failoverAfter",
		"speaker.securityContext.runAsUser=1000":                 "must run as user 0",
		"frrk8s.external=true":                                   "opens its own BGP sessions",
		"tls.minVersion=VersionTLS13":                            "tls.minVersion: not configurable",
		"prometheus.secureMetricsPort=9443":                      "prometheus.metricsPort=9443",
	}
	args := []string{"template", "rel", chart}
	for set := range rejected {
		args = append(args, "--set="+set)
	}
	_, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), args...)
	for set, advice := range rejected {
		if err == nil || !strings.Contains(msg, advice) {
			t.Errorf("%s: error %v, want a message with %q:\n%s", set, err, advice, msg)
		}
	}
}

// MetalLB has no default requests, so its users may have limits below Herald's. Such a Pod would be invalid.
func TestLowLimits(t *testing.T) {
	t.Parallel()
	objs := render(t, "--set=controller.resources.limits.cpu=1,controller.resources.limits.memory=65M",
		"--set=speaker.resources.limits.cpu=0.02,speaker.resources.limits.memory=1Gi")
	controller, speaker := pods(t, objs)
	for want, pod := range map[string]corev1.PodSpec{"50m 65M": controller, "20m 64Mi": speaker} {
		requests := pod.Containers[0].Resources.Requests
		if got := requests.Cpu().String() + " " + requests.Memory().String(); got != want {
			t.Errorf("requests: want %s, got %s", want, got)
		}
	}
	if warnings := warningsOf(t, objs); !strings.Contains(warnings, "speaker.resources: a request exceeded") {
		t.Errorf("warnings:\n%s", warnings)
	}
}

func TestFastFailoverWithoutHandoff(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]bool{
		"250ms": true,
		"0.5s,speaker.netAdmin=true,speaker.connectionHandoffTimeout=0s": true,
		"250ms,speaker.netAdmin=true":                                    false,
		"1000ms":                                                         false,
	} {
		warnings := warningsOf(t, render(t, "--set=speaker.failoverAfter="+values))
		if strings.Contains(warnings, "without connection handoff") != want {
			t.Errorf("%s: warnings are %q", values, warnings)
		}
	}
}
