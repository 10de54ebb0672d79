// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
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
	OnlyAll    bool // it skips itself without Options.All
	wish
}

// A Chain is scenarios that run one after the other with one Herald, always in this order.
type Chain []Scenario

func (c Chain) cluster() lab.Cluster { return c[0].Cluster() }

// length counts the scenarios, and a long one three times.
func (c Chain) length() (n int) {
	for _, sc := range c {
		if n++; sc.long {
			n += 2
		}
	}
	return n
}

// Load reads the scenarios of a directory: the files named *.txtar.
func Load(dir string) ([]Chain, error) {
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
		head, rest, _ := strings.Cut(string(text), "\nlab ")
		line, _, _ := strings.Cut(rest, "\n")
		w, err := parseLab(strings.Fields(line))
		if err != nil {
			return nil, fmt.Errorf("%s: lab: %w", file, err)
		}
		all = append(all, Scenario{strings.TrimSuffix(filepath.Base(file), ".txtar"), file, strings.Contains(head, "\n[!all] skip "), w})
	}
	return link(all)
}

// link puts each scenario behind the one that it names.
func link(all []Scenario) (chains []Chain, err error) {
	for after := ""; len(all) > 0; {
		i := slices.IndexFunc(all, func(sc Scenario) bool { return sc.after == after })
		switch {
		case i < 0 && after == "":
			return nil, fmt.Errorf("%s: after=%s: want the last scenario of a chain", all[0].File, all[0].after)
		case i < 0:
			after = ""
			continue
		case after == "":
			chains = append(chains, nil)
		}
		chains[len(chains)-1] = append(chains[len(chains)-1], all[i])
		after = all[i].Name
		all = slices.Delete(all, i, i+1)
	}
	for _, c := range chains {
		err = errors.Join(err, c.shareValues())
	}
	return chains, err
}

// shareValues gives each scenario the chart values of all, or says why one Herald cannot serve them.
func (c Chain) shareValues() error {
	if len(c) == 1 {
		return nil
	}
	// Otherwise the addresses of the scenario before would be given out last.
	values := map[string]string{"controller.rememberAddresses": "controller.rememberAddresses=0s"}
	for _, sc := range c {
		if !sc.shares() || sc.Cluster() != c.cluster() || sc.strict != c[0].strict || sc.Namespace != c[0].Namespace {
			return fmt.Errorf("%s: the others of its chain have another kind of lab", sc.File)
		}
		for _, v := range sc.ChartValues {
			key, _, _ := strings.Cut(v, "=")
			if values[key] = cmp.Or(values[key], v); values[key] != v {
				return fmt.Errorf("%s: set=%s: its chain has %s", sc.File, v, values[key])
			}
		}
	}
	for i := range c {
		c[i].ChartValues = slices.Sorted(maps.Values(values))
	}
	return nil
}

// Each calls play for each scenario: first for those that are patient, in that many slots at once, then for the strict ones, alone.
// Each slot has at most one lab. They all end before Each returns.
func Each(all []Chain, slots int, play func(*Slot, Scenario)) {
	q := &queue{served: map[lab.Cluster]int{}}
	var strict []Scenario
	for _, c := range slices.SortedStableFunc(slices.Values(all), func(a, b Chain) int { return b.length() - a.length() }) {
		if c[0].strict {
			strict = append(strict, c...)
		} else {
			q.waiting = append(q.waiting, c)
		}
	}
	heir := &Slot{} // keeps a lab for the strict scenarios
	var once sync.Once
	var wg sync.WaitGroup
	for range slots {
		wg.Go(func() {
			slot := &Slot{}
			for c := q.next(nil); c != nil; c = q.next(c) {
				for _, sc := range c {
					play(slot, sc)
				}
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

// queue hands out chains so that few labs are started.
type queue struct {
	mu      sync.Mutex // guards what follows
	waiting []Chain
	served  map[lab.Cluster]int // how many slots have a lab of that kind
}

// next returns a chain for the lab of the last one. If there is none, it chooses the kind of lab with the most work for each slot that
// has one. It returns nil unless more scenarios wait than these slots take next: to start a lab costs as much as a scenario.
func (q *queue) next(last Chain) Chain {
	q.mu.Lock()
	defer q.mu.Unlock()
	wanted := map[lab.Cluster]int{}
	for _, c := range q.waiting {
		wanted[c.cluster()] += c.length()
	}
	var kind lab.Cluster
	if last != nil {
		kind = last.cluster()
		q.served[kind]--
	}
	if len(q.waiting) == 0 {
		return nil
	}
	if wanted[kind] == 0 {
		kind = slices.MaxFunc(q.waiting, func(x, y Chain) int {
			a, b := x.cluster(), y.cluster()
			return cmp.Or(wanted[a]*q.served[b]-wanted[b]*q.served[a], wanted[a]-wanted[b])
		}).cluster()
		if last != nil && wanted[kind] <= q.served[kind] {
			return nil
		}
	}
	i := slices.IndexFunc(q.waiting, func(c Chain) bool { return c.cluster() == kind })
	c := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.served[kind]++
	return c
}
