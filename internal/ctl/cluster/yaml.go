// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"unicode"

	yamlv3 "go.yaml.in/yaml/v3"
	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// A YAML library needs about 40 times as much memory as the document that it writes. This file therefore passes
// it one list item at a time.

// writeYAML writes the fields of a State in the order of their declaration.
func writeYAML(to io.Writer, c *State) error {
	encoded, err := json.Marshal(c)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(to)
	fields := json.NewDecoder(bytes.NewReader(encoded))
	if _, err := fields.Token(); err != nil { // the opening brace
		return err
	}
	for fields.More() {
		name, err := fields.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := fields.Decode(&value); err != nil {
			return err
		}
		if err := writeField(w, name.(string), value); err != nil {
			return err
		}
	}
	return w.Flush()
}

func writeField(w io.Writer, name string, value json.RawMessage) error {
	var items []json.RawMessage
	if isList := json.Unmarshal(value, &items) == nil && len(items) > 0; !isList {
		return writePiece(w, map[string]json.RawMessage{name: value})
	}
	if _, err := io.WriteString(w, name+":\n"); err != nil {
		return err
	}
	for item := range slices.Chunk(items, 1) {
		if err := writePiece(w, item); err != nil {
			return err
		}
	}
	return nil
}

// writePiece writes the JSON form of a value as YAML.
func writePiece(w io.Writer, piece any) error {
	encoded, err := json.Marshal(piece)
	if err != nil {
		return err
	}
	var value any
	if err := utiljson.Unmarshal(encoded, &value); err != nil {
		return err
	}
	encoder := yamlv3.NewEncoder(w)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(quoteUnusual(value)); err != nil {
		return err
	}
	return encoder.Close()
}

// quoteUnusual marks the strings in a JSON value that might not be read back unchanged without double quotes: those
// with line breaks or invisible characters, and the merge key. Tenants can put them into annotations and selectors.
func quoteUnusual(value any) any {
	switch value := value.(type) {
	case string:
		if value == "<<" || strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return doubleQuoted(value)
		}
	case []any:
		for i := range value {
			value[i] = quoteUnusual(value[i])
		}
	case map[string]any:
		quoted := make(map[any]any, len(value))
		for key, element := range value {
			quoted[quoteUnusual(key)] = quoteUnusual(element)
		}
		return quoted
	}
	return value
}

type doubleQuoted string

// MarshalYAML implements yaml.Marshaler.
func (s doubleQuoted) MarshalYAML() (any, error) {
	return &yamlv3.Node{Kind: yamlv3.ScalarNode, Style: yamlv3.DoubleQuotedStyle, Value: string(s)}, nil
}
