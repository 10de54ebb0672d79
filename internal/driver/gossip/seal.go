// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
)

// A datagram is magic, the message, and the first half of the HMAC-SHA-256 of both (RFC 2104 section 5). It is not
// encrypted: who can record it learns the names and addresses of nodes and Services, which ARP tells as well.
const (
	magic   = 'M' // no packet of memberlist begins like that
	sumSize = sha256.Size / 2
)

// sealer seals and opens datagrams. It is not safe for concurrent use.
type sealer struct {
	hash hash.Hash
	sum  [sha256.Size]byte
	buf  []byte
}

func newSealer(secret []byte) *sealer {
	return &sealer{hash: hmac.New(sha256.New, sign(secret, []byte("herald message\x00")))}
}

func (s *sealer) mac(b []byte) []byte {
	s.hash.Reset()
	s.hash.Write(b)
	return s.hash.Sum(s.sum[:0])[:sumSize]
}

// seal returns a datagram that is valid until the next call.
func (s *sealer) seal(message []byte) []byte {
	b := append(append(s.buf[:0], magic), message...)
	s.buf = append(b, s.mac(b)...)
	return s.buf
}

// open returns the message in a datagram that was sealed with the secret.
func (s *sealer) open(b []byte) ([]byte, bool) {
	end := len(b) - sumSize
	if end < 1 || !hmac.Equal(s.mac(b[:end]), b[end:]) {
		return nil, false
	}
	return b[1:end], true
}
