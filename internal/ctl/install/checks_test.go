// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// inventoryOf parses pairs of a resource and one object in YAML.
func inventoryOf(t *testing.T, pairs ...string) *inventory {
	inv := &inventory{}
	lists := map[string]any{
		"node": &inv.nodes, "service": &inv.services, "daemonset": &inv.daemonSets, "pod": &inv.systemPods,
		"pool": &inv.pools, "peer": &inv.peers,
	}
	for i := 0; i < len(pairs); i += 2 {
		if err := yaml.UnmarshalStrict([]byte("items: ["+pairs[i+1]+"]"), lists[pairs[i]]); err != nil {
			t.Fatal(err)
		}
	}
	live := &cluster.State{}
	for i := range inv.pools.Items {
		live.Pools = append(live.Pools, &inv.pools.Items[i])
	}
	inv.inPools = (&prediction{live: ctl.NewView(live)}).inPools
	return inv
}

func defaultWorkloads(t *testing.T) *workloads {
	rendered, err := os.ReadFile("../../../config/manifests/herald.yaml")
	if err != nil {
		t.Fatal(err)
	}
	w, err := parseWorkloads(rendered)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestChecks(t *testing.T) {
	t.Parallel()
	const (
		service = "{metadata: {namespace: a, name: web}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}"
		kubeVIP = "{metadata: {annotations: {kubernetes.io/config.mirror: x}}, spec: {containers: [{image: kube-vip, env: [{name: svc_enable, value: '%t'}]}]}}"
		k3s     = `{metadata: {annotations: {k3s.io/node-args: '["server"%s]'}}}`
	)
	metalLB := inventoryOf(t, "daemonset", "{spec: {template: {spec: {containers: [{env: [{name: METALLB_NODE_NAME}]}]}}}}")
	metalLBWithClass := inventoryOf(t, "daemonset", "{spec: {template: {spec: {containers: [{args: [--lb-class=example.com/lb], env: [{name: METALLB_NODE_NAME}]}]}}}}")
	withCilium := *metalLBWithClass
	withCilium.cilium = ciliumByDefault
	inRange := inventoryOf(t, "service", service, "pool", "{spec: {addresses: [192.0.2.0/28]}}")
	leased := inventoryOf(t, "service", service, "pool", "{spec: {dhcp: {}}, status: {dhcp: {leases: [{address: 192.0.2.1}]}}}")
	inPrefix := inventoryOf(t, "service", strings.Replace(service, "192.0.2.1", "'2001:db8::1:1'", 1),
		"pool", "{spec: {ipv6Prefix: {suffixes: '::1:0/120'}}, status: {ipv6Prefix: {current: '2001:db8::/64'}}}")
	ciliumOnK3s := inventoryOf(t, "node", fmt.Sprintf(k3s, ""))
	ciliumOnK3s.cilium = ciliumOwnClasses
	// Two installations can both have a pool named default.
	foreign := inventoryOf(t, "service", service, "pool", "{metadata: {name: default}, spec: {addresses: [192.0.2.16/28]}}")
	foreign.services.Items[0].Annotations = map[string]string{"metallb.io/ip-allocated-from-pool": "default"}
	excluded := inventoryOf(t, "node", "{metadata: {labels: {node.kubernetes.io/exclude-from-external-load-balancers: ''}}}")
	w := defaultWorkloads(t)
	herald := &inventory{}
	herald.daemonSets.Items = append(herald.daemonSets.Items, w.speaker)
	tag := charts.Build{}.Tag()
	tor := inventoryOf(t, "peer", "{metadata: {name: tor}, spec: {holdTime: 9s}}")
	session := func(status string) (sessions []*v1alpha1.BGPSession) {
		if err := yaml.UnmarshalStrict([]byte("[{status: {"+status+"}}]"), &sessions); err != nil {
			t.Fatal(err)
		}
		return sessions
	}
	for i, tc := range []struct {
		want string
		got  preflight.Result
	}{
		{"failed: MetalLB", metalLB.checkOthers("", true)},
		{"warning: MetalLB", metalLB.checkOthers("example.com/lb", true)},
		{"failed: another Herald", herald.checkOthers("", true)},
		{"failed: kube-vip", inventoryOf(t, "pod", fmt.Sprintf(kubeVIP, true)).checkOthers("", true)},
		{"warning: kube-vip", inventoryOf(t, "pod", fmt.Sprintf(kubeVIP, true)).checkOthers("", false)},
		{"ok: found no", inventoryOf(t, "pod", fmt.Sprintf(kubeVIP, false)).checkOthers("", true)},
		{"failed: ServiceLB", inventoryOf(t, "daemonset", "{spec: {template: {spec: {containers: [{image: rancher/klipper-lb}]}}}}").checkOthers("", true)},
		{"warning: ServiceLB", inventoryOf(t, "node", fmt.Sprintf(k3s, "")).checkOthers("", true)},
		{"ok: found no", inventoryOf(t, "node", fmt.Sprintf(k3s, `,"--disable","servicelb"`)).checkOthers("", true)},
		{"failed: Cilium", (&inventory{cilium: ciliumByDefault}).checkOthers("", true)},
		{"warning: Cilium", (&inventory{cilium: ciliumByDefault}).checkOthers("", false)},
		{"warning: Cilium", (&inventory{cilium: ciliumByDefault}).checkOthers("example.com/lb", true)},
		{"failed: Cilium", (&inventory{cilium: ciliumOwnClasses}).checkOthers("io.cilium/l2-announcer", true)},
		{"warning: Cilium", (&inventory{cilium: ciliumOwnClasses}).checkOthers("", true)},
		{"failed: MetalLB", metalLBWithClass.checkOthers("example.com/lb", true)},
		{"warning: MetalLB", metalLBWithClass.checkOthers("", true)},
		{"failed: Cilium", withCilium.checkOthers("", true)},
		{"failed: a/web", inRange.checkClass("example.com/lb")},
		{"failed: a/web", leased.checkClass("example.com/lb")},
		{"failed: a/web", inPrefix.checkClass("example.com/lb")},
		{"warning: ServiceLB", ciliumOnK3s.checkOthers("", true)},
		{"ok: no Service", inRange.checkClass("")},
		{"ok: no Service", foreign.checkClass("example.com/lb")},
		{"ok: found no", leased.checkOthers("", true)},
		{"warning: a/web", inventoryOf(t, "service", service).checkOthers("", true)},
		{"ok: found no", inventoryOf(t, "service", service).checkOthers("example.com/lb", true)},
		{"ok: found no", inRange.checkOthers("", true)},
		{"warning: not Ready: a", inventoryOf(t, "node", "{metadata: {name: a}, status: {conditions: [{type: Ready, status: Unknown}]}}").checkNodes(false)},
		{"failed: label", excluded.checkNodes(false)},
		{"ok: 1 of 1", excluded.checkNodes(true)},
		{"warning: BGPPeer", inventoryOf(t, "peer", "{spec: {bfdProfile: fast}}").checkRestart(nil)},
		{"warning: BGPPeer", inventoryOf(t, "peer", "{spec: {enableGracefulRestart: false}}").checkRestart(nil)},
		{"ok: no BGPPeer", inventoryOf(t, "peer", "{metadata: {name: tor}}").checkRestart(nil)},
		{"ok: no BGPPeer", inventoryOf(t, "peer", "{spec: {enableGracefulRestart: true}}").checkRestart(nil)},
		{"warning: BGPPeer tor", tor.checkRestart(session("peer: tor, state: Established"))},
		{"ok: no BGPPeer", tor.checkRestart(session("peer: tor, state: Established, gracefulRestartTime: 30s"))},
		{"ok: no BGPPeer", tor.checkRestart(session("peer: tor, state: Active"))},
		{"ok: no BGPPeer", tor.checkRestart(session("peer: deleted, state: Established"))},
		{"ok: v0.0.1 to", checkVersions(w, "v0.0.1", tag)},
		{"warning: downgrade", checkVersions(w, "v99.0.0", tag)},
		{"warning: pin", checkVersions(w, tag, "v99.0.0")},
	} {
		severity, message, _ := strings.Cut(tc.want, ": ")
		if string(tc.got.Severity) != severity || !strings.Contains(tc.got.Message, message) {
			t.Errorf("case %d: got %+v, want %s", i, tc.got, tc.want)
		}
	}
}

func TestOnlyALoadBalancerInTheNamespaceUsesItsPools(t *testing.T) {
	t.Parallel()
	const metalLB = "{metadata: {namespace: lb}, spec: {template: {spec: {containers: [{env: [{name: METALLB_NODE_NAME}]}]}}}}"
	inv := inventoryOf(t, "daemonset", metalLB)
	for namespace, want := range map[string]bool{"lb": true, "second": false} {
		if got := inv.poolsInUse(namespace); got != want {
			t.Errorf("%s: got %t", namespace, got)
		}
	}
}

func TestKubernetesVersion(t *testing.T) {
	t.Parallel()
	for version, supported := range map[string]bool{"v1.30.9+k3s1": false, "v1.31.0-rc.1": true, "v1.37.0": true} {
		if err := checkKubernetes(version); (err == nil) != supported {
			t.Errorf("%s: %v", version, err)
		}
	}
	chart, err := os.ReadFile("../../../charts/herald/Chart.yaml")
	if err != nil || !strings.Contains(string(chart), `kubeVersion: ">=`+minKubernetes+".") {
		t.Errorf("the chart does not require Kubernetes %s (%v)", minKubernetes, err)
	}
}

func TestOnlyL2PoolsMustBeInTheSubnet(t *testing.T) {
	t.Parallel()
	const pool = `"ipAddressPools": [{"spec": {"addresses": ["192.0.2.0/28"]}}]`
	for values, l2 := range map[string]bool{
		`{"addresses": "192.0.2.0/28"}`:                                       true,
		`{"addresses": ["fd00::1-fd00::9"]}`:                                  true,
		`{` + pool + `}`:                                                      false,
		`{` + pool + `, "l2Advertisements": [{"name": "a"}]}`:                 true,
		`{` + pool + `, "l2Advertisements": [{}], "bgpAdvertisements": [{}]}`: false,
	} {
		ranges, createsPool, err := parsePools([]byte(values))
		if err != nil || !createsPool || len(ranges) != 1 || ranges[0].l2 != l2 {
			t.Errorf("%s: got %+v, %t, %v", values, ranges, createsPool, err)
		}
	}
}

func TestCiliumConfiguration(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]bool{
		`{}`: true,
		`{enable-lb-ipam: "true", default-lb-service-ipam: lbipam}`:  true,
		`{enable-lb-ipam: "true", default-lb-service-ipam: none}`:    false,
		`{enable-lb-ipam: "false", default-lb-service-ipam: lbipam}`: false,
	} {
		var config corev1.ConfigMap
		if err := yaml.Unmarshal([]byte(data), &config.Data); err != nil {
			t.Fatal(err)
		}
		if got := configuredCiliumScope(config).manages(""); got != want {
			t.Errorf("%s: got %t", data, got)
		}
	}
}

func TestAdviceForAddresses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"192.168.2.140-192.168.2.130": "is reversed; use 192.168.2.130-192.168.2.140",
		"192.168.2.130":               "use 192.168.2.130/32; for several, 192.168.2.130-LAST_IP",
		"fd00::1":                     "use fd00::1/128",
		"192.168.2.130/24": "covers all of 192.168.2.0-192.168.2.255. For one IP, use 192.168.2.130/32; " +
			"for several, 192.168.2.130-LAST_IP; for the whole block, 192.168.2.0/24",
		"192.168.2.130-140":   "neither a CIDR nor a range",
		"fd00::1-192.168.2.1": "neither a CIDR nor a range",
		"lan":                 "neither a CIDR nor a range",
	} {
		if err := ValidateAddresses([]string{"192.0.2.0/28", text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestEveryCheckIsDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range IgnorableChecks() {
		if !strings.Contains(string(page), "\n| `"+name+"` |") {
			t.Errorf("install.md has no row for %s", name)
		}
	}
}
