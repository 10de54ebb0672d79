// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

const (
	// labelManagedBy has the value chartPoolsManager on the objects that chartObjectReconciler may change.
	labelManagedBy = "app.kubernetes.io/managed-by"
	// chartPoolsManager is also the field manager for server-side apply.
	chartPoolsManager = "herald-controller"
)

// chartPool is a pool that a value of the chart asks for. An L2Advertisement of the same name announces it.
type chartPool struct {
	name string
	// addresses is the pool's spec.addresses. Without any, the pool leases its IPs by DHCP.
	addresses []string
}

// chartPools returns the pools that the options ask for. The static one is first, because Services prefer it.
func (o *Options) chartPools() []chartPool {
	var pools []chartPool
	if len(o.DefaultPool) > 0 {
		pools = append(pools, chartPool{name: "default", addresses: o.DefaultPool})
	}
	if o.DHCPPool {
		pools = append(pools, chartPool{name: "dhcp"})
	}
	return pools
}

// hash returns the value of api.LabelChartValueHash. The addresses themselves would not be a valid label value.
func (p chartPool) hash() string {
	return shortHash(strings.Join(p.addresses, ","))
}

func (p chartPool) pool() *unstructured.Unstructured {
	addresses := make([]any, 0, len(p.addresses)) // an Unstructured cannot copy a []string
	for _, text := range p.addresses {
		addresses = append(addresses, text)
	}
	spec := map[string]any{"addresses": addresses}
	if len(p.addresses) == 0 {
		spec = map[string]any{"dhcp": map[string]any{}}
	}
	pool := p.object("IPAddressPool", spec)
	pool.SetLabels(map[string]string{labelManagedBy: chartPoolsManager, api.LabelChartValueHash: p.hash()})
	return pool
}

func (p chartPool) advertisement() *unstructured.Unstructured {
	advertisement := p.object("L2Advertisement", map[string]any{"ipAddressPools": []any{p.name}})
	advertisement.SetLabels(map[string]string{labelManagedBy: chartPoolsManager})
	return advertisement
}

func (p chartPool) object(kind string, spec map[string]any) *unstructured.Unstructured {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(kind))
	object.SetName(p.name)
	return object
}

// writes creates a missing pool with its advertisement, and updates the pool only when its value has changed. The user
// may therefore edit both objects, and delete the advertisement.
func (p chartPool) writes(stored storedObjects) ([]chartWrite, error) {
	_, exists := findByName(stored[valuePools], p.name)
	_, advertised := findByName(stored[valueL2Advertisements], p.name)
	if !exists && !advertised {
		// The advertisement is first: once the pool exists, a missing advertisement counts as deleted by the user.
		return []chartWrite{{chartCreate, p.advertisement()}, {chartCreate, p.pool()}}, nil
	}
	return writesFor(p.pool(), stored[valuePools])
}

func findByName[T client.Object](objects []T, name string) (found T, ok bool) {
	for _, object := range objects {
		if object.GetName() == name {
			return object, true
		}
	}
	return found, false
}
