// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

const (
	// maxAttempts bounds the memory that a SYN flood can take. Further attempts are skipped.
	maxAttempts = 10_000
	// minAttempts is the minimum sample size: a window needs this many answered attempts, or this many unanswered ones,
	// to produce a result.
	minAttempts = 3
	// Anybody can send SYNs that get no answer, and each change of the report causes API writes. So changes are rate
	// limited: a burst of reportBurst, and then one per reportInterval. One token of the budget is a second.
	reportBurst = 3
	reportCost  = int(reportInterval / time.Second)
)

// Monitor counts the connection attempts that arrive at one node, and finds the ports at which most get no answer. It
// sees only SYNs, so an attempt is unanswered if its SYN is retransmitted, and answered otherwise. The results are only
// reported, and never move a VIP. It is not safe for concurrent use.
type Monitor struct {
	directory Directory
	now       time.Time
	lastSweep time.Time

	attempts map[attemptID]attempt
	counts   map[model.ServiceKey]*Counts
	skipped  uint64
	// lastSkip is when a SYN was last skipped.
	lastSkip time.Time

	windows map[Port]*window
	// failedAt is when each port last closed a window with mostly unanswered attempts, or had its failure extended
	// by extendFailure. Entries expire after holdTime.
	failedAt map[Port]time.Time
	// reported has the keys of failedAt, sorted. It lags behind while reportBudget is used up.
	reported     []Port
	reportBudget pace.TokenBucket
}

// attemptID identifies an attempt to connect. A retransmitted SYN has the same sequence number.
type attemptID struct {
	client, target netip.AddrPort
	sequence       uint32
}

// attempt is a recent attempt to connect.
type attempt struct {
	service model.ServiceKey
	// nic is the interface on which the first SYN was seen. Copies on other interfaces are not retransmissions: one
	// packet can appear on both a NIC and the VLAN or bridge on top of it.
	nic           int
	lastSYN       time.Time
	retransmitted bool
}

// window counts the attempts to a port, beginning with an unanswered one. A port whose clients all get an answer has no
// window.
type window struct {
	start                time.Time
	answered, unanswered int
}

// NewMonitor returns a Monitor. It ignores all SYNs until SetDirectory.
func NewMonitor() *Monitor {
	return &Monitor{
		attempts:     map[attemptID]attempt{},
		counts:       map[model.ServiceKey]*Counts{},
		windows:      map[Port]*window{},
		failedAt:     map[Port]time.Time{},
		reportBudget: pace.TokenBucket{Rate: 1, Size: reportBurst * reportCost},
	}
}

// SetDirectory sets the current Services. It forgets the counts of those that were deleted since the last call.
func (m *Monitor) SetDirectory(directory Directory, deleted ...model.ServiceKey) {
	m.directory = directory
	for _, service := range deleted {
		delete(m.counts, service)
	}
	if len(deleted) > 0 {
		maps.DeleteFunc(m.attempts, func(_ attemptID, a attempt) bool { return !directory.HasService(a.service) })
	}
}

// Step takes the traffic since the last call, and reports whether the result of Unanswered has changed. Call it
// several times a second.
func (m *Monitor) Step(now time.Time, traffic Traffic) (changed bool) {
	if m.directory == nil {
		return false
	}
	m.now = now
	m.skip(traffic.Skipped)
	for i := range traffic.SYNs {
		m.receive(&traffic.SYNs[i])
	}
	if now.Sub(m.lastSweep) < sweepInterval {
		return false
	}
	m.lastSweep = now
	m.expireAttempts()
	m.closeWindows()
	return m.updateReport()
}

// Unanswered returns the ports at which most attempts have recently got no answer, sorted by Target. Callers must not
// change the result.
func (m *Monitor) Unanswered() []Port { return m.reported }

// Counts returns a copy of the counts of all Services that have had a client on this node, sorted by Service.
func (m *Monitor) Counts() (all []Counts) {
	for _, service := range slices.SortedFunc(maps.Keys(m.counts), model.ServiceKey.Compare) {
		all = append(all, *m.counts[service])
	}
	return all
}

// Skipped returns the number of SYNs that arrived too fast to be examined. While it grows, the counts are too low, and
// an attempt whose retransmission was skipped counts as answered.
func (m *Monitor) Skipped() uint64 { return m.skipped }

// skip counts SYNs that are not examined.
func (m *Monitor) skip(count uint64) {
	if count > 0 {
		m.skipped += count
		m.lastSkip = m.now
	}
}

// receive records a new attempt, or counts a known one as unanswered.
func (m *Monitor) receive(syn *SYN) {
	id := attemptID{client: syn.Source, target: syn.Destination, sequence: syn.Seq}
	a, known := m.attempts[id]
	if !known {
		m.addAttempt(id, syn)
		return
	}
	if a.nic != syn.NIC {
		return
	}
	if syn.At.Sub(a.lastSYN) >= minRetransmitGap {
		port := Port{Service: a.service, Target: id.target}
		m.extendFailure(port)
		if !a.retransmitted {
			a.retransmitted = true
			m.countUnanswered(port)
		}
	}
	a.lastSYN = syn.At
	m.attempts[id] = a
}

// extendFailure keeps a failed port marked as failed under overload. It is called for each retransmitted SYN. When SYNs
// are being skipped, an attempt whose retransmission was missed looks answered, so the port could wrongly appear to
// recover. In that case, the failure lasts for as long as any client retransmits.
func (m *Monitor) extendFailure(port Port) {
	_, failed := m.failedAt[port]
	if failed && m.now.Sub(m.lastSkip) < answerTime {
		m.failedAt[port] = m.now
	}
}

// addAttempt records an attempt, unless no Service has the port, the Service has opted out, or its
// loadBalancerSourceRanges exclude the client.
func (m *Monitor) addAttempt(id attemptID, syn *SYN) {
	svc := m.serviceAt(id.target)
	if svc == nil || svc.NoHealthChecks || !svc.Admits(id.client.Addr()) {
		return
	}
	if len(m.attempts) >= maxAttempts {
		m.skip(1)
		return
	}
	m.attempts[id] = attempt{service: svc.Key, nic: syn.NIC, lastSYN: syn.At}
}

// serviceAt returns the Service that has a TCP port of a VIP, or nil.
func (m *Monitor) serviceAt(target netip.AddrPort) *model.Service {
	for _, svc := range m.directory.ServicesAt(target.Addr()) {
		if svc.HasPort(model.Port{Protocol: "TCP", Number: target.Port()}) {
			return svc
		}
	}
	return nil
}

// expireAttempts counts the attempts whose SYN was not retransmitted in time as answered, and forgets old ones.
func (m *Monitor) expireAttempts() {
	for id, a := range m.attempts { // in any order
		age := m.now.Sub(a.lastSYN)
		switch {
		case !a.retransmitted && age >= answerTime:
			m.countAnswered(Port{Service: a.service, Target: id.target}, a.lastSYN)
			delete(m.attempts, id)
		case age >= forgetTime:
			delete(m.attempts, id)
		}
	}
}

func (m *Monitor) countUnanswered(port Port) {
	m.countsOf(port.Service).Unanswered++
	if m.windows[port] == nil {
		m.windows[port] = &window{start: m.now}
	}
	m.windows[port].unanswered++
}

func (m *Monitor) countAnswered(port Port, at time.Time) {
	counts := m.countsOf(port.Service)
	counts.Answered++
	counts.LastAnswered = pace.Later(counts.LastAnswered, at)
	if w := m.windows[port]; w != nil {
		w.answered++
	}
}

func (m *Monitor) countsOf(service model.ServiceKey) *Counts {
	if m.counts[service] == nil {
		m.counts[service] = &Counts{Service: service}
	}
	return m.counts[service]
}

// closeWindows ends the windows that have a result or are too old, and records the ports that have failed.
func (m *Monitor) closeWindows() {
	for port, w := range m.windows { // in any order
		age := m.now.Sub(w.start)
		hasResult := age >= minWindow && max(w.answered, w.unanswered) >= minAttempts
		if hasResult && w.unanswered > w.answered {
			m.failedAt[port] = m.now
		}
		if hasResult || age >= maxWindow {
			delete(m.windows, port)
		}
	}
}

// updateReport brings the result of Unanswered up to date if the budget allows, and reports whether it has changed.
func (m *Monitor) updateReport() bool {
	maps.DeleteFunc(m.failedAt, func(_ Port, at time.Time) bool { return m.now.Sub(at) >= holdTime })
	ports := slices.SortedFunc(maps.Keys(m.failedAt), func(a, b Port) int {
		return cmp.Or(a.Target.Compare(b.Target), a.Service.Compare(b.Service))
	})
	if slices.Equal(ports, m.reported) || !m.reportBudget.Take(m.now, reportCost) {
		return false
	}
	m.reported = ports
	return true
}
