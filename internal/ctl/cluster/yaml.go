// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"slices"
	"strconv"
	"strings"
)

// A YAML library needs about 40 times as much memory as the document that it writes, and takes three times as long as
// reading the cluster. This file therefore converts JSON to block-style YAML itself, one token at a time.

// maxImplicitKey is the length up to which a key needs no "?" indicator. YAML 1.2 allows 1,024 (section 8.2.2).
const maxImplicitKey = 1000

// writeYAML writes the fields of a State in the order of their declaration.
func writeYAML(to io.Writer, c *State) error {
	encoded, err := json.Marshal(c)
	if err != nil {
		return err
	}
	y := yamlWriter{from: jsontext.NewDecoder(bytes.NewBuffer(encoded)), to: bufio.NewWriter(to)}
	if _, err := y.from.ReadToken(); err != nil { // the opening brace
		return err
	}
	if err := y.writeEntries('}', "", ""); err != nil {
		return err
	}
	return y.to.Flush()
}

type yamlWriter struct {
	from *jsontext.Decoder
	to   *bufio.Writer
}

// write writes some texts. It flushes only between them, because the writer of render.EscapeControls must see whole
// characters. The bufio.Writer keeps any error for its last Flush.
func (y yamlWriter) write(texts ...string) {
	for _, text := range texts {
		if len(text) > y.to.Available() {
			_ = y.to.Flush()
		}
		_, _ = y.to.WriteString(text)
	}
}

// writeValue writes the next value after a key or a dash with the given indent, and ends the line.
func (y yamlWriter) writeValue(indent string, followsDash bool) error {
	token, err := y.from.ReadToken()
	if err != nil {
		return err
	}
	start := token.Kind()
	var end jsontext.Kind
	switch start {
	case '{':
		end = '}'
	case '[':
		end = ']'
	case '"':
		y.write(" ", yamlString(token.String()), "\n")
		return nil
	default:
		y.write(" ", token.String(), "\n")
		return nil
	}
	if y.from.PeekKind() == end {
		y.write(" ", start.String(), end.String(), "\n")
		_, err := y.from.ReadToken()
		return err
	}
	switch {
	case followsDash:
		return y.writeEntries(end, " ", indent+"  ")
	case end == '}': // as in kubectl's output, a list has the indent of its key
		indent += "  "
	}
	return y.writeEntries(end, "\n"+indent, indent)
}

// writeEntries writes the members of an object, or the items of a list, up to the closing token. prefix precedes the
// first entry, and indent the others.
func (y yamlWriter) writeEntries(end jsontext.Kind, prefix, indent string) error {
	isList := end == ']'
	for y.from.PeekKind() != end {
		y.write(prefix)
		prefix = indent
		if isList {
			y.write("-")
		} else if err := y.writeKey(indent); err != nil {
			return err
		}
		if err := y.writeValue(indent, isList); err != nil {
			return err
		}
	}
	_, err := y.from.ReadToken()
	return err
}

func (y yamlWriter) writeKey(indent string) error {
	token, err := y.from.ReadToken()
	if err != nil {
		return err
	}
	if key := yamlString(token.String()); len(key) > maxImplicitKey {
		y.write("? ", key, "\n", indent, ":")
	} else {
		y.write(key, ":")
	}
	return nil
}

// yamlString quotes a string unless it is a name that YAML cannot take for anything else. Tenants can put any text into
// annotations and selectors. Go's escape sequences are valid in YAML.
func yamlString(text string) string {
	isLetter := func(r rune) bool { return ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') }
	needsQuotes := func(r rune) bool { return !isLetter(r) && !strings.ContainsRune("0123456789-_./", r) }
	isName := text != "" && isLetter(rune(text[0])) && !strings.ContainsFunc(text, needsQuotes)
	keywords := []string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}
	isKeyword := slices.ContainsFunc(keywords, func(keyword string) bool { return strings.EqualFold(keyword, text) })
	if isName && !isKeyword {
		return text
	}
	return strconv.Quote(text)
}
