// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// What a Writer does so that no address is ever on two Services:
//
//	record    before a round's writes: name those that move addresses, and what the leader wants to remember
//	answered  after each: it is over, or nobody knows
//	Settle    before the next plan: look at the Services where nobody knows
//	Underway  what the plan has to count with: it may happen yet
//	TakeOver  a new leader does the same with what the one before it has recorded

// record puts the writes that move addresses into the journal, and what is to be
// remembered. After an error, none of these writes may be sent.
func (w *Writer) record(ctx context.Context, due []status.Write) error {
	if w.journal == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	err := w.journal.Commit(ctx, due)
	result := "ok"
	if err != nil {
		result = "error"
	}
	if slices.ContainsFunc(due, func(x status.Write) bool { return x.ChangesIPs }) {
		w.count("ConfigMap", result)
	} else if err != nil && !errors.Is(err, journal.ErrLost) { // else the writes that move tell of it
		w.log.Error("cannot store what deleted Services had; trying again later", telemetry.KeyError, err)
	}
	return err
}

// answered notes the answer to a write. If it is over, either way, the journal
// need not keep it.
func (w *Writer) answered(write *status.Write, err error) {
	switch {
	case !write.ChangesIPs || w.journal == nil:
	case err == nil, apierrors.IsNotFound(err):
		w.journal.Close(write.Object.GetUID(), write.Object.GetResourceVersion())
	case refused(err):
		w.journal.Refused(write)
	}
}

// refused reports whether after this answer the request will not be carried out,
// and was not. After a timeout, a lost connection or an
// error of the server it may have been carried out, or may be later. After a
// conflict it will not be; but one that was lost and sent again, by whoever
// is in between, may have been carried out the first time.
func refused(err error) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) || apierrors.IsConflict(err) || apierrors.IsTimeout(err) {
		return false
	}
	code := status.Status().Code
	return code >= http.StatusBadRequest && code < http.StatusInternalServerError && code != http.StatusRequestTimeout
}

// InFlight returns the writes to Services whose outcome is not known.
func (w *Writer) InFlight() []status.InFlight {
	var out []status.InFlight
	for _, e := range w.journal.Open() {
		out = append(out, status.InFlight{UID: e.UID, Version: e.Version, Addresses: e.Addresses})
	}
	return out
}

// ResolveInFlight looks at every Service to which a write may be under way, past the
// cache, and lets the next Read show what it finds. No plan may be made after
// an error. What is still Underway after it has not been carried out so far.
func (w *Writer) ResolveInFlight(ctx context.Context) error {
	open := w.journal.Open()
	errs := make([]error, len(open))
	have := make([]*corev1.Service, len(open))
	if calls := w.each(ctx, len(open), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		var s corev1.Service
		if errs[i] = w.client.Get(ctx, open[i].Key(), &s); errs[i] == nil {
			have[i] = &s
		}
	}); calls < len(open) {
		return ctx.Err()
	}
	for i, e := range open {
		switch {
		case apierrors.IsNotFound(errs[i]):
			w.journal.Close(e.UID, e.Version)
		case errs[i] != nil:
			return fmt.Errorf("look what has become of a write to Service %s: %w", e.Key(), errs[i])
		case !e.Targets(have[i].UID, have[i].ResourceVersion):
			w.journal.Close(e.UID, e.Version)
			if have[i].UID == e.UID {
				w.wrote(have[i])
			}
		}
	}
	return nil
}

// TakeOver makes this replica the one that may move addresses. What the one
// before it may have under way is Underway from then on. It may be called again
// after an error, and after success does nothing.
func (w *Writer) TakeOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return w.journal.Take(ctx)
}

// each calls do for 0 to n-1, some at a time, until ctx ends. It returns how many calls there were.
func (w *Writer) each(ctx context.Context, n int, do func(i int)) (calls int) {
	var g errgroup.Group
	g.SetLimit(w.parallel)
	for i := range n {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error { do(i); return nil })
		calls++
	}
	_ = g.Wait() // they return no errors
	return calls
}

// NewJournal returns the journal of the cluster, not taken over yet. The holder
// names this start of this program, and no other.
func (c *Cluster) NewJournal(holder string) *journal.Journal {
	return journal.New(c.client, c.namespace, holder, c.log)
}

var _ journal.Client = (*Client)(nil)
