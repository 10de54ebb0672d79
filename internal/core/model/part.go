// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"slices"
	"time"
)

// MaxRequestedIPs is how many IPs one Service may request.
const MaxRequestedIPs = 16

// Part identifies the IPs of a Service that are announced together, and in L2 mode have the same owner. Most Services
// have a single part. If Snapshot.HasSeparateIPs is true, a Service has one part for each IP.
type Part struct {
	Service ServiceKey
	// IP is the only IP of the part. The zero Addr means all IPs of the Service.
	IP netip.Addr `json:",omitzero"`
}

// Whole returns the part that has all IPs of the Service.
func (k ServiceKey) Whole() Part { return Part{Service: k} }

// IPRecord is what Herald has recorded in the status of a Service about one of its IPs.
type IPRecord struct {
	IP netip.Addr
	// Since is when Herald first recorded the IP. It is zero if that is unknown.
	Since time.Time `json:",omitzero"`
	// Owner is the last node that answered ARP or NDP for the IP, or empty.
	Owner NodeName `json:",omitempty"`
	// Host is the node whose own IP this is, or empty. Its Node object may have been deleted.
	Host NodeName `json:",omitempty"`
	// HostUnconfirmed means that the IP is an ExternalIP or a node's former IP, and that no speaker has found it on an
	// interface. Host is empty.
	HostUnconfirmed bool `json:",omitempty"`
	// PredatesNodes means that the Service had the IP before any node did. A Node that lists it has no claim to it, and
	// a Host is an address conflict.
	PredatesNodes bool `json:",omitempty"`
	// External means that the Service has the IP because it listed it in spec.externalIPs.
	External bool `json:",omitempty"`
}

// RecordOf returns the record of an IP, or the zero value if there is none.
func (s *Service) RecordOf(ip netip.Addr) IPRecord {
	for _, r := range s.Records {
		if r.IP == ip {
			return r
		}
	}
	return IPRecord{}
}

// HasSeparateIPs reports whether each IP of a Service is announced independently, possibly by different nodes. This is
// the case if the Service has or requests several IPs of one family. If it later shrinks to one IP per family, those
// stay separate while they have different owners, because moving either would break its connections.
//
// The IPs of a dual-stack Service with a sharing key are also separate. Otherwise, if its IPv6 address could be
// announced from only one node, that would also tie its IPv4 address to that node, along with every IPv4-only Service
// that shares it.
func (s *Snapshot) HasSeparateIPs(svc *Service) bool {
	if len(svc.Assigned) < 2 {
		return false
	}
	if svc.sharesBothFamilies() {
		return true
	}
	current := slices.DeleteFunc(slices.Clone(svc.Assigned), s.inOldPrefix)
	return SeveralOfOneFamily(current) || SeveralOfOneFamily(svc.Request.Addresses) || svc.hasSeveralOwners()
}

// sharesBothFamilies reports whether a Service has IPs of both families and allows sharing them. After its sharing key
// is removed, this remains true until the controller updates its status.
func (s *Service) sharesBothFamilies() bool {
	mayShare := s.SharingKey != "" || s.SharingProperties.Digest != ""
	dualStack := slices.ContainsFunc(s.Assigned, netip.Addr.Is4) && slices.ContainsFunc(s.Assigned, netip.Addr.Is6)
	return mayShare && dualStack
}

// inOldPrefix reports whether an IP is in the previous prefix of a pool. A Service has such an IP only while it is
// being renumbered, in addition to the one in the current prefix.
func (s *Snapshot) inOldPrefix(ip netip.Addr) bool {
	for i := range s.Pools {
		if prefix := s.Pools[i].Prefix; prefix != nil && prefix.Old.Contains(ip) {
			return true
		}
	}
	return false
}

// hasSeveralOwners reports whether the records name different owners. s.Owner is the owner of one of the IPs.
func (s *Service) hasSeveralOwners() bool {
	return slices.ContainsFunc(s.Records, func(r IPRecord) bool { return r.Owner != "" && r.Owner != s.Owner })
}

// SeveralOfOneFamily reports whether a list has more than one IPv4 address, or more than one IPv6 address.
func SeveralOfOneFamily(ips []netip.Addr) bool {
	return len(ips) > 2 || (len(ips) == 2 && FamilyOf(ips[0]) == FamilyOf(ips[1]))
}
