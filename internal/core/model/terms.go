// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// longestTerms is how long the terms of a Service may be, in bytes, before the rest of
// them is a checksum.
const longestTerms = 1000

// SharingTerms returns what other Services that share an address with svc rely on; empty: svc shares none.
// The controller writes the terms on the Service, where users cannot change them. So the controller knows
// which Service has changed. That Service loses the address if it no longer fits. Advertisements for all
// Services are left out: no Service can leave these.
func (s *Snapshot) SharingTerms(svc *Service) string {
	if svc.SharingKey == "" {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "sharing key %q", svc.SharingKey)
	if svc.Local {
		b.WriteString(", externalTrafficPolicy Local")
	}
	if svc.BackendKey != "" {
		b.WriteString(", selector " + svc.BackendKey)
	}
	var list []string
	for _, p := range svc.Ports {
		list = append(list, fmt.Sprintf("%s/%d", p.Protocol, p.Number))
	}
	slices.Sort(list)
	b.WriteString(", ports " + strings.Join(list, " "))
	list = nil
	for i := range s.L2Advertisements {
		if ad := &s.L2Advertisements[i]; ad.chooses(svc) {
			list = append(list, "L2Advertisement "+ad.Name)
		}
	}
	for i := range s.BGPAdvertisements {
		if ad := &s.BGPAdvertisements[i]; ad.chooses(svc) {
			list = append(list, "BGPAdvertisement "+ad.Name)
		}
	}
	slices.Sort(list)
	for _, name := range list {
		b.WriteString(", selected by " + name)
	}
	text := b.String()
	if len(text) > longestTerms { // what is cut off must count all the same
		return fmt.Sprintf("%s... (sha256 %x)", strings.ToValidUTF8(text[:longestTerms], ""), sha256.Sum256([]byte(text)))
	}
	return text
}

// chooses reports whether the advertisement is for some Services, and svc is one of them.
func (s *Scope) chooses(svc *Service) bool {
	return len(s.ServiceSelectors) > 0 && s.SelectsService(svc.Labels)
}

// PortsOfTerms returns the ports that SharingTerms has named.
func PortsOfTerms(terms string) []Port {
	const before = ", ports "
	at := strings.LastIndex(terms, before) // a sharing key may contain it, what follows cannot
	if at < 0 {
		return nil
	}
	text, _, _ := strings.Cut(terms[at+len(before):], ",")
	var out []Port
	for _, word := range strings.Fields(text) {
		protocol, number, _ := strings.Cut(word, "/")
		if n, err := strconv.ParseUint(number, 10, 16); err == nil {
			out = append(out, Port{protocol, uint16(n)})
		}
	}
	return out
}
