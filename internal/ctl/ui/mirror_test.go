// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeAPI has one list, in pages of one item, and one watch at a time.
type fakeAPI struct {
	mu     sync.Mutex // guards the rest
	names  []string
	err    error
	lists  int
	events *io.PipeWriter
}

func (f *fakeAPI) listed() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lists
}

func (f *fakeAPI) answer(err error, names ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.names, f.err = names, err
}

func item(name string) string { return fmt.Sprintf(`{"metadata":{"name":%q}}`, name) }

func (f *fakeAPI) Get(_ context.Context, path string, params url.Values) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if path != "/list" {
		f.lists++
		return []byte(path), nil
	}
	at := 0
	if _, err := fmt.Sscan(params.Get("continue"), &at); err != nil {
		f.lists++
	}
	more := ""
	if at+1 < len(f.names) {
		more = fmt.Sprint(at + 1)
	}
	return fmt.Appendf(nil, `{"metadata":{"resourceVersion":"7","continue":%q},"items":[%s]}`, more, item(f.names[at])), f.err
}

func (f *fakeAPI) Watch(_ context.Context, _ string, params url.Values) (io.ReadCloser, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if params.Get("resourceVersion") != "7" || params.Has("limit") {
		return nil, errors.New("not from where the list ended")
	}
	r, w := io.Pipe()
	f.events = w
	return r, nil
}

// A list is read once. After that its watch keeps it up to date and, when that has ended, another list.
func TestMirror(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		api := &fakeAPI{names: []string{"a", "b"}}
		m := NewMirror(ctx, api)
		check := func(when string, lists int, trouble bool, want ...string) {
			t.Helper()
			got, err := m.Get(ctx, "/list", url.Values{"limit": {"500"}})
			if err != nil || strings.Count(string(got), "metadata") != len(want) {
				t.Errorf("%s: %s, %v, want %v", when, got, err, want)
			}
			for _, name := range want {
				if !strings.Contains(string(got), item(name)) {
					t.Errorf("%s: no %s in %s", when, name, got)
				}
			}
			if api.listed() != lists || (m.Trouble() != "") != trouble {
				t.Errorf("%s: the API server has listed %d times, trouble %q", when, api.listed(), m.Trouble())
			}
			synctest.Wait()
		}
		check("at first", 1, false, "a", "b")
		check("again", 1, false, "a", "b")

		fmt.Fprintf(api.events, `{"type":"ADDED","object":%s}{"type":"DELETED","object":%s}`, item("c"), item("a"))
		<-m.Changed()
		synctest.Wait()
		check("after two events", 1, false, "b", "c")

		api.answer(errors.New("down"), "d")
		api.events.Close()
		for len(m.changed) > 0 {
			<-m.Changed()
		}
		<-m.Changed()
		check("the API server is down", 2, true, "b", "c")

		api.answer(nil, "d")
		<-m.Changed()
		check("it is back", 3, false, "d")
		stop()
		api.events.Close()
		synctest.Wait()
	})
}

// A list that the user may not see is an error, and not asked for again at once.
func TestMirrorForbidden(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := &fakeAPI{names: []string{"a"}, err: errors.New("forbidden")}
		m := NewMirror(t.Context(), api)
		for range 2 {
			if _, err := m.Get(t.Context(), "/list", url.Values{"limit": {"500"}}); !errors.Is(err, api.err) || api.listed() != 1 {
				t.Errorf("error %v after %d requests", err, api.listed())
			}
		}
	})
}

// Single objects, and errors, are good for a while only.
func TestMirrorSingle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := &fakeAPI{}
		m := NewMirror(t.Context(), api)
		for range 3 {
			if got, err := m.Get(t.Context(), "/one", nil); string(got) != "/one" || err != nil {
				t.Errorf("%s, %v", got, err)
			}
		}
		if api.listed() != 1 {
			t.Errorf("asked %d times for the same", api.listed())
		}
		time.Sleep(askAgain + 1) // in the bubble, this takes no time
		if _, _ = m.Get(t.Context(), "/one", nil); api.listed() != 2 {
			t.Errorf("asked %d times, want once more", api.listed())
		}
	})
}
