// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"testing"
	"time"
)

// withShim returns a state machine that has ip4 and ip6 on eth0, configured like vip. eth1 is a shim of eth0.
func withShim(vip VIP) *Machine {
	vip.Interface = eth0
	w := desired(vip, vip)
	w.VIPs[0].IP = ip4
	w.VIPs[1].IP = ip6
	w.Shims = []Shim{{Interface: eth1, Parent: eth0.Index}}
	m := New(DefaultConfig())
	m.set(start, w)
	return m
}

func onShim(p Packet) Packet {
	p.Interface = eth1.Index
	return p
}

func TestShimAnswersOnlyHostsThatTheNICDoesNotHear(t *testing.T) {
	t.Parallel()
	for _, request := range []Packet{arpRequest(ip4), solicitation(ip6)} {
		m := withShim(VIP{OnShims: true})
		if out, _ := m.Step(start, request); out.SenderMAC != eth0.MAC {
			t.Errorf("a client on the LAN gets %+v", out)
		}
		if out, ok := m.Step(start, onShim(request)); ok {
			t.Errorf("a client on the LAN also gets %+v", out)
		}
		// The same MAC address now belongs to a Pod on this node.
		out, _ := m.Step(start.Add(time.Second), onShim(request))
		if out.Interface != eth1.Index || out.Src != eth1.MAC || out.SenderMAC != eth1.MAC || out.Dst != clientMAC {
			t.Errorf("a Pod gets %+v", out)
		}
		for _, p := range m.Tick(start.Add(time.Second), nil) {
			if p.Interface != eth0.Index {
				t.Errorf("the node announces %+v", p)
			}
		}
	}
}

func TestShimStaysSilent(t *testing.T) {
	t.Parallel()
	for name, vip := range map[string]VIP{
		"without OnShims": {},
		"while probing":   {OnShims: true, Probe: ProbeAll},
		"as a proxy":      {OnShims: true, ProxyFor: otherMAC},
	} {
		if out, ok := withShim(vip).Step(start, onShim(arpRequest(ip4))); ok {
			t.Errorf("%s, it answers %+v", name, out)
		}
	}
}
