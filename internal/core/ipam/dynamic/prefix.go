// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// prefixVote is a vote of the nodes on the prefixes of a pool that follows the network's IPv6 prefix. A node reports a
// prefix as preferred if routers advertise it as such, and not as deprecated.
type prefixVote struct {
	within netip.Prefix // see model.PrefixSource.Within
	// voters are the nodes that have any prefix that the pool may follow.
	voters []NodeReport
	// minVotes is 2, so that one node cannot decide alone, unless there is only one speaker.
	minVotes int
}

func newPrefixVote(within netip.Prefix, reports []NodeReport) *prefixVote {
	v := &prefixVote{within: within, minVotes: quorum(len(reports))}
	v.voters = filter(reports, func(r NodeReport) bool { return slices.ContainsFunc(r.Subnets, v.eligible) })
	return v
}

// eligible reports whether the pool may follow a prefix.
func (v *prefixVote) eligible(prefix netip.Prefix) bool {
	return prefix.Bits() == model.PrefixBits && v.within.Contains(prefix.Addr())
}

// majority reports whether more than half of the voters agree, and at least minVotes.
func (v *prefixVote) majority(agrees func(NodeReport) bool) bool {
	votes := 0
	for _, r := range v.voters {
		if agrees(r) {
			votes++
		}
	}
	return votes >= v.minVotes && 2*votes > len(v.voters)
}

// preferred returns the eligible prefixes that a majority reports as preferred, sorted.
func (v *prefixVote) preferred() []netip.Prefix {
	var reported []netip.Prefix
	for _, r := range v.voters {
		reported = append(reported, r.Preferred...)
	}
	return filter(sorted.SetFunc(reported, netip.Prefix.Compare), func(prefix netip.Prefix) bool {
		prefers := func(r NodeReport) bool { return slices.Contains(r.Preferred, prefix) }
		return v.eligible(prefix) && v.majority(prefers)
	})
}

// gone reports whether a majority has no address in the prefix.
func (v *prefixVote) gone(prefix netip.Prefix) bool {
	return v.majority(func(r NodeReport) bool { return !slices.Contains(r.Subnets, prefix) })
}

// abandoned reports whether the pool may no longer follow a prefix, or a majority does not prefer it.
func (v *prefixVote) abandoned(prefix netip.Prefix) bool {
	return !v.eligible(prefix) || v.majority(func(r NodeReport) bool { return !slices.Contains(r.Preferred, prefix) })
}

// nextPrefix returns the prefixes of a pool after a vote of the nodes. Without a majority, they stay as they are,
// except that Old expires.
//
// Services get their IPs in Current, and also keep those in Old until OldUntil. Unused remembers the other prefixes
// that were preferred, so that they are not mistaken for new ones.
func nextPrefix(p model.PrefixSource, reports []NodeReport, now time.Time) *model.PrefixSource {
	vote := newPrefixVote(p.Within, reports)
	preferred := vote.preferred()
	isPreferred := func(prefix netip.Prefix) bool { return slices.Contains(preferred, prefix) }
	known := slices.Concat([]netip.Prefix{p.Current, p.Old}, p.Unused)
	unknown := without(preferred, func(prefix netip.Prefix) bool { return slices.Contains(known, prefix) })

	// A new prefix comes first: after a change, a router may go on preferring the old one for hours.
	candidates := slices.Concat(unknown, known)
	best, found := find(candidates, isPreferred)
	// Switch to an already known prefix only if the current one is abandoned. Merely losing its majority is not enough:
	// in a two-node cluster, one forged report could cause that, and renumber all Services.
	mayChange := len(unknown) > 0 || vote.abandoned(p.Current)
	if found && best != p.Current && mayChange {
		// The current prefix becomes the old one, unless the old one is still preferred. Otherwise two forged prefixes
		// in a row would displace the real one, first from Current and then from Old.
		if best == p.Old || !isPreferred(p.Old) {
			p.Old = p.Current
			p.OldUntil = now.Add(p.KeepOld)
		}
		p.Current = best
	}
	if !p.Old.IsValid() || !now.Before(p.OldUntil) || vote.gone(p.Old) {
		p.Old = netip.Prefix{}
		p.OldUntil = time.Time{}
	}
	p.Unused = filter(sorted.SetFunc(candidates, netip.Prefix.Compare), func(prefix netip.Prefix) bool {
		inUse := prefix == p.Current || prefix == p.Old
		return vote.eligible(prefix) && !inUse && !vote.gone(prefix)
	})
	return &p
}
