// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	"github.com/heraldlb/herald/internal/kube"
)

// planPage returns what /debug/plan shows.
func planPage(c *allocationReconciler) string {
	w := httptest.NewRecorder()
	r := httptest.NewRequest("GET", "/debug/plan", nil)
	c.page.ServeHTTP(w, r)
	return w.Body.String()
}

// startSecrets runs the secretReconciler of one replica until stop is called.
func startSecrets(t *testing.T, c client.Client, log *slog.Logger) (stop func()) {
	t.Helper()
	options := kube.Pace{}.Options()
	options.SkipNameValidation = new(true)
	options.Logger = logr.FromSlogHandler(log.Handler())
	options.Reconciler = &secretReconciler{
		client: c,
		name:   types.NamespacedName{Namespace: ns, Name: "memberlist"},
		log:    log,
	}
	secrets, err := controller.NewUnmanaged("secret", options)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- secrets.Start(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestSecretIsKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		failures := 2
		c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithInterceptorFuncs(interceptor.Funcs{
			Create: func(ctx context.Context, c client.WithWatch, obj client.Object, o ...client.CreateOption) error {
				if failures > 0 {
					failures--
					return errors.New("the API server is unavailable")
				}
				return c.Create(ctx, obj, o...)
			},
		}).Build()
		var log bytes.Buffer
		read := func() *corev1.Secret {
			var s corev1.Secret
			if err := c.Get(t.Context(), types.NamespacedName{Namespace: ns, Name: "memberlist"}, &s); err != nil {
				t.Fatal(err)
			}
			return &s
		}
		stop := startSecrets(t, c, slog.New(slog.NewTextHandler(&log, nil)))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		first := read()
		key, err := base64.StdEncoding.DecodeString(string(first.Data["secretkey"]))
		if err != nil || len(key) != secretBytes || bytes.Count(key, []byte{0}) > secretBytes/4 {
			t.Errorf("key of %d bytes, error %v", len(key), err)
		}

		// A second replica leaves it as it is, and knows it from then on.
		stop2 := startSecrets(t, c, discard())
		time.Sleep(time.Second)
		stop()
		if err := c.Delete(t.Context(), first.DeepCopy()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pollInterval)
		synctest.Wait()
		if again := read(); !bytes.Equal(first.Data["secretkey"], again.Data["secretkey"]) {
			t.Error("the deleted Secret came back with another key")
		}
		stop2()
		if strings.Contains(log.String(), string(first.Data["secretkey"])) {
			t.Error("the key is in the log")
		}
	})
}
