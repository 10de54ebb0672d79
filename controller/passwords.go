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

// passwordRights lets the speakers read the Secrets that BGPPeers name, and no others. RBAC knows Secrets only by name,
// so the leader keeps the names in a Role. The API server refuses rules that grant more than the controller may do
// itself, so a stolen token of the controller cannot use the Role to get further.
type passwordRights struct {
	role    types.NamespacedName
	cluster reader
	client  client.Client
	log     *slog.Logger

	names  []string // that the Role had at the last look
	looked time.Time
}

// roleInterval is how often the leader looks whether somebody else has changed the Role.
const roleInterval = time.Minute

func (p *passwordRights) loop(wake latest.Signal) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Signal: wake, Sync: p.sync, Logger: p.log})
}

// sync is one round.
func (p *passwordRights) sync(ctx context.Context) (time.Duration, error) {
	objs, err := p.cluster.Read(ctx)
	if err != nil {
		return 0, err
	}
	names := passwordSecrets(objs.Peers)
	if wait := roleInterval - time.Since(p.looked); wait > 0 && slices.Equal(names, p.names) {
		return wait, nil
	}
	var role rbacv1.Role
	if err := p.client.Get(ctx, p.role, &role); err != nil {
		return 0, fmt.Errorf("read the Role that lets speakers read passwords of BGP peers: %w", err)
	}
	if rules := readSecrets(names); !equality.Semantic.DeepEqual(role.Rules, rules) {
		before := role.DeepCopy()
		role.Rules = rules
		if err := p.client.Patch(ctx, &role, client.MergeFrom(before)); err != nil {
			return 0, fmt.Errorf("let speakers read passwords of BGP peers: %w", err)
		}
		p.log.Info("speakers may read these Secrets, and no others", "secrets", names)
	}
	p.names, p.looked = names, time.Now()
	return roleInterval, nil
}

// passwordSecrets lists the Secrets with passwords of peers.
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

// readSecrets returns the rules that let somebody read these Secrets. Without names there is no rule: a rule without
// names would be for all Secrets.
func readSecrets(names []string) []rbacv1.PolicyRule {
	if len(names) == 0 {
		return nil
	}
	return []rbacv1.PolicyRule{{
		APIGroups: []string{corev1.GroupName}, Resources: []string{"secrets"}, ResourceNames: names, Verbs: []string{"get"},
	}}
}
