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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
)

// roleCheckInterval is how often the leader checks whether somebody else has changed the Role.
const roleCheckInterval = time.Minute

// passwordRights lets the speakers read the Secrets that BGPPeers refer to, and no others. RBAC can select Secrets only
// by name, so the leader maintains the names in a Role. The API server refuses rules that grant more than the
// controller has itself, so a stolen controller token cannot use the Role to escalate its privileges.
type passwordRights struct {
	role    types.NamespacedName
	cluster reader
	client  client.Client
	log     *slog.Logger

	// granted are the names of the Secrets in the Role, as of lastCheck.
	granted []string
	// lastCheck is when the Role was last read and found, or made, correct.
	lastCheck time.Time
}

func (p *passwordRights) loop(trigger latest.Signal) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Signal: trigger, Sync: p.reconcile, Logger: p.log})
}

// reconcile is the Sync function of the loop.
func (p *passwordRights) reconcile(ctx context.Context) (requeueAfter time.Duration, err error) {
	objs, err := p.cluster.Read(ctx)
	if err != nil {
		return 0, err
	}
	names := passwordSecrets(objs.Peers)
	if wait := roleCheckInterval - time.Since(p.lastCheck); wait > 0 && slices.Equal(names, p.granted) {
		return wait, nil
	}
	var role rbacv1.Role
	if err := p.client.Get(ctx, p.role, &role); err != nil {
		return 0, fmt.Errorf("read the Role that lets speakers read passwords of BGP peers: %w", err)
	}
	if rules := secretReadRules(names); !equality.Semantic.DeepEqual(role.Rules, rules) {
		before := role.DeepCopy()
		role.Rules = rules
		if err := p.client.Patch(ctx, &role, client.MergeFrom(before)); err != nil {
			return 0, fmt.Errorf("let speakers read passwords of BGP peers: %w", err)
		}
		p.log.Info("speakers may read these Secrets, and no others", "secrets", names)
	}
	p.granted = names
	p.lastCheck = time.Now()
	return roleCheckInterval, nil
}

// passwordSecrets returns the names of the Secrets with the peers' passwords, sorted and without duplicates.
func passwordSecrets(peers []*v1beta2.BGPPeer) []string {
	var names []string
	for _, p := range peers {
		if name := p.Spec.PasswordSecret.Name; name != "" {
			names = append(names, name)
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
		Verbs:         []string{"get"},
	}}
}
