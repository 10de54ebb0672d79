// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// bgpPeer has the fields of a BGPPeer that tell iBGP from eBGP in MetalLB's native mode.
type bgpPeer struct {
	Metadata struct{ Name string }
	Spec     struct{ MyASN, PeerASN uint32 }
}

// bgpAdvertisement has the fields of a BGPAdvertisement that determine which LOCAL_PREF a peer gets.
type bgpAdvertisement struct {
	Metadata struct{ Name string }
	Spec     struct {
		LocalPref *uint32
		Peers     []string
	}
}

// findUnsetLocalPref rejects the BGPAdvertisements that apply to an iBGP peer but do not set localPref. MetalLB's
// native mode sends 0 for them, whereas Herald sends 100, so a backup route could become the preferred one. It does
// nothing once the migration has begun.
func (f *Found) findUnsetLocalPref(ctx context.Context, api client.Client) error {
	if f.BGP != "native" || f.Controller.Stopped {
		return nil
	}
	ads, err := list[bgpAdvertisement](ctx, api, f.Namespace, kindBGPAdvertisement)
	if err != nil {
		return err
	}
	peers, err := list[bgpPeer](ctx, api, f.Namespace, kindBGPPeer)
	if err != nil {
		return err
	}
	for _, ad := range ads {
		getsLocalPref := func(p bgpPeer) bool {
			selected := len(ad.Spec.Peers) == 0 || slices.Contains(ad.Spec.Peers, p.Metadata.Name)
			return selected && p.Spec.MyASN == p.Spec.PeerASN
		}
		if ad.Spec.LocalPref == nil && slices.ContainsFunc(peers, getsLocalPref) {
			f.unsupported = append(f.unsupported, fmt.Errorf("BGPAdvertisement %s has no spec.localPref, so its local "+
				"preference at iBGP peers would change from 0 to 100: set it to 0 to keep it", ad.Metadata.Name))
		}
	}
	return nil
}
