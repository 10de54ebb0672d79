// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Kubectl runs kubectl with these arguments, and returns its standard output.
type Kubectl func(args ...string) ([]byte, error)

const (
	// labelName is the recommended label with the name of an application.
	labelName = "app.kubernetes.io/name"
	// labelChart has the name and the version of a Helm chart. Unlike labelName, nameOverride does not change it.
	labelChart = "helm.sh/chart"
)

// object has the fields that a migration reads from objects of any kind. Those that a kind lacks stay empty.
type object struct {
	Kind     string
	Metadata struct {
		Name, Namespace string
		Labels          map[string]string
		Annotations     map[string]string
		Generation      int64
	}
	Subjects []struct{ Namespace string }
	Data     map[string]string
	Spec     struct {
		// Fields of a Pod.
		Containers []corev1.Container
		NodeName   string

		// Fields of a workload.
		Replicas *int
		Template corev1.PodTemplateSpec

		// HolderIdentity is that of a Lease.
		HolderIdentity string
	}
	Status struct {
		ObservedGeneration     int64
		NumberReady            int
		DesiredNumberScheduled int
		UpdatedNumberScheduled int
	}
}

// list runs kubectl get, and decodes the items of the list that it prints. The first argument names the resources.
func list[T any](kubectl Kubectl, args ...string) ([]T, error) {
	out, err := kubectl(slices.Concat([]string{"get"}, args, []string{"-o", "json", "--ignore-not-found"})...)
	if err != nil || len(out) == 0 {
		return nil, err
	}
	var l struct{ Items []T }
	if err := json.Unmarshal(out, &l); err != nil {
		return nil, fmt.Errorf("kubectl get %s: %w", args[0], err)
	}
	return l.Items, nil
}

// ref names the object as kubectl does, for example "daemonset/speaker".
func (o *object) ref() string {
	return strings.ToLower(o.Kind) + "/" + o.Metadata.Name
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

func (o *object) isHeraldSpeaker() bool {
	return o.component() == "speaker" && o.Metadata.Labels[labelName] == "herald"
}

// kubectlIn returns a kubectl command line for a namespace.
func kubectlIn(namespace, format string, args ...any) string {
	return "kubectl -n " + namespace + " " + fmt.Sprintf(format, args...)
}
