// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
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

// communities returns the aliases that Community objects define, by name. If one alias of an object is invalid, the
// others stay in use.
func (b *builder) communities(objs []*v1beta1.Community) map[string]community {
	aliases := map[string]community{}
	definedIn := map[string]string{}
	for _, obj := range objs {
		v := b.validate(KindCommunity, obj)
		for i, c := range obj.Spec.Communities {
			field := fmt.Sprintf("spec.communities[%d]", i)
			if other, defined := definedIn[c.Name]; defined {
				v.fail(reason.DuplicateCommunity, field+".name", c.Name,
					"the name is already defined in Community %q, which takes precedence: rename one of them", other)
				continue
			}
			definedIn[c.Name] = obj.Name
			value, err := parseCommunity(c.Value)
			if err != nil {
				v.fail(reason.BadField, field+".value", c.Value, "%v", err)
				continue
			}
			aliases[c.Name] = value
		}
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

// resolveCommunities sets the sorted communities of an advertisement. Each text is an alias or a literal value.
func (v *validator) resolveCommunities(ad *model.BGPAdvertisement, texts []string, aliases map[string]community) {
	for i, text := range texts {
		c, err := resolveCommunity(text, aliases)
		switch {
		case err != nil:
			v.fail(reason.UnknownCommunity, fmt.Sprintf("spec.communities[%d]", i), text,
				"must be n:n, large:n:n:n or a valid alias from a Community object: fix it, or define the alias")
		case c.isLarge:
			ad.LargeCommunities = append(ad.LargeCommunities, c.large)
		default:
			ad.Communities = append(ad.Communities, c.standard)
		}
	}
	ad.Communities = sorted.Set(ad.Communities)
	ad.LargeCommunities = sorted.SetFunc(ad.LargeCommunities, model.LargeCommunity.Compare)
}

func resolveCommunity(text string, aliases map[string]community) (community, error) {
	if c, isAlias := aliases[text]; isAlias {
		return c, nil
	}
	return parseCommunity(text)
}
