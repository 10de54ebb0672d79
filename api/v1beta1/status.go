// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConfigurationStatus reports whether a configuration object is valid, and which version of it is in effect.
type ConfigurationStatus struct {
	// accepted is the last valid version of the spec. If an edit makes the spec unusable, Herald keeps using this
	// version.
	// +optional
	Accepted AcceptedVersion `json:"accepted,omitzero"`

	// conditions contains the Valid condition, which reports whether Herald can use the object and explains any problem
	// with it.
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

	// spec is the accepted spec, encoded as JSON. Community aliases are replaced by their values, and passwords are
	// omitted.
	// +optional
	Spec string `json:"spec,omitempty"`

	// aggregates lists the prefixes within which this version aggregates routes. It is set only for a BGPAdvertisement
	// that uses aggregation.
	// +optional
	// +listType=atomic
	Aggregates []string `json:"aggregates,omitempty"`
}
