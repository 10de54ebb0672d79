// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"crypto/sha256"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// permitTime is how long an accepted token is served without asking the API server again.
	permitTime = time.Minute
	// permitMemory is how long an accepted token is remembered after its last use.
	permitMemory = time.Hour
	// renewTimeout limits the review of an accepted token. It leaves most of Prometheus's default scrape timeout of 10
	// seconds for the response.
	renewTimeout = 2 * time.Second
)

// requirePermission wraps next so that it only serves clients on localhost, and requests whose bearer token is
// authorized to get the URL path. As for the API server's own /metrics, access is granted by an RBAC rule with
// nonResourceURLs.
//
// An accepted token stays valid until the API server rejects it, so monitoring continues while the API server is down.
// controller-runtime's equivalent filter would fail then, and needs permission to create TokenReviews and
// SubjectAccessReviews.
func requirePermission(cfg *rest.Config, next http.Handler) http.Handler {
	return &authorizer{
		anonymous: rest.AnonymousClientConfig(cfg),
		next:      next,
		accepted:  cache.NewExpiring(),
		admitting: semaphore.NewWeighted(1),
	}
}

// authorizer is the handler that requirePermission returns.
type authorizer struct {
	// anonymous is the client configuration without this component's credentials.
	anonymous *rest.Config
	next      http.Handler
	// accepted maps the hash of each accepted request to the time of its last review.
	accepted *cache.Expiring
	// admitting is held during the review of an unknown token, so that unauthenticated clients cannot cause more than
	// one API request at a time. Accepted tokens never wait for it.
	admitting *semaphore.Weighted
}

// accessRequest is a client's request to get a path.
type accessRequest struct{ token, path string }

func (r accessRequest) hash() [sha256.Size]byte {
	return sha256.Sum256([]byte(r.path + "\x00" + r.token))
}

// ServeHTTP implements http.Handler.
func (p *authorizer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if telemetry.IsLocalhost(r.RemoteAddr) {
		p.next.ServeHTTP(w, r)
		return
	}
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok || token == "" {
		http.Error(w, "send a ServiceAccount token: Authorization: Bearer TOKEN", http.StatusUnauthorized)
		return
	}
	switch code := p.check(r.Context(), accessRequest{token: token, path: r.URL.Path}); code {
	case http.StatusOK:
		p.next.ServeHTTP(w, r)
	case http.StatusServiceUnavailable:
		http.Error(w, "cannot verify the token with the API server", code)
	case http.StatusForbidden:
		http.Error(w, "the token may not get this path: for /metrics, bind the metrics-reader ClusterRole", code)
	default:
		http.Error(w, http.StatusText(code), code)
	}
}

// check returns the HTTP status code for a request.
func (p *authorizer) check(ctx context.Context, request accessRequest) int {
	reviewed, known := p.accepted.Get(request.hash())
	var code int
	switch {
	case !known:
		code = p.admit(ctx, request)
	case time.Since(reviewed.(time.Time)) > permitTime:
		code = p.renew(ctx, request)
	default:
		return http.StatusOK
	}
	if code == http.StatusOK {
		p.accepted.Set(request.hash(), time.Now(), permitMemory)
	} else {
		p.accepted.Delete(request.hash())
	}
	return code
}

// admit reviews a request with an unknown token.
func (p *authorizer) admit(ctx context.Context, request accessRequest) int {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if p.admitting.Acquire(ctx, 1) != nil {
		return http.StatusServiceUnavailable
	}
	defer p.admitting.Release(1)
	return p.review(ctx, request)
}

// renew reviews a request that was accepted before, and accepts it again if the API server gives no verdict.
func (p *authorizer) renew(ctx context.Context, request accessRequest) int {
	// A client must not be able to prevent the verdict by disconnecting.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewTimeout)
	defer cancel()
	if code := p.review(ctx, request); code != http.StatusServiceUnavailable {
		return code
	}
	return http.StatusOK
}

// review returns the API server's verdict as an HTTP status code, or 503 if there is none. It sends a
// SelfSubjectAccessReview with the client's token, so this component needs no permissions of its own.
func (p *authorizer) review(ctx context.Context, request accessRequest) int {
	cfg := rest.CopyConfig(p.anonymous)
	cfg.BearerToken = request.token
	client, err := NewClient(cfg)
	if err != nil {
		return http.StatusServiceUnavailable
	}
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{Path: request.path, Verb: "get"},
	}}
	switch err := client.Create(ctx, review); {
	case apierrors.IsUnauthorized(err):
		return http.StatusUnauthorized
	case err != nil && !apierrors.IsForbidden(err):
		return http.StatusServiceUnavailable
	case !review.Status.Allowed:
		return http.StatusForbidden
	}
	return http.StatusOK
}
