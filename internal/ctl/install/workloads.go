// SPDX-License-Identifier: Apache-2.0

package install

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
)

// workloads is what the checks need to know about a rendered chart.
type workloads struct {
	controller appsv1.Deployment
	speaker    appsv1.DaemonSet
	// isolated is true if a NetworkPolicy keeps clients away from the controller.
	isolated bool
	// lists are the objects that the controller will apply.
	lists chartLists
}

// parseWorkloads reads a stream of YAML documents.
func parseWorkloads(rendered []byte) (*workloads, error) {
	w := &workloads{}
	decoder := utilyaml.NewYAMLToJSONDecoder(bytes.NewReader(rendered))
	for {
		var document json.RawMessage
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && len(document) > 0 {
			err = w.add(document)
		}
		if err != nil {
			return nil, fmt.Errorf("parse the rendered chart: %w", err)
		}
	}
	if w.controller.Name == "" {
		return nil, errors.New("with these values, the chart installs no controller")
	}
	if lists, ok := cluster.Args(w.controllerContainer().Args).Value("chart-objects"); ok {
		if err := json.Unmarshal([]byte(lists), &w.lists); err != nil {
			return nil, fmt.Errorf("parse the controller's --chart-objects: %w", err)
		}
	}
	return w, nil
}

func (w *workloads) add(document []byte) error {
	var object metav1.PartialObjectMetadata
	if err := json.Unmarshal(document, &object); err != nil {
		return err
	}
	switch object.Kind + " " + object.Labels[kube.LabelComponent] {
	case "Deployment " + api.ComponentController:
		return json.Unmarshal(document, &w.controller)
	case "NetworkPolicy " + api.ComponentController:
		w.isolated = true
	case "DaemonSet " + api.ComponentSpeaker:
		return json.Unmarshal(document, &w.speaker)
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
