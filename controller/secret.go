// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	"github.com/heraldlb/herald/internal/kube"
)

const (
	// secretKey is the entry of the Secret that speakers mount. Its name and format (random bytes as base64 text) are
	// MetalLB's, so that an existing Secret works.
	secretKey = "secretkey"
	// secretBytes is the number of random bytes in a new key.
	secretBytes = 128
)

// secretReconciler creates the Secret with the speakers' gossip key when it is missing. It never changes an existing
// one. All replicas may try, and the first one wins.
//
// A deleted Secret comes back with the key that it had, if the replica that recreates it has seen that key. Speakers
// that start with another key than the running ones would form a cluster of their own, and announce the same VIPs a
// second time.
type secretReconciler struct {
	client client.Client
	name   types.NamespacedName
	log    *slog.Logger
	// key is the last key that this replica has seen, or nil.
	key []byte
}

// SetupWithManager registers the reconciler. It has no watch, because the controller has no right to watch Secrets.
// With the options of kube.Pace, it runs once at the start, and then polls with RequeueAfter.
func (r *secretReconciler) SetupWithManager(mgr ctrl.Manager) error {
	options := kube.Pace{}.Options()
	options.NeedLeaderElection = new(false)
	options.Reconciler = r
	_, err := controller.New("secret", mgr, options)
	return err
}

// Reconcile implements reconcile.Reconciler. It reads the key, or creates the Secret.
func (r *secretReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	secret := &corev1.Secret{}
	err := r.client.Get(ctx, r.name, secret)
	if apierrors.IsNotFound(err) {
		secret, err = r.create(ctx)
	}
	if apierrors.IsAlreadyExists(err) {
		// Another replica was quicker. The next reconcile reads its key.
		return ctrl.Result{RequeueAfter: pollInterval}, nil
	}
	if err != nil {
		return kube.Result(0, fmt.Errorf("read or create the memberlist Secret: %w", err))
	}
	r.key = secret.Data[secretKey]
	return ctrl.Result{RequeueAfter: pollInterval}, nil
}

// create creates the Secret with the last known key or, without one, with a new key.
func (r *secretReconciler) create(ctx context.Context) (*corev1.Secret, error) {
	key := r.key
	if len(key) == 0 {
		key = newKey()
	}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: r.name.Namespace, Name: r.name.Name},
		Type:       corev1.SecretTypeOpaque,
		Data:       map[string][]byte{secretKey: key},
	}
	if err := r.client.Create(ctx, secret); err != nil {
		return nil, err
	}
	r.log.Info("created the memberlist Secret", "secret", r.name.String())
	return secret, nil
}

func newKey() []byte {
	random := make([]byte, secretBytes)
	_, _ = rand.Read(random) // never fails
	return []byte(base64.StdEncoding.EncodeToString(random))
}
