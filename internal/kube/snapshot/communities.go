// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// community is one BGP community: a standard one (RFC 1997) or a large one (RFC 8092).
type community struct {
	isLarge  bool
	standard uint32
	large    model.LargeCommunity
}

// String returns the form that parseCommunity reads.
func (c community) String() string {
	if c.isLarge {
		return fmt.Sprintf("large:%d:%d:%d", c.large.Global, c.large.Local1, c.large.Local2)
	}
	return fmt.Sprintf("%d:%d", c.standard>>16, c.standard&0xffff)
}

// alias is a community that a Community object has named.
type alias struct {
	value     community
	definedIn string
}

// aliasTable contains aliases by name.
type aliasTable map[string]alias

// release removes the aliases of a Community object.
func (t aliasTable) release(object string) {
	maps.DeleteFunc(t, func(_ string, a alias) bool { return a.definedIn == object })
}

// communities returns the aliases that Community objects define. If two define the same name, the earlier one in objs
// wins. However, objects that have fallen back on their last valid spec (status.accepted) claim its names first, so an
// edit cannot take a name from another object; see untilSettled.
func (b *builder) communities(objs []*v1beta1.Community) aliasTable {
	aliases := aliasTable{}
	for _, obj := range objs {
		if id := (ObjectID{Kind: KindCommunity, Name: obj.Name}); b.fellBack[id] {
			aliases = silentValidator(id).withAliases(aliases, AcceptedSpec[v1beta1.CommunitySpec](obj.Status.Accepted))
		}
	}
	convert := func(v *validator, spec *v1beta1.CommunitySpec) aliasTable { return v.withAliases(aliases, spec) }
	for _, obj := range objs {
		extended, usable := inEffect(b, versionsOf(KindCommunity, obj, &obj.Spec, obj.Status.Accepted), convert)
		if usable {
			aliases = extended
		}
	}
	return aliases
}

// withAliases returns a copy of a table in which one version of a Community replaces that object's aliases.
func (v *validator) withAliases(aliases aliasTable, spec *v1beta1.CommunitySpec) aliasTable {
	aliases = maps.Clone(aliases)
	aliases.release(v.name)
	for i, c := range spec.Communities {
		field := fmt.Sprintf("spec.communities[%d]", i)
		if other, defined := aliases[c.Name]; defined {
			v.fail(reason.DuplicateCommunity, field+".name", c.Name,
				"the name is already defined in Community %q, which takes precedence: rename one of them",
				other.definedIn)
			continue
		}
		value, err := parseCommunity(c.Value)
		if err != nil {
			v.fail(reason.BadField, field+".value", c.Value, "%v", err)
			continue
		}
		aliases[c.Name] = alias{value: value, definedIn: v.name}
	}
	return aliases
}

// parseCommunity parses "n:n" or "large:n:n:n".
func parseCommunity(text string) (community, error) {
	parts := strings.Split(text, ":")
	switch {
	case len(parts) == 2:
		high, errHigh := strconv.ParseUint(parts[0], 10, 16)
		low, errLow := strconv.ParseUint(parts[1], 10, 16)
		if errors.Join(errHigh, errLow) == nil {
			return community{standard: uint32(high)<<16 | uint32(low)}, nil
		}
	case len(parts) == 4 && parts[0] == "large":
		global, errGlobal := strconv.ParseUint(parts[1], 10, 32)
		local1, errLocal1 := strconv.ParseUint(parts[2], 10, 32)
		local2, errLocal2 := strconv.ParseUint(parts[3], 10, 32)
		if errors.Join(errGlobal, errLocal1, errLocal2) == nil {
			large := model.LargeCommunity{Global: uint32(global), Local1: uint32(local1), Local2: uint32(local2)}
			return community{isLarge: true, large: large}, nil
		}
	}
	return community{}, errors.New(
		"not a valid community: use n:n with numbers up to 65535, or large:n:n:n with numbers up to 4294967295")
}

// resolveCommunities sets the sorted communities of an advertisement, and returns their literal values. Each text is an
// alias, a well-known name or a literal value.
func (v *validator) resolveCommunities(ad *model.BGPAdvertisement, texts []string, aliases aliasTable) []string {
	var literals []string
	for i, text := range texts {
		c, err := resolveCommunity(text, aliases)
		literals = append(literals, c.String())
		switch {
		case err != nil:
			v.fail(reason.UnknownCommunity, fmt.Sprintf("spec.communities[%d]", i), text,
				"must be n:n, large:n:n:n, a well-known name or a valid alias from a Community object: "+
					"fix it, or define the alias")
		case c.isLarge:
			ad.LargeCommunities = append(ad.LargeCommunities, c.large)
		default:
			ad.Communities = append(ad.Communities, c.standard)
		}
	}
	ad.Communities = sorted.Set(ad.Communities)
	ad.LargeCommunities = sorted.SetFunc(ad.LargeCommunities, model.LargeCommunity.Compare)
	return literals
}

func resolveCommunity(text string, aliases aliasTable) (community, error) {
	if a, isAlias := aliases[text]; isAlias {
		return a.value, nil
	}
	return parseCommunity(expandWellKnown(text))
}

// expandWellKnown returns the value of a well-known community name. It returns any other text unchanged.
func expandWellKnown(text string) string {
	switch strings.ToLower(text) {
	case "graceful-shutdown": // RFC 8326
		return "65535:0"
	case "blackhole": // RFC 7999
		return "65535:666"
	case "no-export": // RFC 1997
		return "65535:65281"
	case "no-advertise": // RFC 1997
		return "65535:65282"
	case "no-export-subconfed", "local-as": // RFC 1997
		return "65535:65283"
	case "no-peer": // RFC 3765
		return "65535:65284"
	}
	return text
}
