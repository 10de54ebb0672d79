// SPDX-License-Identifier: Apache-2.0

// Package ui serves the web UI. The page draws an overview, and redraws it after every change:
//
//	API server --watch--> cluster.Watcher --cluster.Read--> overview --server-sent events--> page/page.js
//
// The page is read-only, and is served only to a browser that has the random token in its URL.
package ui

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/explain"
)

//go:embed page
var files embed.FS

// Server serves the page for the last View that it was given. It is safe for concurrent use.
type Server struct {
	token string // the secret first element of every path
	page  http.Handler

	mu      sync.Mutex // guards the fields below
	view    *ctl.View
	data    []byte        // the last update, as JSON
	changed chan struct{} // closed and replaced when data changes
}

// update is the server-sent event that the page draws.
type update struct {
	overview
	// ReadError says why the cluster could not be read again. If it is set, the overview may be out of date.
	ReadError string `json:"readError"`
}

// New returns a server that has nothing to show yet.
func New() *Server {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic("ui: " + err.Error()) // the directory is embedded above
	}
	return &Server{token: rand.Text(), page: http.FileServerFS(page), changed: make(chan struct{})}
}

// Path returns the URL path of the page. It contains the token.
func (s *Server) Path() string { return "/" + s.token + "/" }

// Show sends a view to all open pages, unless they show the same already. If readError is not empty, the pages warn
// with it that the view may be out of date.
func (s *Server) Show(v *ctl.View, readError string) error {
	o, err := newOverview(v)
	if err != nil {
		return err
	}
	data, err := json.Marshal(update{overview: o, ReadError: readError})
	if err != nil {
		return fmt.Errorf("encode the overview: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view = v
	if !bytes.Equal(data, s.data) {
		s.data = data
		close(s.changed)
		s.changed = make(chan struct{})
	}
	return nil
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
	token, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case !s.authorized(r.Host, token):
		http.Error(w, "Open the URL printed by heraldctl ui.", http.StatusForbidden)
	case r.Method != http.MethodGet:
		http.Error(w, "This page is read-only.", http.StatusMethodNotAllowed)
	case path == "updates":
		s.serveUpdates(w, r)
	case path == "explain":
		s.serveExplanation(w, r)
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

// serveUpdates streams the current update and every later one as server-sent events.
func (s *Server) serveUpdates(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		s.mu.Lock()
		data := s.data
		changed := s.changed
		s.mu.Unlock()
		if data != nil {
			fmt.Fprintf(w, "data: %s\n\n", data)
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		}
	}
}

// serveExplanation answers with the output of heraldctl explain service, for the parameter service=NAMESPACE/NAME.
func (s *Server) serveExplanation(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	view := s.view
	s.mu.Unlock()
	namespace, name, _ := strings.Cut(r.URL.Query().Get("service"), "/")
	var text bytes.Buffer
	if view == nil {
		text.WriteString("The cluster has not been read yet.")
	} else if err := explain.Service(&text, view, model.ServiceKey{Namespace: namespace, Name: name}, nil); err != nil {
		text.WriteString(err.Error())
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = text.WriteTo(w) // the browser may be gone
}
