// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ciliumScope says which Services Cilium's LB-IPAM manages.
type ciliumScope int

const (
	ciliumOff        ciliumScope = iota
	ciliumOwnClasses             // those with one of Cilium's classes
	ciliumByDefault              // also those without a class
)

// manages reports whether LB-IPAM manages the Services of a class.
func (s ciliumScope) manages(class string) bool {
	if class == "" {
		return s == ciliumByDefault
	}
	return s != ciliumOff && strings.HasPrefix(class, "io.cilium/")
}

// readCiliumScope finds out which Services Cilium's LB-IPAM manages. It is enabled by default, but dormant until it has
// a pool. The conditions that it sets on Services prove nothing, because they outlive it.
func (c *Cluster) readCiliumScope(ctx context.Context) (ciliumScope, error) {
	kind := schema.GroupKind{Group: "cilium.io", Kind: "CiliumLoadBalancerIPPool"}
	mapping, err := c.Client.RESTMapper().RESTMapping(kind) // the version depends on Cilium's
	if meta.IsNoMatchError(err) {
		return ciliumOff, nil
	}
	if err != nil {
		return ciliumOff, fmt.Errorf("look up Cilium's API: %w", err)
	}
	var pools metav1.PartialObjectMetadataList
	pools.SetGroupVersionKind(mapping.GroupVersionKind)
	if err := c.Client.List(ctx, &pools); err != nil {
		return ciliumOff, fmt.Errorf("list Cilium's pools: %w", err)
	}
	if len(pools.Items) == 0 {
		return ciliumOff, nil
	}
	var configs corev1.ConfigMapList
	if err := c.Client.List(ctx, &configs, client.MatchingFields{"metadata.name": "cilium-config"}); err != nil {
		return ciliumOff, fmt.Errorf("read Cilium's configuration: %w", err)
	}
	scope := ciliumOff
	for _, config := range configs.Items {
		scope = max(scope, configuredCiliumScope(config))
	}
	return scope, nil
}

// configuredCiliumScope reads cilium-config. Older versions of Cilium lack these keys, and always enable LB-IPAM.
func configuredCiliumScope(config corev1.ConfigMap) ciliumScope {
	if config.Data["enable-lb-ipam"] == "false" {
		return ciliumOff
	}
	if ipam := config.Data["default-lb-service-ipam"]; ipam != "" && ipam != "lbipam" {
		return ciliumOwnClasses
	}
	return ciliumByDefault
}
