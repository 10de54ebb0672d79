// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// otherClassCluster has a pool that contains the IP of a node, and a Service to which Herald has assigned 203.0.113.1.
const otherClassCluster = `---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system},
 spec: {addresses: [203.0.113.0/28, "2001:db8::/124"]}}
---
{apiVersion: v1, kind: Node, metadata: {name: node4},
 status: {addresses: [{type: InternalIP, address: 203.0.113.4}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: ours, namespace: shop},
 spec: {type: LoadBalancer, clusterIPs: [10.96.0.1], ports: [{port: 80}]},
 status: {loadBalancer: {ingress: [{ip: 203.0.113.1}]}}}
---
`

// status warns about a Service of another class only if it shows an IP from a pool that Herald does not announce.
func TestStatusWarnsAboutOtherClass(t *testing.T) {
	t.Parallel()
	const (
		other     = "type: LoadBalancer, loadBalancerClass: example.com/other"
		inStatus  = "loadBalancer: {ingress: [{ip: 203.0.113.7}]}"
		announced = `, conditions: [{type: heraldlb.io/Announced, status: "True"}]`
	)
	for name, test := range map[string]struct {
		heraldClass, spec, status string
		want                      string // empty if there must be no finding
	}{
		"in the status": {
			spec:   other,
			status: inStatus,
			want: `it shows 203.0.113.7 from Herald's pools, but has spec.loadBalancerClass "example.com/other", ` +
				"so Herald does not announce it. Recreate the Service without spec.loadBalancerClass or, " +
				"if another load balancer announces it, keep its IPs out of Herald's pools",
		},
		"in externalIPs": {
			spec: other + `, externalIPs: [198.51.100.7, "2001:db8::7"]`,
			want: "it shows 2001:db8::7 from",
		},
		"in both": {
			spec:   other + ", externalIPs: [203.0.113.7]",
			status: inStatus,
			want:   "it shows 203.0.113.7 from",
		},
		"only Herald has a class": {
			heraldClass: "herald",
			spec:        "type: LoadBalancer",
			status:      inStatus,
			want: "has no spec.loadBalancerClass, so Herald does not announce it. " +
				"Recreate the Service with spec.loadBalancerClass herald",
		},
		"another Herald announces it": {spec: other, status: inStatus + announced, want: "it shows 203.0.113.7 from"},
		"outside the pools":           {spec: other, status: "loadBalancer: {ingress: [{ip: 198.51.100.7}]}"},
		"pending":                     {spec: other},
		"assigned to another Service": {spec: other + ", externalIPs: [203.0.113.1]"},
		"a node's IP":                 {spec: other + ", externalIPs: [203.0.113.4]"},
		"not a LoadBalancer":          {heraldClass: "herald", spec: "type: NodePort, externalIPs: [203.0.113.7]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			service := fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {name: gateway, namespace: shop}, "+
				"spec: {%s}, status: {%s}}", test.spec, test.status)
			c := ctltest.Read(t, ctltest.ThreeNodes(t)+otherClassCluster+service)
			c.LBClass = test.heraldClass
			var got string
			for _, warning := range status.New(ctl.NewView(c)).Warnings {
				if warning.Name == "shop/gateway" {
					got += warning.Text
				}
			}
			if !strings.Contains(got, test.want) || (test.want == "" && got != "") {
				t.Errorf("got the warning %q, want %q", got, test.want)
			}
		})
	}
}

// After a change of Herald's class, its former Services keep the Announced condition, although they are unreachable.
func TestStatusReportsAbandonedService(t *testing.T) {
	t.Parallel()
	const service = `{apiVersion: v1, kind: Service,
 metadata: {name: gateway, namespace: shop, annotations: {metallb.io/ip-allocated-from-pool: %s}},
 spec: {type: LoadBalancer, loadBalancerClass: example.com/lb},
 status: {loadBalancer: {ingress: [{ip: %s}]}, conditions: [{type: heraldlb.io/Announced, status: "True"}]}}`
	for name, test := range map[string]struct {
		pool, ip string
		want     bool
	}{
		"from this installation's pool":      {"main", "203.0.113.7", true},
		"from another installation's pool":   {"public", "203.0.113.7", false},
		"from another pool of the same name": {"main", "198.51.100.7", false},
	} {
		c := ctltest.Read(t, ctltest.ThreeNodes(t)+otherClassCluster+fmt.Sprintf(service, test.pool, test.ip))
		problems := status.New(ctl.NewView(c)).Problems
		got := strings.Contains(fmt.Sprint(problems), `loadBalancerClass chart value back to "example.com/lb"`)
		if got != test.want {
			t.Errorf("%s: got the problems %v", name, problems)
		}
	}
}
