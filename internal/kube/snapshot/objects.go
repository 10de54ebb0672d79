// SPDX-License-Identifier: Apache-2.0

// Package snapshot converts Kubernetes objects to a model.Snapshot.
//
// All parsing and validation happens here, so the planners (ipam.Plan and announce.Plan) work with well-formed, typed
// values. A field that cannot be parsed, or that conflicts with another object, results in a Problem for exactly one
// object and does not affect the others. The package is pure: the same objects, in any order, yield the same result.
package snapshot

import (
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
)

// Object is any object of the Kubernetes API.
type Object interface {
	metav1.Object
	runtime.Object
}

// Objects is the content of the caches at one moment. The objects are shared with the caches, and must not be changed.
// The lists are in no particular order.
type Objects struct {
	Services       []*corev1.Service // the controller reads Services of all types, to avoid their IPs
	EndpointSlices []*discoveryv1.EndpointSlice
	Nodes          []*corev1.Node
	Namespaces     []*corev1.Namespace
	// APIServers are the endpoints of the default/kubernetes Service, whose IPs must not be allocated. Speakers read
	// neither them nor the ResourceQuotas.
	APIServers     []*discoveryv1.EndpointSlice
	ResourceQuotas []*corev1.ResourceQuota
	// NodePods are the Pods on the speaker's own node. Only a speaker with NET_ADMIN reads them.
	NodePods []*corev1.Pod

	Pools             []*v1beta1.IPAddressPool
	L2Advertisements  []*v1beta1.L2Advertisement
	BGPAdvertisements []*v1beta1.BGPAdvertisement
	Peers             []*v1beta2.BGPPeer
	BFDProfiles       []*v1beta1.BFDProfile
	Communities       []*v1beta1.Community

	Reservations []*v1alpha1.IPReservation // of all namespaces

	// The rest is what Herald's components report, and the Pods by which speakers find each other. A speaker reads
	// back only its own reports. The controller reads those of all speakers.

	ConfigurationStates []*v1beta1.ConfigurationState // what each component reports about itself
	L2Statuses          []*v1beta1.ServiceL2Status
	BGPStatuses         []*v1beta1.ServiceBGPStatus // the controller lists them only to delete orphans
	BGPSessions         []*v1alpha1.BGPSession
	HeraldPods          []*corev1.Pod
}
