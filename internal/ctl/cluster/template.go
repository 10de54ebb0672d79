// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// PodTemplate is the JSON form of a Pod template, reduced so that a manifest compares as equal to the object that it
// has created: it lacks the API server's defaults. Its containers, volumes and annotations could hold credentials, so
// their values are digests.
type PodTemplate map[string]any

// PodTemplateOf reduces a template.
func PodTemplateOf(template *corev1.PodTemplateSpec) PodTemplate {
	template = template.DeepCopy()
	clearDerivedDefaults(&template.Spec)
	for name, value := range template.Annotations {
		template.Annotations[name] = digestOfJSON(value)
	}
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(template) // it cannot fail for an API type
	removeDefaults("template", fields)
	spec, _ := fields["spec"].(map[string]any)
	for _, name := range []string{"containers", "initContainers", "volumes"} {
		if value, isSet := spec[name]; isSet {
			spec[name] = digestOfJSON(value)
		}
	}
	return fields
}

// Equal reports whether two templates give the same Pods.
func (t PodTemplate) Equal(other PodTemplate) bool {
	canonical := func(t PodTemplate) string {
		fields := runtime.DeepCopyJSON(t)
		removeDefaults("template", fields) // a merge can leave empty objects
		return digestOfJSON(fields)
	}
	return canonical(t) == canonical(other)
}

// Placement returns the fields of the Pod spec that select nodes.
func (t PodTemplate) Placement() *corev1.PodSpec {
	spec, _ := t["spec"].(map[string]any)
	fields := map[string]any{}
	for _, name := range []string{"nodeSelector", "affinity", "tolerations"} {
		fields[name] = spec[name]
	}
	placement := &corev1.PodSpec{}
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, placement) // they come from a PodSpec
	return placement
}

func digestOfJSON(value any) string {
	encoded, _ := json.Marshal(value) // it was decoded from JSON
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:16])
}

// clearDerivedDefaults clears the fields that have the default that the API server derives from other fields.
func clearDerivedDefaults(spec *corev1.PodSpec) {
	if spec.ServiceAccountName == "" {
		spec.ServiceAccountName = spec.DeprecatedServiceAccount
	}
	spec.DeprecatedServiceAccount = ""
	for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range containers {
			c := &containers[i]
			if c.ImagePullPolicy == defaultPullPolicy(c.Image) {
				c.ImagePullPolicy = ""
			}
		}
	}
}

func defaultPullPolicy(image string) corev1.PullPolicy {
	tag := ImageTag(image)
	if tag == "latest" || (tag == "" && !strings.Contains(image, "@")) {
		return corev1.PullAlways
	}
	return corev1.PullIfNotPresent
}

// removeDefaults removes the defaults, nulls and empty objects below a field, in place.
func removeDefaults(field string, value any) {
	items, _ := value.([]any)
	for _, item := range items {
		removeDefaults(field, item)
	}
	members, _ := value.(map[string]any)
	for name, member := range members {
		removeDefaults(name, member)
		children, isObject := member.(map[string]any)
		if member == nil || (isObject && len(children) == 0) || member == defaultOf(field, name) {
			delete(members, name)
		}
	}
}

// defaultOf returns the constant default of a field in a Pod template, or nil. parent is the field that contains it.
// The API server's code for these is not available as a library.
func defaultOf(parent, name string) any {
	switch {
	case slices.Contains([]string{"startupProbe", "livenessProbe", "readinessProbe"}, parent):
		parent = "probe"
	case slices.Contains([]string{"secret", "configMap", "downwardAPI", "projected"}, parent):
		parent = "volume"
	case parent == "initContainers":
		parent = "containers"
	}
	return map[string]any{
		"spec.dnsPolicy":                        string(corev1.DNSClusterFirst),
		"spec.restartPolicy":                    string(corev1.RestartPolicyAlways),
		"spec.schedulerName":                    corev1.DefaultSchedulerName,
		"spec.terminationGracePeriodSeconds":    int64(corev1.DefaultTerminationGracePeriodSeconds),
		"containers.terminationMessagePath":     corev1.TerminationMessagePathDefault,
		"containers.terminationMessagePolicy":   string(corev1.TerminationMessageReadFile),
		"ports.protocol":                        string(corev1.ProtocolTCP),
		"fieldRef.apiVersion":                   "v1",
		"probe.timeoutSeconds":                  int64(1),
		"probe.periodSeconds":                   int64(10),
		"probe.successThreshold":                int64(1),
		"probe.failureThreshold":                int64(3),
		"httpGet.path":                          "/",
		"httpGet.scheme":                        string(corev1.URISchemeHTTP),
		"grpc.service":                          "",
		"volume.defaultMode":                    int64(corev1.SecretVolumeSourceDefaultMode),
		"hostPath.type":                         "",
		"serviceAccountToken.expirationSeconds": int64(3600),
	}[parent+"."+name]
}
