// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"encoding/hex"
	"testing"
)

func TestAuthenticator(t *testing.T) {
	t.Parallel()
	mine := newAuthenticator([]byte("secret"))
	b := bytes.Clone(mine.sign([]byte("message")))
	if got, ok := newAuthenticator([]byte("secret")).verify(b); !ok || string(got) != "message" {
		t.Errorf("with the same secret: %q, %v", got, ok)
	}
	if _, ok := newAuthenticator([]byte("another")).verify(b); ok {
		t.Error("accepted with another secret")
	}
	for i := range b {
		forged := bytes.Clone(b)
		forged[i] ^= 0x10
		if _, ok := mine.verify(forged); ok {
			t.Errorf("accepted although byte %d was changed", i)
		}
		if _, ok := mine.verify(b[:i]); ok {
			t.Errorf("accepted although only %d of %d bytes came", i, len(b))
		}
	}
}

// The first half of the SHA-256 of "abc" (FIPS 180-4).
func TestSecretKey(t *testing.T) {
	t.Parallel()
	if got := hex.EncodeToString(secretKey([]byte("abc"))); got != "ba7816bf8f01cfea414140de5dae2223" {
		t.Errorf("got %s", got)
	}
}
