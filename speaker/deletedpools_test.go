// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
)

// An advertisement that selects a pool by its labels keeps announcing during the grace period of a deletion. It does
// not if the pool loses the label.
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
		expect(deletedPoolTime/2, 1, "during the grace period")
		expect(deletedPoolTime, 0, "long after the deletion")

		putPool(public)
		expect(time.Minute, 1, "when the pool is back")
		putPool(nil)
		expect(deletedPoolTime/2, 0, "without the label")
	})
}
