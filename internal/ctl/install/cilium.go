// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// runsCiliumIPAM reports whether Cilium's LB-IPAM manages the Services without a class. LB-IPAM is enabled by default,
// but dormant until it has a pool. The conditions that it sets on Services prove nothing, because they outlive it.
func (c *Cluster) runsCiliumIPAM(ctx context.Context) (bool, error) {
	kind := schema.GroupKind{Group: "cilium.io", Kind: "CiliumLoadBalancerIPPool"}
	mapping, err := c.Client.RESTMapper().RESTMapping(kind) // the version depends on Cilium's
	if meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look up Cilium's API: %w", err)
	}
	var pools metav1.PartialObjectMetadataList
	pools.SetGroupVersionKind(mapping.GroupVersionKind)
	if err := c.Client.List(ctx, &pools); err != nil {
		return false, fmt.Errorf("list Cilium's pools: %w", err)
	}
	var configs corev1.ConfigMapList
	if err := c.Client.List(ctx, &configs, client.MatchingFields{"metadata.name": "cilium-config"}); err != nil {
		return false, fmt.Errorf("read Cilium's configuration: %w", err)
	}
	return len(pools.Items) > 0 && slices.ContainsFunc(configs.Items, enablesCiliumIPAM), nil
}

// enablesCiliumIPAM reads cilium-config. Older versions of Cilium lack these keys, and always enable LB-IPAM.
func enablesCiliumIPAM(config corev1.ConfigMap) bool {
	defaultIPAM := config.Data["default-lb-service-ipam"]
	return config.Data["enable-lb-ipam"] != "false" && (defaultIPAM == "" || defaultIPAM == "lbipam")
}
