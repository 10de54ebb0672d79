// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"maps"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// selectors parses a list of selectors; an empty list gives nil.
func (v *validator) selectors(field string, in []v1beta1.LabelSelector) []model.Selector {
	var out []model.Selector
	for i := range in {
		out = append(out, v.selector(fmt.Sprintf("%s[%d]", field, i), &in[i]))
	}
	return out
}

// selector converts one label selector. A malformed one makes the object invalid.
func (v *validator) selector(field string, in *v1beta1.LabelSelector) model.Selector {
	if _, err := in.Selector(); err != nil {
		v.fail(reason.BadSelector, field, "", "%v: fix the selector", err)
		return model.Selector{}
	}
	var out model.Selector
	for _, k := range slices.Sorted(maps.Keys(in.MatchLabels)) {
		r := model.Requirement{Key: k, Op: model.In, Values: []string{in.MatchLabels[k]}}
		out.Requirements = append(out.Requirements, r)
	}
	for _, e := range in.MatchExpressions {
		// The operators were checked above and have the same names.
		r := model.Requirement{Key: e.Key, Op: model.Operator(e.Operator), Values: e.Values}
		out.Requirements = append(out.Requirements, r)
	}
	return out
}
