// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
)

func ingressPatch(ip string) string {
	return fmt.Sprintf(`{"status":{"loadBalancer":{"ingress":[{"ip":%q}]}}}`, ip)
}

// Another load balancer's IP is never assigned, and one in externalIPs is avoided. No Service loses its IP to either.
func TestIPsOfOtherServices(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.createPool(t, "lan", "192.168.2.130-192.168.2.140")
	c.apply(t, `
{apiVersion: v1, kind: Service, metadata: {name: edge},
 spec: {type: LoadBalancer, loadBalancerClass: example.com/gateway, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: legacy}, spec: {externalIPs: [192.168.2.131], ports: [{port: 80}]}}`)
	c.patch(t, services, "default", "edge", ingressPatch("192.168.2.130"), "status")
	c.start(t)
	c.createService(t, "web")
	c.waitForIP(t, "web", "192.168.2.132")
	c.applyService(t, "default", "asks", "metallb.io/loadBalancerIPs: 192.168.2.131")
	c.waitForIP(t, "asks", "192.168.2.131")
	c.applyService(t, "default", "waits", "metallb.io/loadBalancerIPs: 192.168.2.130")
	c.waitForField(t, services, "default", "waits", allocatedCondition, `^False AddressOccupied .*default/edge`)
	c.apply(t, `{apiVersion: v1, kind: Service, metadata: {name: itself},
 spec: {type: LoadBalancer, externalIPs: [192.168.2.135], ports: [{port: 80}]}}`)
	c.waitForIP(t, "itself", "192.168.2.135")

	c.patch(t, services, "default", "legacy", `{"spec":{"externalIPs":["192.168.2.132"]}}`)
	c.patch(t, services, "default", "edge", ingressPatch("192.168.2.135"), "status")
	c.waitForIP(t, "waits", "192.168.2.130")
	c.waitForRevocations(t)
	c.waitForIP(t, "web", "192.168.2.132")
	c.waitForIP(t, "itself", "192.168.2.135")
}

// Herald repairs a manual edit of the status, but backs off from a controller that keeps restoring its own IP.
func TestCompetingController(t *testing.T) {
	t.Parallel()
	const rivalIP = "203.0.113.1"
	c := sharedCluster(t)
	c.createPool(t, "lan", "192.168.2.130-192.168.2.140")
	c.start(t)
	c.createService(t, "edited")
	c.waitForIP(t, "edited", "192.168.2.130")
	c.patch(t, services, "default", "edited", ingressPatch(rivalIP), "status")
	c.waitForIP(t, "edited", "192.168.2.130")

	var rivalOff atomic.Bool
	var restores atomic.Int32
	onServiceEvent(t, c.kube, "shop", func(kind watch.EventType, s *corev1.Service) {
		if rivalOff.Load() || kind == watch.Deleted || firstIP(s) == rivalIP {
			return
		}
		restores.Add(1)
		_, err := c.kube.CoreV1().Services("shop").Patch(t.Context(),
			s.Name, types.MergePatchType, []byte(ingressPatch(rivalIP)), metav1.PatchOptions{}, "status")
		if err != nil && t.Context().Err() == nil {
			t.Errorf("the rival cannot write: %v", err)
		}
	})
	c.applyService(t, "shop", "web", "")
	c.waitForField(t, services, "shop", "web", allocatedCondition, `^False Contested .*203.0.113.1`)
	c.waitForEvent(t, "shop", "web", `^Warning Overwritten Stopped changing the IPs of "shop/web"`)
	c.waitForIdle(t, "shop", "web")
	c.waitForField(t, services, "shop", "web", "{.status.loadBalancer.ingress[*].ip}", `^203.0.113.1$`)
	// The rival writes for the new Service, and after each of three revocations. Until its first write, and after a
	// revocation that assigns nothing, it may also see other updates of the Service.
	t.Logf("the rival wrote %d times", restores.Load())
	if n := restores.Load(); n > 10 {
		t.Errorf("the rival wrote %d times, want at most 10", n)
	}

	// The documented way to end the pause.
	rivalOff.Store(true)
	c.patch(t, services, "shop", "web", `{"status":{"loadBalancer":{"ingress":null}}}`, "status")
	c.waitForField(t, services, "shop", "web", allocatedCondition, `^True AddressAssigned 192.168.2.131`)
}

// Another client replaces the CRDs with ones that prune Herald's fields. Restoring them causes no watch event, but the
// controller writes the fields again.
func TestRestoredCRDs(t *testing.T) {
	t.Parallel()
	requireBinaries(t)
	c := clusterOn(t, startServer(t))
	overwritten := readCRDs(t)
	for _, crd := range overwritten {
		if crd.GetName() != "ipaddresspools.metallb.io" {
			continue
		}
		for _, version := range crd.Object["spec"].(map[string]any)["versions"].([]any) {
			unstructured.RemoveNestedField(version.(map[string]any),
				"schema", "openAPIV3Schema", "properties", "status", "properties", "conditions")
		}
	}
	installCRDs(t, c.objects, "test", overwritten)
	c.createPool(t, "lan", "192.168.2.130-192.168.2.140")
	c.start(t)
	c.createService(t, "web")
	c.waitForField(t, pools, heraldNamespace, "lan", "{.status.assignedIPv4}", `^1$`)
	c.waitForIdle(t, "default", "web")

	installCRDs(t, c.objects, "test", readCRDs(t))
	c.waitForField(t, pools, heraldNamespace, "lan", validCondition, `^True Valid `)
}
