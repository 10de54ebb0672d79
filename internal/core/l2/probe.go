// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"time"
)

const (
	// initialProbeBackoff is the time until a contested VIP is probed again for the first time. It is short, because
	// the other host may be a node of the cluster that is about to stop, or may have backed off as well.
	initialProbeBackoff = time.Second

	// defaultProbe is the default of Config.Probe. It is as long as kube-proxy may need for the rules of a new
	// Service, and no longer than a client needs to retransmit its first SYN.
	defaultProbe = time.Second

	// confirmationDelay is the time from a reply to the first unicast probe. Further replies to the broadcast arrive
	// meanwhile, and are not mistaken for a confirmation.
	confirmationDelay = 50 * time.Millisecond

	// probeCount is the number of probes that are spread over Config.Probe (PROBE_NUM of RFC 5227).
	probeCount = 3
)

// Probing starts for at most probeBatchLimit VIPs per probeBatchInterval. If one host has all of them, its replies must
// fit into the receive buffer of a socket, which holds fewer than 300 packets by default.
const (
	probeBatchLimit    = 64
	probeBatchInterval = 10 * time.Millisecond
)

// startProbing starts duplicate address detection for a target (a VIP on one interface), with the next batch that has
// room.
func (m *Machine) startProbing(now time.Time, t *target) {
	if now.Sub(m.probeBatchAt) >= probeBatchInterval {
		m.probeBatchAt = now
		m.probeBatchSize = 0
	}
	if m.probeBatchSize == probeBatchLimit {
		m.probeBatchAt = m.probeBatchAt.Add(probeBatchInterval)
		m.probeBatchSize = 0
	}
	m.probeBatchSize++

	t.state = probing
	t.step = 0
	t.namedNode = MAC{}
	t.namedNodeProbed = false
	t.due = now
	if m.probeBatchAt.After(now) {
		t.due = m.probeBatchAt
	}
	m.wakeBy(t.due)
}

// continueProbing takes the next step for a target that is probing or contested. It appends a probe if one is due. A
// contested target has found another host with its VIP, and starts over. A Held one is not announced after its last
// probe, but waits for the caller.
func (m *Machine) continueProbing(now time.Time, t *target, out []Packet) []Packet {
	if t.state == contested {
		m.startProbing(now, t)
		return out
	}
	if t.step == probeCount && t.Held {
		t.due = time.Time{} // until a Set releases it
		return out
	}
	if t.step == probeCount {
		m.finishProbing(now, t)
		return out
	}
	t.step++
	// Count from now, not from t.due: after a pause of this process, there must still be time for replies.
	t.due = now.Add(cmp.Or(m.cfg.Probe, defaultProbe) / probeCount)
	m.wakeBy(t.due)
	if t.SolicitFrom.IsValid() {
		out = append(out, NewRequest(t.Interface, t.SolicitFrom, t.IP, MAC{}))
	}
	probe := t.addressProbe()
	if !t.namedNode.isZero() {
		probe.Dst = t.namedNode
		t.namedNodeProbed = true
	}
	return append(out, probe)
}

// needsConfirmation reports whether a reply that names another node may have come from a cache. Switches with ARP
// suppression and Wi-Fi access points answer broadcasts with the MAC address that was announced last, even if that node
// hangs. So only the reply to a unicast probe shows that the node itself still answers.
func (t *target) needsConfirmation(node MAC) bool {
	askedDirectly := t.namedNode == node && t.namedNodeProbed
	mayBeCached := t.PreviouslyAnnounced || !t.ProxyWhileProbing.isZero()
	return t.state == probing && mayBeCached && !askedDirectly
}

// confirmWith restarts the probes of a target, as unicasts to a node.
func (m *Machine) confirmWith(now time.Time, t *target, node MAC) {
	t.namedNode = node
	t.namedNodeProbed = false
	t.step = 0
	t.due = now.Add(confirmationDelay)
	m.wakeBy(t.due)
}

// finishProbing starts to announce a VIP whose probes got no reply.
func (m *Machine) finishProbing(now time.Time, t *target) {
	t.state = announcing
	t.failedProbes = 0
	m.dropClaim(t)
	m.revision++
	m.outdateStatus(t.IP)
	m.startBurst(now, t)
}

// backOff marks the VIP of a target as contested, on all interfaces where it is not announced yet, and schedules the
// next attempt.
func (m *Machine) backOff(now time.Time, t *target) {
	if t.failedProbes == 0 {
		m.revision++
	}
	t.failedProbes++
	due := now.Add(m.probeBackoff(t))
	m.wakeBy(due)
	m.outdateStatus(t.IP)
	for sibling := range m.targetsOf(t.IP) {
		if sibling.state == announcing {
			continue
		}
		sibling.state = contested
		sibling.failedProbes = t.failedProbes
		sibling.due = due
		m.activate(sibling)
	}
}

// probeBackoff returns the time until a contested target is probed again. Its jitter differs between targets and
// between nodes, so that two nodes that have probed at the same time do not do so again.
func (m *Machine) probeBackoff(t *target) time.Duration {
	limit := cmp.Or(m.cfg.MaxProbeBackoff, initialProbeBackoff)
	if m.isPeer(t.rival.mac) { // only the next probe will show that this peer has failed
		limit = min(limit, 2*initialProbeBackoff)
	}
	backoff := initialProbeBackoff
	for i := 1; i < t.failedProbes && backoff < limit; i++ {
		backoff *= 2
	}
	backoff = min(backoff, limit)
	jitter := hash(t.IP, t.Interface.MAC, byte(t.failedProbes)) % uint64(backoff/4+1)
	return backoff - time.Duration(jitter)
}
