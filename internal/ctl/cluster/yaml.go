// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	yamlv3 "go.yaml.in/yaml/v3"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

// A YAML library needs about 40 times as much memory as the document that it reads or writes. This file therefore
// passes it one list item at a time.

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

// listStart matches a top-level field whose value is a block sequence, up to the first dash. Its groups are the first
// line, the field's name, and the indented dash.
var listStart = regexp.MustCompile(`^((\w+): *\r?\n)( *-)\s`)

// toJSONInPieces converts a YAML mapping to JSON. It reports false if a piece cannot be parsed alone, because it is
// malformed or refers to an anchor, for example.
func toJSONInPieces(text []byte) (converted []byte, ok bool) {
	startsField := func(line []byte) bool { return !strings.ContainsRune(" \t\r\n#-", rune(line[0])) }
	fields := map[string]json.RawMessage{}
	for _, field := range splitBefore(text, startsField) {
		start := listStart.FindSubmatch(field)
		if start == nil {
			var other map[string]json.RawMessage
			if yaml.Unmarshal(field, &other) != nil {
				return nil, false
			}
			maps.Copy(fields, other)
			continue
		}
		firstLine, name, dash := start[1], start[2], start[3]
		if fields[string(name)], ok = listToJSON(field[len(firstLine):], dash); !ok {
			return nil, false
		}
	}
	converted, err := json.Marshal(fields)
	return converted, err == nil
}

// listToJSON converts a block sequence whose items begin with the indented dash.
func listToJSON(text, dash []byte) (converted []byte, ok bool) {
	var items [][]byte
	for _, item := range splitBefore(text, func(line []byte) bool { return bytes.HasPrefix(line, dash) }) {
		list, err := yaml.YAMLToJSON(item)
		if err != nil || list[0] != '[' {
			return nil, false
		}
		items = append(items, list[1:len(list)-1])
	}
	return slices.Concat([]byte("["), bytes.Join(items, []byte(",")), []byte("]")), true
}

// splitBefore splits a text before each line that starts a piece.
func splitBefore(text []byte, starts func(line []byte) bool) (pieces [][]byte) {
	start, end := 0, 0
	for line := range bytes.Lines(text) {
		if end > start && starts(line) {
			pieces = append(pieces, text[start:end])
			start = end
		}
		end += len(line)
	}
	return append(pieces, text[start:])
}
