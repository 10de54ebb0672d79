// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// Community defines names for BGP communities, which BGPAdvertisements can use in place of the numeric values.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Communities",type=string,JSONPath=`.spec.communities[*].name`
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=1
type Community struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec defines the community aliases.
	// +optional
	Spec CommunitySpec `json:"spec,omitempty"`

	// status reports whether the aliases are valid.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// CommunitySpec holds the aliases.
type CommunitySpec struct {
	// communities lists the aliases. Each name must be unique across all Community objects.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=200
	// +kubebuilder:validation:XValidation:rule="self.all(a, !has(a.name) || self.exists_one(b, has(b.name) && a.name == b.name))",messageExpression="self.map(a, has(a.name) && !self.exists_one(b, has(b.name) && a.name == b.name), 'communities: the name \"' + a.name + '\" is duplicated: remove or rename one entry')[0]"
	Communities []CommunityAlias `json:"communities,omitempty"`
}

// CommunityAlias names one community.
// ---
// A rule requires both fields. If the schema did, a stored alias that lacks one could not be updated.
//
// +kubebuilder:validation:XValidation:rule="has(self.name) && size(self.name) > 0",fieldPath=".name",message="name is missing: set the alias that BGPAdvertisements will use"
// +kubebuilder:validation:XValidation:rule="has(self.value)",fieldPath=".value",message="value is missing: use n:n with numbers up to 65535, or large:n:n:n with numbers up to 4294967295"
type CommunityAlias struct {
	// name is the name by which BGPAdvertisements refer to the community. It must be set.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	Name string `json:"name,omitempty"`

	// value is the BGP community, in standard (64512:100) or large (large:64512:1:2) format. It must be set.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="(self.matches('^[0-9]{1,9}:[0-9]{1,9}$') && self.split(':').all(n, int(n) <= 65535)) || (self.matches('^large(:[0-9]{1,10}){3}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295))",messageExpression="'value \"' + self + '\" is not a valid community: use n:n with numbers up to 65535, or large:n:n:n with numbers up to 4294967295'"
	Value string `json:"value,omitempty"`
}

// CommunityList is a list of Community.
//
// +kubebuilder:object:root=true
type CommunityList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []Community `json:"items"`
}
