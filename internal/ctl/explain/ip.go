// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// ServicesWith returns the Services that have an IP in their status, whichever load balancer assigned it. If there are
// none, the error says what else is known about the IP.
func ServicesWith(v *ctl.View, ip netip.Addr) (keys []model.ServiceKey, err error) {
	for _, svc := range v.Cluster.Services {
		if slices.Contains(snapshot.Assigned(svc), ip) {
			keys = append(keys, cluster.KeyOf(svc))
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("no Service has the LoadBalancer IP %s: %s", ip, describeUnassigned(v, ip))
	}
	return keys, nil
}

func describeUnassigned(v *ctl.View, ip netip.Addr) string {
	isIP := func(a corev1.NodeAddress) bool { return a.Address == ip.String() }
	for _, node := range v.Cluster.Nodes {
		if slices.ContainsFunc(node.Status.Addresses, isIP) {
			return fmt.Sprintf("it belongs to node %q", node.Name)
		}
	}
	for _, o := range v.Snapshot.Occupied {
		if o.IP == ip {
			return "it is in use by " + o.By
		}
	}
	for _, h := range v.IPAM.Reservations {
		if slices.ContainsFunc(h.Addresses, func(held ipam.Held) bool { return held.Address == ip }) {
			return fmt.Sprintf("IPReservation %s holds it", h.Key)
		}
	}
	for _, m := range v.Snapshot.Remembered {
		if slices.Contains(m.Addresses, ip) {
			return fmt.Sprintf("Service %s had it until recently", m.Key)
		}
	}
	for i := range v.Snapshot.Pools {
		if pool := &v.Snapshot.Pools[i]; pool.Contains(ip) {
			return fmt.Sprintf("it is an unassigned address of pool %q", pool.Name)
		}
	}
	return "no pool contains it"
}
