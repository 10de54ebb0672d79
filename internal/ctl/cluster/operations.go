// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
)

// clockSkew is how much the clock of the user may differ from that of the controller.
const clockSkew = time.Minute

// readLeader reads from the leader election Lease which controller leads.
func (r *reader) readLeader() {
	c := r.state
	var lease coordinationv1.Lease
	if !r.getOptional("Lease", c.Namespace, api.LeaseController, &lease, "which controller is the leader") {
		return
	}
	if isHeld(&lease.Spec, c.Taken.Time) {
		c.Leader, _, _ = strings.Cut(*lease.Spec.HolderIdentity, "_") // the Pod's name, then a random suffix
	}
	c.Leaderless = c.Leader == ""
}

// isHeld reports whether a Lease has a holder and has not expired.
func isHeld(lease *coordinationv1.LeaseSpec, now time.Time) bool {
	if lease.HolderIdentity == nil || lease.RenewTime == nil || lease.LeaseDurationSeconds == nil {
		return false
	}
	duration := time.Duration(*lease.LeaseDurationSeconds) * time.Second
	return now.Before(lease.RenewTime.Add(duration + clockSkew))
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
