// SPDX-License-Identifier: Apache-2.0

package netlink

import (
	"io/fs"
	"maps"
	"os"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// Sysctls are the kernel settings that can prevent a VIP's traffic from reaching its Pods. Reading them requires no
// capability. A setting that cannot be read is assumed to be harmless.
type Sysctls struct {
	// Interfaces has the settings of some interfaces, by name.
	Interfaces map[string]InterfaceSysctls
	// ConntrackFull means that the conntrack table is at least 99% full.
	ConntrackFull bool
}

// InterfaceSysctls are the settings that apply to the packets that one interface receives.
type InterfaceSysctls struct {
	// StrictRPF means strict reverse path filtering (rp_filter=1, RFC 3704 section 2.2). The interface drops the IPv4
	// packets whose replies would leave through another one.
	StrictRPF bool
	// RPFByAll and RPFByInterface mean that rp_filter is not 0 for "all", and for the interface itself. With either, an
	// interface without an IPv4 address filters as with StrictRPF.
	RPFByAll, RPFByInterface bool
	// StrictARP means that the interface answers no ARP request for an IP of another interface (arp_ignore is 1, 2 or
	// 8). kube-proxy's setting of that name has this effect.
	StrictARP bool
	// ForwardingOff has, for each model.Family, the name of the sysctl that must be set to 1 so that packets are
	// forwarded. It is empty if they are.
	ForwardingOff [2]string
}

// Equal reports whether two readings are the same.
func (s *Sysctls) Equal(other *Sysctls) bool {
	return s.ConntrackFull == other.ConntrackFull && maps.Equal(s.Interfaces, other.Interfaces)
}

// ReadSysctls reads the settings of this node, and of the named interfaces.
func ReadSysctls(interfaces []string) Sysctls {
	return sysctlTree{os.DirFS("/proc/sys/net")}.read(interfaces)
}

// sysctlTree is the directory /proc/sys/net.
type sysctlTree struct{ fs.FS }

func (t sysctlTree) read(interfaces []string) Sysctls {
	limit := t.value("netfilter/nf_conntrack_max")
	s := Sysctls{
		Interfaces:    make(map[string]InterfaceSysctls, len(interfaces)),
		ConntrackFull: limit > 0 && t.value("netfilter/nf_conntrack_count") >= limit-limit/100,
	}
	rpFilterOfAll := t.value("ipv4/conf/all/rp_filter")
	arpIgnoreOfAll := t.value("ipv4/conf/all/arp_ignore")
	for _, name := range interfaces {
		arpIgnore := max(arpIgnoreOfAll, t.value("ipv4/conf/"+name+"/arp_ignore"))
		rpFilter := t.value("ipv4/conf/" + name + "/rp_filter")
		s.Interfaces[name] = InterfaceSysctls{
			StrictRPF:      max(rpFilterOfAll, rpFilter) == 1, // the kernel applies the higher one
			RPFByAll:       rpFilterOfAll > 0,
			RPFByInterface: rpFilter > 0,
			StrictARP:      arpIgnore == 1 || arpIgnore == 2 || arpIgnore == 8,
			ForwardingOff:  [2]string{model.IPv4: t.ipv4ForwardingOff(name), model.IPv6: t.ipv6ForwardingOff(name)},
		}
	}
	return s
}

// ipv4ForwardingOff returns the sysctl that would enable IPv4 forwarding on an interface, or "" if it is enabled. The
// kernel only checks the per-interface setting, but writing ip_forward updates that for all interfaces.
func (t sysctlTree) ipv4ForwardingOff(name string) string {
	switch {
	case t.value("ipv4/conf/"+name+"/forwarding") != 0:
		return ""
	case t.value("ipv4/ip_forward") == 0:
		return "net.ipv4.ip_forward"
	}
	return IPv4Sysctl(name, "forwarding")
}

// IPv4Sysctl returns the name of an interface's IPv4 setting as sysctl(8) spells it: the dot of a VLAN is a slash.
func IPv4Sysctl(iface, setting string) string {
	return "net.ipv4.conf." + strings.ReplaceAll(iface, ".", "/") + "." + setting
}

// ipv6ForwardingOff returns the sysctl that would enable IPv6 forwarding on an interface, or "" if it is enabled. The
// kernel checks the global setting and, since Linux 6.17, the interface's force_forwarding.
func (t sysctlTree) ipv6ForwardingOff(name string) string {
	if t.value("ipv6/conf/all/forwarding") != 0 || t.value("ipv6/conf/"+name+"/force_forwarding") == 1 {
		return ""
	}
	return "net.ipv6.conf.all.forwarding"
}

// value returns the number in a file, or -1 if it cannot be read.
func (t sysctlTree) value(path string) int {
	text, err := fs.ReadFile(t.FS, path)
	if err != nil {
		return -1
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return -1
	}
	return n
}
