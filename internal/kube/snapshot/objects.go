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
// The lists are in no particular order. Their JSON names are part of the format of heraldctl dump.
type Objects struct {
	// Services are of all types in the controller, which must avoid their IPs.
	Services       []*corev1.Service            `json:"services,omitempty"`
	EndpointSlices []*discoveryv1.EndpointSlice `json:"endpointSlices,omitempty"`
	Nodes          []*corev1.Node               `json:"nodes,omitempty"`
	Namespaces     []*corev1.Namespace          `json:"namespaces,omitempty"`
	// APIServers are the endpoints of the default/kubernetes Service, whose IPs must not be allocated. Speakers read
	// neither them nor the ResourceQuotas.
	APIServers     []*discoveryv1.EndpointSlice `json:"apiServers,omitempty"`
	ResourceQuotas []*corev1.ResourceQuota      `json:"resourceQuotas,omitempty"`
	// NodePods are the Pods on the speaker's own node. Only a speaker with NET_ADMIN reads them.
	NodePods []*corev1.Pod `json:"-"`

	Pools             []*v1beta1.IPAddressPool    `json:"ipAddressPools,omitempty"`
	L2Advertisements  []*v1beta1.L2Advertisement  `json:"l2Advertisements,omitempty"`
	BGPAdvertisements []*v1beta1.BGPAdvertisement `json:"bgpAdvertisements,omitempty"`
	Peers             []*v1beta2.BGPPeer          `json:"bgpPeers,omitempty"`
	BFDProfiles       []*v1beta1.BFDProfile       `json:"bfdProfiles,omitempty"`
	Communities       []*v1beta1.Community        `json:"communities,omitempty"`

	// DeletedPools are those whose IPs a speaker still sees in use. Advertisements select them by their labels.
	DeletedPools []*v1beta1.IPAddressPool `json:"-"`

	Reservations []*v1alpha1.IPReservation `json:"ipReservations,omitempty"` // of all namespaces

	// The rest is what Herald's components report, and the Pods by which speakers find each other. A speaker reads
	// back only its own reports. The controller reads those of all speakers.

	// ConfigurationStates are what each component reports about itself.
	ConfigurationStates []*v1beta1.ConfigurationState `json:"configurationStates,omitempty"`
	L2Statuses          []*v1beta1.ServiceL2Status    `json:"serviceL2Statuses,omitempty"`
	BGPSessions         []*v1alpha1.BGPSession        `json:"bgpSessions,omitempty"`
	BGPStatuses         []*v1beta1.ServiceBGPStatus   `json:"-"` // the controller lists them only to delete orphans
	HeraldPods          []*corev1.Pod                 `json:"-"`
}

// Configuration returns the lists of the configuration kinds.
func (o *Objects) Configuration() []List {
	return []List{
		listOf(&o.Pools, KindPool, "ipAddressPools"),
		listOf(&o.L2Advertisements, KindL2Advertisement, "l2Advertisements"),
		listOf(&o.BGPAdvertisements, KindBGPAdvertisement, "bgpAdvertisements"),
		listOf(&o.Peers, KindPeer, "bgpPeers"),
		listOf(&o.BFDProfiles, KindBFDProfile, "bfdProfiles"),
		listOf(&o.Communities, KindCommunity, "communities"),
	}
}

// Lists returns one list for each kind. That leaves out APIServers, NodePods and DeletedPools, which are second lists
// of their kinds.
func (o *Objects) Lists() []List {
	return append(o.Configuration(),
		listOf(&o.Services, "Service", ""),
		listOf(&o.EndpointSlices, "EndpointSlice", ""),
		listOf(&o.Nodes, "Node", ""),
		listOf(&o.Namespaces, "Namespace", ""),
		listOf(&o.ResourceQuotas, "ResourceQuota", ""),
		listOf(&o.Reservations, "IPReservation", ""),
		listOf(&o.ConfigurationStates, "ConfigurationState", ""),
		listOf(&o.L2Statuses, "ServiceL2Status", ""),
		listOf(&o.BGPSessions, "BGPSession", ""),
		listOf(&o.BGPStatuses, "ServiceBGPStatus", ""),
		listOf(&o.HeraldPods, "Pod", ""),
	)
}
