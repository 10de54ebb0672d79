// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
)

// A datagram is the byte magic, the payload, and a tag: the first half of the HMAC-SHA-256 of both (RFC 2104
// section 5). It is not encrypted: an eavesdropper learns the names and IPs of nodes and Services, which ARP reveals
// as well.
const (
	magic   = 'M' // no packet of memberlist begins with it
	tagSize = sha256.Size / 2
)

// hmacSHA256 returns the HMAC of data.
func hmacSHA256(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}

// deriveKey returns a key for one purpose, so that the secret itself authenticates nothing.
func deriveKey(secret []byte, purpose string) []byte {
	return hmacSHA256(secret, []byte("herald "+purpose+"\x00"))
}

// authenticator signs and verifies datagrams. It is not safe for concurrent use.
type authenticator struct {
	hash     hash.Hash
	sum      [sha256.Size]byte // buffer for tag
	datagram []byte            // buffer for sign
}

func newAuthenticator(secret []byte) *authenticator {
	return &authenticator{hash: hmac.New(sha256.New, deriveKey(secret, "message"))}
}

// tag returns the tag for data. It is valid until the next call.
func (a *authenticator) tag(data []byte) []byte {
	a.hash.Reset()
	a.hash.Write(data)
	return a.hash.Sum(a.sum[:0])[:tagSize]
}

// sign returns the datagram for a payload. It is valid until the next call.
func (a *authenticator) sign(payload []byte) []byte {
	a.datagram = append(a.datagram[:0], magic)
	a.datagram = append(a.datagram, payload...)
	a.datagram = append(a.datagram, a.tag(a.datagram)...)
	return a.datagram
}

// verify returns the payload of a datagram, and whether it was signed with the secret. The payload is part of the
// datagram, and nil if that is too short.
func (a *authenticator) verify(datagram []byte) (payload []byte, authentic bool) {
	end := len(datagram) - tagSize
	if end < 1 {
		return nil, false
	}
	return datagram[1:end], hmac.Equal(a.tag(datagram[:end]), datagram[end:])
}
