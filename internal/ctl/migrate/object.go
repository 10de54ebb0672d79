// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"regexp"

	corev1 "k8s.io/api/core/v1"
)

const (
	// labelName is the recommended label with the name of an application.
	labelName = "app.kubernetes.io/name"
	// labelChart has the name and the version of a Helm chart. Unlike labelName, nameOverride does not change it.
	labelChart = "helm.sh/chart"
)

// object has the fields that a migration reads from objects of any kind. Those that a kind lacks stay empty.
type object struct {
	APIVersion string
	Kind       string
	Metadata   struct {
		Name, Namespace string
		Labels          map[string]string
		Annotations     map[string]string
	}
	Subjects []struct{ Namespace string }
	Data     map[string]string
	Spec     struct {
		// Fields of a workload.
		Replicas *int
		Template corev1.PodTemplateSpec

		// Fields of a Pod.
		NodeName string
	}
}

func (o *object) ref() ref {
	return ref{kind(o.APIVersion + "/" + o.Kind), o.Metadata.Namespace, o.Metadata.Name}
}

// component returns the component label: MetalLB's chart uses the recommended label, and its manifests a short one.
func (o *object) component() string {
	return cmp.Or(o.Metadata.Labels["app.kubernetes.io/component"], o.Metadata.Labels["component"])
}

// hasMetalLBLabel reports whether the object has the label of MetalLB's manifests, or one of its chart.
func (o *object) hasMetalLBLabel() bool {
	labels := o.Metadata.Labels
	fromChart := regexp.MustCompile(`^metallb-v?\d`).MatchString(labels[labelChart])
	return labels["app"] == "metallb" || labels[labelName] == "metallb" || fromChart
}

func (o *object) isHeraldController() bool {
	return o.Kind == "Deployment" && o.component() == "controller" && o.Metadata.Labels[labelName] == "herald"
}

func (o *object) isHeraldSpeaker() bool {
	return o.component() == "speaker" && o.Metadata.Labels[labelName] == "herald"
}
