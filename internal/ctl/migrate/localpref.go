// SPDX-License-Identifier: Apache-2.0

package migrate

import "slices"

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

// findUnsetLocalPref fills in f.UnsetLocalPref, unless the migration has already begun. It ignores errors: reading
// BGPPeers can require MetalLB's conversion webhook, and a warning must not block a rollback while that is down.
func (f *Found) findUnsetLocalPref(kubectl Kubectl) {
	if f.BGP != "native" || f.Controller.Stopped {
		return
	}
	ads, _ := list[bgpAdvertisement](kubectl, "bgpadvertisements.metallb.io", "-n", f.Namespace)
	peers, _ := list[bgpPeer](kubectl, "bgppeers.metallb.io", "-n", f.Namespace)
	for _, ad := range ads {
		getsLocalPref := func(p bgpPeer) bool {
			selected := len(ad.Spec.Peers) == 0 || slices.Contains(ad.Spec.Peers, p.Metadata.Name)
			return selected && p.Spec.MyASN == p.Spec.PeerASN
		}
		if ad.Spec.LocalPref == nil && slices.ContainsFunc(peers, getsLocalPref) {
			f.UnsetLocalPref = append(f.UnsetLocalPref, ad.Metadata.Name)
		}
	}
}
