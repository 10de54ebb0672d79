// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/reason"
)

// A reference to a pool, peer, BFD profile or community is reported whenever its target is missing. Namespaces,
// Services, interfaces and the like may well be missing, because they come and go, or differ between nodes. A reference
// to one of those is reported only if nothing can ever have its name, such as "default, shop" or "team-*".

// nameSyntax describes the names that one kind of thing can have.
type nameSyntax struct {
	kind  string
	valid func(name string) bool
	// rule says what a valid name consists of.
	rule string
}

func dnsLabelSyntax(kind string) nameSyntax {
	return nameSyntax{
		kind:  kind,
		valid: func(name string) bool { return len(validation.IsDNS1123Label(name)) == 0 },
		rule:  "lowercase letters, digits and hyphens",
	}
}

func secretSyntax() nameSyntax {
	return nameSyntax{
		kind:  "Secret",
		valid: func(name string) bool { return len(validation.IsDNS1123Subdomain(name)) == 0 },
		rule:  "lowercase letters, digits, hyphens and dots",
	}
}

// keySyntax is that of annotations, whose prefix may be in upper case, unlike that of labels.
func keySyntax() nameSyntax {
	return nameSyntax{
		kind:  "label or annotation",
		valid: func(name string) bool { return len(validation.IsQualifiedName(strings.ToLower(name))) == 0 },
		rule:  "letters, digits, hyphens, underscores and dots, after an optional prefix such as example.com/",
	}
}

// interfaceSyntax is stricter than Linux, which allows commas and asterisks. Those are meant as a list or a wildcard.
func interfaceSyntax() nameSyntax {
	const maxLength = 15 // IFNAMSIZ, without the terminator
	forbidden := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(" /:,*", r) }
	return nameSyntax{
		kind: "interface",
		valid: func(name string) bool {
			return name != "" && len(name) <= maxLength && !strings.ContainsFunc(name, forbidden)
		},
		rule: fmt.Sprintf("at most %d characters, as ip link shows it", maxLength),
	}
}

// checkNames adds a warning for each entry of a list that cannot be a name.
func (v *validator) checkNames(field string, names []string, syntax nameSyntax) {
	for i, name := range names {
		if !syntax.valid(name) {
			v.reportName(fmt.Sprintf("%s[%d]", field, i), name, syntax)
		}
	}
}

// checkName is checkNames for an optional field with a single name.
func (v *validator) checkName(field, name string, syntax nameSyntax) {
	if name != "" && !syntax.valid(name) {
		v.reportName(field, name, syntax)
	}
}

func (v *validator) reportName(field, name string, syntax nameSyntax) {
	v.report(reason.InvalidName, field, name,
		"no %s can have this name, so it matches nothing: use one exact name (%s)", syntax.kind, syntax.rule)
}

// checkPeerNames checks the names in a BGPPeer.
func (v *validator) checkPeerNames(spec *v1beta1.BGPPeerSpec) {
	v.checkName("spec.interface", spec.Interface, interfaceSyntax())
	v.checkName("spec.vrf", spec.VRF, interfaceSyntax())
	v.checkName("spec.passwordSecret.name", spec.PasswordSecret.Name, secretSyntax())
	if gateways := spec.DefaultGateways; gateways != nil {
		v.checkNames("spec.defaultGateways.interfaces", gateways.Interfaces, interfaceSyntax())
	}
}
