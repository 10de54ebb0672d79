// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// TestSIGTERM: a speaker leaves its VIP and routes in place only if it knows that another speaker will follow.
func TestSIGTERM(t *testing.T) {
	t.Parallel()
	podOf := func(node model.NodeName) string { return "pods/" + worldNamespace + "/speaker-" + string(node) }
	markDeleted := func(obj fakeObject) { metaOf(obj)["deletionTimestamp"] = "2026-01-02T03:04:05Z" }
	deletePod := func(w *world, node model.NodeName) { w.api.edit(podOf(node), markDeleted) }
	const daemonSet = "daemonsets/" + worldNamespace + "/speaker"
	// deletePodAfter returns a function that changes the API server, and then deletes the Pod.
	deletePodAfter := func(change func(*fakeAPI)) func(*world, model.NodeName) {
		return func(w *world, owner model.NodeName) {
			w.api.mu.Lock()
			change(w.api)
			w.api.mu.Unlock()
			deletePod(w, owner)
			synctest.Wait()
		}
	}
	deleteRole := func(w *world, _ model.NodeName) {
		w.api.mu.Lock()
		defer w.api.mu.Unlock()
		w.api.forbidden = []string{"daemonsets", "pods"}
	}
	cordoned := corev1.NodeSpec{Unschedulable: true}
	scalingDown := tainted(scaleDownTaint)
	tests := []struct {
		name           string
		before         func(w *world, owner model.NodeName)
		wantSwitchover bool
		wantWithdrawal bool // implied by wantSwitchover
	}{
		{name: "reboot", before: func(*world, model.NodeName) {}, wantSwitchover: true},
		{
			name:           "reboot without the API server",
			before:         func(w *world, _ model.NodeName) { w.api.down.Store(true) },
			wantSwitchover: true,
		},
		{name: "reboot without the Role", before: deleteRole, wantSwitchover: true},
		{name: "rollout", before: deletePod},
		{name: "rollout, then the API server fails", before: func(w *world, owner model.NodeName) {
			deletePod(w, owner)
			synctest.Wait()
			w.api.down.Store(true)
		}},
		{
			name:   "rollout with a Role that lacks the DaemonSet",
			before: deletePodAfter(func(api *fakeAPI) { api.forbidden = []string{"daemonsets"} }),
		},
		{name: "uninstall", wantWithdrawal: true, before: deletePodAfter(func(api *fakeAPI) { api.drop(daemonSet) })},
		{name: "uninstall in the foreground", wantWithdrawal: true, before: deletePodAfter(func(api *fakeAPI) {
			markDeleted(api.objects[daemonSet])
		})},
		{name: "uninstall, with the Role gone", wantWithdrawal: true, before: deletePodAfter(func(api *fakeAPI) {
			api.forbidden = []string{"daemonsets", "pods"}
		})},
		{name: "the namespace is deleted", wantWithdrawal: true, before: func(w *world, owner model.NodeName) {
			w.api.edit("namespaces//"+worldNamespace, markDeleted)
			deletePod(w, owner)
		}},
		{name: "uninstall, with the ClusterRole gone", wantWithdrawal: true, before: deletePodAfter(func(api *fakeAPI) {
			api.forbidden = []string{"namespaces"}
		})},
		{name: "rollout, with access to no namespace but kube-system", before: deletePodAfter(func(api *fakeAPI) {
			api.forbidden = []string{"namespaces/" + worldNamespace}
		})},
		{name: "rollout while another namespace is deleted", before: func(w *world, owner model.NodeName) {
			w.api.edit("namespaces//default", markDeleted)
			deletePod(w, owner)
		}},
		{
			name: "uninstall, with the Role gone and the cache behind the kubelet",
			before: func(w *world, owner model.NodeName) {
				deleteRole(w, owner)
				time.AfterFunc(lookupTimeout/2, func() { deletePod(w, owner) })
			},
			wantWithdrawal: true,
		},
		{name: "forced deletion", before: func(w *world, owner model.NodeName) {
			w.api.mu.Lock()
			defer w.api.mu.Unlock()
			w.api.drop(podOf(owner))
		}},
		{name: "forced deletion, which revokes the token", before: func(w *world, owner model.NodeName) {
			deleteRole(w, owner)
			w.api.mu.Lock()
			defer w.api.mu.Unlock()
			w.api.drop(podOf(owner))
		}},
		{name: "rollout on a cordoned node", before: func(w *world, owner model.NodeName) {
			w.setNodeSpec(cordoned, owner)
			deletePod(w, owner)
		}},
		{name: "reboot of a cordoned node", wantSwitchover: true, before: func(w *world, owner model.NodeName) {
			w.setNodeSpec(cordoned, owner)
		}},
		{name: "eviction while all nodes scale down", wantSwitchover: true, before: func(w *world, owner model.NodeName) {
			w.setNodeSpec(scalingDown, w.names...)
			deletePod(w, owner)
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, "n1", "n2", "n3")
				defer w.stopAll()
				w.advertise(true, false)
				w.startAll()
				owner := w.answering()[0]
				tt.before(w, owner)
				stopped := w.alive[owner]
				delete(w.alive, owner)
				stopped.end(t)
				wantWithdrawal := tt.wantSwitchover || tt.wantWithdrawal
				if got := stopped.routers.left; got != wantWithdrawal {
					t.Errorf("the routes were withdrawn: %v, want %v", got, wantWithdrawal)
				}
				if got := len(w.answering()) > 0; got != tt.wantSwitchover {
					t.Errorf("when the speaker has ended, another node answers: %v, want %v", got, tt.wantSwitchover)
				}
			})
		})
	}
}
