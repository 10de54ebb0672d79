// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
)

// pollInterval is the time between two reads of an object that the controller does not watch.
const pollInterval = 15 * time.Second

// allocationKinds are the kinds that the assignment of IPs depends on. Each needs an entry in kube.ControllerSelection.
func allocationKinds() []client.Object { return append(allocationConfigKinds(), &corev1.Service{}) }

// allocationConfigKinds are the allocationKinds other than Services.
func allocationConfigKinds() []client.Object {
	kinds := []client.Object{
		&corev1.Node{},
		&corev1.Namespace{},
		&corev1.ResourceQuota{},
		&v1beta1.IPAddressPool{},
	}
	kinds = append(kinds, kube.ConfigurationKinds()...)
	return append(kinds, &v1beta1.ConfigurationState{}, &v1alpha1.IPReservation{})
}

// readinessKinds are the kinds that a replica must be able to read before it can assign IPs. Of the EndpointSlices, it
// needs that of the API servers (default/kubernetes), to avoid assigning their IPs to Services.
func readinessKinds() []client.Object {
	return append(allocationKinds(), &discoveryv1.EndpointSlice{})
}

// allKinds returns allocationKinds plus the EndpointSlices and the speakers' status objects.
func allKinds() []client.Object {
	return append(readinessKinds(), &v1beta1.ServiceL2Status{}, &v1alpha1.BGPSession{})
}
