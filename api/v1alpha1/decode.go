// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import "github.com/heraldlb/herald/api"

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *BGPSession) UnmarshalJSON(data []byte) error {
	type plain BGPSession
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *IPReservation) UnmarshalJSON(data []byte) error {
	type plain IPReservation
	return api.Decode(data, (*plain)(in))
}
