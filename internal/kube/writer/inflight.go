// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// The journal is a write-ahead log in a ConfigMap, which only one replica at a time can write. The leader's Writer
// takes these steps to ensure that an IP is never assigned twice:
//
//	screen           before a batch of writes: keep the journal small (inflightlimit.go)
//	commit           then record the writes that change IPs in the journal
//	noteResponses    after the batch: remove those whose outcome is known
//	ResolveInFlight  before the next plan: remove those whose outcome the cache shows
//	InFlight         the writes that may still take effect, which the plan has to allow for
//	TakeOver         a new leader adopts the writes that the previous one has recorded

// TakeOver makes this replica the only one that may change IPs. From then on, InFlight includes the writes that the
// previous leader may have in flight. After an error it may be called again; after success it does nothing. The Writer
// must have a journal.
func (w *Writer) TakeOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, kube.RequestTimeout)
	defer cancel()
	return w.journal.Take(ctx)
}

// commit records the writes that change IPs in the journal, along with any unsaved memos (the former IPs that Services
// can get back). If it fails, none of those writes may be sent.
func (w *Writer) commit(ctx context.Context, writes []status.Write) error {
	if w.journal == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	err := w.journal.Commit(ctx, writes)
	changesIPs := slices.ContainsFunc(writes, func(write status.Write) bool { return write.ChangesIPs })
	switch {
	case changesIPs && err == nil:
		w.count("ConfigMap", resultOK)
	case changesIPs:
		w.count("ConfigMap", resultError) // those writes fail with err, and so it is logged
	case err != nil && !errors.Is(err, journal.ErrLost):
		w.log.Error("cannot store the former IPs of Services; trying again later", telemetry.KeyError, err)
	}
	return err
}

// noteResponses removes the writes of a batch from the journal that have taken effect, or never will.
func (w *Writer) noteResponses(sent []attempt, unsent []status.Write) {
	if w.journal == nil {
		return
	}
	for _, a := range sent {
		switch {
		case !a.ChangesIPs:
		case a.err == nil, apierrors.IsNotFound(a.err):
			w.journal.MarkResolved(a.Object.GetUID(), a.Object.GetResourceVersion())
		case isRefusal(a.err):
			w.journal.MarkRefused(a.Write)
		}
	}
	for i := range unsent {
		if unsent[i].ChangesIPs {
			w.journal.MarkRefused(&unsent[i])
		}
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
		writes = append(writes, e.InFlight())
	}
	return writes
}

// ResolveInFlight removes the writes in flight whose outcome the cache shows. It makes no request. The Writer must have
// a journal, and a new leader's cache must have caught up. If ResolveInFlight fails, the caller must not plan.
//
// If the Service is gone or has a new resource version, the write can no longer be applied, and the next plan sees
// whether it was. Otherwise the request or the cache may merely be delayed, so the write remains in flight.
func (w *Writer) ResolveInFlight(ctx context.Context) error {
	for _, entry := range w.journal.InFlight() {
		var svc corev1.Service
		err := w.client.Get(ctx, entry.Key(), &svc, client.UnsafeDisableDeepCopy)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("check the outcome of a write to Service %s: %w", entry.Key(), err)
		}
		if err != nil || !entry.Targets(svc.UID, svc.ResourceVersion) {
			w.journal.MarkResolved(entry.UID, entry.Version)
		}
	}
	return nil
}
