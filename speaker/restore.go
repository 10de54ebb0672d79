// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

// useSaved is called while the cluster cannot be read. If there is no plan yet, it applies the saved one. It withdraws
// a saved plan that has become too old.
func (r *planReconciler) useSaved() {
	p := r.planned.Load()
	if p == nil {
		r.loadSavedOnce()
		return
	}
	fromFile := !p.input.Saved.IsZero()
	if !fromFile || time.Since(p.input.Saved) <= r.opts.SavedPlanMaxAge {
		return
	}
	r.log.Warn("the saved plan is too old: announcing nothing until the API server answers",
		"setting", "speaker.savedPlanMaxAge")
	empty := p.input
	empty.Snapshot = &model.Snapshot{}
	empty.Services = model.Services{}
	empty.Saved = time.Now()
	r.planAndApply(empty)
}

// loadSavedOnce applies the saved plan, if there is a usable one. Only the first call reads the file.
func (r *planReconciler) loadSavedOnce() {
	if r.triedSaved {
		return
	}
	r.triedSaved = true
	input, err := r.readSaved()
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		r.log.Warn("cannot use the saved plan; waiting for the API server", telemetry.KeyError, err)
		return
	}
	r.log.Info("using the saved plan until the API server answers",
		"savedAt", input.Saved, "services", input.Services.Len())
	r.planAndApply(input)
}

// readSaved reads the file. It fails if the file is too old, and with fs.ErrNotExist if there is none or saved plans
// are turned off.
func (r *planReconciler) readSaved() (planInput, error) {
	if r.opts.SavedPlan == "" || r.opts.SavedPlanMaxAge == 0 {
		return planInput{}, fs.ErrNotExist
	}
	f, err := os.Open(r.opts.SavedPlan)
	if err != nil {
		return planInput{}, err
	}
	defer func() { _ = f.Close() }()
	input, err := decodeInput(f, model.NodeName(r.opts.NodeName), currentBoot())
	info, statErr := f.Stat()
	if err := cmp.Or(err, statErr); err != nil {
		return planInput{}, fmt.Errorf("read %s: %w", r.opts.SavedPlan, err)
	}
	input.Saved = info.ModTime()
	if age := time.Since(input.Saved); age > r.opts.SavedPlanMaxAge {
		return planInput{}, fmt.Errorf("%s is %s old, and speaker.savedPlanMaxAge is %s",
			r.opts.SavedPlan, age.Round(time.Second), r.opts.SavedPlanMaxAge)
	}
	return input, nil
}
