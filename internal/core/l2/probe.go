// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"net/netip"
	"time"
)

// firstAgain is the time until a contested address is probed again for the first time. It is short, because the other
// station may be a node of the cluster that is about to stop, or may have backed off as well.
const firstAgain = time.Second

// defaultProbe is Config.Probe by default. kube-proxy has the rules of a new Service by then: its smallest interval is a second.
const defaultProbe = 1200 * time.Millisecond

// probes is how many are spread over Config.Probe.
const probes = 3

// Probing starts for probeGroup addresses per probeInterval. If one station has all of them, its answers must fit into the
// buffer of a socket, which holds fewer than 300 packets by default.
const (
	probeGroup    = 64
	probeInterval = 10 * time.Millisecond
)

// probe starts to ask whether another station has the address of a target.
func (m *Machine) probe(now time.Time, t *target) {
	if now.Sub(m.probesAt) >= probeInterval {
		m.probesAt, m.probes = now, 0
	}
	if m.probes == probeGroup {
		m.probesAt, m.probes = m.probesAt.Add(probeInterval), 0
	}
	m.probes++
	t.stage, t.step, t.due = probing, 0, now
	if m.probesAt.After(now) {
		t.due = m.probesAt
	}
	m.wakeBy(t.due)
}

// serveProbe does the next step for a target that is not announced.
func (m *Machine) serveProbe(now time.Time, t *target, out []Packet) []Packet {
	if t.stage == taken {
		m.probe(now, t)
		return out
	}
	if t.step == probes {
		m.finishProbe(now, t)
		return out
	}
	t.step++
	// The time counts from now: after a pause of this process, there must still be time for answers.
	t.due = now.Add(cmp.Or(m.cfg.Probe, defaultProbe) / probes)
	m.wakeBy(t.due)
	return append(out, t.detection())
}

// finishProbe starts to announce an address that no other station has.
func (m *Machine) finishProbe(now time.Time, t *target) {
	t.stage, t.lost = announcing, 0
	m.dropClaim(t)
	m.revision++
	m.start(now, t)
}

// backOff leaves the address to the other station for a while, on all links where it is not announced yet.
func (m *Machine) backOff(now time.Time, t *target) {
	if t.lost == 0 {
		m.revision++
	}
	t.lost++
	due := now.Add(m.rest(t))
	m.wakeBy(due)
	for _, link := range m.links {
		if same := m.targets[targetKey{t.IP, link}]; same != nil && same.stage != announcing {
			same.stage, same.lost, same.due = taken, t.lost, due
		}
	}
}

// rest returns the time until a target is probed again. It differs between targets and between nodes, so that two nodes
// that probe at the same time do not do so again.
func (m *Machine) rest(t *target) time.Duration {
	d, longest := firstAgain, cmp.Or(m.cfg.MaxProbeBackoff, firstAgain)
	if _, peer := m.foreign(t.other.mac); peer { // nothing else tells when that node fails
		longest = min(longest, 2*firstAgain)
	}
	for i := 1; i < t.lost && d < longest; i++ {
		d *= 2
	}
	d = min(d, longest)
	return d - time.Duration(hash(t.IP, t.Interface.MAC, byte(t.lost))%uint64(d/4+1))
}

// detection returns a probe: a request from a station that does not have the address. For IPv6 the answer goes to all
// nodes. It points them to the station that has the address, which does no harm.
func (t *target) detection() Packet {
	p := t.question()
	if p.Kind == Solicitation {
		p.SenderIP, p.SenderMAC = netip.IPv6Unspecified(), MAC{}
	}
	return p
}
