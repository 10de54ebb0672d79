// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// RollbackWarnings returns a warning for each Service that would lose its IPs in a rollback to MetalLB.
func RollbackWarnings(f Found, kubectl Kubectl) ([]string, error) {
	services, err := list[*corev1.Service](kubectl, "services", "-A")
	if err != nil {
		return nil, err
	}
	var warnings []string
	for _, s := range services {
		served := snapshot.Options{LBClass: f.LBClass}.Serves(s)
		if ips := snapshot.Assigned(s); served && model.SeveralOfOneFamily(ips) {
			warnings = append(warnings, fmt.Sprintf("MetalLB will clear the IPs of Service %s, because it supports "+
				"only one per family. To keep %s, request only that IP in the annotation %s, "+
				"and remove spec.externalIPs",
				keyOf(s), ips[0], api.AnnotationLoadBalancerIPs))
		}
	}
	return warnings, nil
}
