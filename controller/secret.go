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

// secretKey is the entry of the Secret that speakers mount. Its name and form
// (base64 text of random bytes) are those of MetalLB, so that an existing
// Secret works.
const secretKey = "secretkey"

// secretBytes is the number of random bytes in it.
const secretBytes = 128

// secretInterval is the time between two looks at the Secret.
const secretInterval = 15 * time.Second

// gossipSecret makes the Secret for gossip when it is missing.
//
// It never changes one. All replicas may try, the first one wins. A Secret that
// is deleted comes back with the key it had: speakers that start with another
// key than those that run would form a cluster of their own, with owners of
// their own.
type gossipSecret struct {
	id     types.NamespacedName
	client client.Client
	log    *slog.Logger
	key    []byte // the last known
}

func (s *gossipSecret) loop() *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Sync: s.sync, Logger: s.log})
}

// sync reads the key, or makes the Secret with the last known key or, without
// one, a new one.
func (s *gossipSecret) sync(ctx context.Context) (time.Duration, error) {
	var secret corev1.Secret
	err := s.client.Get(ctx, s.id, &secret)
	if apierrors.IsNotFound(err) {
		key := s.key
		if len(key) == 0 {
			key = newKey()
		}
		secret = corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: s.id.Namespace, Name: s.id.Name},
			Type:       corev1.SecretTypeOpaque,
			Data:       map[string][]byte{secretKey: key},
		}
		if err = s.client.Create(ctx, &secret); err == nil {
			s.log.Info("made the Secret with the key of the speakers", "secret", s.id.String())
		}
	}
	if apierrors.IsAlreadyExists(err) {
		return secretInterval, nil // another replica was quicker; the next round reads its key
	}
	if err != nil {
		return 0, fmt.Errorf("read or make the Secret that speakers need to start: %w", err)
	}
	s.key = secret.Data[secretKey]
	return secretInterval, nil
}

func newKey() []byte {
	random := make([]byte, secretBytes)
	_, _ = rand.Read(random) // never fails
	return []byte(base64.StdEncoding.EncodeToString(random))
}
