// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"sync"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// RecordCache remembers decoded state records by their text. Without it, decoding would take almost half of a
// reconcile. The zero value is ready for concurrent use.
type RecordCache struct {
	mu     sync.Mutex // guards byText
	byText map[string]snapshot.Record
}

// Decode is a snapshot.RecordDecoder.
func (c *RecordCache) Decode(text string) snapshot.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	record, known := c.byText[text]
	if !known {
		record = snapshot.DecodeRecord(text)
		if c.byText == nil {
			c.byText = map[string]snapshot.Record{}
		}
		c.byText[text] = record
	}
	return record
}

// Trim empties the cache if most of its entries must be stale, given the number of Services.
func (c *RecordCache) Trim(services int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.byText) > 2*services {
		c.byText = nil
	}
}
