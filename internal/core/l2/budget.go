// SPDX-License-Identifier: Apache-2.0

package l2

import "time"

const (
	// burstSeconds is the size of the token bucket, in seconds' worth of Config.Rate.
	burstSeconds = 2
	// budgetRetry is how long a target waits after it has found too few tokens.
	budgetRetry = 100 * time.Millisecond
)

// The fraction of the token bucket that each kind of packet may use. The rest is reserved for more urgent kinds.
const (
	urgentShare  = 1.0 // probes, first announcements, and announcements that defend a VIP
	repeatShare  = 0.5 // the rest of a burst, and the checks of a rival claim
	refreshShare = 0.1 // periodic refreshes
)

// budget is the token bucket that enforces Config.Rate. A token is one packet.
type budget struct {
	rate int // packets per second; 0 means no limit

	spent      float64   // tokens that are missing from the bucket
	refilledAt time.Time // when spent was last reduced

	refreshesSpent    float64   // tokens that refreshes have used of their own allowance
	refreshesRefillAt time.Time // when refreshes get their next allowance
}

// refill adds the tokens that have accrued since the last call.
func (b *budget) refill(now time.Time) {
	b.spent = max(0, b.spent-now.Sub(b.refilledAt).Seconds()*float64(b.rate))
	b.refilledAt = now
}

// allows reports whether less than this share of the bucket is spent.
func (b *budget) allows(share float64) bool {
	return b.rate <= 0 || b.spent < share*burstSeconds*float64(b.rate)
}

// spend takes the tokens for packets of the kind that has this share.
func (b *budget) spend(packets int, share float64) {
	b.spent += float64(packets)
	if share == refreshShare {
		b.refreshesSpent += float64(packets)
	}
}

// refillRefreshes gives refreshes their share of the rate, if that is due. They never end, so their sustained rate
// needs a limit of its own. They get the allowance once per refreshGrid, so a node with thousands of VIPs need not scan
// them more often.
func (b *budget) refillRefreshes(now time.Time) {
	if now.Before(b.refreshesRefillAt) {
		return
	}
	b.refreshesSpent = max(0, b.refreshesSpent-b.refreshAllowance())
	b.refreshesRefillAt = now.Add(refreshGrid - time.Duration(now.UnixNano())%refreshGrid)
}

// allowsRefresh reports whether refreshes have some of their allowance left.
func (b *budget) allowsRefresh() bool {
	return b.rate <= 0 || b.refreshesSpent < b.refreshAllowance()
}

// refreshAllowance returns how many packets refreshes may send per refreshGrid.
func (b *budget) refreshAllowance() float64 {
	return refreshShare * refreshGrid.Seconds() * float64(b.rate)
}
