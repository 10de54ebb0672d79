// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// Fingerprint returns a hash of everything that all speakers have output so far, with the time of each output: ARP and
// NDP answers, probes, messages, handoff roles and status. It is 0 unless Config.Fingerprint is set.
//
// A change of the code that keeps the fingerprints of many seeds has not changed what the speakers do.
func (c *Cluster) Fingerprint() uint64 { return uint64(c.fingerprint) }

// fingerprint is a running FNV-1a hash over 64-bit words. It covers values only, so fields may be renamed or reordered.
type fingerprint uint64

func (f *fingerprint) numbers(values ...uint64) {
	for _, v := range values {
		*f = (*f ^ fingerprint(v)) * 1099511628211
		*f ^= *f >> 32
	}
}

func (f *fingerprint) flags(values ...bool) {
	for _, set := range values {
		if set {
			f.numbers(1)
		} else {
			f.numbers(2)
		}
	}
}

func (f *fingerprint) text(s string) {
	f.numbers(uint64(len(s)))
	for i := range len(s) {
		f.numbers(uint64(s[i]))
	}
}

func (f *fingerprint) nodes(names ...model.NodeName) {
	f.numbers(uint64(len(names)))
	for _, name := range names {
		f.text(string(name))
	}
}

func (f *fingerprint) ips(ips ...netip.Addr) {
	for _, ip := range ips {
		f.text(string(ip.AsSlice()))
	}
}

func (f *fingerprint) macs(macs ...l2.MAC) {
	f.numbers(uint64(len(macs)))
	for _, mac := range macs {
		f.text(string(mac[:]))
	}
}

func (f *fingerprint) indexes(indexes ...int) {
	for _, index := range indexes {
		f.numbers(uint64(index))
	}
}

// step adds one step of a speaker.
func (f *fingerprint) step(now time.Duration, node model.NodeName, m *election.Machine, r *election.Ready) {
	f.nodes(node)
	f.numbers(uint64(now), uint64(m.Lease().UnixNano()), uint64(m.Next().UnixNano()))
	f.flags(r.Changed, r.Alarm, m.Done())
	if r.Changed {
		f.status(m.Status())
	}
	if r.Responder != nil {
		f.responder(r.Responder)
	}
	for _, p := range r.Probes {
		f.indexes(int(p.Kind), p.Interface)
		f.ips(p.SenderIP, p.TargetIP)
		f.macs(p.Src, p.Dst)
	}
	for i := range r.Send {
		f.envelope(&r.Send[i])
	}
	f.nodes(r.UserSpaceChecks...)
	for _, t := range r.Takeovers {
		f.ips(t.Key)
		f.nodes(t.From)
	}
}

func (f *fingerprint) status(s election.Status) {
	f.flags(s.Synced)
	f.nodes(s.Unreachable...)
	f.nodes(s.ProxyingFor...)
	f.nodes(s.ARPOnly...)
	f.nodes(s.Hung...)
	for _, name := range s.DownInterfaces {
		f.text(name)
	}
}

func (f *fingerprint) responder(d *l2.Desired) {
	f.flags(d.ReceiveAll)
	f.macs(d.PeerMACs...)
	f.indexes(d.ProbeInterfaces...)
	for v := range d.AllVIPs {
		f.ips(v.IP)
		f.macs(v.ProxyFor, v.ProxyWhileProbing)
		f.numbers(uint64(v.Interface.Index), uint64(v.Probe), v.Generation)
		f.flags(v.PreviouslyAnnounced, v.AnswerOnly, v.Held)
	}
}

func (f *fingerprint) envelope(e *replication.Envelope) {
	f.nodes(e.To...)
	f.numbers(e.Clock, e.Echo, e.Digest)
	f.flags(e.Monitoring, e.SyncReply, e.Forward)
	if e.Checksums != nil {
		f.numbers(e.Checksums[:]...)
	}
	for _, r := range e.Records {
		f.nodes(r.Node)
		f.numbers(r.Version, uint64(r.Stage))
		for _, nic := range r.Interfaces {
			f.flags(nic.Up, nic.Isolated)
			f.indexes(len(nic.Addrs))
		}
	}
	for _, c := range e.Claims {
		f.ips(c.VIP)
		f.nodes(c.Owner, c.OfferedTo)
		f.nodes(c.PreviousOwners[:]...)
		f.numbers(c.Epoch, c.ServiceID, c.PartitionSize)
		f.flags(c.Announced, c.NoCandidates)
	}
}

func (f *fingerprint) roles(roles *ruleset.Roles) {
	f.numbers(roles.Version)
	for _, r := range roles.List {
		f.ips(r.VIP, r.Next().Addr, r.Head().Addr)
		f.flags(r.Owner)
		f.indexes(r.Next().Interface, r.Head().Interface)
		f.indexes(r.Interfaces...)
		f.nodes(r.PreviousOwners...)
	}
}
