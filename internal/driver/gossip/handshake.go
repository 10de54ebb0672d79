// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Each TCP connection begins with a challenge-response handshake. The speaker that accepts the connection sends random
// bytes, and the one that connects answers with their HMAC-SHA-256 (RFC 2104). Without this, anybody could make a
// speaker allocate 20 MB for each connection: so much does memberlist read before it checks the key.
const (
	challengeSize    = 16
	handshakeTimeout = time.Second
)

var errWrongResponse = errors.New("the other side does not know the secret")

// challengeClient returns an error unless the speaker that has connected knows the key.
func challengeClient(conn net.Conn, key []byte) error {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	var challenge [challengeSize]byte
	_, _ = rand.Read(challenge[:]) // never fails
	if _, err := conn.Write(challenge[:]); err != nil {
		return err
	}
	var response [sha256.Size]byte
	if _, err := io.ReadFull(conn, response[:]); err != nil {
		return err
	}
	if !hmac.Equal(response[:], hmacSHA256(key, challenge[:])) {
		return errWrongResponse
	}
	return conn.SetDeadline(time.Time{}) // memberlist sets its own
}

// answerChallenge proves to the speaker that has accepted the connection that this one knows the key.
func answerChallenge(conn net.Conn, key []byte, deadline time.Time) error {
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	var challenge [challengeSize]byte
	if _, err := io.ReadFull(conn, challenge[:]); err != nil {
		return fmt.Errorf("wait for its challenge: %w", err)
	}
	if _, err := conn.Write(hmacSHA256(key, challenge[:])); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}
