// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/heraldlb/herald/e2etest/lab"
)

// A Slot holds the lab in which scenarios take turns. The zero value has none yet.
type Slot struct {
	lab    *lab.Lab
	wish   wish     // what the lab was started for
	passed []string // the scenarios that its Herald has seen, unless one has failed
}

// fits reports whether the lab of the slot can serve a scenario.
func (s *Slot) fits(w wish) bool {
	return s.lab != nil && s.wish.shares() && w.shares() && s.wish.Cluster() == w.Cluster()
}

// take returns a lab as it is wished for: the one that the slot has, if it fits and comes to rest, and a new one otherwise.
func (s *Slot) take(ctx context.Context, w wish, session *session) (*lab.Lab, error) {
	if w.KeepHerald = slices.Contains(s.passed, w.after); !w.KeepHerald {
		s.passed = nil
	}
	if s.fits(w) {
		err := s.lab.Reset(ctx, w.Options)
		if w.KeepHerald || !errors.Is(err, lab.ErrSpoiled) { // what is left may be Herald's fault
			return s.lab, err
		}
		session.note("REPLACED LAB: %v", err)
	}
	s.End()
	w.Name = "scenarios-" + strings.ToLower(rand.Text()[:6])
	w.StateDir = cmp.Or(os.Getenv("HERALD_LAB_DIR"), "/run/herald-lab")
	l, err := lab.Up(ctx, w.Options)
	if err != nil { // what was started is gone, but its logs stay for a while
		_ = os.CopyFS(filepath.Join(session.dir, "logs"), os.DirFS(filepath.Join(w.StateDir, w.Name, lab.LogsDir)))
	}
	s.lab, s.wish = l, w
	return l, err
}

// End ends the lab of the slot, if it has one.
func (s *Slot) End() {
	if s.lab != nil {
		_ = s.lab.Down(context.Background()) //nolint:forbidigo // also after Ctrl-C. The next lab removes what this leaves.
		s.lab, s.passed = nil, nil
	}
}
