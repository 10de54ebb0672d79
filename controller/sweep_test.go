// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// swept is a stage in which each node has a ServiceBGPStatus.
type swept struct {
	*stage
	deleted []string
}

func (s *swept) ReadAll(context.Context) (snapshot.Objects, error) { return s.objs, nil }

func (s *swept) List(_ context.Context, _ kube.Kind, o *snapshot.Objects) error {
	for _, n := range s.objs.Nodes {
		o.BGPStatuses = append(o.BGPStatuses, &v1beta1.ServiceBGPStatus{
			ObjectMeta: metav1.ObjectMeta{
				Name:   "bgp-" + n.Name,
				UID:    types.UID(n.Name),
				Labels: map[string]string{api.LabelNode: n.Name},
			},
		})
	}
	return nil
}

func (s *swept) Apply(_ context.Context, writes []status.Write) kube.Outcome {
	s.deleted = nil
	for _, w := range writes {
		s.deleted = append(s.deleted, w.Object.GetName())
	}
	return kube.Outcome{}
}

func TestSweep(t *testing.T) {
	t.Parallel()
	s := &swept{stage: newStage(t, "a", "b", "c")}
	s.answers("a")
	sweep := &sweeper{cluster: s, client: s, writer: s}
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
		if _, err := sweep.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.want(step.what, s.deleted, step.want...)
	}
}
