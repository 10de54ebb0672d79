// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import "time"

// scanner runs one pass over conntrack at a time, in a goroutine of its own: that takes long on a busy node, and a
// switchover must not wait for it.
type scanner struct {
	// pauseFactor bounds the CPU time: the pause after a scan is so many times its duration.
	pauseFactor int64
	// results receives the result of the running scan. Pass it to finish.
	results chan scanResult
	running bool
	next    time.Time // no scan begins before then
	err     error     // of the last scan
}

type scanResult struct {
	began    time.Time
	duration time.Duration
	err      error
}

func newScanner(pauseFactor int64) scanner {
	return scanner{pauseFactor: pauseFactor, results: make(chan scanResult, 1)}
}

// due reports whether a scan may begin.
func (s *scanner) due() bool { return !s.running && !time.Now().Before(s.next) }

// start begins a scan. What that writes belongs to it until its result has been received.
func (s *scanner) start(scan func() error) {
	s.running = true
	began := time.Now()
	go func() {
		err := scan()
		s.results <- scanResult{began: began, duration: time.Since(began), err: err}
	}()
}

func (s *scanner) finish(result scanResult) {
	s.running = false
	s.err = result.err
	pause := time.Duration(s.pauseFactor) * result.duration
	if result.err != nil {
		pause = max(pause, checkInterval)
	}
	s.next = time.Now().Add(pause)
}

// wait returns when no scan is running.
func (s *scanner) wait() {
	if s.running {
		s.finish(<-s.results)
	}
}
