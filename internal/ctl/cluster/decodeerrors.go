// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// collectDecodeErrors copies each object's decode errors to c.DecodeErrors. A custom resource whose spec or status is
// malformed is decoded with that part empty, and carries the error. A dump would otherwise lose these errors, because
// the objects omit them from their JSON.
func (c *State) collectDecodeErrors() {
	c.DecodeErrors = map[string]api.DecodeErrors{}
	for name, obj := range c.customResources() {
		if errs := api.DecodeErrorsOf(obj); errs != (api.DecodeErrors{}) {
			c.DecodeErrors[name] = errs
		}
	}
}

// restoreDecodeErrors gives the objects of a loaded dump their errors from c.DecodeErrors.
func (c *State) restoreDecodeErrors() {
	for name, obj := range c.customResources() {
		api.SetDecodeErrorsOf(obj, c.DecodeErrors[name])
	}
}

// customResources returns all custom resources by "Kind namespace/name".
func (c *State) customResources() map[string]snapshot.Object {
	all := map[string]snapshot.Object{}
	addResources(all, snapshot.KindPool, c.Pools)
	addResources(all, snapshot.KindL2Advertisement, c.L2Advertisements)
	addResources(all, snapshot.KindBGPAdvertisement, c.BGPAdvertisements)
	addResources(all, snapshot.KindPeer, c.Peers)
	addResources(all, snapshot.KindBFDProfile, c.BFDProfiles)
	addResources(all, snapshot.KindCommunity, c.Communities)
	addResources(all, "ServiceL2Status", c.L2Statuses)
	addResources(all, "BGPSession", c.Sessions)
	addResources(all, "ConfigurationState", c.States)
	addResources(all, "IPReservation", c.Reservations)
	return all
}

func addResources[T snapshot.Object](all map[string]snapshot.Object, kind string, objs []T) {
	for _, obj := range objs {
		all[kind+" "+obj.GetNamespace()+"/"+obj.GetName()] = obj
	}
}
