// SPDX-License-Identifier: Apache-2.0

// Package ui is the page of heraldctl ui. It draws what package ctl says about a cluster, and draws it again after every
// change:
//
//	API server --watch--> kube.Mirror --ctl.Read--> Picture --server-sent events--> page/page.js
//
// The page changes nothing, and only the browser that has the token gets it.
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
)

//go:embed page
var files embed.FS

// Server shows the last View that it was given.
type Server struct {
	token string
	page  http.Handler

	mu    sync.Mutex // guards what follows
	view  *ctl.View
	data  []byte        // the picture as JSON
	newer chan struct{} // closed when there is another picture
}

// New returns a server that has nothing to show yet.
func New() *Server {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic("ui: " + err.Error()) // the directory is embedded above
	}
	return &Server{token: rand.Text(), page: http.FileServerFS(page), newer: make(chan struct{})}
}

// Path is where the page is. Nobody can guess it.
func (s *Server) Path() string { return "/" + s.token + "/" }

// Show shows a view. The trouble says why it may be old.
func (s *Server) Show(v *ctl.View, trouble string) error {
	picture, err := v.Overview()
	if err != nil {
		return err
	}
	data, err := json.Marshal(struct {
		ctl.Overview
		Trouble string `json:"trouble"`
	}{picture, trouble})
	if err != nil {
		return fmt.Errorf("encode the picture: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view = v
	if !bytes.Equal(data, s.data) {
		close(s.newer)
		s.data, s.newer = data, make(chan struct{})
	}
	return nil
}

// Serve answers requests until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	srv := &http.Server{Handler: s, ReadHeaderTimeout: 5 * time.Second}
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	if err := srv.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler. It accepts only clients that have the token. The host name must be
// this machine's, which prevents DNS rebinding.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "+
		"img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	host, _, err := net.SplitHostPort(r.Host)
	token, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case err != nil || host != "127.0.0.1" && host != "localhost",
		subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) != 1:
		http.Error(w, "Open the address that heraldctl ui has printed.", http.StatusForbidden)
	case r.Method != http.MethodGet:
		http.Error(w, "This page changes nothing.", http.StatusMethodNotAllowed)
	case path == "pictures":
		s.pictures(w, r)
	case path == "explain":
		s.explain(w, r)
	default:
		http.StripPrefix("/"+token, s.page).ServeHTTP(w, r)
	}
}

// pictures sends the picture, and again each time it has changed.
func (s *Server) pictures(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		s.mu.Lock()
		data, newer := s.data, s.newer
		s.mu.Unlock()
		if data != nil {
			fmt.Fprintf(w, "data: %s\n\n", data)
		}
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-newer:
		}
	}
}

// explain says what heraldctl explain service says.
func (s *Server) explain(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	view := s.view
	s.mu.Unlock()
	namespace, name, _ := strings.Cut(r.URL.Query().Get("service"), "/")
	var text bytes.Buffer
	if view == nil {
		text.WriteString("The cluster has not been read yet.")
	} else if err := view.Explain(&text, model.ServiceKey{Namespace: namespace, Name: name}); err != nil {
		text.WriteString(err.Error())
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = text.WriteTo(w) // the browser may be gone
}
