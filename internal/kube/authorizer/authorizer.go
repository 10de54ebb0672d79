// SPDX-License-Identifier: Apache-2.0

// Package authorizer protects the metrics port with Kubernetes RBAC. As for the API server's own /metrics, access is
// granted by a rule with nonResourceURLs.
//
// An accepted token stays valid until the API server rejects it, so monitoring continues while the API server is down.
// controller-runtime's equivalent filter would fail then, has no rate limit, and needs permission to create
// TokenReviews and SubjectAccessReviews.
package authorizer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// permitTime is how long an accepted token is served without asking the API server again.
	permitTime = time.Minute
	// permitMemory is how long an accepted token is remembered after its last review.
	permitMemory = time.Hour
	// renewTimeout limits the review of an accepted token. It leaves most of Prometheus's default scrape timeout of 10
	// seconds for the response.
	renewTimeout = 2 * time.Second
	// admitInterval is the minimum time between two reviews of unknown tokens. The port has 16 connections, so a new
	// Prometheus waits for about 4 seconds during a flood.
	admitInterval = 250 * time.Millisecond
	// admitTimeout limits the review of an unknown token, including the wait for its turn.
	admitTimeout = 10 * time.Second
)

// New wraps next so that it only serves clients on localhost, and requests whose bearer token is authorized to get
// /metrics. It uses cfg to reach the API server, but not its credentials.
func New(cfg *rest.Config, next http.Handler) (http.Handler, error) {
	anonymous := rest.AnonymousClientConfig(cfg)
	anonymous.QPS = -1 // renewals must not wait behind unknown tokens
	// The API server closes an HTTP/2 connection after each invalid token, and a closed one stays in memory for 30 s.
	anonymous.NextProtos = []string{"http/1.1"}
	client, err := authorizationclient.NewForConfig(anonymous)
	if err != nil {
		return nil, fmt.Errorf("create the client for access reviews: %w", err)
	}
	return &authorizer{
		api:       client.RESTClient(),
		next:      next,
		accepted:  cache.NewExpiring(),
		admitting: semaphore.NewWeighted(1),
		admitRate: rate.NewLimiter(rate.Every(admitInterval), 1),
	}, nil
}

type authorizer struct {
	api  rest.Interface
	next http.Handler

	mu sync.Mutex // guards accepted, so that only one of several concurrent requests renews a token
	// accepted maps the hash of each accepted token to the time of its last review.
	accepted *cache.Expiring

	// admitting is the queue of unknown tokens, and admitRate paces its head. Accepted tokens wait for neither. Without
	// the queue, a client that disconnects would leave its turn reserved, and a flood could reserve all future turns.
	admitting *semaphore.Weighted
	admitRate *rate.Limiter
}

// ServeHTTP implements http.Handler.
func (a *authorizer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if telemetry.IsLocalhost(r.RemoteAddr) {
		a.next.ServeHTTP(w, r)
		return
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") || token == "" { // RFC 9110, section 11.1
		http.Error(w, "send a ServiceAccount token: Authorization: Bearer TOKEN", http.StatusUnauthorized)
		return
	}
	switch code := a.check(r.Context(), token); code {
	case http.StatusOK:
		a.next.ServeHTTP(w, r)
	case http.StatusServiceUnavailable:
		http.Error(w, "cannot verify the token with the API server", code)
	case http.StatusForbidden:
		http.Error(w, "the token may not get /metrics: bind the metrics-reader ClusterRole", code)
	default:
		http.Error(w, http.StatusText(code), code)
	}
}

// check returns the HTTP status code for a token.
func (a *authorizer) check(ctx context.Context, token string) int {
	hash := sha256.Sum256([]byte(token))
	switch known, due := a.lookUp(hash); {
	case !known:
		code := a.admit(ctx, token)
		if code == http.StatusOK {
			a.accept(hash)
		}
		return code
	case due:
		code := a.renew(ctx, token)
		if code != http.StatusOK {
			a.forget(hash)
		}
		return code
	}
	return http.StatusOK
}

// lookUp reports whether a token was accepted, and whether the caller must renew it.
func (a *authorizer) lookUp(hash [sha256.Size]byte) (known, due bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	reviewed, known := a.accepted.Get(hash)
	due = known && time.Since(reviewed.(time.Time)) > permitTime
	if due {
		a.accepted.Set(hash, time.Now(), permitMemory)
	}
	return known, due
}

func (a *authorizer) accept(hash [sha256.Size]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.accepted.Set(hash, time.Now(), permitMemory)
}

func (a *authorizer) forget(hash [sha256.Size]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.accepted.Delete(hash)
}

// admit reviews an unknown token when it is its turn.
func (a *authorizer) admit(ctx context.Context, token string) int {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	if a.admitting.Acquire(ctx, 1) != nil {
		return http.StatusServiceUnavailable
	}
	defer a.admitting.Release(1)
	if a.admitRate.Wait(ctx) != nil {
		return http.StatusServiceUnavailable
	}
	return a.review(ctx, token)
}

// renew reviews a token that was accepted before, and accepts it again if the API server gives no verdict.
func (a *authorizer) renew(ctx context.Context, token string) int {
	// A client must not be able to prevent the verdict by disconnecting.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewTimeout)
	defer cancel()
	if code := a.review(ctx, token); code != http.StatusServiceUnavailable {
		return code
	}
	return http.StatusOK
}

// review returns the API server's verdict as an HTTP status code, or 503 if there is none. It sends a
// SelfSubjectAccessReview with the client's token, so this component needs no permissions of its own.
func (a *authorizer) review(ctx context.Context, token string) int {
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{Path: "/metrics", Verb: "get"},
	}}
	err := a.api.Post().
		Resource("selfsubjectaccessreviews").
		SetHeader("Authorization", "Bearer "+token).
		MaxRetries(0).
		Body(review).
		Do(ctx).
		Into(review)
	switch {
	case apierrors.IsUnauthorized(err):
		return http.StatusUnauthorized
	case err != nil && !apierrors.IsForbidden(err):
		return http.StatusServiceUnavailable
	case !review.Status.Allowed:
		return http.StatusForbidden
	}
	return http.StatusOK
}
