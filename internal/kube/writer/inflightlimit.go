// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
)

// While an admission webhook is down, each write that it matches ends in a server error or a timeout. Neither proves
// that the write has failed, so it stays in flight. Two limits keep such writes from filling the journal's ConfigMap.
const (
	// dryRunThreshold is the number of writes in flight from which a write must pass a dry run first. A dry run calls
	// the webhooks too, but changes nothing, and so needs no entry. That leaves room for the Services that work.
	dryRunThreshold = 100
	// maxInFlight is the number of writes in flight at which no further Service gets an entry. It applies if dry runs
	// pass, but writes still fail.
	maxInFlight = 1000
)

var errJournalFull = errors.New("too many earlier assignments have an unknown outcome: " +
	"check the API server and its admission webhooks")

// screen returns the writes that may be recorded in the journal and sent, and those that have failed already. Writes
// for which there was no time are in neither list.
func (w *Writer) screen(ctx context.Context, batch []status.Write) (passed []status.Write, failed []attempt) {
	if w.journal == nil {
		return batch, nil
	}
	entries := w.journal.InFlight()
	if len(entries) < dryRunThreshold {
		return batch, nil
	}
	recorded := sets.New[types.UID]()
	for _, e := range entries {
		recorded.Insert(e.UID)
	}
	room := maxInFlight - len(entries)
	for _, a := range w.attemptAll(ctx, batch, w.dryRun) {
		// A Service that has an entry needs no room: only a successful write to it can resolve that entry.
		needsRoom := a.ChangesIPs && !recorded.Has(a.Object.GetUID())
		switch {
		case a.err != nil:
			failed = append(failed, a)
		case !needsRoom:
			passed = append(passed, *a.Write)
		case room > 0:
			passed = append(passed, *a.Write)
			room--
		default:
			failed = append(failed, attempt{Write: a.Write, err: errJournalFull})
		}
	}
	return passed, failed
}

// dryRun asks the API server whether it would accept a write that changes IPs. Other writes always pass.
func (w *Writer) dryRun(ctx context.Context, write *status.Write) error {
	if !write.ChangesIPs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kube.RequestTimeout)
	defer cancel()
	patch := client.RawPatch(write.PatchType, write.Patch)
	return w.client.Status().Patch(ctx, blank(write.Object), patch, client.DryRunAll)
}
