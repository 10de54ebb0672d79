// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// sweepInterval is the shortest time between two sweeps. It is long enough for a speaker's Pod to be replaced.
const sweepInterval = 30 * time.Second

// sweepReconciler garbage-collects the ServiceL2Status and ServiceBGPStatus objects of nodes without a live speaker.
// These reports outlive a speaker's Pod, so that a rollout need not write them again. One is deleted when two sweeps in
// a row find it orphaned.
type sweepReconciler struct {
	cache  *kube.Cache
	client client.Client
	// apiReader lists the ServiceBGPStatus objects, which the cache does not have.
	apiReader client.Reader
	writer    reportWriter
	namespace string

	// orphans are the reports that the previous sweep found orphaned.
	orphans map[types.UID]bool
}

// SetupWithManager registers the reconciler. It watches only what the speakers report about themselves and each other.
func (r *sweepReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		Named("sweep").
		WithOptions(kube.Pace{Interval: sweepInterval}.Options()).
		WatchesRawSource(r.cache.Source([]client.Object{&v1beta1.ConfigurationState{}}, 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler: it is one sweep.
func (r *sweepReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	objs, err := r.read(ctx)
	if err != nil {
		return kube.Result(0, err)
	}
	var writes []status.Write
	orphans := map[types.UID]bool{}
	for _, obj := range orphanedReports(objs) {
		orphans[obj.GetUID()] = true
		if r.orphans[obj.GetUID()] {
			writes = append(writes, status.Write{Object: obj, Delete: true})
		}
	}
	r.orphans = orphans
	r.writer.Apply(ctx, writes) // failed writes are logged, and planned again
	if len(orphans) > 0 {
		return ctrl.Result{RequeueAfter: sweepInterval}, nil
	}
	return ctrl.Result{}, nil
}

// read returns the nodes, and all reports of the speakers.
func (r *sweepReconciler) read(ctx context.Context) (snapshot.Objects, error) {
	kinds := []client.Object{
		&corev1.Node{},
		&v1beta1.ConfigurationState{},
		&v1beta1.ServiceL2Status{},
		&v1alpha1.BGPSession{},
	}
	objs, err := kube.Read(ctx, r.client, kinds)
	if err != nil {
		return snapshot.Objects{}, err
	}
	var statuses v1beta1.ServiceBGPStatusList
	stripped := cache.ByObject{Transform: cache.TransformStripManagedFields()}
	err = kube.ListInPages(ctx, r.apiReader, &statuses, stripped, client.InNamespace(r.namespace))
	if err != nil {
		return snapshot.Objects{}, fmt.Errorf("list ServiceBGPStatus objects: %w", err)
	}
	kube.Put(&objs, &statuses)
	return objs, nil
}

// orphanedReports returns the ServiceL2Status and ServiceBGPStatus objects of nodes whose speaker has no
// ConfigurationState. It adds the ServiceBGPStatus objects of dead nodes, whose speakers the others cannot reach,
// unless they still report an established BGP session.
func orphanedReports(objs snapshot.Objects) []snapshot.Object {
	reports := snapshot.Reports(objs)
	dead := reports.Dead()
	var orphans []snapshot.Object
	for _, obj := range objs.L2Statuses { // those of dead nodes are deleted sooner; see findDeadNodes
		if reports.Speakers[reporter(obj)] == nil {
			orphans = append(orphans, obj)
		}
	}
	for _, obj := range objs.BGPStatuses {
		node := reporter(obj)
		deadWithoutSessions := dead[node] && len(reports.Sessions[node].Up) == 0
		if reports.Speakers[node] == nil || deadWithoutSessions {
			orphans = append(orphans, obj)
		}
	}
	return orphans
}
