// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// Memory is the memory of deleted Services for the model, which is another
// package and has a clock of its own.
type Memory struct{ m *memory }

// NewMemory returns an empty memory.
func NewMemory(window time.Duration, s store) Memory {
	return Memory{m: &memory{window: window, store: s}}
}

// Update notes deleted Services, and returns what is remembered.
func (m Memory) Update(services []*corev1.Service, now time.Time) []model.Remembered {
	return m.m.update(services, now)
}

// WithInFlight adds the IPs of the writes in flight to those that are remembered.
var WithInFlight = withInFlight

// Follow notes the Services that a plan displaces.
func (m Memory) Follow(services []model.Service, plan *ipam.Result, now time.Time) {
	m.m.follow(services, plan, now)
}
