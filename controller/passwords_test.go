// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func peer(name, secret string) *v1beta2.BGPPeer {
	p := &v1beta2.BGPPeer{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name}}
	p.Spec.PasswordSecret.Name = secret
	return p
}

// TestPasswordRole: the Role follows the peers. It never has a rule without names, which would be for all Secrets.
func TestPasswordRole(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		role := &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "passwords"}}
		builder := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(role)
		api := builder.WithInterceptorFuncs(interceptor.Funcs{
			Get: func(
				ctx context.Context,
				c client.WithWatch,
				key client.ObjectKey,
				obj client.Object,
				o ...client.GetOption,
			) error {
				requests++
				return c.Get(ctx, key, obj, o...)
			},
		}).Build()
		var cluster snapshot.Objects
		var listError error
		listFails := func(client.ObjectList) error { return listError }
		p := &passwordReconciler{
			role:   client.ObjectKeyFromObject(role),
			client: &fakeCache{Client: api, objs: &cluster, listError: listFails},
			log:    slog.New(slog.DiscardHandler),
		}
		check := func(why string, names ...string) {
			t.Helper()
			if _, err := reconcileOnce(t, p); err != nil && listError == nil {
				t.Fatalf("%s: %v", why, err)
			}
			if err := api.Get(t.Context(), p.role, role); err != nil {
				t.Fatal(err)
			}
			var want []rbacv1.PolicyRule
			if len(names) > 0 {
				want = []rbacv1.PolicyRule{{
					APIGroups:     []string{""},
					Resources:     []string{"secrets"},
					ResourceNames: names,
					Verbs:         []string{"list", "watch"},
				}}
			}
			if diff := cmp.Diff(want, role.Rules); diff != "" {
				t.Errorf("%s: rules (-want +got):\n%s", why, diff)
			}
		}

		check("no peer")
		cluster.Peers = []*v1beta2.BGPPeer{peer("r1", "b"), peer("r2", "a"), peer("r3", "b"), peer("r4", "")}
		check("three peers with a password", "a", "b")
		cluster.Peers = nil
		listError = errors.New("half read")
		check("a cluster that is half read", "a", "b")
		cluster.Peers = []*v1beta2.BGPPeer{peer("r1", "b")}
		listError = nil
		check("one peer is left", "b")

		requests = 0
		check("nothing has changed", "b")
		if requests != 1 { // that of check
			t.Errorf("%d requests, although nothing has changed", requests-1)
		}
		role.Rules = []rbacv1.PolicyRule{{
			APIGroups: []string{""},
			Resources: []string{"secrets"},
			Verbs:     []string{"get"},
		}}
		if err := api.Update(t.Context(), role); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pollInterval)
		check("somebody else has changed the Role", "b")
		cluster.Peers = nil
		check("the last peer has gone")
	})
}
