// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
)

// sweepFixture is a cluster in which each node has a ServiceBGPStatus.
type sweepFixture struct {
	client.Reader
	*announceFixture
	deleted []string
}

// List implements client.Reader for ServiceBGPStatus objects.
func (s *sweepFixture) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	statuses := list.(*v1beta1.ServiceBGPStatusList)
	for _, n := range s.objs.Nodes {
		statuses.Items = append(statuses.Items, v1beta1.ServiceBGPStatus{
			ObjectMeta: metav1.ObjectMeta{
				Name:   "bgp-" + n.Name,
				UID:    types.UID(n.Name),
				Labels: map[string]string{api.LabelNode: n.Name},
			},
		})
	}
	return nil
}

func (s *sweepFixture) Apply(_ context.Context, writes []status.Write) writer.Outcome {
	s.deleted = nil
	for _, w := range writes {
		s.deleted = append(s.deleted, w.Object.GetName())
	}
	return writer.Outcome{}
}

func TestSweep(t *testing.T) {
	t.Parallel()
	s := &sweepFixture{announceFixture: newStage(t, "a", "b", "c")}
	s.answers("a")
	sweep := &sweepReconciler{client: &fakeCache{objs: &s.objs}, apiReader: s, writer: s}
	all := s.objs.ConfigurationStates
	for _, step := range []struct {
		what string
		do   func()
		want []string
	}{
		{"the speaker of a is replaced", func() { s.objs.ConfigurationStates = all[1:] }, nil},
		{"the next one is there", func() { s.objs.ConfigurationStates = all }, nil},
		{"a has no speaker, and c is dead", func() { s.objs.ConfigurationStates = all[1:]; s.reports("b", "c") }, nil},
		{"that lasts", func() {}, []string{"l2-a", "bgp-a", "bgp-c"}},
	} {
		step.do()
		if _, err := reconcileOnce(t, sweep); err != nil {
			t.Fatal(err)
		}
		s.want(step.what, s.deleted, step.want...)
	}
}
