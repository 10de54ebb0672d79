// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"crypto/sha256"
	"net/http"
	"strings"
	"sync"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/rest"
)

// permitTime is how long a client's permission is cached.
const permitTime = time.Minute

// requirePermission returns a handler that answers only clients with the token of a user who may get this path, as the
// API server itself does with its own paths: RBAC has nonResourceURLs for them.
//
// The library's filter for this would need the rights to create TokenReviews and SubjectAccessReviews.
func requirePermission(cfg *rest.Config, next http.Handler) http.Handler {
	return &authorizer{anonymous: rest.AnonymousClientConfig(cfg), next: next, allowed: cache.NewExpiring()}
}

type authorizer struct {
	// anonymous says how to reach the API server, and has no credentials.
	anonymous *rest.Config
	next      http.Handler

	// mu guards the rest. It is held while the API server is asked: unauthenticated clients cannot make this component
	// ask more than one question at a time.
	mu      sync.Mutex
	allowed *cache.Expiring // what was permitted: hashes of path and token
}

// ServeHTTP implements http.Handler.
func (p *authorizer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok || token == "" {
		http.Error(w, "send a ServiceAccount token: Authorization: Bearer TOKEN", http.StatusUnauthorized)
		return
	}
	switch code, err := p.check(r.Context(), token, r.URL.Path); {
	case err != nil:
		http.Error(w, "cannot verify the token with the API server", http.StatusServiceUnavailable)
	case code != http.StatusOK:
		http.Error(w, http.StatusText(code), code)
	default:
		p.next.ServeHTTP(w, r)
	}
}

// check returns the status for a client with this token. It asks the API server in the name of the client: so this
// component needs no right to look into tokens.
func (p *authorizer) check(ctx context.Context, token, path string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := sha256.Sum256([]byte(path + "\x00" + token))
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ok := p.allowed.Get(key); ok {
		return http.StatusOK, nil
	}
	cfg := rest.CopyConfig(p.anonymous)
	cfg.BearerToken = token
	client, err := NewClient(cfg)
	if err != nil {
		return 0, err
	}
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{Path: path, Verb: "get"},
	}}
	switch err := client.Create(ctx, review); {
	case apierrors.IsUnauthorized(err):
		return http.StatusUnauthorized, nil
	case err != nil:
		return 0, err
	case !review.Status.Allowed:
		return http.StatusForbidden, nil
	}
	p.allowed.Set(key, true, permitTime)
	return http.StatusOK, nil
}
