// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// passwordReconciler lets the speakers read the Secrets that BGPPeers refer to, and no others. RBAC can select Secrets
// only by name, so the leader maintains the names in a Role. The API server refuses rules that grant more than the
// controller has itself, so a stolen controller token cannot use the Role to escalate its privileges.
type passwordReconciler struct {
	client client.Client
	cache  *kube.Cache
	role   types.NamespacedName
	log    *slog.Logger

	// granted are the names of the Secrets in the Role, as of lastCheck.
	granted []string
	// lastCheck is when the Role was last read and found, or made, correct.
	lastCheck time.Time
}

// SetupWithManager registers the reconciler and its watch.
func (r *passwordReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		Named("passwords").
		WithOptions(kube.Pace{}.Options()).
		WatchesRawSource(r.cache.Source([]client.Object{&v1beta2.BGPPeer{}}, 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *passwordReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	var peers v1beta2.BGPPeerList
	if err := r.client.List(ctx, &peers); err != nil {
		return kube.Result(0, err)
	}
	names := passwordSecrets(peers.Items)
	if wait := pollInterval - time.Since(r.lastCheck); wait > 0 && slices.Equal(names, r.granted) {
		return ctrl.Result{RequeueAfter: wait}, nil
	}
	return kube.Result(pollInterval, r.grant(ctx, names))
}

// grant makes the Role allow reading the named Secrets, and no others.
func (r *passwordReconciler) grant(ctx context.Context, names []string) error {
	var role rbacv1.Role
	if err := r.client.Get(ctx, r.role, &role); err != nil {
		return fmt.Errorf("read the Role that lets speakers read BGP passwords: %w", err)
	}
	if rules := secretReadRules(names); !equality.Semantic.DeepEqual(role.Rules, rules) {
		before := role.DeepCopy()
		role.Rules = rules
		if err := r.client.Patch(ctx, &role, client.MergeFrom(before)); err != nil {
			return fmt.Errorf("let speakers read BGP passwords: %w", err)
		}
		r.log.Info("updated the list of Secrets that speakers may read", "secrets", names)
	}
	r.granted = names
	r.lastCheck = time.Now()
	return nil
}

// passwordSecrets returns the names of the Secrets with the peers' passwords, sorted and without duplicates.
func passwordSecrets(peers []v1beta2.BGPPeer) []string {
	var names []string
	for i := range peers {
		if name := peers[i].Spec.PasswordSecret.Name; name != "" {
			names = append(names, name)
		}
		accepted := snapshot.AcceptedSpec[v1beta1.BGPPeerSpec](peers[i].Status.Accepted)
		if accepted != nil && accepted.PasswordSecret.Name != "" {
			names = append(names, accepted.PasswordSecret.Name) // it stays in use after an invalid edit
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// secretReadRules returns the RBAC rules for reading the named Secrets. Without names it returns none, because a rule
// without names would apply to all Secrets.
func secretReadRules(names []string) []rbacv1.PolicyRule {
	if len(names) == 0 {
		return nil
	}
	return []rbacv1.PolicyRule{{
		APIGroups:     []string{corev1.GroupName},
		Resources:     []string{"secrets"},
		ResourceNames: names,
		Verbs:         []string{"list", "watch"},
	}}
}
