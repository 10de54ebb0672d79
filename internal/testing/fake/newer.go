// SPDX-License-Identifier: Apache-2.0

package fake

import "github.com/fxamacker/cbor/v2"

// unknownType is a message type, and unknownKey the key of a field, that the wire format does not use.
const (
	unknownType = 1000
	unknownKey  = 1000
)

// fromNewerVersion adds unknown fields to each payload, and puts a message of an unknown type before it.
func fromNewerVersion(payloads [][]byte) (out [][]byte) {
	for _, payload := range payloads {
		var item any
		if err := cbor.Unmarshal(payload, &item); err != nil {
			panic("fake: decode a message: " + err.Error())
		}
		addUnknownFields(item)
		out = append(out, marshal([]any{unknownType, map[int]any{1: 42}}), marshal(item))
	}
	return out
}

// addUnknownFields adds two fields to every map in a CBOR item: to the message, and to each entry in it.
func addUnknownFields(item any) {
	switch item := item.(type) {
	case []any:
		for _, element := range item {
			addUnknownFields(element)
		}
	case map[any]any:
		for _, value := range item {
			addUnknownFields(value)
		}
		item[unknownKey] = true
		item[unknownKey+1] = map[int]any{1: []string{"nested", "values"}}
	}
}

func marshal(item any) []byte {
	data, err := cbor.Marshal(item)
	if err != nil {
		panic("fake: encode a message: " + err.Error())
	}
	return data
}
