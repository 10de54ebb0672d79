// SPDX-License-Identifier: Apache-2.0

package input

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// A YAML library needs 40 to 150 times as much memory as the text that it parses. It is therefore given a large
// document in pieces: each top-level field, and each item of a top-level list. Dumps and the output of kubectl get can
// be split that way.

// convertYAML converts a document to JSON.
func (u *usage) convertYAML(document []byte) ([]byte, error) {
	if len(document) <= maxPieceSize {
		return u.convertPiece(document)
	}
	converted, err := u.convertInPieces(document)
	if err != nil && !errors.Is(err, ErrLimit) {
		return nil, fmt.Errorf("convert a document of more than %d MiB one list item at a time: %w",
			maxPieceSize>>20, err)
	}
	return converted, err
}

// convertPiece converts a text with one call of the library.
func (u *usage) convertPiece(text []byte) ([]byte, error) {
	if len(text) > maxPieceSize {
		return nil, errPieceSize
	}
	if err := checkAliases(text); err != nil {
		return nil, err
	}
	converted, err := yaml.YAMLToJSON(text)
	if err != nil {
		return nil, syntaxError(err)
	}
	return converted, u.addJSON(converted)
}

// syntaxError shortens an error of a YAML library, which may quote any amount of the text.
func syntaxError(err error) error {
	return fmt.Errorf("error converting YAML to JSON: %.200s", err.Error())
}

// checkAliases fails if a text exceeds maxPieceSize once its aliases are expanded. The library only limits the number
// of values that aliases expand to, and not their size.
func checkAliases(text []byte) error {
	if !bytes.ContainsRune(text, '&') || !bytes.ContainsRune(text, '*') {
		return nil
	}
	var document yamlv3.Node // a Node's aliases are pointers
	if err := yamlv3.Unmarshal(text, &document); err != nil {
		return syntaxError(err)
	}
	size := 0
	var fits func(node *yamlv3.Node, depth int) bool
	fits = func(node *yamlv3.Node, depth int) bool {
		if node.Alias != nil {
			node = node.Alias
		}
		size += len(node.Value) + 1
		exceeds := func(child *yamlv3.Node) bool { return !fits(child, depth+1) }
		return size <= maxPieceSize && depth <= maxDepth+1 && !slices.ContainsFunc(node.Content, exceeds)
	}
	switch {
	case fits(&document, 0):
		return nil
	case size > maxPieceSize:
		return errPieceSize
	default:
		return errDepth // as with an anchor that contains its own alias
	}
}

// listStart matches a top-level field whose value is a block sequence, up to the first dash. Its groups are the first
// line, the field's name, and the indented dash.
var listStart = regexp.MustCompile(`^((\w+): *\r?\n)( *-)\s`)

// convertInPieces converts a mapping. It fails if a piece refers to an anchor in another one.
func (u *usage) convertInPieces(text []byte) ([]byte, error) {
	startsField := func(line []byte) bool { return !strings.ContainsRune(" \t\r\n#-", rune(line[0])) }
	pieces, err := u.split(text, startsField)
	if err != nil {
		return nil, err
	}
	fields := map[string]json.RawMessage{}
	for _, piece := range pieces {
		field, err := u.convertField(piece)
		if err != nil {
			return nil, err
		}
		maps.Copy(fields, field)
	}
	return json.Marshal(fields)
}

// convertField converts one field of a mapping.
func (u *usage) convertField(text []byte) (field map[string]json.RawMessage, err error) {
	if start := listStart.FindSubmatch(text); start != nil {
		firstLine, name, dash := start[1], start[2], start[3]
		list, err := u.convertList(text[len(firstLine):], dash)
		return map[string]json.RawMessage{string(name): list}, err
	}
	converted, err := u.convertPiece(text)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(converted, &field)
	return field, err
}

// convertList converts a block sequence whose items begin with the indented dash.
func (u *usage) convertList(text, dash []byte) ([]byte, error) {
	pieces, err := u.split(text, func(line []byte) bool { return bytes.HasPrefix(line, dash) })
	if err != nil {
		return nil, err
	}
	var items [][]byte
	for i, piece := range pieces {
		list, err := u.convertPiece(piece)
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", i+1, err)
		}
		if list[0] != '[' {
			return nil, fmt.Errorf("item %d: a space must follow the dash", i+1)
		}
		items = append(items, list[1:len(list)-1])
	}
	return slices.Concat([]byte("["), bytes.Join(items, []byte(",")), []byte("]")), nil
}

// split splits a text before each line that starts a piece.
func (u *usage) split(text []byte, starts func(line []byte) bool) (pieces [][]byte, err error) {
	start, end := 0, 0
	for line := range bytes.Lines(text) {
		if end > start && starts(line) {
			if err := u.addPiece(); err != nil {
				return nil, err
			}
			pieces = append(pieces, text[start:end])
			start = end
		}
		end += len(line)
	}
	return append(pieces, text[start:]), nil
}
