// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"

	"github.com/heraldlb/herald/internal/kube/chartobject"
)

// ChartLeftover is an object that the controller keeps because the chart value that defined it is omitted, as after a
// helm rollback.
type ChartLeftover struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	// DeletedBy is the setting that deletes the object, such as "bgpPeers: []".
	DeletedBy string `json:"deletedBy"`
}

// findChartLeftovers compares the configuration with the chart values in the controller's arguments. It finds nothing
// during a rollout that changes these. It must follow addPods.
func (r *reader) findChartLeftovers() {
	c := r.state
	flags := slices.Compact(r.chartObjectFlags)
	if len(flags) != 1 {
		return
	}
	values, err := chartobject.Parse(flags[0])
	if err != nil {
		r.note("heraldctl cannot read the controller's chart values, so it does not know which objects they define.")
		return
	}
	for _, list := range c.Configuration() {
		for _, object := range list.Items() {
			if setting := values.SettingThatDeletes(list.ChartValue, object, c.Pools); setting != "" {
				leftover := ChartLeftover{Kind: list.Kind, Name: object.GetName(), DeletedBy: setting}
				c.ChartLeftovers = append(c.ChartLeftovers, leftover)
			}
		}
	}
}
