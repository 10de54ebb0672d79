// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// antiEntropy decides when to send sync requests (docs/development/protocol.md, section 3.4). They repair lost updates:
// a request carries a checksum for each hash bucket of the table, and the reply has the entries of the buckets that
// differ.
type antiEntropy struct {
	// requests holds the backoff state of the last sync request for each peer.
	requests map[model.NodeName]syncRequest
	// lastUpdate is when the last update arrived. Sync replies do not count.
	lastUpdate time.Time
	// duplicates limits redundant sync traffic. Digests also differ while updates are merely in flight, and a sync
	// request then fetches entries that would have arrived anyway. Each received entry that does not change the table
	// consumes tokens, and canAffordSync holds back requests when too few are left.
	duplicates pace.TokenBucket
}

// syncRequest is the exponential back-off of the sync requests to one peer. It starts over when a digest changes.
type syncRequest struct {
	ownDigest, peerDigest uint64
	backoff               time.Duration
	notBefore             time.Time // of the next request for the same digests
}

func newAntiEntropy() antiEntropy {
	return antiEntropy{
		requests:   map[model.NodeName]syncRequest{},
		duplicates: pace.TokenBucket{Rate: 500, Size: 2 * DifferenceLimit},
	}
}

// RequestSync requests the entries that differ from a peer's. Call it when the digest in the peer's heartbeat does not
// match this table's. It does nothing during the backoff, or if the send budget is exhausted.
func (r *Replicator) RequestSync(peer model.NodeName, peerDigest uint64) {
	if !r.canAffordSync() {
		return
	}
	next := syncRequest{ownDigest: r.table.Digest(), peerDigest: peerDigest, backoff: minSyncBackoff}
	last := r.antiEntropy.requests[peer]
	if last.ownDigest == next.ownDigest && last.peerDigest == next.peerDigest {
		if r.now.Before(last.notBefore) {
			return
		}
		next.backoff = min(2*last.backoff, maxSyncBackoff)
	}
	jitter := time.Duration(r.random()) % (next.backoff / 4)
	next.notBefore = r.now.Add(next.backoff - jitter)
	r.antiEntropy.requests[peer] = next
	r.messageTo(r.syncPartner(peer)).Checksums = new(r.table.Checksums())
}

// canAffordSync reports whether the budgets allow a sync request. While updates are arriving, the duplicates bucket
// must also cover the worst case: a full-size reply that contains nothing new.
func (r *Replicator) canAffordSync() bool {
	updatesInFlight := r.now.Sub(r.antiEntropy.lastUpdate) < updateQuietTime
	if updatesInFlight && !r.antiEntropy.duplicates.Holds(r.now, DifferenceLimit) {
		return false
	}
	return r.CanRetransmit()
}

// syncPartner returns the speaker to send a sync request to. This is normally the peer whose digest differed, but in a
// large cluster, half of the requests go to a random speaker. Heartbeat peers are mostly ring neighbours, so an entry
// that spread only between them would take minutes to travel around the ring.
func (r *Replicator) syncPartner(peer model.NodeName) model.NodeName {
	largeCluster := r.fanoutDelay() > 0
	coinToss := r.now.UnixMilli()%2 == 0
	if !largeCluster || !coinToss {
		return peer
	}
	other := r.speakers[r.random()%uint64(len(r.speakers))].Node
	if other == r.cfg.Self || !r.peers.Alive(other) {
		return peer
	}
	return other
}

// answerSyncRequest sends the entries of the buckets that differ from a peer's, if the budget allows it.
func (r *Replicator) answerSyncRequest(peer model.NodeName, checksums *Checksums) {
	if !r.CanRetransmit() {
		return
	}
	records, claims := r.table.Difference(checksums, r.random())
	reply := r.messageTo(peer)
	reply.SyncReply = true
	reply.Add(&Message{Records: records, Claims: claims})
}

// random returns a pseudo-random 32-bit number. It is a hash of the seed and the time, so simulations are repeatable.
func (r *Replicator) random() uint64 {
	const goldenRatio = 0x9e3779b97f4a7c15 // Fibonacci hashing
	return (r.cfg.Seed + uint64(r.now.UnixNano())) * goldenRatio >> 32
}
