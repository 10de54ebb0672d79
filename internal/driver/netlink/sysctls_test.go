// SPDX-License-Identifier: Apache-2.0

package netlink

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestReadSysctls(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		files         string
		want          InterfaceSysctls
		conntrackFull bool
	}{
		{files: ""},
		{
			files: "ipv4/conf/all/rp_filter=0 ipv4/conf/eth0.7/rp_filter=1",
			want:  InterfaceSysctls{StrictRPF: true, RPFByInterface: true},
		},
		{
			files: "ipv4/conf/all/rp_filter=2 ipv4/conf/eth0.7/rp_filter=1",
			want:  InterfaceSysctls{RPFByAll: true, RPFByInterface: true},
		},
		{files: "ipv4/conf/all/rp_filter=2 ipv4/conf/eth0.7/rp_filter=0", want: InterfaceSysctls{RPFByAll: true}},
		{files: "ipv4/conf/all/arp_ignore=1 ipv4/conf/eth0.7/arp_ignore=0", want: InterfaceSysctls{StrictARP: true}},
		{files: "ipv4/conf/all/arp_ignore=1 ipv4/conf/eth0.7/arp_ignore=3"},
		{files: "ipv4/ip_forward=0 ipv4/conf/eth0.7/forwarding=1"},
		{
			files: "ipv4/ip_forward=0 ipv4/conf/eth0.7/forwarding=0 ipv6/conf/all/forwarding=0",
			want:  InterfaceSysctls{ForwardingOff: [2]string{"net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding"}},
		},
		{
			files: "ipv4/ip_forward=1 ipv4/conf/eth0.7/forwarding=0",
			want:  InterfaceSysctls{ForwardingOff: [2]string{"net.ipv4.conf.eth0/7.forwarding", ""}},
		},
		{files: "ipv6/conf/all/forwarding=0 ipv6/conf/eth0.7/force_forwarding=1"},
		{files: "ipv6/conf/all/forwarding=1 ipv6/conf/eth0.7/forwarding=0"},
		{files: "netfilter/nf_conntrack_max=1000 netfilter/nf_conntrack_count=989"},
		{files: "netfilter/nf_conntrack_max=1000 netfilter/nf_conntrack_count=990", conntrackFull: true},
		{files: "netfilter/nf_conntrack_max=0 netfilter/nf_conntrack_count=990"},
	} {
		tree := fstest.MapFS{}
		for file := range strings.FieldsSeq(tt.files) {
			path, value, _ := strings.Cut(file, "=")
			tree[path] = &fstest.MapFile{Data: []byte(value + "\n")}
		}
		got := sysctlTree{tree}.read([]string{"eth0.7"})
		if got.Interfaces["eth0.7"] != tt.want || got.ConntrackFull != tt.conntrackFull {
			t.Errorf("%s: got %+v", tt.files, got)
		}
	}
}
