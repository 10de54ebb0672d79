// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	saveInterval = 5 * time.Second // minimum time between two writes
	// maxAppended is by how many bytes the changes in a file may exceed its first member. Then it is written anew.
	maxAppended = 256 << 10
	// touchInterval is how often the modification time of an unchanged file is updated. That time is when the content
	// was last known to be current.
	touchInterval = time.Minute
	// tempSuffix is appended to the name of the file while it is written.
	tempSuffix = ".new"
)

// saveReconciler keeps the file up to date with the newest plan.
type saveReconciler struct {
	path    string
	planned *atomic.Pointer[planned]
	// trigger is notified after each plan.
	trigger latest.Signal
	// saved is the content of the file. Its Snapshot is nil if that is unknown.
	saved planInput
	// room is how many bytes may still be appended.
	room    int
	changes changeEncoder
	// failure is why the last write has failed; empty or nil if it has not. report is notified when it changes.
	failure atomic.Pointer[string]
	report  latest.Signal
	metrics *telemetry.Metrics
	log     *slog.Logger
}

// SetupWithManager registers the reconciler. It watches no Kubernetes object.
func (r *saveReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		Named("save").
		WithOptions(kube.Pace{Interval: saveInterval}.Options()).
		WatchesRawSource(kube.Notifications(r.trigger, 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler. It brings the file up to date, and sets its modification time.
func (r *saveReconciler) Reconcile(context.Context, ctrl.Request) (ctrl.Result, error) {
	again := ctrl.Result{RequeueAfter: touchInterval}
	p := r.planned.Load()
	if p == nil || !p.input.Saved.IsZero() {
		return again, nil
	}
	if err := r.save(p.input, time.Now()); err != nil {
		err = r.removeOutdated(err)
		r.setFailure(err.Error())
		return ctrl.Result{}, fmt.Errorf("save the plan: %w", err)
	}
	if r.setFailure("") {
		r.log.Info("the plan is saved again")
	}
	r.saved = p.input
	return again, nil
}

// removeOutdated removes the file after a failed write, so that a restarted speaker does not announce deleted Services.
// It returns the error of the write, and that of the removal if the file remains.
func (r *saveReconciler) removeOutdated(writeErr error) error {
	r.saved = planInput{}
	_ = os.Remove(r.path + tempSuffix) // it only takes up space
	removeErr := os.Remove(r.path)
	if _, err := os.Stat(r.path); err != nil { // a read-only file system also refuses to remove a missing file
		return writeErr
	}
	return fmt.Errorf("%w; an outdated plan remains: %w", writeErr, removeErr)
}

// lastFailure returns why the plan cannot be saved, or "" if it can. It is safe for concurrent use.
func (r *saveReconciler) lastFailure() string { return ptr.Deref(r.failure.Load(), "") }

// setFailure records why the plan cannot be saved, or "" if it can. It reports whether that is news.
func (r *saveReconciler) setFailure(why string) bool {
	if ptr.Deref(r.failure.Swap(&why), "") == why {
		return false
	}
	r.metrics.SaveFailing.Store(why != "")
	r.report.Notify()
	return true
}

// save appends the changes to the file. It writes a new one if that fails, as it does after the file was deleted.
func (r *saveReconciler) save(input planInput, now time.Time) error {
	if r.saved.Snapshot != nil && r.appendChanges(input) == nil && os.Chtimes(r.path, now, now) == nil {
		return nil
	}
	return r.write(input, now)
}

// appendChanges appends what differs from the saved input, if anything.
func (r *saveReconciler) appendChanges(input planInput) error {
	member, err := r.changes.encode(&input, &r.saved)
	if err != nil || member == nil {
		return err
	}
	if len(member) > r.room {
		return errors.New("the file has too many changes")
	}
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(member)
	r.room -= len(member)
	return errors.Join(err, f.Close())
}

// write atomically replaces the file, and sets its modification time to now.
func (r *saveReconciler) write(input planInput, now time.Time) error {
	data, err := encodeInput(input)
	if err != nil {
		return err
	}
	r.room = len(data) + maxAppended
	temp := r.path + tempSuffix
	if err := os.WriteFile(temp, data, 0o600); err != nil {
		return err
	}
	if err := os.Chtimes(temp, now, now); err != nil {
		return err
	}
	return os.Rename(temp, r.path)
}
