// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Definition describes a metric, without its values. docs/reference/metrics.md lists the definitions of both
// components.
type Definition struct {
	Name, Type, Help string
	Labels           []string
}

// The types of metrics.
const (
	counter   = "counter"
	gauge     = "gauge"
	histogram = "histogram"
)

func (m *Metrics) add(c prometheus.Collector, definitions ...Definition) {
	m.Registry.MustRegister(c)
	m.Definitions = append(m.Definitions, definitions...)
}

// counter registers a counter that the caller updates directly, unlike the metrics of a group.
func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	m.add(c, Definition{Name: name, Type: counter, Help: help, Labels: labels})
	return c
}

func (m *Metrics) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
	m.add(g, Definition{Name: name, Type: gauge, Help: help, Labels: labels})
	return g
}

func (m *Metrics) histogram(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, labels)
	m.add(h, Definition{Name: name, Type: histogram, Help: help, Labels: labels})
	return h
}

// group is a prometheus.Collector for the metrics of one kind of item, such as BGP sessions. The values are read from
// state at each scrape, so an item that is gone has no series. With a nil state there are no series.
type group[T any] struct {
	state func() []T
	// labels are the label names that all metrics of the group have, and values returns their values for one item.
	// Both are nil in a group without labels.
	labels  []string
	values  func(*T) []string
	metrics []metric[T]
	descs   []*prometheus.Desc // of the metrics, in the same order
}

type metric[T any] struct {
	name, kind, help string
	value            func(*T) float64
}

// presence returns the only metric of a group whose labels carry all the information: a gauge that is 1 for each item.
func presence[T any](name, help string) []metric[T] {
	return []metric[T]{{name: name, kind: gauge, help: help, value: func(*T) float64 { return 1 }}}
}

// addScalar registers one metric without labels. state returns at most one element.
func addScalar[T any](m *Metrics, state func() []T, only metric[T]) {
	addGroup(m, &group[T]{state: state, metrics: []metric[T]{only}})
}

func addGroup[T any](m *Metrics, g *group[T]) {
	var definitions []Definition
	for _, x := range g.metrics {
		definitions = append(definitions, Definition{Name: x.name, Type: x.kind, Help: x.help, Labels: g.labels})
		g.descs = append(g.descs, prometheus.NewDesc(x.name, x.help, g.labels, nil))
	}
	m.add(g, definitions...)
}

// Describe implements prometheus.Collector.
func (g *group[T]) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range g.descs {
		ch <- d
	}
}

// Collect implements prometheus.Collector. Of two items with the same labels, such as two BGPPeers for one router,
// only the first has series: duplicates would fail the whole scrape.
func (g *group[T]) Collect(ch chan<- prometheus.Metric) {
	if g.state == nil {
		return
	}
	items := g.state()
	seen := make(map[string]bool, len(items))
	for i := range items {
		var values []string
		if g.values != nil {
			values = g.values(&items[i])
		}
		key := strings.Join(values, "\x00")
		if seen[key] {
			continue
		}
		seen[key] = true
		for j, m := range g.metrics {
			kind := prometheus.GaugeValue
			if m.kind == counter {
				kind = prometheus.CounterValue
			}
			ch <- prometheus.MustNewConstMetric(g.descs[j], kind, m.value(&items[i]), values...)
		}
	}
}

// Latest holds the items of a group that its producer replaces at each change. It is safe for concurrent use. The
// zero value is empty.
type Latest[T any] struct{ items atomic.Pointer[func() []T] }

// Set replaces the whole state. The slice must not change afterwards.
func (l *Latest[T]) Set(items []T) { l.SetFunc(func() []T { return items }) }

// SetFunc is Set for a state that changes more often than it is scraped. items is called from other goroutines.
func (l *Latest[T]) SetFunc(items func() []T) { l.items.Store(&items) }

// Get returns the state.
func (l *Latest[T]) Get() []T {
	if items := l.items.Load(); items != nil {
		return (*items)()
	}
	return nil
}
