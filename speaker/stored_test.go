// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/stored"
)

func TestStoredPlans(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		header, input, lines := readStoredPlan(t, b)
		storedInput, storedServices := replay(t, lines)
		services := input.Snapshot.WithServices(input.Services).Services
		if len(services) == 0 || len(services) != len(storedServices) {
			t.Fatalf("%d Services were stored, and %d read", len(storedServices), len(services))
		}
		stored.WantWhole(t, lines[0], header)
		header.planInput = input
		stored.WantWhole(t, storedInput, header)
		for _, svc := range services {
			stored.WantWhole(t, storedServices[svc.Key], svc)
		}
	})
}

// replay returns the JSON values of a saved plan that no later one replaces: the input, and each Service.
func replay(t *testing.T, lines [][]byte) (input []byte, services map[model.ServiceKey][]byte) {
	t.Helper()
	input, services = lines[0], map[model.ServiceKey][]byte{}
	for _, line := range lines[1:] {
		var change struct {
			Key     model.ServiceKey
			Deleted bool
			Input   json.RawMessage
		}
		switch err := json.Unmarshal(line, &change); {
		case err != nil:
			t.Fatal(err)
		case change.Input != nil:
			input = change.Input
		case change.Deleted:
			delete(services, change.Key)
		default:
			services[change.Key] = line
		}
	}
	return input, services
}

// The statuses, conditions and annotations of an earlier build must mean what they meant to that build, whose saved
// plan records how it read them: assigned IPs, their owners, and the last valid version of an invalid pool.
func TestStoredObjects(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		_, then, _ := readStoredPlan(t, b)
		options := snapshot.Options{Namespace: "metallb-system", FollowController: true}
		now, _ := snapshot.Build(readStoredObjects(t, b), options)
		compare := cmp.Options{
			cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}),
			cmpopts.EquateEmpty(),
			cmpopts.IgnoreFields(model.SharingProperties{}, "Description"), // it is not saved
			// These come from conditions that a speaker does not cache.
			cmpopts.IgnoreFields(model.Service{}, "Foreign"),
			cmpopts.IgnoreFields(model.IPRecord{}, "Since"),
			// Unless a Service is Local, a speaker needs to know only whether it has endpoints.
			cmpopts.AcyclicTransformer("anyEndpoint", func(svc model.Service) model.Service {
				if !svc.Local && len(svc.Endpoints) > 0 {
					svc.Endpoints = []model.NodeEndpoints{{Count: 1}}
				}
				return svc
			}),
		}
		for _, svc := range now.Services {
			if svc.Foreign {
				t.Errorf("%s: its IPs count as another load balancer's", svc.Key)
			}
		}
		if diff := cmp.Diff(then.Snapshot.WithServices(then.Services).Services, now.Services, compare); diff != "" {
			t.Errorf("Services (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(then.Snapshot.Pools, now.Pools, compare); diff != "" {
			t.Errorf("pools (-want +got):\n%s", diff)
		}
	})
}

// readStoredPlan decodes a build's saved plan as if the node had not rebooted since. It also returns the JSON values
// in the file: the header, and then the Services and other changes.
func readStoredPlan(t *testing.T, b stored.Build) (header savedHeader, input planInput, lines [][]byte) {
	t.Helper()
	file := b.File(t, "plan.gz")
	z, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	lines = bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	if err := json.Unmarshal(lines[0], &header); err != nil {
		t.Fatal(err)
	}
	if input, err = decodeInput(bytes.NewReader(file), "node1", header.Boot); err != nil {
		t.Fatal(err)
	}
	return header, input, lines
}

// readStoredObjects decodes a build's objects, and checks that the API types have all their fields.
func readStoredObjects(t *testing.T, b stored.Build) (objs snapshot.Objects) {
	t.Helper()
	var all struct{ Items []json.RawMessage }
	if err := json.Unmarshal(b.File(t, "objects.json"), &all); err != nil {
		t.Fatal(err)
	}
	lists := map[string]snapshot.List{}
	for _, list := range objs.Lists() {
		lists[list.Kind] = list
	}
	for _, item := range all.Items {
		var meta metav1.TypeMeta
		if err := json.Unmarshal(item, &meta); err != nil {
			t.Fatal(err)
		}
		list := lists[meta.Kind]
		obj := list.New()
		if err := json.Unmarshal(item, obj); err != nil {
			t.Fatal(err)
		}
		stored.WantWhole(t, item, obj)
		list.Set(append(list.Items(), obj))
	}
	return objs
}
