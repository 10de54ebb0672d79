// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// IPv6Prefix is a range of suffixes in the IPv6 prefix that the nodes have.
type IPv6Prefix struct {
	// suffixes are the last 64 bits of the addresses, as a range (::1:1-::1:ff)
	// or a prefix (::1:0/120).
	// +required
	// +kubebuilder:validation:MaxLength=90
	// +kubebuilder:validation:XValidation:rule="self.startsWith('::')",message="suffixes are the last 64 bits of addresses: write a range such as ::1:1-::1:ff"
	Suffixes string `json:"suffixes"`

	// within is the range that a prefix must be in to be used. Set it to the allocation of your ISP
	// if the nodes have several prefixes.
	// +optional
	// +kubebuilder:default="2000::/3"
	// +kubebuilder:validation:MaxLength=45
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength() <= 64",message="write an IPv6 prefix of at most 64 bits, such as 2001:db8::/32"
	Within string `json:"within,omitempty"`

	// keepOldFor limits how long Services keep their old addresses after the prefix
	// has changed. They lose them sooner if the nodes do.
	// +optional
	// +kubebuilder:default="2h"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}[hms])+$')",message="write a duration such as 30m or 2h"
	KeepOldFor *metav1.Duration `json:"keepOldFor,omitempty"`
}

// IPv6PrefixStatus shows the current and the previous IPv6 prefix of a pool.
type IPv6PrefixStatus struct {
	// current is the prefix in which all Services have an address.
	// +optional
	Current string `json:"current,omitempty"`

	// old is the previous prefix, as long as Services keep their IPs in it.
	// +optional
	Old string `json:"old,omitempty"`

	// oldUntil is the latest time at which Services lose their IPs in the previous prefix.
	// +optional
	OldUntil *metav1.Time `json:"oldUntil,omitempty"`

	// unused are other prefixes that the nodes have.
	// +optional
	// +listType=atomic
	Unused []string `json:"unused,omitempty"`
}

// DHCP says where a pool leases IPv4 addresses.
type DHCP struct {
	// subnet is the subnet of the nodes in which Herald leases addresses, such as 192.168.2.0/24. If it is
	// empty, Herald sends its requests on the interface of the default route.
	// +optional
	// +kubebuilder:validation:MaxLength=18
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 4",message="write an IPv4 subnet such as 192.168.2.0/24"
	Subnet string `json:"subnet,omitempty"`

	// maxLeases is the maximum number of leases that the pool requests, so that addresses are left
	// for other hosts.
	// +optional
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=250
	MaxLeases int32 `json:"maxLeases,omitempty"`
}

// DHCPStatus lists the leases of a pool.
type DHCPStatus struct {
	// clients are the nodes whose speakers request the leases, three at most. Two must agree on a lease.
	// +optional
	// +listType=atomic
	Clients []string `json:"clients,omitempty"`

	// leases lists the leases that Services use or wait for.
	// +optional
	// +listType=atomic
	Leases []Lease `json:"leases,omitempty"`
}

// Lease is the DHCP lease of one Service, granted or pending.
type Lease struct {
	// service is the namespace and the name of the Service.
	// +required
	Service string `json:"service"`

	// mac is the generated MAC address that identifies the Service to the server. Use it for a
	// static lease.
	// +required
	MAC string `json:"mac"`

	// address is the leased address; empty while there is none.
	// +optional
	Address string `json:"address,omitempty"`

	// server is the IP of the DHCP server that granted the lease.
	// +optional
	Server string `json:"server,omitempty"`

	// since is the time of the last successful request or renewal.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`

	// until is the time at which the lease expires.
	// +optional
	Until *metav1.Time `json:"until,omitempty"`

	// unconfirmed is another address that one node reports for this lease. It is not used unless a second
	// node confirms it.
	// +optional
	Unconfirmed string `json:"unconfirmed,omitempty"`

	// problem says why the last request has failed.
	// +optional
	Problem string `json:"problem,omitempty"`
}
