// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"strings"
	"testing"
)

// metalLBInMode is a MetalLB without configuration. Its format verb stands for the BGP mode.
const metalLBInMode = `
- {kind: ClusterRoleBinding, metadata: {name: "metallb-system:speaker"}, subjects: [{namespace: lb}]}
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}}
- {kind: Deployment, metadata: {name: controller, namespace: lb, labels: {app: metallb, component: controller}}}
- {kind: DaemonSet, metadata: {name: speaker, namespace: lb, labels: {app: metallb, component: speaker}},
   spec: {template: {spec: {containers: [{name: speaker, env: [{name: METALLB_BGP_TYPE, value: %s}]}]}}}}`

func TestUnsetLocalPref(t *testing.T) {
	t.Parallel()
	const cluster = metalLBInMode + `
- {kind: BGPPeer, metadata: {name: internal, namespace: lb}, spec: {myASN: 64512, peerASN: 64512}}
- {kind: BGPPeer, metadata: {name: external, namespace: lb}, spec: {myASN: 64512, peerASN: 64600}}
- {kind: BGPAdvertisement, metadata: {name: backup, namespace: lb}, spec: {%s}}`
	for _, tt := range []struct {
		mode, spec  string
		wantRefusal bool
	}{
		{"native", "", true},
		{"native", "peers: [internal]", true},
		{"native", "peers: [external]", false},
		{"native", "localPref: 0", false},
		{"native", "localPref: 100", false},
		{"frr", "", false},
	} {
		found, err := findIn(t, fmt.Sprintf(cluster, tt.mode, tt.spec))
		if err != nil {
			t.Fatal(err)
		}
		err = found.checkSupported()
		refused := err != nil && strings.Contains(err.Error(), "BGPAdvertisement backup has no spec.localPref")
		if refused != tt.wantRefusal || (err != nil && !refused) {
			t.Errorf("%+v: got error %v", tt, err)
		}
	}
}
