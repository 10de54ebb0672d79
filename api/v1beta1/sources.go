// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// IPv6Prefix defines a pool as a range of suffixes within the nodes' current IPv6 prefix.
type IPv6Prefix struct {
	// suffixes defines the last 64 bits of the pool's addresses, as a range (::1:1-::1:ff) or a CIDR (::1:0/120). The
	// first 64 bits come from the nodes' prefix.
	// +required
	// +kubebuilder:validation:MaxLength=90
	// +kubebuilder:validation:XValidation:rule="self.startsWith('::')",message="suffixes are the last 64 bits of addresses: use a range such as ::1:1-::1:ff"
	Suffixes string `json:"suffixes"`

	// within is a CIDR that must contain the nodes' prefix, such as your ISP's allocation. Other prefixes are ignored.
	// Defaults to 2000::/3, which covers all global unicast addresses.
	// +optional
	// +kubebuilder:default="2000::/3"
	// +kubebuilder:validation:MaxLength=45
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength() <= 64",message="must be an IPv6 prefix of at most 64 bits, such as 2001:db8::/32"
	Within string `json:"within,omitempty"`

	// keepOldFor is the maximum time for which Services keep their old addresses, in addition to the new ones, after
	// the prefix changes. It is a duration such as 30m. Defaults to 2h.
	// +optional
	// +kubebuilder:default="2h"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}[hms])+$')",message="must be a duration such as 30m or 2h"
	KeepOldFor *metav1.Duration `json:"keepOldFor,omitempty"`
}

// IPv6PrefixStatus shows the current and the previous IPv6 prefix of a pool.
type IPv6PrefixStatus struct {
	// current is the /64 prefix from which the pool assigns addresses. It is empty until a prefix has been found.
	// +optional
	Current string `json:"current,omitempty"`

	// old is the previous prefix. It is set after a prefix change, while Services may keep their addresses in it.
	// +optional
	Old string `json:"old,omitempty"`

	// oldUntil is the latest time at which Services lose their addresses in the old prefix.
	// +optional
	OldUntil *metav1.Time `json:"oldUntil,omitempty"`

	// unused lists the other prefixes that the nodes have, from which the pool assigns no addresses.
	// +optional
	// +listType=atomic
	Unused []string `json:"unused,omitempty"`
}

// DHCP configures how a pool leases IPv4 addresses from a DHCP server.
type DHCP struct {
	// subnet is the IPv4 subnet in which to request leases, as a CIDR. Nodes send their requests on the interface that
	// has an address in it. By default, they use the interface of the default route.
	// +optional
	// +kubebuilder:validation:MaxLength=18
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 4",message="must be an IPv4 subnet such as 192.168.2.0/24"
	Subnet string `json:"subnet,omitempty"`

	// maxLeases is the maximum number of leases that the pool may have, including pending ones. Defaults to 32.
	// +optional
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=250
	MaxLeases int32 `json:"maxLeases,omitempty"`
}

// DHCPStatus lists the leases of a pool.
type DHCPStatus struct {
	// clients lists the nodes, at most three, that send DHCP requests for the pool. If there are several, a lease is
	// used only after two of them have reported the same address.
	// +optional
	// +listType=atomic
	Clients []string `json:"clients,omitempty"`

	// leases lists the pool's leases, both granted and pending.
	// +optional
	// +listType=atomic
	Leases []Lease `json:"leases,omitempty"`
}

// Lease is the DHCP lease of one Service, granted or pending.
type Lease struct {
	// service is the Service for which the lease is requested, as namespace/name.
	// +required
	Service string `json:"service"`

	// mac is the MAC address that Herald generates to identify the Service to the DHCP server. Use it to configure a
	// static lease on the server.
	// +required
	MAC string `json:"mac"`

	// address is the leased IP address. It is empty until the lease is granted.
	// +optional
	Address string `json:"address,omitempty"`

	// server is the IP address of the DHCP server that granted the lease.
	// +optional
	Server string `json:"server,omitempty"`

	// since is the time at which the lease was last granted or renewed.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`

	// until is the time at which the lease expires unless it is renewed.
	// +optional
	Until *metav1.Time `json:"until,omitempty"`

	// unconfirmed is an address that one node has obtained and a second node has yet to confirm. It is set only in the
	// status of an IPAddressPool.
	// +optional
	Unconfirmed string `json:"unconfirmed,omitempty"`

	// problem describes why the last DHCP request failed. It is empty if the request succeeded.
	// +optional
	Problem string `json:"problem,omitempty"`
}
