// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// bgpPeerTimers has the fields of a BGPPeer that determine its hold time.
type bgpPeerTimers struct {
	Metadata struct{ Name string }
	Spec     struct{ HoldTime, KeepaliveTime *string }
}

// findUnsetHoldTime records the BGPPeers that get Herald's default hold time, which is much shorter than MetalLB's. It
// does nothing once the migration has begun.
func (f *Found) findUnsetHoldTime(ctx context.Context, api client.Client) error {
	if f.Controller.Stopped {
		return nil
	}
	peers, err := list[bgpPeerTimers](ctx, api, f.Namespace, kindBGPPeer)
	for _, p := range peers {
		if p.Spec.HoldTime == nil && p.Spec.KeepaliveTime == nil {
			f.UnsetHoldTime = append(f.UnsetHoldTime, p.Metadata.Name)
		}
	}
	return err
}
