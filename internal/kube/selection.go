// SPDX-License-Identifier: Apache-2.0

package kube

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// LabelComponent is the label that identifies the component in the chart's Pods.
const LabelComponent = "app.kubernetes.io/component"

// IsGossipPort reports whether a container port is the one for messages between speakers. The chart lists it for both
// TCP and UDP. Helm 3 merges ports by number, so an upgrade that changes the number leaves only the TCP entry.
func IsGossipPort(p corev1.ContainerPort) bool {
	return p.Name == "memberlist-tcp" || p.Name == "memberlist-udp"
}

const namespaceField = "metadata.namespace"

// Selection specifies, for each kind, which objects a cache holds and which fields it keeps (see transform.go). It is
// the type of cache.Options.ByObject, of which the Cache uses only Label, Field and Transform.
type Selection = map[client.Object]cache.ByObject

// ControllerSelection is what the controller caches. namespace is Herald's own.
func ControllerSelection(namespace string) Selection {
	own := cache.ByObject{Field: in(namespace), Transform: transform(stripCustomResource)}
	return withConfiguration(own, Selection{
		// Services of all types: the controller must avoid their IPs, and clean up after a change of type.
		&corev1.Service{}:            {Transform: transform(stripControllerService)},
		&corev1.Node{}:               {Transform: transform(stripNode)},
		&corev1.Namespace{}:          {Transform: transform(stripNamespace)},
		&corev1.ResourceQuota{}:      {Transform: transform(stripQuota)},
		&discoveryv1.EndpointSlice{}: {Transform: transform(stripControllerEndpointSlice)},
		&v1alpha1.IPReservation{}:    {Transform: transform(stripCustomResource)},

		&v1beta1.IPAddressPool{}: own,

		// The speakers' reports. ServiceBGPStatus is left out, because there is one for each node and Service.
		&v1beta1.ConfigurationState{}: own,
		&v1beta1.ServiceL2Status{}:    own,
		&v1alpha1.BGPSession{}:        own,
	})
}

// SpeakerSelection is what the speaker of a node caches. namespace is Herald's own, and speakers selects the Pods of
// all speakers.
func SpeakerSelection(namespace, node string, speakers labels.Selector) Selection {
	own := cache.ByObject{Field: in(namespace), Transform: transform(stripCustomResource)}
	ownReports := own
	ownReports.Label = labels.SelectorFromSet(labels.Set{api.LabelNode: node})
	ownState := own
	ownState.Field = fields.AndSelectors(in(namespace), named(api.ComponentSpeaker+"-"+node))
	return withConfiguration(own, Selection{
		&corev1.Service{}:            {Field: loadBalancers(), Transform: transform(stripSpeakerService)},
		&corev1.Node{}:               {Transform: transform(stripNode)},
		&corev1.Pod{}:                {Field: in(namespace), Label: speakers, Transform: transform(stripPod)},
		&discoveryv1.EndpointSlice{}: {Label: notHeadless(), Transform: transform(stripSpeakerEndpointSlice)},
		// A speaker needs only kube-system, whose UID identifies the cluster.
		&corev1.Namespace{}: {Field: named(metav1.NamespaceSystem), Transform: transform(stripNamespace)},

		&v1beta1.IPAddressPool{}: {Field: in(namespace), Transform: transform(stripSpeakerPool)},

		&v1beta1.ConfigurationState{}: ownState,
		&v1beta1.ServiceL2Status{}:    ownReports,
		&v1beta1.ServiceBGPStatus{}:   ownReports,
		&v1alpha1.BGPSession{}:        ownReports,
	})
}

// NodePodSelection selects the Pods on one node, in all namespaces. The speaker uses them to decide which Pod IPs may
// use a Service's IP for egress.
func NodePodSelection(node string) Selection {
	return Selection{
		&corev1.Pod{}: {Field: fields.OneTermEqualSelector("spec.nodeName", node), Transform: transform(stripNodePod)},
	}
}

// ViewSelection is what heraldctl reads. It has no namespaces, because each request names its own.
func ViewSelection() Selection {
	custom := cache.ByObject{Transform: transform(stripCustomResource)}
	components := []string{api.ComponentController, api.ComponentSpeaker}
	isComponent, _ := labels.NewRequirement(LabelComponent, selection.In, components) // constants are valid
	return withConfiguration(custom, Selection{
		&corev1.Service{}:            {Transform: transform(stripControllerService)},
		&corev1.Node{}:               {Transform: transform(stripNode)},
		&corev1.Namespace{}:          {Transform: transform(stripNamespace)},
		&corev1.ResourceQuota{}:      {Transform: transform(stripQuota)},
		&discoveryv1.EndpointSlice{}: {Transform: transform(stripSpeakerEndpointSlice)},
		&corev1.Pod{}: {
			Label:     labels.NewSelector().Add(*isComponent),
			Transform: transform(stripComponentPod),
		},
		&appsv1.DaemonSet{}: {
			Label:     labels.SelectorFromSet(labels.Set{LabelComponent: api.ComponentSpeaker}),
			Transform: transform(stripDaemonSet),
		},
		&appsv1.Deployment{}: {
			Label:     labels.SelectorFromSet(labels.Set{LabelComponent: api.ComponentController}),
			Transform: transform(stripDeployment),
		},

		&v1beta1.IPAddressPool{}:      custom,
		&v1beta1.ConfigurationState{}: custom,
		&v1beta1.ServiceL2Status{}:    custom,
		&v1alpha1.IPReservation{}:     custom,
		&v1alpha1.BGPSession{}:        custom,
	})
}

// ConfigurationKinds returns the configuration kinds other than pools, which all components read in the same way.
func ConfigurationKinds() []client.Object {
	var kinds []client.Object
	for _, list := range new(snapshot.Objects).Configuration() {
		if list.Kind != snapshot.KindPool {
			kinds = append(kinds, list.New())
		}
	}
	return kinds
}

// withConfiguration adds the ConfigurationKinds to a selection.
func withConfiguration(own cache.ByObject, s Selection) Selection {
	for _, kind := range ConfigurationKinds() {
		s[kind] = own
	}
	return s
}

// in selects the objects in one namespace, or in all namespaces if it is empty. The cache turns this selector into
// namespaced requests, so a Role is sufficient.
func in(namespace string) fields.Selector {
	if namespace == metav1.NamespaceAll {
		return nil
	}
	return fields.OneTermEqualSelector(namespaceField, namespace)
}

func named(name string) fields.Selector {
	return fields.OneTermEqualSelector(metav1.ObjectNameField, name)
}

func loadBalancers() fields.Selector {
	return fields.OneTermEqualSelector("spec.type", string(corev1.ServiceTypeLoadBalancer))
}

// notHeadless leaves out the EndpointSlices of headless Services, as kube-proxy does. Those cannot be load balancers.
// The controller needs them, to know which Pods of a dead node serve UDP (snapshot.DeadNodes).
func notHeadless() labels.Selector {
	unlabelled, _ := labels.NewRequirement(corev1.IsHeadlessService, selection.DoesNotExist, nil) // constants are valid
	return labels.NewSelector().Add(*unlabelled)
}

// transform turns a function that strips an object in place into the transform of a cache.
func transform[T client.Object](strip func(T)) toolscache.TransformFunc {
	return func(obj any) (any, error) {
		strip(obj.(T))
		return obj, nil
	}
}

// selectors returns the options for a list that has the objects of a kind's selection.
func selectors(kind cache.ByObject) *client.ListOptions {
	options := &client.ListOptions{LabelSelector: kind.Label, FieldSelector: kind.Field}
	if kind.Field != nil {
		options.Namespace, _ = kind.Field.RequiresExactMatch(namespaceField)
	}
	return options
}
