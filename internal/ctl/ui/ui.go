// SPDX-License-Identifier: Apache-2.0

// Package ui serves the web UI:
//
//	ctl.View --Show--> overview --the page's query--> screen --JSON, polled--> page/main.js
//
// An overview describes the whole cluster. A screen is the part of it that one browser tab shows, so its size does not
// depend on the size of the cluster. The page is read-only, and is served only to a browser that has the random token
// in its URL.
package ui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/ctl"
)

//go:embed page
var files embed.FS

// Server serves the page for the last View that it was given. Call Show or ShowDump before it serves requests. It is
// safe for concurrent use, but only one goroutine may call Show.
type Server struct {
	token string // the secret first element of every path
	page  http.Handler

	mu       sync.Mutex // guards the fields below
	overview *overview
	source   source
}

// update is the answer to each poll of the page.
type update struct {
	Freshness freshness `json:"freshness"`
	// Version identifies the overview. If the page's "have" parameter is the same, Screen is omitted.
	Version string  `json:"version"`
	Screen  *screen `json:"screen,omitempty"`
}

// New returns a server that has nothing to show yet.
func New() *Server {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic("ui: " + err.Error()) // the directory is embedded above
	}
	return &Server{token: rand.Text(), page: http.FileServerFS(page)}
}

// Path returns the URL path of the page. It contains the token.
func (s *Server) Path() string { return "/" + s.token + "/" }

// Show publishes a view that matched the cluster at the given time. The page is live only for as long as the calls keep
// coming, so repeat the call, with the same view, while nothing changes.
func (s *Server) Show(v *ctl.View, at time.Time) error { return s.publish(v, source{at: at}) }

// ShowDump publishes the view of a dump.
func (s *Server) ShowDump(v *ctl.View) error {
	return s.publish(v, source{at: v.Cluster.Taken.Time, isDump: true})
}

// ShowError marks the page as stale until the next Show. It keeps its data.
func (s *Server) ShowError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.source.err = err
}

func (s *Server) publish(v *ctl.View, from source) error {
	o, _ := s.current()
	if o == nil || o.view != v {
		var err error
		if o, err = newOverview(v, o, from.at); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overview, s.source = o, from
	return nil
}

func (s *Server) current() (*overview, source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.overview, s.source
}

// Serve answers requests until ctx ends, and then returns nil.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	srv := &http.Server{Handler: s, ReadHeaderTimeout: 5 * time.Second}
	stop := context.AfterFunc(ctx, func() { srv.Close() })
	defer stop()
	if err := srv.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "+
		"img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	token, path, hasSlash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case !s.authorized(r.Host, token):
		http.Error(w, "Open the URL printed by heraldctl ui.", http.StatusForbidden)
	case r.Method != http.MethodGet:
		http.Error(w, "This page is read-only.", http.StatusMethodNotAllowed)
	case !hasSlash: // the page refers to its files by relative URLs
		http.Redirect(w, r, s.Path(), http.StatusFound)
	case path == "updates":
		s.serveUpdate(w, r)
	default:
		http.StripPrefix("/"+token, s.page).ServeHTTP(w, r)
	}
}

// authorized reports whether a request has the token, and a Host header that names the loopback address. The latter
// prevents DNS rebinding.
func (s *Server) authorized(hostPort, token string) bool {
	host, _, err := net.SplitHostPort(hostPort)
	isLoopback := err == nil && (host == "127.0.0.1" || host == "localhost")
	return isLoopback && subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) == 1
}

// serveUpdate answers a poll. Polling, unlike a stream, tells the page when heraldctl stops responding, and does not
// occupy one of the six connections that a browser allows for all its tabs.
func (s *Server) serveUpdate(w http.ResponseWriter, r *http.Request) {
	params := r.URL.Query()
	o, from := s.current()
	u := update{Version: strconv.Itoa(o.version)}
	if params.Get("have") != u.Version {
		u.Screen = o.screen(params)
	}
	u.Freshness = from.freshness(time.Now())
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(u) // the browser may be gone
}
