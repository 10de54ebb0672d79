// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
)

const clusterWithService = `
namespace: lb
taken: "2026-03-01T12:00:00Z"
namespaces: [{metadata: {name: a}}]
nodes: [{metadata: {name: node1}}]
services:
- metadata: {name: web, namespace: a, annotations: {metallb.io/ip-allocated-from-pool: default}}
  spec: {type: LoadBalancer, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1], ipFamilies: [IPv4]}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}
endpointSlices:
- metadata: {name: web, namespace: a, labels: {kubernetes.io/service-name: web}}
  addressType: IPv4
  endpoints: [{addresses: [10.244.0.1], nodeName: node1}]
serviceL2Statuses: [{status: {node: node1, serviceNamespace: a, serviceName: web}}]
`

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func listsOf(t *testing.T, values string) chartLists {
	t.Helper()
	return chartLists{decode[chartobject.Values](t, values)}
}

// rendered returns the part of the rendered chart that has the values.
func rendered(t *testing.T, values string) []byte {
	t.Helper()
	flag, err := yaml.YAMLToJSON([]byte(values))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Appendf(nil, `---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: c, namespace: lb, labels: {app.kubernetes.io/component: controller}},
 spec: {template: {spec: {containers: [{name: controller, args: [%q]}]}}}}`, "--chart-objects="+string(flag))
}

func predicted(t *testing.T, live *cluster.State, values string) *prediction {
	t.Helper()
	p, err := predict(t.Context(), live, rendered(t, values))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// applied returns a cluster with the objects of the values added.
func applied(t *testing.T, live *cluster.State, values string) *cluster.State {
	t.Helper()
	for _, list := range live.Configuration() {
		objects := list.Items()
		for _, defined := range listsOf(t, values).Objects(list.ChartValue) {
			defined.SetNamespace(live.Namespace)
			object := list.New()
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(defined.Object, object); err != nil {
				t.Fatal(err)
			}
			objects = append(objects, object)
		}
		list.Set(objects)
	}
	return live
}

func TestChangesAreComparedWithLivePools(t *testing.T) {
	t.Parallel()
	const (
		same    = "{name: default, spec: {addresses: [192.0.2.0/28]}}"
		moved   = "{name: default, spec: {addresses: [192.0.2.16/28]}}"
		renamed = "{name: lan, spec: {addresses: [192.0.2.0/28]}}"
		other   = "{name: other, spec: {addresses: [192.0.2.16/28]}}"
		pinned  = "{name: default, spec: {addresses: [192.0.2.0/28], serviceAllocation: {namespaces: [b]}}}"
		dhcp    = "{name: default, spec: {dhcp: {}}}"
		resized = "{name: default, spec: {dhcp: {maxLeases: 9}}}"
		lease   = `{dhcp: {leases: [{service: a/web, mac: "02:00:00:00:00:01", address: 192.0.2.1, ` +
			`since: "2026-03-01T11:59:00Z"}]}}`
	)
	pools := func(entries ...string) string { return "ipAddressPools: [" + strings.Join(entries, ",") + "]" }
	edit := func(pool *v1beta1.IPAddressPool) { pool.Spec.Addresses = []string{"192.0.2.0/28"} }
	disown := func(pool *v1beta1.IPAddressPool) { pool.Labels = nil }
	grant := func(pool *v1beta1.IPAddressPool) { pool.Status = decode[v1beta1.IPAddressPoolStatus](t, lease) }
	for name, tt := range map[string]struct {
		before, after  string
		since          func(*v1beta1.IPAddressPool) // what happened to the pool in between
		drops, deletes bool
	}{
		"unchanged":              {before: same, after: pools(same)},
		"value unset":            {before: same, after: "{}"},
		"range replaced":         {before: same, after: pools(moved), drops: true},
		"pool renamed":           {before: same, after: pools(renamed), deletes: true},
		"pool replaced":          {before: same, after: pools(other), drops: true, deletes: true},
		"last pool deleted":      {before: same, after: pools(), drops: true, deletes: true},
		"pool restricted":        {before: same, after: pools(pinned), drops: true},
		"user's pool":            {before: same, since: disown, after: pools(other)},
		"edit kept":              {before: moved, since: edit, after: pools(moved)},
		"edit overwritten":       {before: "{name: default, spec: {addresses: [203.0.113.0/28]}}", since: edit, after: pools(moved), drops: true},
		"DHCP pool changed":      {before: dhcp, since: grant, after: pools(resized)},
		"DHCP pool replaced":     {before: dhcp, since: grant, after: pools(other), drops: true, deletes: true},
		"range replaced by DHCP": {before: same, after: pools(dhcp), drops: true},
	} {
		live := applied(t, decode[*cluster.State](t, clusterWithService), pools(tt.before))
		if tt.since != nil {
			tt.since(live.Pools[0])
		}
		p := predicted(t, live, tt.after)
		got := p.checkRenumbering()
		if (got.Severity == preflight.Failure) != tt.drops || !strings.Contains(got.Message, "a/web") {
			t.Errorf("%s: got %+v", name, got)
		}
		if got := p.checkDeletions(); (got.Severity == preflight.Warning) != tt.deletes {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// ServiceLB and kube-vip leave their IPs in the status of Services. That is no reason to refuse a pool, provided that
// it has other IPs for them.
func TestLeftoverIPIsReplaced(t *testing.T) {
	t.Parallel()
	const (
		ipv4 = "ipAddressPools: [{name: default, spec: {addresses: [198.51.100.0/28]}}]"
		ipv6 = "ipAddressPools: [{name: default, spec: {addresses: ['2001:db8::/120']}}]"
		dhcp = "ipAddressPools: [{name: default, spec: {dhcp: {}}}]"
		same = "ipAddressPools: [{name: default, spec: {addresses: [192.0.2.0/28]}}]"
	)
	for name, tt := range map[string]struct {
		before, after string
		want          preflight.Severity
	}{
		"first pool":           {"{}", ipv4, preflight.Warning},
		"first pool uses DHCP": {"{}", dhcp, preflight.Warning},
		"pool existed":         {ipv4, ipv4, preflight.Warning},
		"no IP of its family":  {"{}", ipv6, preflight.Failure},
		"IP was from a pool":   {same, ipv4, preflight.Failure},
	} {
		live := decode[*cluster.State](t, clusterWithService)
		live.Services[0].Annotations = nil
		live.Absent = true
		if got := predicted(t, applied(t, live, tt.before), tt.after).checkRenumbering(); got.Severity != tt.want {
			t.Errorf("%s: got %+v, want %s", name, got, tt.want)
		}
	}
}

func TestLosingAdvertisement(t *testing.T) {
	t.Parallel()
	const (
		pool    = "ipAddressPools: [{name: default, spec: {addresses: [192.0.2.0/28]}}]\n"
		renamed = "ipAddressPools: [{name: lan, spec: {addresses: [192.0.2.0/28]}}]\n"
		none    = "l2Advertisements: []\n"
		peer    = "bgpPeers: [{name: tor, spec: {myASN: 1, peerASN: 2, peerAddress: 192.0.2.254}}]\n"
	)
	l2 := func(spec string) string { return "l2Advertisements: [{name: all, spec: {" + spec + "}}]" }
	for name, tt := range map[string]struct {
		before, after string
		want          preflight.Severity
	}{
		"value unset":        {l2(""), pool, preflight.Passed},
		"never advertised":   {none, none, preflight.Passed},
		"switched to BGP":    {l2(""), none + peer + "bgpAdvertisements: [{name: all}]", preflight.Warning},
		"BGP without a peer": {l2(""), none + "bgpAdvertisements: [{name: all}]", preflight.Failure},
		"renamed everywhere": {l2("ipAddressPools: [default]"), renamed + l2("ipAddressPools: [lan]"), preflight.Passed},
		"only pool renamed":  {l2("ipAddressPools: [default]"), renamed, preflight.Failure},
		"deleted":            {l2(""), none, preflight.Failure},
		"mistyped pool":      {l2(""), l2("ipAddressPools: [other]"), preflight.Failure},
		"other Services":     {l2(""), l2("serviceSelectors: [{matchLabels: {a: b}}]"), preflight.Failure},
		"no node":            {l2(""), l2("nodeSelectors: [{matchLabels: {a: b}}]"), preflight.Failure},
	} {
		live := applied(t, decode[*cluster.State](t, clusterWithService), pool+tt.before)
		if got := predicted(t, live, tt.after).checkAdvertisements(); got.Severity != tt.want {
			t.Errorf("%s: got %+v, want %s", name, got, tt.want)
		}
	}
}

func TestRejectedValues(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string]preflight.Severity{
		"myASN: 4200000000, peerASN: 2, peerAddress: 192.0.2.254":         preflight.Passed,
		"myASN: 1, peerASN: 2, peerAddress: 192.0.2.254, interface: eth0": preflight.Failure,
	} {
		p := predicted(t, decode[*cluster.State](t, clusterWithService), "bgpPeers: [{name: tor, spec: {"+spec+"}}]")
		if got := p.checkObjects(); got.Severity != want {
			t.Errorf("%s: got %+v, want %s", spec, got, want)
		}
	}
}

func TestRenamedPoolKeepsAdvertisement(t *testing.T) {
	t.Parallel()
	values := func(pool, selected string) string {
		return "ipAddressPools: [{name: " + pool + ", spec: {addresses: [192.0.2.0/28]}}]\n" +
			"l2Advertisements: [{name: all, spec: {ipAddressPools: " + selected + "}}]"
	}
	live := applied(t, decode[*cluster.State](t, clusterWithService), values("default", "[default]"))
	live.L2Advertisements[0].Status.Accepted.Spec = `{"ipAddressPools": ["default"]}`
	for selected, fails := range map[string]bool{"[lan]": false, "[lan, dmz]": false, "[default]": true} {
		got := predicted(t, live, values("lan", selected)).checkAdvertisements()
		if (got.Severity == preflight.Failure) != fails {
			t.Errorf("%s: got %+v", selected, got)
		}
	}
}
