// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
)

// takeoverTime is how long a standby may need to take an expired Lease. It also covers small differences between the
// clocks of the nodes.
const takeoverTime = 5 * time.Second

// readLeader reads from the leader election Lease which controller leads.
func (r *reader) readLeader() {
	c := r.state
	var lease coordinationv1.Lease
	if !r.getOptional("Lease", c.Namespace, api.LeaseController, &lease, "which controller is the leader") {
		return
	}
	holder, _, _ := strings.Cut(ptr.Deref(lease.Spec.HolderIdentity, ""), "_") // the Pod's name, then a random suffix
	leads := func(p *corev1.Pod) bool { return p.Name == holder && !outlivedLease(p, &lease.Spec) }
	podsUnknown := len(c.Pods) == 0 && !c.Absent
	isAbandoned := r.served.After(expiryOf(&lease.Spec).Add(takeoverTime))
	if !isAbandoned && (podsUnknown || slices.ContainsFunc(c.HeraldPods, leads)) {
		c.Leader = holder
	}
	c.Leaderless = c.Leader == ""
}

// outlivedLease reports whether the Lease had expired when the Pod's conditions last changed, as after a restart. It
// compares timestamps from the cluster, because the workstation's clock may be wrong.
func outlivedLease(p *corev1.Pod, lease *coordinationv1.LeaseSpec) bool {
	expiry := expiryOf(lease)
	if expiry.IsZero() {
		return true
	}
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.LastTransitionTime.After(expiry)
	})
}

// expiryOf returns when a Lease ends, or the zero time if it has never been held.
func expiryOf(lease *coordinationv1.LeaseSpec) time.Time {
	if lease.RenewTime == nil || lease.LeaseDurationSeconds == nil {
		return time.Time{}
	}
	return lease.RenewTime.Add(time.Duration(*lease.LeaseDurationSeconds) * time.Second)
}

// readKubeProxy reads kube-proxy's configuration from the ConfigMap that kubeadm writes. Other distributions keep it
// elsewhere: then it stays unknown.
func (r *reader) readKubeProxy() {
	var stored corev1.ConfigMap
	if !r.getOptional("ConfigMap", "kube-system", "kube-proxy", &stored, "how kube-proxy is set up") {
		return
	}
	var config struct {
		Mode string `json:"mode"`
		IPVS struct {
			StrictARP bool `json:"strictARP"`
		} `json:"ipvs"`
	}
	text := stored.Data["config.conf"]
	if text == "" {
		return
	}
	if err := yaml.Unmarshal([]byte(text), &config); err == nil {
		r.state.KubeProxy = &KubeProxy{Mode: config.Mode, StrictARP: config.IPVS.StrictARP}
	}
}
