// SPDX-License-Identifier: Apache-2.0

package ctl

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

// leader reads which controller leads.
func (r *reader) leader() {
	var lease coordinationv1.Lease
	if !r.one("Lease", r.cluster.Namespace, api.LeaseController, &lease, "which controller leads") {
		return
	}
	spec := &lease.Spec
	if spec.HolderIdentity != nil && spec.RenewTime != nil && spec.LeaseDurationSeconds != nil &&
		r.cluster.Taken.Time.Before(spec.RenewTime.Add(time.Duration(*spec.LeaseDurationSeconds)*time.Second+clockSkew)) {
		r.cluster.Leader, _, _ = strings.Cut(*spec.HolderIdentity, "_") // the Pod, then a random part
	}
	r.cluster.Leaderless = r.cluster.Leader == ""
}

// kubeProxy reads the configuration that kubeadm writes. Other distributions keep it
// elsewhere: then it stays unknown.
func (r *reader) kubeProxy() {
	var stored corev1.ConfigMap
	if !r.one("ConfigMap", "kube-system", "kube-proxy", &stored, "how kube-proxy is set up") {
		return
	}
	var config struct {
		Mode string `json:"mode"`
		IPVS struct {
			StrictARP bool `json:"strictARP"`
		} `json:"ipvs"`
	}
	if text := stored.Data["config.conf"]; text != "" && yaml.Unmarshal([]byte(text), &config) == nil {
		r.cluster.KubeProxy = &KubeProxy{Mode: config.Mode, StrictARP: config.IPVS.StrictARP}
	}
}

// tag returns the tag of an image; empty if it has only a digest.
func tag(image string) string {
	image, _, _ = strings.Cut(image, "@")
	name := image[strings.LastIndex(image, "/")+1:]
	_, t, _ := strings.Cut(name, ":")
	return t
}
