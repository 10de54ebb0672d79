// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"log/slog"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// uninstallConcurrency is how many Services Uninstall patches at a time.
const uninstallConcurrency = 16

// Uninstall removes Herald's conditions from all Services of a loadBalancerClass, and deletes the leader's Lease from
// Herald's namespace. It is for clusters where no controller runs any more. Without it, the conditions would say for
// ever that a node announces the Services, and a new controller would wait until the Lease expires.
func Uninstall(ctx context.Context, cfg *rest.Config, namespace, lbClass string, log *slog.Logger) error {
	cfg.QPS = -1 // no client-side rate limit: there may be many Services
	c, err := kube.NewClient(cfg)
	if err != nil {
		return err
	}
	return uninstall(ctx, c, namespace, lbClass, log)
}

func uninstall(ctx context.Context, c client.Client, namespace, lbClass string, log *slog.Logger) error {
	var services corev1.ServiceList
	if err := c.List(ctx, &services); err != nil {
		return fmt.Errorf("list Services: %w", err)
	}
	ours := snapshot.Options{LBClass: lbClass}
	var requests errgroup.Group
	requests.SetLimit(uninstallConcurrency)
	changed := 0
	for i := range services.Items {
		svc := &services.Items[i]
		write, ok := status.Uninstalled(svc)
		if !ok || !ours.Serves(svc) {
			continue
		}
		changed++
		requests.Go(func() error {
			err := c.Status().Patch(ctx, svc, client.RawPatch(write.PatchType, write.Patch))
			if client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("remove the conditions of Service %s/%s: %w", svc.Namespace, svc.Name, err)
			}
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		return err
	}
	log.Info("removed Service conditions", telemetry.KeyCount, changed)
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: api.LeaseController}}
	if err := client.IgnoreNotFound(c.Delete(ctx, lease)); err != nil {
		return fmt.Errorf("delete the leader Lease: %w", err)
	}
	return nil
}
