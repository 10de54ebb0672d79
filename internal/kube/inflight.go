// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// The journal is a write-ahead log in a ConfigMap, which only one replica at a time can write. The leader's Writer
// takes these steps to ensure that an IP is never assigned twice:
//
//	commit           before a batch of writes: record those that change IPs in the journal
//	noteResponse     after each write: remove it from the journal if its outcome is known
//	ResolveInFlight  before the next plan: read the Services whose writes have an unknown outcome
//	InFlight         the writes that may still take effect, which the plan has to allow for
//	TakeOver         a new leader adopts the writes that the previous one has recorded

// TakeOver makes this replica the only one that may change IPs. From then on, InFlight includes the writes that the
// previous leader may have in flight. After an error it may be called again; after success it does nothing. The Writer
// must have a journal.
func (w *Writer) TakeOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return w.journal.Take(ctx)
}

// commit records the writes that change IPs in the journal, along with any unsaved memos (the former IPs that Services
// can get back). If it fails, none of those writes may be sent.
func (w *Writer) commit(ctx context.Context, writes []status.Write) error {
	if w.journal == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	err := w.journal.Commit(ctx, writes)
	changesIPs := slices.ContainsFunc(writes, func(write status.Write) bool { return write.ChangesIPs })
	switch {
	case changesIPs && err == nil:
		w.count("ConfigMap", resultOK)
	case changesIPs:
		w.count("ConfigMap", resultError) // those writes fail with err, and so it is logged
	case err != nil && !errors.Is(err, journal.ErrLost):
		w.log.Error("cannot store the IPs of deleted Services; trying again later", telemetry.KeyError, err)
	}
	return err
}

// noteResponse removes a write from the journal if the response shows that it has taken effect, or never will.
func (w *Writer) noteResponse(write *status.Write, err error) {
	if !write.ChangesIPs || w.journal == nil {
		return
	}
	switch {
	case err == nil, apierrors.IsNotFound(err):
		w.journal.MarkResolved(write.Object.GetUID(), write.Object.GetResourceVersion())
	case isRefusal(err):
		w.journal.MarkRefused(write)
	}
}

// isRefusal reports whether an error proves that the request has not taken effect, and never will.
//
// After a timeout, a lost connection or a server error, it may have taken effect, or may do so later. A conflict proves
// nothing either: a proxy may have sent the request twice, and the first one may have succeeded.
func isRefusal(err error) bool {
	var apiErr apierrors.APIStatus
	if !errors.As(err, &apiErr) || apierrors.IsConflict(err) || apierrors.IsTimeout(err) {
		return false
	}
	code := apiErr.Status().Code
	isClientError := code >= http.StatusBadRequest && code < http.StatusInternalServerError
	return isClientError && code != http.StatusRequestTimeout
}

// InFlight returns the writes to Services whose outcome is not known. The Writer must have a journal.
func (w *Writer) InFlight() []status.InFlight {
	var writes []status.InFlight
	for _, e := range w.journal.InFlight() {
		writes = append(writes, status.InFlight{UID: e.UID, Version: e.Version, Addresses: e.Addresses})
	}
	return writes
}

// ResolveInFlight tries to determine the outcome of each write in flight by reading its Service directly from the API
// server. The Writer must have a journal. If ResolveInFlight fails, the caller must not plan.
//
// If the Service is gone or has a new resource version, the write can no longer be applied and is resolved. The next
// List waits until the cache has that new version. If the version is unchanged, the request may merely be delayed, so
// the write remains in flight.
func (w *Writer) ResolveInFlight(ctx context.Context) error {
	entries := w.journal.InFlight()
	services := make([]corev1.Service, len(entries))
	errs := make([]error, len(entries))
	started := w.inParallel(ctx, len(entries), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		errs[i] = w.apiReader.Get(ctx, entries[i].Key(), &services[i])
	})
	if started < len(entries) {
		return ctx.Err()
	}
	for i, entry := range entries {
		svc := &services[i]
		switch {
		case apierrors.IsNotFound(errs[i]):
			w.journal.MarkResolved(entry.UID, entry.Version)
		case errs[i] != nil:
			return fmt.Errorf("check the outcome of a write to Service %s: %w", entry.Key(), errs[i])
		case !entry.Targets(svc.UID, svc.ResourceVersion):
			w.journal.MarkResolved(entry.UID, entry.Version)
			if svc.UID == entry.UID {
				w.wrote(svc)
			}
		}
	}
	return nil
}
