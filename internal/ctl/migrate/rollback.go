// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// checkRollback fails if a rollback could not be completed. backupErr is the result of reading the rollback file.
func (c Cluster) checkRollback(ctx context.Context, f Found, backupErr error) error {
	if f.Deleting {
		return errors.New("cannot roll back: MetalLB is partly deleted. Use --finish to delete the rest")
	}
	if f.HasHeraldCRDs && backupErr != nil {
		return fmt.Errorf("cannot roll back: %w. Run the command in the directory where the migration began, "+
			"or specify the file with --saved", backupErr)
	}
	c.warnAboutLostIPs(ctx, f)
	return nil
}

// warnAboutLostIPs reports each Service that would lose its IPs in a rollback to MetalLB.
func (c Cluster) warnAboutLostIPs(ctx context.Context, f Found) {
	services, err := list[*corev1.Service](ctx, c.Client, allNamespaces, kindService)
	if err != nil {
		c.Warn("cannot check whether the Services would keep their IPs: " + err.Error())
	}
	for _, s := range services {
		served := snapshot.Options{LBClass: f.LBClass}.Serves(s)
		if ips := snapshot.Assigned(s); served && model.SeveralOfOneFamily(ips) {
			c.Warn(fmt.Sprintf("MetalLB will clear the IPs of Service %s, because it supports "+
				"only one per family. To keep %s, request only that IP in the %s annotation, "+
				"and remove spec.externalIPs",
				client.ObjectKeyFromObject(s), ips[0], api.AnnotationLoadBalancerIPs))
		}
	}
}
