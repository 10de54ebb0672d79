// SPDX-License-Identifier: Apache-2.0

package v1beta2

import "github.com/heraldlb/herald/api"

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *BGPPeer) UnmarshalJSON(data []byte) error {
	type plain BGPPeer
	return api.Decode(data, (*plain)(in))
}
