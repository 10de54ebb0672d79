// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// chartServer records the names of the objects that are written, and injects a fault at a named object.
type chartServer struct {
	client.Client
	laggingCache
	rejects       string // even in a dry run
	failsAt       string // only in a real write
	upgradesAfter string

	hash    string
	written []string
}

// The allocator's pause appears in brackets among the writes.
func (s *chartServer) Lock()   { s.written = append(s.written, "[") }
func (s *chartServer) Unlock() { s.written = append(s.written, "]") }

func (s *chartServer) CatchUp(context.Context, []client.Object) error {
	s.written = append(s.written, "cached")
	return nil
}

func (s *chartServer) Get(_ context.Context, _ client.ObjectKey, object client.Object, _ ...client.GetOption) error {
	object.(*corev1.ConfigMap).Data = map[string]string{"hash": s.hash}
	return nil
}

func (s *chartServer) Apply(_ context.Context, object runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
	return s.write(object.(metav1.Object).GetName(), new(client.ApplyOptions).ApplyOptions(opts).DryRun)
}

func (s *chartServer) Delete(_ context.Context, object client.Object, opts ...client.DeleteOption) error {
	return s.write(object.GetName(), new(client.DeleteOptions).ApplyOptions(opts).DryRun)
}

func (s *chartServer) write(name string, dryRun []string) error {
	switch {
	case name == s.rejects:
		return errors.New("rejected")
	case len(dryRun) > 0:
		return nil
	case name == s.failsAt:
		return errors.New("unavailable")
	case name == s.upgradesAfter:
		s.hash = "newer"
	}
	s.written = append(s.written, name)
	return nil
}

// TestChartWrites checks the order of writes, that none follows a fault, and that the allocator sees only their result.
func TestChartWrites(t *testing.T) {
	t.Parallel()
	applied := func(value, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Labels: chartobject.Entry{Name: name}.Object(value).GetLabels()}
	}
	copied := applied("ipAddressPools", "removed")
	copied.Name = "copy"
	stored := &snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{
			{ObjectMeta: applied("ipAddressPools", "unchanged")},
			{ObjectMeta: applied("ipAddressPools", "shrunk")},
			{ObjectMeta: applied("ipAddressPools", "removed")},
			{ObjectMeta: copied},
		},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{{ObjectMeta: applied("bgpAdvertisements", "repointed")}},
	}
	o := Options{ChartObjects: `{
		"bgpAdvertisements": [{"name": "repointed", "spec": {"ipAddressPools": ["new"]}}],
		"ipAddressPools": [{"name": "shrunk", "spec": {"addresses": ["192.0.2.0/29"]}}, {"name": "new"}, {"name": "unchanged"}]}`}
	wanted, err := chartobject.Parse(o.ChartObjects)
	if err != nil {
		t.Fatal(err)
	}
	const all = "[ new repointed shrunk removed cached ]"
	for name, tc := range map[string]struct {
		server *chartServer
		want   string
	}{
		"no fault":          {&chartServer{}, all},
		"rejected update":   {&chartServer{rejects: "shrunk"}, ""},
		"rejected deletion": {&chartServer{rejects: "removed"}, ""},
		"failed write":      {&chartServer{failsAt: "repointed"}, "[ new ]"},
		"another upgrade":   {&chartServer{upgradesAfter: "new"}, "[ new ]"},
	} {
		tc.server.hash = "current"
		_, err := reconcileOnce(t, &chartObjectReconciler{
			client:     &fakeCache{Client: tc.server, objs: stored},
			cache:      tc.server,
			allocator:  tc.server,
			wanted:     wanted,
			valuesHash: "current",
			log:        slog.New(slog.DiscardHandler),
		})
		if got := strings.Join(tc.server.written, " "); got != tc.want || (err == nil) != (tc.want == all) {
			t.Errorf("%s: wrote %q, error %v; want %q", name, got, err, tc.want)
		}
	}
}
