// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import "time"

// scanner runs one conntrack scan at a time, in a separate goroutine. A scan is slow on a busy node, and must not delay
// a switchover.
type scanner struct {
	// pauseFactor limits CPU usage: the pause after a scan is pauseFactor times the scan's duration.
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

// start runs scan in the background. The caller must not access anything that scan writes until it has received the
// result.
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
