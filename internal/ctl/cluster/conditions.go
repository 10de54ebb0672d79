// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// concurrentPatches is how many Services RemoveConditions patches at a time.
const concurrentPatches = 16

// RemoveConditions removes conditions from the Services of a class, and returns how many Services it has changed.
// removal returns the write for one Service, and whether it is needed.
func RemoveConditions(
	ctx context.Context, c client.Client, class string, removal func(*corev1.Service) (status.Write, bool),
) (changed int, err error) {
	var services corev1.ServiceList
	if err := c.List(ctx, &services); err != nil {
		return 0, fmt.Errorf("list Services: %w", err)
	}
	ours := snapshot.Options{LBClass: class}
	var requests errgroup.Group
	requests.SetLimit(concurrentPatches)
	for i := range services.Items {
		svc := &services.Items[i]
		write, needed := removal(svc)
		if !needed || !ours.Serves(svc) {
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
	return changed, requests.Wait()
}
