// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"testing"
	"time"
)

func TestStable(t *testing.T) {
	t.Parallel()
	cut := time.Now().Add(-time.Minute)
	p := &TCP{timeout: connectTimeout}
	for i := range 100 { // one connection every 10 ms, of which the 30th to the 49th fail
		begun := cut.Add(time.Duration(i-10) * 10 * time.Millisecond)
		if i >= 30 && i < 50 {
			p.fail(begun)
		} else {
			p.good = append(p.good, begun)
		}
	}
	p.good = append(p.good, time.Now()) // whether those before it fail is not known yet
	if since, ok := p.Stable(cut, 50); !ok || since.Sub(cut) != 400*time.Millisecond {
		t.Errorf("steady %t since %v after the cut, want 400 ms", ok, since.Sub(cut))
	}
	if _, ok := p.Stable(cut, 51); ok {
		t.Error("a connection of the last half second counts")
	}
	want := "...xx....."
	if got := p.Line(cut.Add(-100*time.Millisecond), 100*time.Millisecond)[:10]; got != want {
		t.Errorf("drawn as %s, want %s", got, want)
	}
}
