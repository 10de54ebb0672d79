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

// requirePermission wraps next so that it only serves requests whose bearer token is authorized to get the URL path. As
// for the API server's own /metrics, access is granted by an RBAC rule with nonResourceURLs.
//
// controller-runtime's equivalent filter would need permission to create TokenReviews and SubjectAccessReviews.
func requirePermission(cfg *rest.Config, next http.Handler) http.Handler {
	return &authorizer{anonymous: rest.AnonymousClientConfig(cfg), next: next, allowed: cache.NewExpiring()}
}

// authorizer is the handler that requirePermission returns.
type authorizer struct {
	// anonymous is the client configuration without this component's credentials.
	anonymous *rest.Config
	next      http.Handler

	// mu guards allowed. It is deliberately held during the access review, so that unauthenticated clients cannot cause
	// more than one API request at a time.
	mu      sync.Mutex
	allowed *cache.Expiring // hashes of the authorized pairs of path and token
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

// check returns the HTTP status code for a request with the given token and path. It sends a SelfSubjectAccessReview
// with the client's token, so this component needs no permissions of its own.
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
