// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

var inLab = flag.Bool("lab", false, "run the events against Herald, in a lab")

// The events run one at a time: they share a lab, and their time limits need an idle host.
func TestEvents(t *testing.T) {
	if !*inLab {
		t.Skip("make test-everyday runs this")
	}
	root := repo.Path()
	record := HeraldRecord(root)
	var defaultCosts, netAdminCosts, fastCosts map[string]Cost
	t.Run("default", func(t *testing.T) {
		defaultCosts = runEvents(t, startSuite(t, root, record), Events(), nil)
	})
	t.Run("netAdmin", func(t *testing.T) {
		suite := startSuite(t, root, record+"-netadmin", "speaker.netAdmin=true")
		netAdminCosts = runEvents(t, suite, Events(), defaultCosts)
	})
	t.Run("fast", func(t *testing.T) {
		suite := startSuite(t, root, record+"-fast", lab.FastFailover()...)
		fastCosts = runEvents(t, suite, FastFailoverEvents(), nil)
	})
	if len(defaultCosts)+len(netAdminCosts)+len(fastCosts) == 0 && !t.Failed() {
		t.Error("the -run pattern matches no event")
	}
}

// runEvents returns the costs by event. None may be avoidable, or exceed its entry in defaultCosts.
func runEvents(t *testing.T, suite *Suite, events []Event, defaultCosts map[string]Cost) map[string]Cost {
	t.Helper()
	costs := map[string]Cost{}
	for _, e := range events {
		t.Run(e.Name, func(t *testing.T) {
			cost, err := suite.Measure(t.Context(), e)
			if err != nil {
				t.Fatal(err)
			}
			costs[e.Name] = cost
			t.Logf("cost: %s", cost)
			if avoidable := e.Avoidable(cost); len(avoidable) > 0 {
				t.Errorf("avoidable cost: %s", avoidable)
			}
			if baseline, measured := defaultCosts[e.Name]; measured && isWorse(cost, baseline) {
				t.Errorf("the cost with default values is lower: %s", baseline)
			}
		})
	}
	return costs
}

func startSuite(t *testing.T, root string, record Record, chartValues ...string) *Suite {
	t.Helper()
	options := LabOptions()
	options.Name = fmt.Sprintf("everyday-%d", os.Getpid())
	options.Root = root
	options.ChartValues = chartValues
	l, err := lab.Up(t.Context(), *options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	labtest.SaveLogsOnFailure(t, l, filepath.Join(root, "bin", "everyday", "logs", filepath.Base(t.Name())))
	suite, err := NewSuite(t.Context(), l, root, record)
	if err != nil {
		t.Fatal(err)
	}
	return suite
}

func TestAvoidable(t *testing.T) {
	t.Parallel()
	e := Event{inherent: Cost{lostPaths: 2, brokenBGP: 30}}
	got := e.Avoidable(Cost{lostPaths: 6, brokenBGP: 30, brokenL2: 1, excessARP: 0})
	if diff := cmp.Diff(Cost{lostPaths: 4, brokenL2: 1}, got); diff != "" {
		t.Errorf("avoidable cost (-want +got):\n%s", diff)
	}
}

func TestCompare(t *testing.T) {
	t.Parallel()
	herald := Record(t.TempDir())
	metallb := Record(t.TempDir())
	var events []Event
	for _, row := range []struct {
		event           Event
		metallb, herald Cost
	}{
		{Event{Name: "better"}, Cost{brokenL2: 20}, Cost{brokenL2: 0}},
		{Event{Name: "other-kind"}, Cost{brokenL2: 20}, Cost{excessARP: 1}},
		{Event{Name: "more"}, Cost{brokenBGP: 10}, Cost{brokenBGP: 11}},
		{Event{Name: "rounded"}, Cost{outage: 5}, Cost{outage: 6}},
		{Event{Name: "slower"}, Cost{outage: 5}, Cost{outage: 7}},
		{Event{Name: "exception", exception: true}, Cost{}, Cost{brokenL2: 20}},
	} {
		events = append(events, row.event)
		if err := herald.save(row.event, row.herald); err != nil {
			t.Fatal(err)
		}
		if err := metallb.save(row.event, row.metallb); err != nil {
			t.Fatal(err)
		}
	}
	var table strings.Builder
	if worse, err := Compare(&table, events, herald, metallb); worse != 3 || err != nil {
		t.Errorf("%d events are worse, error %v; want 3", worse, err)
	}
	want := `EVENT       METALLB        HERALD         VERDICT
better      broken-l2=20   none           ok
other-kind  broken-l2=20   excess-arp=1   WORSE
more        broken-bgp=10  broken-bgp=11  WORSE
rounded     outage-s=5     outage-s=6     ok
slower      outage-s=5     outage-s=7     WORSE
exception   none           broken-l2=20   worse, accepted
`
	if diff := cmp.Diff(want, table.String()); diff != "" {
		t.Errorf("table (-want +got):\n%s", diff)
	}
	if _, err := Compare(&table, []Event{{Name: "unmeasured"}}, herald, metallb); err == nil {
		t.Error("want an error for an unmeasured event")
	}
}

func TestBusiestSecond(t *testing.T) {
	t.Parallel()
	var times []time.Time
	for _, ms := range []int64{0, 800, 900, 1100, 1700, 1800, 5000} {
		times = append(times, time.UnixMilli(ms))
	}
	if got := busiestSecond(times); got != 4 {
		t.Errorf("got %d, want 4", got)
	}
}
