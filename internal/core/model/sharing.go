// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/prose"
)

// maxSharingDescription bounds SharingProperties.Description, in bytes.
const maxSharingDescription = 1000

// SharingProperties are the properties of a Service on which other Services with the same IP rely: its sharing key,
// traffic policy, Pod selector and ports, its consent to different Pods, and the advertisements that select it. The
// controller records them in a condition of the Service when it assigns the IP, so it can later tell which Service has
// changed. That Service loses the IP if it now conflicts.
//
// The zero value means that the Service shares nothing, or that nothing was recorded.
type SharingProperties struct {
	// Digest is a hash of all the properties. ChangedTo compares nothing else.
	Digest string
	// Description lists all but the key for people. It is written as the condition's message, but never read back.
	Description string `json:"-"`
}

// ChangedTo reports whether t was recorded, and the current properties differ from it.
func (t SharingProperties) ChangedTo(current SharingProperties) bool {
	return t.Digest != "" && t.Digest != current.Digest
}

// SharingProperties returns the current sharing properties of svc, or the zero value if it has no sharing key.
func (s *Snapshot) SharingProperties(svc *Service) SharingProperties {
	if svc.SharingKey == "" {
		return SharingProperties{}
	}
	p := sharingInputs{
		key: svc.SharingKey, local: svc.Local, selector: svc.BackendKey, differentPods: svc.DifferentPods,
	}
	p.ports = slices.SortedFunc(slices.Values(svc.Ports), Port.Compare)
	for i := range s.L2Advertisements {
		if ad := &s.L2Advertisements[i]; ad.singlesOut(svc) {
			p.l2Advertisements = append(p.l2Advertisements, ad.Name)
		}
	}
	for i := range s.BGPAdvertisements {
		if ad := &s.BGPAdvertisements[i]; ad.singlesOut(svc) {
			p.bgpAdvertisements = append(p.bgpAdvertisements, ad.Name)
		}
	}
	slices.Sort(p.l2Advertisements)
	slices.Sort(p.bgpAdvertisements)
	return SharingProperties{
		Digest:      p.digest(),
		Description: p.describe(),
	}
}

// SharesWith reports whether SharingNamespaces allows a namespace.
func (s *Service) SharesWith(namespace string) bool {
	_, listed := slices.BinarySearch(s.SharingNamespaces, namespace)
	return listed || len(s.SharingNamespaces) == 0
}

// KeyAliases replaces sharing keys, which grant access to an IP, with names that only show which keys are equal.
type KeyAliases map[string]string

// Of returns the alias of a key, such as "key-1". The empty key stays empty.
func (a KeyAliases) Of(key string) string {
	if key != "" && a[key] == "" {
		a[key] = fmt.Sprint("key-", len(a)+1)
	}
	return a[key]
}

// singlesOut reports whether the advertisement has Service selectors that match svc. Advertisements without selectors
// are not part of the sharing properties, because no edit to a Service's labels can change whether they apply.
func (s *Scope) singlesOut(svc *Service) bool {
	return len(s.ServiceSelectors) > 0 && s.SelectsService(svc.Labels)
}

// sharingInputs are what SharingProperties is computed from. All lists are sorted.
type sharingInputs struct {
	key               string
	local             bool
	selector          string
	differentPods     bool
	ports             []Port
	l2Advertisements  []string
	bgpAdvertisements []string
}

// digest returns 128 bits of a SHA-256 hash of the properties, in hexadecimal.
//
// Digests are stored in clusters. If the hashed bytes changed, every sharing Service would look edited after an
// upgrade.
func (p *sharingInputs) digest() string {
	data := fmt.Appendf(nil, "key=%x\nlocal=%t\nselector=%x\n", p.key, p.local, p.selector)
	if p.differentPods {
		data = append(data, "differentPods\n"...)
	}
	for _, port := range p.ports {
		data = fmt.Appendf(data, "port=%s/%d\n", port.Protocol, port.Number)
	}
	for _, name := range p.l2Advertisements {
		data = fmt.Appendf(data, "l2=%s\n", name)
	}
	for _, name := range p.bgpAdvertisements {
		data = fmt.Appendf(data, "bgp=%s\n", name)
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// describe lists the properties for people. It leaves out the key, which grants access to the IP.
func (p *sharingInputs) describe() string {
	var parts []string
	if p.local {
		parts = append(parts, "externalTrafficPolicy Local")
	}
	if p.selector != "" {
		parts = append(parts, "selector "+p.selector)
	}
	if p.differentPods {
		parts = append(parts, "allows different Pods")
	}
	ports := make([]string, len(p.ports))
	for i, port := range p.ports {
		ports[i] = fmt.Sprintf("%s/%d", port.Protocol, port.Number)
	}
	slices.Sort(ports)
	parts = append(parts, "ports "+strings.Join(ports, " "))
	for _, name := range p.bgpAdvertisements {
		parts = append(parts, "selected by BGPAdvertisement "+name)
	}
	for _, name := range p.l2Advertisements {
		parts = append(parts, "selected by L2Advertisement "+name)
	}
	return prose.Truncate(strings.Join(parts, ", "), maxSharingDescription)
}
