// SPDX-License-Identifier: Apache-2.0

// Package v1beta1 holds the kinds of the group metallb.io in version v1beta1.
//
// The CustomResourceDefinitions in config/crd are generated from these types. Their schemas and CEL rules reject errors
// within one object. Errors that involve other objects, such as overlapping pools or a dangling reference, are reported
// in the object's Valid condition.
//
// An empty string is treated like an absent field, because Go clients may send zero values. So is the number 0, unless
// it is a valid value of the field.
//
// +kubebuilder:object:generate=true
// +groupName=metallb.io
package v1beta1
