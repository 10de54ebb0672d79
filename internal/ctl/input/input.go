// SPDX-License-Identifier: Apache-2.0

// Package input reads the JSON and YAML files that are passed to heraldctl: dumps, manifests and backups.
//
// Such a file may come from a bug report or a pull request, and a few kilobytes of it can decode to gigabytes. This
// package converts it to JSON, and refuses it as soon as it exceeds a limit. The result is safe to unmarshal.
package input

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
)

// ReadText reads a file to its end, and returns it as UTF-8. Windows tools add a byte order mark, or write UTF-16.
func ReadText(r io.Reader) ([]byte, error) {
	decoded := transform.NewReader(r, unicode.BOMOverride(transform.Nop))
	text, err := io.ReadAll(io.LimitReader(decoded, maxFileSize+1))
	if len(text) > maxFileSize {
		return nil, errFileSize
	}
	return text, err
}

// Unmarshal decodes a file that contains at most one document.
func Unmarshal(text []byte, into any) error {
	var only []byte
	for document, err := range Documents(text) {
		switch {
		case err != nil:
			return err
		case IsEmpty(document):
			continue
		case only != nil:
			return errors.New("it contains more than one document")
		}
		only = document
	}
	if only == nil {
		return nil
	}
	return json.Unmarshal(only, into)
}

// IsEmpty reports whether a result of Documents has no content, like a YAML document that consists of comments.
func IsEmpty(document []byte) bool { return string(document) == "null" }

// Documents yields the documents of a JSON or YAML stream as JSON. It stops after an error.
func Documents(text []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		s := &stream{rest: text}
		for {
			document, err := s.next()
			if errors.Is(err, io.EOF) || !yield(document, err) || err != nil {
				return
			}
		}
	}
}

// stream splits a file into documents. As in kubectl, it is read as JSON for as long as possible, and then as YAML.
type stream struct {
	// rest is the text after the last JSON document.
	rest []byte
	// yaml reads rest, once that has turned out not to be JSON.
	yaml *utilyaml.YAMLReader
	used usage
}

// next returns the next document, or io.EOF.
func (s *stream) next() ([]byte, error) {
	if err := s.used.addPiece(); err != nil {
		return nil, err
	}
	if s.yaml != nil || !utilyaml.IsJSONBuffer(s.rest) {
		return s.nextYAML()
	}
	document, jsonErr := s.nextJSON()
	if jsonErr == nil {
		return document, s.used.addJSON(document)
	}
	// YAML's flow style starts with a brace, too. If both fail, the text is more likely to be broken JSON.
	document, err := s.nextYAML()
	if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", jsonErr)
	}
	return document, nil
}

func (s *stream) nextJSON() ([]byte, error) {
	decoder := newJSONDecoder(s.rest)
	document, err := decoder.ReadValue()
	if err != nil {
		return nil, err
	}
	s.rest = bytes.TrimSpace(s.rest[decoder.InputOffset():])
	return document, nil
}

func (s *stream) nextYAML() ([]byte, error) {
	if s.yaml == nil {
		s.yaml = utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(s.rest)))
	}
	document, err := s.yaml.Read()
	if err != nil {
		return nil, err
	}
	return s.used.convertYAML(document)
}

// newJSONDecoder returns a decoder that accepts what encoding/json does. With a Buffer, it does not copy the text.
func newJSONDecoder(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(text),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}
