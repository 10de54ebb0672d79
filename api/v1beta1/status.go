// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConfigurationStatus is the status of a configuration object whose only
// result is whether it could be used.
type ConfigurationStatus struct {
	// accepted is the version in effect. It stays in effect after an invalid edit.
	// +optional
	Accepted AcceptedVersion `json:"accepted,omitzero"`

	// conditions contains Valid.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// AcceptedVersion is the last version of an object that the controller accepted.
type AcceptedVersion struct {
	// generation is the metadata.generation of this version.
	// +optional
	Generation int64 `json:"generation,omitempty"`

	// spec is the spec as JSON, with community aliases resolved and without any password.
	// +optional
	Spec string `json:"spec,omitempty"`

	// aggregates lists the prefixes within which a BGPAdvertisement aggregates routes.
	// +optional
	// +listType=atomic
	Aggregates []string `json:"aggregates,omitempty"`
}
