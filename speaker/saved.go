// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"time"
	"weak"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

// A speaker saves what it has read of the cluster in a file. If it restarts while the API server does not answer, it makes its
// first plan from this file.
const (
	saveInterval = 5 * time.Second // at least, between two writes
	// touchInterval is how often the file gets a new modification time, which says until when it was true.
	touchInterval = time.Minute
)

// reading is all that a plan is made from.
type reading struct {
	// Node is this speaker's own.
	Node model.NodeName
	// Peers are the other speakers: see findPeers.
	Peers map[model.NodeName]netip.AddrPort
	// Going means that this node is about to leave: see going.
	Going    bool `json:"-"`
	Snapshot *model.Snapshot
	// Saved is when this was true. Only a saved reading has it.
	Saved time.Time `json:"-"`
}

// encode writes a reading without passwords. BGPPeers with a password in spec.password are left out, because the speaker must
// not connect to them without it. Those with a Secret stay: their sessions wait until the API server returns the Secret.
//
// The Services follow the rest one by one, because package json holds all the text of a value in memory.
func (r reading) encode() ([]byte, error) {
	s := *r.Snapshot
	s.Peers = slices.DeleteFunc(slices.Clone(s.Peers), func(p model.Peer) bool { return p.Password != "" })
	services := s.Services
	r.Snapshot, s.Services = &s, nil
	var b bytes.Buffer
	z := gzip.NewWriter(&b) // small, and with a checksum
	out := json.NewEncoder(z)
	err := out.Encode(r)
	for i := 0; err == nil && i < len(services); i++ {
		err = out.Encode(&services[i])
	}
	err = errors.Join(err, z.Close())
	return b.Bytes(), err
}

// decodeReading reads what encode has written for this node.
func decodeReading(file io.Reader, node model.NodeName) (reading, error) {
	z, err := gzip.NewReader(file)
	if err != nil {
		return reading{}, err
	}
	var r reading
	in := json.NewDecoder(z)
	if err := in.Decode(&r); err != nil {
		return reading{}, err
	}
	if r.Node != node || r.Snapshot == nil {
		return reading{}, fmt.Errorf("it is of node %q", r.Node)
	}
	for { // to the end, where the checksum is
		var s model.Service
		if err := in.Decode(&s); errors.Is(err, io.EOF) {
			return r, nil
		} else if err != nil {
			return reading{}, err
		}
		r.Snapshot.Services = append(r.Snapshot.Services, s)
	}
}

// save is one round of the loop that writes the file.
func (s *planner) save(context.Context) (time.Duration, error) {
	p := s.planned.Load()
	if p == nil || !p.reading.Saved.IsZero() {
		return touchInterval, nil
	}
	now := time.Now()
	if weak.Make(p) == s.saved && os.Chtimes(s.opts.SavedPlan, now, now) == nil {
		return touchInterval, nil
	}
	data, err := p.reading.encode()
	fresh := s.opts.SavedPlan + ".new"
	if err == nil {
		err = cmp.Or(os.WriteFile(fresh, data, 0o600), os.Chtimes(fresh, now, now))
	}
	if err == nil {
		err = os.Rename(fresh, s.opts.SavedPlan)
	}
	if err != nil {
		return 0, fmt.Errorf("save the plan: %w", err)
	}
	s.saved = weak.Make(p)
	return touchInterval, nil
}

// useSaved is for rounds without a reading of the cluster: until there is one, the speaker uses the file, as long as it is not
// too old.
func (s *planner) useSaved() {
	switch p := s.planned.Load(); {
	case p == nil && !s.looked:
		s.looked = true
		r, err := s.readSaved()
		if errors.Is(err, fs.ErrNotExist) {
			return
		}
		if err != nil {
			s.log.Warn("cannot use the saved plan; waiting for the API server", telemetry.KeyError, err)
			return
		}
		s.log.Info("using the saved plan until the API server answers", "savedAt", r.Saved, "services", len(r.Snapshot.Services))
		s.follow(r, nil)
	case p != nil && !p.reading.Saved.IsZero() && time.Since(p.reading.Saved) > s.opts.SavedPlanMaxAge:
		s.log.Warn("the saved plan is too old: announcing nothing until the API server answers", "flag", "--saved-plan-max-age")
		r := p.reading
		r.Snapshot, r.Saved = &model.Snapshot{}, time.Now()
		s.follow(r, nil)
	}
}

// readSaved reads the file, unless it is too old.
func (s *planner) readSaved() (reading, error) {
	if s.opts.SavedPlan == "" || s.opts.SavedPlanMaxAge == 0 {
		return reading{}, fs.ErrNotExist
	}
	f, err := os.Open(s.opts.SavedPlan)
	if err != nil {
		return reading{}, err
	}
	defer func() { _ = f.Close() }()
	r, err := decodeReading(f, model.NodeName(s.opts.NodeName))
	info, unknown := f.Stat()
	if err := cmp.Or(err, unknown); err != nil {
		return reading{}, fmt.Errorf("read %s: %w", s.opts.SavedPlan, err)
	}
	r.Saved = info.ModTime()
	if age := time.Since(r.Saved); age > s.opts.SavedPlanMaxAge {
		return reading{}, fmt.Errorf("%s is %s old, and --saved-plan-max-age is %s", s.opts.SavedPlan, age.Round(time.Second), s.opts.SavedPlanMaxAge)
	}
	return r, nil
}
