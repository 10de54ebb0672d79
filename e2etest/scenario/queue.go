// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/heraldlb/herald/e2etest/lab"
)

// Scenario is a file, and what its command lab asks for.
type Scenario struct {
	Name, File string
	wish
}

// Load reads the scenarios of a directory: the files named *.txtar.
func Load(dir string) ([]Scenario, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("no scenarios in %s", dir)
	}
	var all []Scenario
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		_, rest, _ := strings.Cut(string(text), "\nlab ")
		line, _, _ := strings.Cut(rest, "\n")
		w, err := parseLab(strings.Fields(line))
		if err != nil {
			return nil, fmt.Errorf("%s: lab: %w", file, err)
		}
		all = append(all, Scenario{strings.TrimSuffix(filepath.Base(file), ".txtar"), file, w})
	}
	return all, nil
}

// Each calls play for each scenario: first for those that are patient, in that many slots at once, then for the strict ones, alone.
// Each slot has at most one lab. They all end before Each returns.
func Each(all []Scenario, slots int, play func(*Slot, Scenario)) {
	var patient, strict []Scenario
	for _, sc := range all {
		switch {
		case sc.strict:
			strict = append(strict, sc)
		case sc.long:
			patient = slices.Insert(patient, 0, sc)
		default:
			patient = append(patient, sc)
		}
	}
	q := &queue{waiting: patient, served: map[lab.Cluster]int{}}
	heir := &Slot{} // keeps a lab for the strict scenarios
	var once sync.Once
	var wg sync.WaitGroup
	for range slots {
		wg.Go(func() {
			slot := &Slot{}
			for sc, ok := q.next(nil); ok; sc, ok = q.next(&sc) {
				play(slot, sc)
			}
			if len(strict) > 0 && slot.fits(strict[0].wish) {
				once.Do(func() { heir, slot = slot, heir })
			}
			slot.End()
		})
	}
	wg.Wait()
	defer heir.End()
	for _, sc := range strict {
		play(heir, sc)
	}
}

// queue hands out scenarios so that few labs are started.
type queue struct {
	mu      sync.Mutex // guards what follows
	waiting []Scenario
	served  map[lab.Cluster]int // how many slots have a lab of that kind
}

// next returns a scenario for the lab of the last one. If there is none, it chooses the kind of lab that the fewest slots have, and of
// these the one with the most scenarios. A slot starts no further lab if the running labs have at most one scenario each to go.
func (q *queue) next(last *Scenario) (Scenario, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	wanted := map[lab.Cluster]int{}
	for _, sc := range q.waiting {
		wanted[sc.Cluster()]++
	}
	i := -1
	if last != nil {
		q.served[last.Cluster()]--
		i = slices.IndexFunc(q.waiting, func(sc Scenario) bool { return sc.Cluster() == last.Cluster() })
	}
	if len(q.waiting) == 0 {
		return Scenario{}, false
	}
	if i < 0 {
		first := slices.MinFunc(q.waiting, func(a, b Scenario) int {
			return cmp.Or(q.served[a.Cluster()]-q.served[b.Cluster()], wanted[b.Cluster()]-wanted[a.Cluster()])
		})
		if last != nil && wanted[first.Cluster()] <= q.served[first.Cluster()] {
			return Scenario{}, false
		}
		i = slices.IndexFunc(q.waiting, func(sc Scenario) bool { return sc.Name == first.Name })
	}
	sc := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.served[sc.Cluster()]++
	return sc, true
}
