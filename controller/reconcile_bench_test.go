// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// converged returns a cluster of n fully allocated Services.
func converged(n int) snapshot.Objects {
	o := snapshot.Objects{
		Namespaces: []*corev1.Namespace{{ObjectMeta: metav1.ObjectMeta{Name: "default"}}},
		Pools: []*v1beta1.IPAddressPool{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "metallb-system", Name: "load"},
			Spec:       v1beta1.IPAddressPoolSpec{Addresses: []string{"10.100.0.0/16"}},
		}},
	}
	for i := range n {
		o.Services = append(o.Services, &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Namespace:         "default",
				Name:              fmt.Sprintf("load-%05d", i*7919%n),
				UID:               types.UID(fmt.Sprint(i)),
				ResourceVersion:   fmt.Sprint(1000 + i),
				CreationTimestamp: metav1.NewTime(time.Unix(1_700_000_000+int64(i/60), 0)),
				Annotations:       map[string]string{api.AnnotationAllocatedFromPool: "load"},
			},
			Spec: corev1.ServiceSpec{
				Type:           corev1.ServiceTypeLoadBalancer,
				ClusterIP:      "10.96.0.1",
				ClusterIPs:     []string{"10.96.0.1"},
				Selector:       map[string]string{"app": "server"},
				IPFamilies:     []corev1.IPFamily{corev1.IPv4Protocol},
				IPFamilyPolicy: new(corev1.IPFamilyPolicySingleStack),
				Ports:          []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80}},
			},
			Status: corev1.ServiceStatus{
				LoadBalancer: corev1.LoadBalancerStatus{
					Ingress: []corev1.LoadBalancerIngress{{IP: fmt.Sprintf("10.100.%d.%d", i/256, i%256)}},
				},
			},
		})
	}
	// The conditions match the plan.
	byKey := map[model.ServiceKey]*corev1.Service{}
	for _, svc := range o.Services {
		byKey[model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}] = svc
	}
	snap, _ := snapshot.Build(o, snapshot.Options{Namespace: "metallb-system"})
	for _, d := range ipam.Plan(snap).Services {
		byKey[d.Key].Status.Conditions = []metav1.Condition{{Type: api.ConditionAllocated, Status: metav1.ConditionTrue,
			Reason: string(d.Reason.Code), Message: d.Reason.Text}}
		byKey[d.Key].Status.Conditions = append(byKey[d.Key].Status.Conditions,
			metav1.Condition{Type: snapshot.IPConditionType(d.Addresses[0]), Reason: "IPEstablished"},
			metav1.Condition{Type: api.ConditionPrefixL2 + "node1", Reason: "CurrentNode"})
	}
	return o
}

// announced returns a cluster of n Services that three nodes announce with ARP, and whose conditions are up to date.
func announced(tb testing.TB, n int) snapshot.Objects {
	tb.Helper()
	o := converged(n)
	o.L2Advertisements = []*v1beta1.L2Advertisement{{ObjectMeta: o.Pools[0].ObjectMeta}}
	for i := range 3 {
		name := fmt.Sprint("node", i)
		o.Nodes = append(o.Nodes, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
		o.ConfigurationStates = append(o.ConfigurationStates, &v1beta1.ConfigurationState{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{api.LabelNodeName: name}},
			Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}},
		})
	}
	for _, svc := range o.Services {
		svc.Status.Conditions[2].Status = metav1.ConditionTrue
		svc.Status.Conditions = append(svc.Status.Conditions, metav1.Condition{
			Type:    api.ConditionAnnounced,
			Status:  metav1.ConditionTrue,
			Reason:  string(reason.Announcing),
			Message: announce.AnnouncingText("node1", announce.ProtocolL2),
		})
		o.EndpointSlices = append(o.EndpointSlices, &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: svc.Namespace,
				Name:      svc.Name,
				Labels:    map[string]string{discoveryv1.LabelServiceName: svc.Name},
			},
			AddressType: discoveryv1.AddressTypeIPv4,
			Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: new("node1")}},
		})
		o.L2Statuses = append(o.L2Statuses, &v1beta1.ServiceL2Status{
			ObjectMeta: metav1.ObjectMeta{Name: svc.Name, Labels: map[string]string{api.LabelNode: "node1"}},
			Status: v1beta1.ServiceL2StatusStatus{
				Node:             "node1",
				ServiceName:      svc.Name,
				ServiceNamespace: svc.Namespace,
				Interfaces:       []v1beta1.InterfaceInfo{{Name: "eth0"}},
			},
		})
	}
	return o
}
