// SPDX-License-Identifier: Apache-2.0

package controller

import "github.com/heraldlb/herald/internal/kube/snapshot"

// splitTables returns objs as a cache would: some kinds as lists, and the others as tables. The tables keep the entries
// of old that have not changed.
func splitTables(objs snapshot.Objects, old snapshot.Tables) (snapshot.Objects, snapshot.Tables) {
	lists := snapshot.Tables{}.AddTo(objs) // clears the kinds that are kept in tables
	return lists, snapshot.Tables{
		Services:       snapshot.Relisted(old.Services, objs.Services),
		EndpointSlices: snapshot.Relisted(old.EndpointSlices, objs.EndpointSlices),
		L2Statuses:     snapshot.Relisted(old.L2Statuses, objs.L2Statuses),
		BGPStatuses:    snapshot.Relisted(old.BGPStatuses, objs.BGPStatuses),
	}
}
