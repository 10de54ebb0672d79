// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// IPv6Prefix is a range of suffixes in the IPv6 prefix that the nodes have.
type IPv6Prefix struct {
	// suffixes are the last 64 bits, as a range (::1:1-::1:ff) or prefix (::1:0/120).
	// +required
	// +kubebuilder:validation:MaxLength=90
	// +kubebuilder:validation:XValidation:rule="self.startsWith('::')",message="suffixes are the last 64 bits of addresses: use a range such as ::1:1-::1:ff"
	Suffixes string `json:"suffixes"`

	// within restricts the prefix, for example to your ISP's allocation.
	// +optional
	// +kubebuilder:default="2000::/3"
	// +kubebuilder:validation:MaxLength=45
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength() <= 64",message="must be an IPv6 prefix of at most 64 bits, such as 2001:db8::/32"
	Within string `json:"within,omitempty"`

	// keepOldFor limits how long old addresses outlive a prefix change.
	// +optional
	// +kubebuilder:default="2h"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}[hms])+$')",message="must be a duration such as 30m or 2h"
	KeepOldFor *metav1.Duration `json:"keepOldFor,omitempty"`
}

// IPv6PrefixStatus shows the current and the previous IPv6 prefix of a pool.
type IPv6PrefixStatus struct {
	// current is the active prefix.
	// +optional
	Current string `json:"current,omitempty"`

	// old is the previous prefix, while in use.
	// +optional
	Old string `json:"old,omitempty"`

	// oldUntil is when it expires at the latest.
	// +optional
	OldUntil *metav1.Time `json:"oldUntil,omitempty"`

	// unused lists the nodes' other prefixes.
	// +optional
	// +listType=atomic
	Unused []string `json:"unused,omitempty"`
}

// DHCP says where a pool leases IPv4 addresses.
type DHCP struct {
	// subnet is the node CIDR to lease from. Defaults to the default route's interface.
	// +optional
	// +kubebuilder:validation:MaxLength=18
	// +kubebuilder:validation:XValidation:rule="isCIDR(self) && cidr(self).ip().family() == 4",message="must be an IPv4 subnet such as 192.168.2.0/24"
	Subnet string `json:"subnet,omitempty"`

	// maxLeases limits the number of leases.
	// +optional
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=250
	MaxLeases int32 `json:"maxLeases,omitempty"`
}

// DHCPStatus lists the leases of a pool.
type DHCPStatus struct {
	// clients lists up to three requesting nodes. Two must agree.
	// +optional
	// +listType=atomic
	Clients []string `json:"clients,omitempty"`

	// leases lists granted and pending leases.
	// +optional
	// +listType=atomic
	Leases []Lease `json:"leases,omitempty"`
}

// Lease is the DHCP lease of one Service, granted or pending.
type Lease struct {
	// service is namespace/name.
	// +required
	Service string `json:"service"`

	// mac is the generated MAC address, for static leases.
	// +required
	MAC string `json:"mac"`

	// address is empty until granted.
	// +optional
	Address string `json:"address,omitempty"`

	// server is the DHCP server's IP.
	// +optional
	Server string `json:"server,omitempty"`

	// since is the last grant or renewal.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`

	// until is the expiry time.
	// +optional
	Until *metav1.Time `json:"until,omitempty"`

	// unconfirmed is an address awaiting a second node's confirmation.
	// +optional
	Unconfirmed string `json:"unconfirmed,omitempty"`

	// problem is the last error.
	// +optional
	Problem string `json:"problem,omitempty"`
}
