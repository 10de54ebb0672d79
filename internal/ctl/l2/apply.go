// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/sleep"
)

const (
	// movePollInterval is the time between two checks whether moves have completed.
	movePollInterval = 100 * time.Millisecond
	// moveTimeout limits the wait for the next move of a batch to complete, and the removal of a move's annotations.
	moveTimeout = 15 * time.Second
	// parallelPatches is how many Services are patched at the same time.
	parallelPatches = 8
)

// ApplyMoves requests moves from the speakers in batches, and calls moved for each one that completes. It continues
// after a move has failed, and returns all errors. The namespace is Herald's.
func ApplyMoves(ctx context.Context, c client.Client, namespace string, moves []Move, moved func(Move)) error {
	var errs []error
	var next time.Time
	for _, batch := range batches(moves) {
		if !sleep.For(ctx, time.Until(next)) || ctx.Err() != nil {
			return errors.Join(append(errs, errors.New("interrupted: the remaining VIPs were not moved"))...)
		}
		next = time.Now().Add(batchInterval)
		for _, r := range applyBatch(ctx, c, namespace, batch) {
			if r.err != nil {
				errs = append(errs, r.err)
			} else {
				moved(r.Move)
			}
		}
	}
	return errors.Join(errs...)
}

// moveRequest is a Move that is being applied.
type moveRequest struct {
	Move
	// annotated are the Services that may have the annotation: a patch can take effect although its response is lost.
	annotated []model.ServiceKey
	// owners are the nodes that were last seen to answer.
	owners []string
	err    error
}

// applyBatch requests moves with annotations, waits for them, and removes the annotations.
func applyBatch(ctx context.Context, c client.Client, namespace string, batch []Move) []*moveRequest {
	var requests []*moveRequest
	for _, m := range batch {
		requests = append(requests, &moveRequest{Move: m})
	}
	inParallel(requests, func(r *moveRequest) { r.annotate(ctx, c) })
	waitForMoves(ctx, c, namespace, requests)
	// Clean up after an interrupt too, although the speakers ignore an old annotation.
	inParallel(requests, func(r *moveRequest) { r.cleanUp(context.WithoutCancel(ctx), c) })
	return requests
}

func inParallel(requests []*moveRequest, do func(*moveRequest)) {
	var group errgroup.Group
	group.SetLimit(parallelPatches)
	for _, r := range requests {
		group.Go(func() error {
			do(r)
			return nil
		})
	}
	_ = group.Wait() // each request records its own error
}

// annotate requests the move.
func (r *moveRequest) annotate(ctx context.Context, c client.Client) {
	request := r.To + " " + time.Now().UTC().Format(time.RFC3339)
	if r.IP.IsValid() {
		request += " " + r.IP.String()
	}
	for _, key := range r.services() {
		r.annotated = append(r.annotated, key)
		err := setMoveAnnotation(ctx, c, key, &request)
		if apierrors.IsForbidden(err) {
			err = fmt.Errorf("%w (requires permission to patch Services)", err)
		}
		if err != nil {
			r.err = fmt.Errorf("move Service %s: %w", key, err)
			return
		}
	}
}

// cleanUp removes the annotations.
func (r *moveRequest) cleanUp(ctx context.Context, c client.Client) {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	for _, key := range r.annotated {
		if err := setMoveAnnotation(ctx, c, key, nil); r.err == nil && client.IgnoreNotFound(err) != nil {
			r.err = fmt.Errorf("remove the %s annotation from Service %s: %w", api.AnnotationL2MoveTo, key, err)
		}
	}
}

// setMoveAnnotation sets the annotation that requests a move or, if value is nil, removes it.
func setMoveAnnotation(ctx context.Context, c client.Client, key model.ServiceKey, value *string) error {
	svc := &corev1.Service{Namespace: key.Namespace, Name: key.Name}
	return cluster.SetAnnotation(ctx, c, svc, api.AnnotationL2MoveTo, value)
}

// waitForMoves waits until each request has completed or failed.
func waitForMoves(ctx context.Context, c client.Client, namespace string, requests []*moveRequest) {
	pending := slices.DeleteFunc(slices.Clone(requests), func(r *moveRequest) bool { return r.err != nil })
	for len(pending) > 0 {
		if err := waitForAnyMove(ctx, c, namespace, pending); err != nil {
			for _, r := range pending {
				r.err = r.explain(err)
			}
			return
		}
		pending = slices.DeleteFunc(pending, (*moveRequest).completed)
	}
}

// waitForAnyMove updates the owners of the requests until one has completed, for at most moveTimeout.
func waitForAnyMove(ctx context.Context, c client.Client, namespace string, pending []*moveRequest) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	for sleep.For(ctx, movePollInterval) {
		if err := readOwners(ctx, c, namespace, pending); err != nil && ctx.Err() == nil {
			return err
		}
		if slices.ContainsFunc(pending, (*moveRequest).completed) {
			return nil
		}
	}
	return ctx.Err()
}

// readOwners updates the owners of the requests from their ServiceL2Statuses.
func readOwners(ctx context.Context, c client.Client, namespace string, requests []*moveRequest) error {
	var keys []model.ServiceKey
	for _, r := range requests {
		keys = append(keys, r.Service)
	}
	statuses, err := cluster.ReadL2Statuses(ctx, c, namespace, keys)
	if err != nil {
		return err
	}
	reports := snapshot.Reports(snapshot.Objects{L2Statuses: statuses})
	for _, r := range requests {
		r.owners = nodesOf(reports.Answering(r.part()))
	}
	return nil
}

func nodesOf(reports []announce.Report) (nodes []string) {
	for _, report := range reports {
		nodes = append(nodes, string(report.Node))
	}
	return nodes
}

// completed reports whether the target answers, and the previous owners no longer do.
func (r *moveRequest) completed() bool {
	isPrevious := func(node string) bool { return node != r.To && slices.Contains(strings.Split(r.From, ","), node) }
	return slices.Contains(r.owners, r.To) && !slices.ContainsFunc(r.owners, isPrevious)
}

// explain says what it means for the request that the wait has ended with an error.
func (r *moveRequest) explain(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted: %s may still move to node %q", r.Subject(), r.To)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s has not moved to node %q after %s: node %s answers. Check that node %q is "+
			"reachable (heraldctl status), that it has a working interface that the L2Advertisement allows, "+
			"and that the node clocks are synchronized",
			r.Subject(), r.To, moveTimeout, render.OrDash(strings.Join(r.owners, " and ")), r.To)
	}
	return fmt.Errorf("wait for %s to move: %w", r.Subject(), err)
}
