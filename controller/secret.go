// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

const (
	// secretKey is the entry of the Secret that speakers mount. Its name and format (random bytes as base64 text) are
	// MetalLB's, so that an existing Secret works.
	secretKey = "secretkey"
	// secretBytes is the number of random bytes in a new key.
	secretBytes = 128
	// secretInterval is the time between two checks that the Secret exists.
	secretInterval = 15 * time.Second
)

// gossipSecret creates the Secret with the speakers' gossip key when it is missing. It never changes an existing one.
// All replicas may try, and the first one wins.
//
// A deleted Secret comes back with the key that it had. Speakers that start with another key than the running ones
// would form a cluster of their own, and elect their own owners.
type gossipSecret struct {
	id     types.NamespacedName
	client client.Client
	log    *slog.Logger
	// key is the last key that this replica has seen, or nil.
	key []byte
}

func (s *gossipSecret) loop() *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Sync: s.reconcile, Logger: s.log})
}

// reconcile is the Sync function of the loop. It reads the key, or creates the Secret.
func (s *gossipSecret) reconcile(ctx context.Context) (requeueAfter time.Duration, err error) {
	secret := &corev1.Secret{}
	err = s.client.Get(ctx, s.id, secret)
	if apierrors.IsNotFound(err) {
		secret, err = s.create(ctx)
	}
	if apierrors.IsAlreadyExists(err) {
		return secretInterval, nil // another replica was quicker; the next reconcile reads its key
	}
	if err != nil {
		return 0, fmt.Errorf("read or make the Secret that speakers need to start: %w", err)
	}
	s.key = secret.Data[secretKey]
	return secretInterval, nil
}

// create creates the Secret with the last known key or, without one, with a new key.
func (s *gossipSecret) create(ctx context.Context) (*corev1.Secret, error) {
	key := s.key
	if len(key) == 0 {
		key = newKey()
	}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: s.id.Namespace, Name: s.id.Name},
		Type:       corev1.SecretTypeOpaque,
		Data:       map[string][]byte{secretKey: key},
	}
	if err := s.client.Create(ctx, secret); err != nil {
		return nil, err
	}
	s.log.Info("made the Secret with the key of the speakers", "secret", s.id.String())
	return secret, nil
}

func newKey() []byte {
	random := make([]byte, secretBytes)
	_, _ = rand.Read(random) // never fails
	return []byte(base64.StdEncoding.EncodeToString(random))
}
