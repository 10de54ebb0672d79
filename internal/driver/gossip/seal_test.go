// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"encoding/hex"
	"testing"
)

func TestSeal(t *testing.T) {
	t.Parallel()
	mine := newSealer([]byte("secret"))
	b := bytes.Clone(mine.seal([]byte("message")))
	if got, ok := newSealer([]byte("secret")).open(b); !ok || string(got) != "message" {
		t.Errorf("with the same secret: %q, %v", got, ok)
	}
	if _, ok := newSealer([]byte("another")).open(b); ok {
		t.Error("opened with another secret")
	}
	for i := range b {
		forged := bytes.Clone(b)
		forged[i] ^= 0x10
		if _, ok := mine.open(forged); ok {
			t.Errorf("opened although byte %d was changed", i)
		}
		if _, ok := mine.open(b[:i]); ok {
			t.Errorf("opened although only %d of %d bytes came", i, len(b))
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
