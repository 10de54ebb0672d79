// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// applyRecorder is a client that only records the kinds of the objects that are applied.
type applyRecorder struct {
	client.Client
	kinds []string
}

func (r *applyRecorder) Apply(_ context.Context, object runtime.ApplyConfiguration, _ ...client.ApplyOption) error {
	text, err := json.Marshal(object)
	if err != nil {
		return err
	}
	var meta metav1.TypeMeta
	err = json.Unmarshal(text, &meta)
	r.kinds = append(r.kinds, meta.Kind)
	return err
}

// TestChartPools: the controller writes only what differs, and neither changes nor announces somebody else's pool.
func TestChartPools(t *testing.T) {
	t.Parallel()
	const wanted = "192.0.2.0/28"
	pools := func(manager, addresses string) []*v1beta1.IPAddressPool {
		return []*v1beta1.IPAddressPool{{
			ObjectMeta: metav1.ObjectMeta{Name: "default", Labels: map[string]string{labelManagedBy: manager}},
			Spec:       v1beta1.IPAddressPoolSpec{Addresses: []string{addresses}},
		}}
	}
	advertised := []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Name: "default"}}}
	for name, tc := range map[string]struct {
		objects snapshot.Objects
		writes  []string
		fails   bool
	}{
		"missing":   {writes: []string{"IPAddressPool", "L2Advertisement"}},
		"as wanted": {objects: snapshot.Objects{Pools: pools(chartPoolsManager, wanted), L2Advertisements: advertised}},
		"other addresses": {
			objects: snapshot.Objects{Pools: pools(chartPoolsManager, "10.0.0.0/28"), L2Advertisements: advertised},
			writes:  []string{"IPAddressPool"},
		},
		"foreign": {objects: snapshot.Objects{Pools: pools("Helm", "10.0.0.0/28")}, fails: true},
	} {
		recorder := &applyRecorder{}
		c := &chartPoolReconciler{
			wanted: []chartPool{{name: "default", addresses: []string{wanted}}},
			client: &fakeCache{Client: recorder, objs: &tc.objects},
			log:    slog.New(slog.DiscardHandler),
		}
		if _, err := reconcileOnce(t, c); (err != nil) != tc.fails {
			t.Errorf("%s: error %v", name, err)
		}
		if diff := cmp.Diff(tc.writes, recorder.kinds); diff != "" {
			t.Errorf("%s: writes (-want +got):\n%s", name, diff)
		}
	}
}

// TestInvalidDefaultPool: a controller with a range that no pool can have does not start, so its rollout fails.
func TestInvalidDefaultPool(t *testing.T) {
	t.Parallel()
	o := Options{Options: snapshot.Options{Namespace: ns}, DefaultPool: []string{"192.0.2.9-192.0.2.1"}}
	if err := o.validate(); err == nil || !strings.Contains(err.Error(), "--default-pool") {
		t.Errorf("error %v, want one that names the flag", err)
	}
}
