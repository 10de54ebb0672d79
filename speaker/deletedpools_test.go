// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// An advertisement that selects a pool by its labels keeps announcing for as long as a Service has an IP from the
// deleted pool. It does not if the pool loses the label.
func TestDeletedPoolStaysSelected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		public := map[string]string{"zone": "public"}
		putPool := func(labels map[string]string) {
			pool := &v1beta1.IPAddressPool{Namespace: worldNamespace, Name: "pool", Labels: labels}
			pool.Spec.Addresses = []string{"192.0.2.0/29"}
			w.api.put("ipaddresspools", pool)
		}
		expect := func(after time.Duration, answers int, when string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := w.answering(); len(got) != answers {
				t.Errorf("%s: %v answer, want %d", when, got, answers)
			}
		}
		putPool(public)
		ad := &v1beta1.L2Advertisement{Namespace: worldNamespace, Name: "public"}
		ad.Spec.IPAddressPoolSelectors = []v1beta1.LabelSelector{{MatchLabels: public}}
		w.api.put("l2advertisements", ad)
		w.start("n1")
		expect(time.Minute, 1, "at first")

		w.api.mu.Lock()
		w.api.drop("ipaddresspools/" + worldNamespace + "/pool")
		w.api.mu.Unlock()
		expect(time.Hour, 1, "while the controller leaves the IP alone")

		putPool(public)
		expect(time.Minute, 1, "when the pool is back")
		putPool(nil)
		expect(5*time.Second, 0, "without the label")
	})
}

func TestDeletedPoolIsForgotten(t *testing.T) {
	t.Parallel()
	used, unused := &v1beta1.IPAddressPool{Name: "used"}, &v1beta1.IPAddressPool{Name: "unused"}
	svc := &corev1.Service{Name: "web", Annotations: map[string]string{api.AnnotationAllocatedFromPool: used.Name}}
	var none snapshot.Table[*corev1.Service]
	services := none.With(snapshot.NameOf(svc), svc)
	var d deletedPools
	d.update([]*v1beta1.IPAddressPool{unused, used}, services)
	if got := d.update(nil, services); !slices.Equal(got, []*v1beta1.IPAddressPool{used}) {
		t.Errorf("after the deletion: %v, want the pool in use", got)
	}
	if got := d.update(nil, none); len(got) > 0 {
		t.Errorf("after the revocation: %v, want none", got)
	}
}
