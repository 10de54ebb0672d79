// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Uninstall removes the release after confirmation, and then cleans up after it. CRDs, pools and the IPs of Services
// are kept. If there is no release, it only cleans up, and class is the loadBalancerClass that Herald served.
func (in *Installer) Uninstall(ctx context.Context, class string, dryRun bool) error {
	found, err := in.Helm.find(ctx)
	if err != nil {
		return err
	}
	hasRelease := found.Exists()
	if hasRelease {
		class, err = in.Helm.installedClass(ctx)
	} else {
		err = in.requireRemoved(ctx, class)
	}
	if err != nil {
		return err
	}
	if dryRun {
		if hasRelease {
			fmt.Fprintln(in.Out, in.Helm.printed("uninstall --wait"))
		}
		fmt.Fprintln(in.Out, "# Without --dry-run, heraldctl removes Herald's Service conditions and leader Lease.")
		return nil
	}
	if hasRelease {
		if err := in.removeRelease(ctx, found.AppVersion); err != nil {
			return err
		}
	} else {
		fmt.Fprintf(in.Out, "Namespace %s has no Helm release named %s. Cleaning up.\n", in.Namespace, in.Helm.Release)
	}
	if err := in.cleanUp(ctx, class); err != nil {
		return err
	}
	fmt.Fprintln(in.Out, "Herald is uninstalled. Any CRDs and pools were kept, so a new installation keeps the IPs.")
	return nil
}

func (in *Installer) removeRelease(ctx context.Context, version string) error {
	fmt.Fprintf(in.Out, "This removes Herald %s from namespace %s. All of its Services become unreachable.\n",
		version, in.Namespace)
	if !in.Confirm() {
		return errCanceled
	}
	_, err := in.Helm.Run(ctx, nil, "uninstall", in.Helm.Release, "--wait", "--timeout="+in.Timeout.String())
	return err
}

// requireRemoved fails if an installation still uses the namespace's Lease or serves the class. One from Argo CD or
// from plain manifests has no Helm release.
func (in *Installer) requireRemoved(ctx context.Context, class string) error {
	var deployments appsv1.DeploymentList
	isController := client.MatchingLabels{kube.LabelComponent: api.ComponentController}
	if err := in.Client.List(ctx, &deployments, isController); err != nil {
		return fmt.Errorf("list Deployments: %w", err)
	}
	for _, d := range deployments.Items {
		served, _ := cluster.Args(d.Spec.Template.Spec.Containers[0].Args).Value("lb-class")
		if cluster.HasHeraldLabels(d.Labels) && (d.Namespace == in.Namespace || served == class) {
			return fmt.Errorf("namespace %s has no Helm release named %s, but Herald still runs as Deployment %s/%s; "+
				"check --herald-namespace, --release and --lb-class, "+
				"or first remove it with the tool that installed it",
				in.Namespace, in.Helm.Release, d.Namespace, d.Name)
		}
	}
	return nil
}

// cleanUp removes what is misleading or in the way once Herald is gone: conditions that claim that a node announces a
// Service, and the Lease, whose expiry a new controller would have to wait for.
func (in *Installer) cleanUp(ctx context.Context, class string) error {
	if err := in.awaitTermination(ctx); err != nil {
		return err
	}
	removal := func(svc *corev1.Service) (status.Write, bool) { return status.Uninstalled(svc, time.Now()) }
	changed, err := cluster.RemoveConditions(ctx, in.Client, class, removal)
	if err != nil {
		return err
	}
	fmt.Fprintf(in.Out, "Services whose conditions were removed: %d\n", changed)
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: in.Namespace, Name: api.LeaseController}}
	if err := client.IgnoreNotFound(in.Client.Delete(ctx, lease)); err != nil {
		return fmt.Errorf("delete the leader Lease: %w", err)
	}
	return nil
}

// awaitTermination waits for the release's Pods to exit, because a running controller would undo the cleanup. It does
// not wait beyond a Pod's grace period: on a dead node, the Pod would never go away.
func (in *Installer) awaitTermination(ctx context.Context) error {
	return poll.Until(ctx, in.Timeout, func() (string, error) {
		pods, err := in.pods(ctx, client.MatchingLabels{"app.kubernetes.io/instance": in.Helm.Release})
		for _, pod := range pods {
			if pod.DeletionTimestamp == nil || time.Now().Before(pod.DeletionTimestamp.Time) {
				return "Pod " + pod.Name + " to terminate", nil
			}
		}
		return "", err
	})
}
