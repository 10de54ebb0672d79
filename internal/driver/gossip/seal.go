// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"

	"github.com/heraldlb/herald/internal/core/members"
)

// A datagram is members.Magic or MagicRoutine, the version, the packet, and the first half of
// the HMAC-SHA-256 of all that (RFC 2104 section 5). It is not encrypted: who
// can record it learns the names of nodes, which is no secret, and nothing else.
const (
	version = 1
	sumSize = sha256.Size / 2
	header  = 2
)

// sealer seals and opens datagrams. It is not safe for concurrent use.
type sealer struct {
	hash hash.Hash
	sum  [sha256.Size]byte
	buf  []byte
}

func newSealer(secret []byte) *sealer {
	return &sealer{hash: hmac.New(sha256.New, sign(secret, []byte("herald heartbeat\x00")))}
}

func (s *sealer) mac(b []byte) []byte {
	s.hash.Reset()
	s.hash.Write(b)
	return s.hash.Sum(s.sum[:0])[:sumSize]
}

// seal returns a datagram that is valid until the next call.
func (s *sealer) seal(p *members.Packet) []byte {
	magic := byte(members.Magic)
	if p.Routine {
		magic = members.MagicRoutine
	}
	b := p.Append(append(s.buf[:0], magic, version))
	s.buf = append(b, s.mac(b)...)
	return s.buf
}

// open returns the packet in a datagram that was sealed with the secret.
func (s *sealer) open(b []byte) (members.Packet, bool) {
	if len(b) < header+sumSize || b[0] != members.Magic && b[0] != members.MagicRoutine || b[1] != version {
		return members.Packet{}, false
	}
	body, sum := b[:len(b)-sumSize], b[len(b)-sumSize:]
	if !hmac.Equal(s.mac(body), sum) {
		return members.Packet{}, false
	}
	p, err := members.Decode(body[header:])
	p.Routine = b[0] == members.MagicRoutine
	return p, err == nil
}
