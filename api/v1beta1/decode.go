// SPDX-License-Identifier: Apache-2.0

package v1beta1

import "github.com/heraldlb/herald/api"

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *BFDProfile) UnmarshalJSON(data []byte) error {
	type plain BFDProfile
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *BGPAdvertisement) UnmarshalJSON(data []byte) error {
	type plain BGPAdvertisement
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *Community) UnmarshalJSON(data []byte) error {
	type plain Community
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *ConfigurationState) UnmarshalJSON(data []byte) error {
	type plain ConfigurationState
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *IPAddressPool) UnmarshalJSON(data []byte) error {
	type plain IPAddressPool
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *L2Advertisement) UnmarshalJSON(data []byte) error {
	type plain L2Advertisement
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *ServiceBGPStatus) UnmarshalJSON(data []byte) error {
	type plain ServiceBGPStatus
	return api.Decode(data, (*plain)(in))
}

// UnmarshalJSON implements json.Unmarshaler. It tolerates an undecodable spec or status: see api.Decode.
func (in *ServiceL2Status) UnmarshalJSON(data []byte) error {
	type plain ServiceL2Status
	return api.Decode(data, (*plain)(in))
}
