// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/heraldlb/herald/e2etest/lab"
)

// SharedLab is the lab in which the scenarios of a batch take turns. It starts when the first one asks for it. The
// zero value is ready to use.
type SharedLab struct {
	lab *lab.Lab // nil if none is running
}

// acquire returns an empty lab with a new installation of Herald. It resets the lab of the previous scenario, and
// starts a new one if there is none, or if the reset cannot undo what that scenario has done.
func (sh *SharedLab) acquire(ctx context.Context, spec labSpec, s *session) (*lab.Lab, error) {
	if sh.lab != nil && spec.shareable() {
		err := sh.lab.Reset(ctx, spec.Options)
		if !errors.Is(err, lab.ErrDirty) {
			return sh.lab, err
		}
		s.note("REPLACED LAB: %v", err)
	}
	sh.Close()
	spec.Name = "scenarios-" + strings.ToLower(rand.Text()[:6])
	spec.StateDir = cmp.Or(os.Getenv("HERALD_LAB_DIR"), "/run/herald-lab")
	started, err := lab.Up(ctx, spec.Options)
	if err != nil {
		// The processes of the lab are gone, but its logs stay for a while.
		logs := filepath.Join(spec.StateDir, spec.Name, lab.LogsDir)
		_ = os.CopyFS(filepath.Join(s.dir, "logs"), os.DirFS(logs))
		return nil, err
	}
	sh.lab = started
	return started, nil
}

// Close stops the lab, if one is running.
func (sh *SharedLab) Close() {
	if sh.lab == nil {
		return
	}
	// If this fails, the next lab that starts removes what is left.
	_ = sh.lab.Down(context.Background()) //nolint:forbidigo // it must also work after Ctrl-C
	sh.lab = nil
}
