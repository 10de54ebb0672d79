// SPDX-License-Identifier: Apache-2.0

package install

import (
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/chartobject"
)

// workloads is what the checks need to know about a rendered chart.
type workloads struct {
	controller appsv1.Deployment
	speaker    appsv1.DaemonSet
	// isolated is true if a NetworkPolicy keeps clients away from the controller.
	isolated bool
	// lists are the pools, advertisements and other objects in the chart values. The controller, not Helm, creates
	// them.
	lists chartLists
}

// parseWorkloads reads a stream of YAML documents.
func parseWorkloads(rendered []byte) (*workloads, error) {
	objects, err := helm.ParseManifest(rendered)
	if err != nil {
		return nil, err
	}
	w := &workloads{}
	for _, object := range objects {
		if err := w.add(object); err != nil {
			return nil, fmt.Errorf("parse the rendered chart: %w", err)
		}
	}
	if w.controller.Name == "" {
		return nil, errors.New("with these values, the chart installs no controller")
	}
	lists, _ := cluster.Args(w.controllerContainer().Args).Value("chart-objects")
	w.lists.Values, err = chartobject.Parse(lists)
	return w, err
}

func (w *workloads) add(object *unstructured.Unstructured) error {
	switch object.GetKind() + " " + object.GetLabels()[kube.LabelComponent] {
	case "Deployment " + api.ComponentController:
		return runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &w.controller)
	case "NetworkPolicy " + api.ComponentController:
		w.isolated = true
	case "DaemonSet " + api.ComponentSpeaker:
		return runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &w.speaker)
	}
	return nil
}

func (w *workloads) hasSpeakers() bool { return w.speaker.Name != "" }

func (w *workloads) controllerContainer() *corev1.Container {
	return &w.controller.Spec.Template.Spec.Containers[0]
}

func (w *workloads) speakerContainer() *corev1.Container {
	return &w.speaker.Spec.Template.Spec.Containers[0]
}

// class returns the loadBalancerClass that the installation serves.
func (w *workloads) class() string {
	class, _ := cluster.Args(w.controllerContainer().Args).Value("lb-class")
	return class
}

func (w *workloads) ignoresExcludeLabel() bool {
	return cluster.Args(w.speakerContainer().Args).Bool("ignore-exclude-lb", false)
}

// containers returns the main containers of the enabled components.
func (w *workloads) containers() []*corev1.Container {
	if !w.hasSpeakers() {
		return []*corev1.Container{w.controllerContainer()}
	}
	return []*corev1.Container{w.controllerContainer(), w.speakerContainer()}
}
