// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"

	corev1 "k8s.io/api/core/v1"
)

// ServiceTarget says where a LoadBalancer Service sends its traffic. The Services of a State lack these fields.
type ServiceTarget struct {
	ObjectID
	Selector map[string]string `json:"selector,omitempty"`
	// TargetPorts has the targetPort for each PortKey.
	TargetPorts map[string]string `json:"targetPorts,omitempty"`
}

// PortKey identifies a port of a Service, as in "80/TCP".
func PortKey(port corev1.ServicePort) string {
	return fmt.Sprintf("%d/%s", port.Port, cmp.Or(port.Protocol, corev1.ProtocolTCP))
}

// TargetOf returns the target of a Service that has not been stripped.
func TargetOf(svc *corev1.Service) ServiceTarget {
	target := ServiceTarget{
		ObjectID:    IDOf(KindService, svc),
		Selector:    maps.Clone(svc.Spec.Selector),
		TargetPorts: make(map[string]string, len(svc.Spec.Ports)),
	}
	for _, port := range svc.Spec.Ports {
		number := cmp.Or(port.TargetPort.IntVal, port.Port)
		target.TargetPorts[PortKey(port)] = cmp.Or(port.TargetPort.StrVal, strconv.Itoa(int(number)))
	}
	return target
}

// addTarget records the target of a Service that has not been stripped yet.
func (r *reader) addTarget(svc *corev1.Service) {
	if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
		r.state.Targets = append(r.state.Targets, TargetOf(svc))
	}
}
