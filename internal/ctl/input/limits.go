// SPDX-License-Identifier: Apache-2.0

package input

import (
	"errors"
	"fmt"
	"io"
)

// The limits for one file, which docs/limits.md lists. A dump of 10,000 Services on 1,000 nodes uses less than a third
// of each.
const (
	// maxFileSize applies to the file, and to its JSON form, in which aliases are expanded.
	maxFileSize = 256 << 20
	// maxPieceSize limits the YAML that is parsed at once. The API server accepts objects of up to 3 MiB.
	maxPieceSize = 4 << 20
	// maxPieces limits the documents, together with the pieces that large YAML documents are split into.
	maxPieces = 250_000
	// maxValues counts field names, too. Mappings have a lower limit, because each can decode to a large struct.
	maxValues   = 10_000_000
	maxMappings = 1_500_000
	maxDepth    = 100
)

// ErrLimit is wrapped by the errors for files that exceed a limit.
var ErrLimit = errors.New("the file exceeds heraldctl's limit")

var (
	errFileSize  = fmt.Errorf("%w of %d MiB", ErrLimit, maxFileSize>>20)
	errPieceSize = fmt.Errorf("%w of %d MiB for one YAML object, with its aliases expanded", ErrLimit, maxPieceSize>>20)
	errPieces    = fmt.Errorf("%w of %d objects", ErrLimit, maxPieces)
	errValues    = fmt.Errorf("%w of %d keys and values", ErrLimit, maxValues)
	errMappings  = fmt.Errorf("%w of %d mappings", ErrLimit, maxMappings)
	errDepth     = fmt.Errorf("%w of %d levels of nesting", ErrLimit, maxDepth)
)

// usage is how much of the limits a file has used so far.
type usage struct {
	size, pieces, values, mappings int
}

func (u *usage) addPiece() error {
	u.pieces++
	if u.pieces > maxPieces {
		return errPieces
	}
	return nil
}

// addJSON accounts for a document, or a piece of one.
func (u *usage) addJSON(text []byte) error {
	u.size += len(text)
	if u.size > maxFileSize {
		return errFileSize
	}
	decoder := newJSONDecoder(text)
	for {
		token, err := decoder.ReadToken()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch token.Kind() {
		case '}', ']':
			continue
		case '{':
			u.mappings++
		}
		u.values++
		switch {
		case decoder.StackDepth() > maxDepth:
			return errDepth
		case u.values > maxValues:
			return errValues
		case u.mappings > maxMappings:
			return errMappings
		}
	}
}
