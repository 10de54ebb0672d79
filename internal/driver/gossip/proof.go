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

// A speaker that connects proves first that it knows the secret of the group. The speaker that accepts the connection
// sends a challenge of random bytes, and the other one answers with their HMAC-SHA-256 (RFC 2104). Without this,
// everybody could make a speaker keep 20 MB for each connection: so much does memberlist read before it checks the key.
const (
	challengeSize = 16
	proofTimeout  = time.Second
	// maxStreams need not grow with the cluster: a speaker calls joinParallel others at a time, which it picks at random.
	maxStreams = 256
)

var errProof = errors.New("the other side does not know the secret")

// sign returns the HMAC of data. It also makes keys: one for each purpose, so that the secret is used for nothing else.
func sign(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}

// demandProof returns an error unless the speaker that connected knows the key.
func demandProof(conn net.Conn, key []byte) error {
	if err := conn.SetDeadline(time.Now().Add(proofTimeout)); err != nil {
		return err
	}
	var challenge [challengeSize]byte
	_, _ = rand.Read(challenge[:]) // never fails
	if _, err := conn.Write(challenge[:]); err != nil {
		return err
	}
	var answer [sha256.Size]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return err
	}
	if !hmac.Equal(answer[:], sign(key, challenge[:])) {
		return errProof
	}
	return conn.SetDeadline(time.Time{}) // memberlist sets its own
}

// giveProof answers the challenge of the speaker that was called.
func giveProof(conn net.Conn, key []byte, deadline time.Time) error {
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	var challenge [challengeSize]byte
	if _, err := io.ReadFull(conn, challenge[:]); err != nil {
		return fmt.Errorf("wait for its challenge: %w", err)
	}
	if _, err := conn.Write(sign(key, challenge[:])); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}
