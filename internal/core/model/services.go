// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/heraldlb/herald/internal/core/table"
)

// Services is a table of Services. A running controller or speaker keeps them apart from the rest of a Snapshot, its
// configuration, so that it can tell which have changed.
type Services = table.Map[ServiceKey, *Service]

// Memos is a table of the remembered IPs of Services.
type Memos = table.Map[ServiceKey, *Remembered]

// CompareAge orders Services as in a Snapshot: the older first.
func (s *Service) CompareAge(other *Service) int {
	return cmp.Or(s.Created.Compare(other.Created), s.Key.Compare(other.Key))
}

// WithServices returns a copy of a Snapshot that has these Services.
func (s Snapshot) WithServices(services Services) *Snapshot {
	s.Services = make([]Service, 0, services.Len())
	for _, svc := range slices.SortedFunc(services.Values(), (*Service).CompareAge) {
		s.Services = append(s.Services, *svc)
	}
	return &s
}

// Split is the inverse of WithServices. The table points into s.Services.
func (s Snapshot) Split() (config *Snapshot, services Services) {
	byKey := make(map[ServiceKey]*Service, len(s.Services))
	for i := range s.Services {
		byKey[s.Services[i].Key] = &s.Services[i]
	}
	s.Services = nil
	return &s, table.Of(byKey)
}
