// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"context"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// journalStore is a replica's connection to the ConfigMaps of the journal.
type journalStore struct {
	client.Client // nil: a Journal needs only the methods below

	*world
	keyPrefix string
	delivery  delivery // applies to the next write
	requests  int
}

var configMaps = schema.GroupResource{Resource: "configmaps"}

// Get implements journal.Client.
func (s *journalStore) Get(_ context.Context, name client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	have := s.journals[s.keyPrefix+name.Name]
	if have == nil {
		return apierrors.NewNotFound(configMaps, name.Name)
	}
	have.DeepCopyInto(obj.(*corev1.ConfigMap))
	return nil
}

// Create implements journal.Client.
func (s *journalStore) Create(_ context.Context, obj client.Object, _ ...client.CreateOption) error {
	return s.request(obj.(*corev1.ConfigMap), func(next *corev1.ConfigMap) error {
		if s.journals[s.keyPrefix+next.Name] != nil {
			return apierrors.NewAlreadyExists(configMaps, next.Name)
		}
		return nil
	})
}

// Update implements journal.Client.
func (s *journalStore) Update(_ context.Context, obj client.Object, _ ...client.UpdateOption) error {
	return s.request(obj.(*corev1.ConfigMap), func(next *corev1.ConfigMap) error {
		switch have := s.journals[s.keyPrefix+next.Name]; {
		case have == nil:
			return apierrors.NewNotFound(configMaps, next.Name)
		case have.ResourceVersion != next.ResourceVersion:
			return apierrors.NewConflict(configMaps, next.Name, errConflict)
		}
		return nil
	})
}

// Delete implements journal.Client. It is needed only for an immutable journal, which the model never creates.
func (s *journalStore) Delete(context.Context, client.Object, ...client.DeleteOption) error {
	return errNoResponse
}

func (s *journalStore) request(obj *corev1.ConfigMap, check func(*corev1.ConfigMap) error) error {
	s.requests++
	f := s.delivery
	s.delivery = delivered
	do := func(next *corev1.ConfigMap) error {
		if err := check(next); err != nil {
			return err
		}
		s.rev++
		next.ResourceVersion = strconv.Itoa(s.rev)
		s.journals[s.keyPrefix+next.Name] = next.DeepCopy()
		return nil
	}
	switch f {
	case delivered:
		return do(obj)
	case responseLost:
		_ = do(obj.DeepCopy())
	case delayed:
		later := obj.DeepCopy()
		s.world.delayedRequests = append(s.world.delayedRequests, func() { _ = do(later) })
	case refused, dropped:
	}
	return errNoResponse
}
