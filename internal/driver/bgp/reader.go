// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// Lengths in bytes (RFC 4271, section 4.1).
const (
	markerLength = 16
	headerLength = 19
	maxLength    = 4096
)

// The code and the subcodes of a message header error (RFC 4271, section 6.1).
const (
	headerError = 1
	badMarker   = 1
	badLength   = 2
)

// reader reads messages from a stream.
//
// It skips the body of every UPDATE. Herald installs no routes, so a full table or a malformed route costs only the
// copying by the kernel.
type reader struct {
	r      *bufio.Reader
	header [headerLength]byte
}

func newReader(r io.Reader) *reader { return &reader{r: bufio.NewReaderSize(r, maxLength)} }

// malformed returns the error for an invalid message: a bgp.End with a message header error of this subcode.
func malformed(subcode uint8, format string, args ...any) error {
	return bgp.End{Send: &bgp.Notification{Code: headerError, Subcode: subcode}, Text: fmt.Sprintf(format, args...)}
}

// validLength reports whether a message of this type can have this length, which includes the header.
func validLength(t bgp.MessageType, length int) bool {
	if t == bgp.TypeKeepalive {
		return length == headerLength
	}
	return headerLength <= length && length <= maxLength
}

// next returns the next message. The error is a bgp.End if the message is invalid, and io.EOF or io.ErrUnexpectedEOF at
// the end of the stream.
func (r *reader) next() (bgp.Message, error) {
	if _, err := io.ReadFull(r.r, r.header[:]); err != nil {
		return nil, err
	}
	if !bytes.Equal(r.header[:markerLength], bytes.Repeat([]byte{0xff}, markerLength)) {
		return nil, malformed(badMarker, "router sent something that is not BGP")
	}
	length := int(binary.BigEndian.Uint16(r.header[markerLength:]))
	t := bgp.MessageType(r.header[headerLength-1])
	if !validLength(t, length) {
		return nil, malformed(badLength, "router sent %s of %d bytes", t, length)
	}
	if t == bgp.TypeUpdate {
		_, err := r.r.Discard(length - headerLength)
		return bgp.Update{}, err
	}
	body := make([]byte, length-headerLength)
	if _, err := io.ReadFull(r.r, body); err != nil {
		return nil, err
	}
	msg, err := decode(t, body)
	if err != nil {
		return nil, malformed(badLength, "%v", err)
	}
	return msg, nil
}
