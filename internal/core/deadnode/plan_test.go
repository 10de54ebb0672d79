// SPDX-License-Identifier: Apache-2.0

package deadnode_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
)

var now = time.Unix(1_800_000_000, 0)

// cluster is a compact description of a snapshot.
type cluster struct {
	// speakers: what each says, such as "a:x b:x x" (a and b cannot reach x). "x!" is a node that Kubernetes has lost.
	// "a:x~" means that a also reports x as hung.
	speakers string
	// endpoints: the nodes with a ready Pod of each Service, such as "web=a,x". Services in capitals have no load
	// balancer. The connections of "web!=a,x" need their Pods to be ready.
	endpoints string
	// unreachable are the nodes that the controller cannot reach.
	unreachable string
	// silent are the nodes whose kernels accept the controller's connections, while their kubelets do not respond.
	silent  string
	history deadnode.History
}

// snapshot returns the cluster with faults that have lasted for MaxSilence.
func (c cluster) snapshot() *deadnode.Snapshot {
	s := &deadnode.Snapshot{
		Now:      now,
		Speakers: map[model.NodeName]*announce.Speaker{},
		Served:   map[model.ServiceKey]bool{},
		History:  deadnode.History{},
	}
	maps.Copy(s.History, c.history)
	for word := range strings.FieldsSeq(c.speakers) {
		name, report, _ := strings.Cut(word, ":")
		node, lost := strings.CutSuffix(name, "!")
		speaker := &announce.Speaker{Node: model.NodeName(node), KubeletLost: lost}
		for _, n := range strings.FieldsFunc(report, func(r rune) bool { return r == ',' }) {
			peer, hung := strings.CutSuffix(n, "~")
			speaker.Unreachable = append(speaker.Unreachable, model.NodeName(peer))
			if hung {
				speaker.Hung = append(speaker.Hung, model.NodeName(peer))
			}
		}
		s.Speakers[speaker.Node] = speaker
	}
	for word := range strings.FieldsSeq(c.endpoints) {
		name, nodes, _ := strings.Cut(word, "=")
		name, needsReadiness := strings.CutSuffix(name, "!")
		key := model.ServiceKey{Namespace: "default", Name: name}
		s.Served[key] = strings.ToLower(name) == name
		for n := range strings.SplitSeq(nodes, ",") {
			s.Endpoints = append(s.Endpoints, deadnode.Endpoint{
				Service: key, Node: model.NodeName(n), Pod: pod(strings.ToLower(name), n),
				NeedsReadiness: needsReadiness,
			})
		}
	}
	s.History.RecordSilent(slices.Collect(maps.Keys(s.Speakers)), now.Add(-deadnode.MaxSilence))
	return s
}

func pod(service, node string) deadnode.Pod {
	return deadnode.Pod{Namespace: "default", Name: service + "-" + node, UID: service + node}
}

// plan runs the probes that Plan requests, and formats the result.
func (c cluster) plan(t *testing.T) string {
	t.Helper()
	s := c.snapshot()
	r := deadnode.Plan(s)
	if len(r.Probe) > 0 {
		if len(r.Changes) > 0 {
			t.Error("something is decided before the controller has tried to reach the nodes")
		}
		s.Reached = map[model.NodeName]bool{}
		for _, n := range r.Probe {
			timesOut := r.NeedsKubelet[n] && strings.Contains(c.silent, string(n))
			s.Reached[n] = !timesOut && !strings.Contains(c.unreachable, string(n))
		}
		r = deadnode.Plan(s)
		if len(r.Probe) > 0 {
			t.Errorf("asks again for %v", r.Probe)
		}
	}
	var out []string
	for _, c := range r.Changes {
		words := []string{string(c.Node), string(c.Why.Code)}
		switch {
		case !c.Alive:
			for _, p := range c.Pods {
				words = append(words, p.Name)
			}
		case len(c.Pods) > 0:
			words = append(words, "restore")
		default:
			words = append(words, "leave to the kubelet")
		}
		out = append(out, strings.Join(words, " "))
	}
	return strings.Join(out, "; ")
}

// marked is the history of node x whose Pod of the Service web was marked that long ago.
func marked(last time.Duration, pods ...deadnode.Pod) deadnode.History {
	p := deadnode.NodeHistory{Marked: map[deadnode.Pod]string{}, LastMarked: now.Add(-last)}
	for _, pod := range pods {
		p.Marked[pod] = "1"
	}
	return deadnode.History{"x": p}
}

// afterMassFailure is the history of node x, which was dead together with half of all nodes that long ago, and alone a
// moment ago.
func afterMassFailure(ago time.Duration) deadnode.History {
	h := deadnode.History{"x": {SilentSince: now.Add(-time.Hour)}}
	note := func(c cluster, at time.Time) {
		s := c.snapshot()
		s.Now = at
		s.History = h
		s.Reached = map[model.NodeName]bool{
			"a": true,
			"b": true,
			"x": false,
			"y": !strings.Contains(c.unreachable, "y"),
		}
		h.Record(deadnode.Plan(s).Changes[0], nil, at)
	}
	note(cluster{speakers: "a:x,y b:x,y x y", endpoints: "web=a,x", unreachable: "xy"}, now.Add(-ago))
	note(cluster{speakers: "a:x b:x y:x x", endpoints: "web=a,x", unreachable: "x"}, now.Add(-time.Millisecond))
	return h
}

func TestPlan(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		cluster
		want string
	}{
		{"nothing is wrong", cluster{speakers: "a b x", endpoints: "web=a,x"}, ""},
		{"a node dies", cluster{speakers: "a:x b:x x", endpoints: "web=a,x", unreachable: "x"}, "x NodeDead web-x"},
		{"a node without Pods dies", cluster{speakers: "a:x b:x x", endpoints: "web=a,b", unreachable: "x"}, ""},
		{"its Pods have no load balancer", cluster{speakers: "a:x b:x x", endpoints: "WEB=a,x", unreachable: "x"}, ""},
		{
			"a mark would break the connections of one Pod",
			cluster{speakers: "a:x b:x x", endpoints: "dns!=a,x web=a,x", unreachable: "x"},
			"x NodeDead web-x",
		},
		{
			"a mark would break the Pod's connections through another Service",
			cluster{speakers: "a:x b:x x", endpoints: "WEB!=a,x web=a,x", unreachable: "x"},
			"",
		},

		{"a node hangs", cluster{speakers: "a:x~ b:x~ x", endpoints: "web=a,x", silent: "x"}, "x NodeDead web-x"},
		{"speakers lie that it hangs", cluster{speakers: "a:x~ b:x~ x", endpoints: "web=a,x"}, ""},
		{"only one says that it hangs", cluster{speakers: "a:x~ b:x x", endpoints: "web=a,x", silent: "x"}, ""},
		{"only speaker and kubelet hang", cluster{speakers: "a:x b:x x", endpoints: "web=a,x", silent: "x"}, ""},
		{
			"two say that it hangs, and one reaches its speaker",
			cluster{speakers: "a:x~ b:x~ c x", endpoints: "web=a,x", silent: "x"},
			"",
		},
		{
			"no kubelet responds to the controller",
			cluster{speakers: "a:x~ b:x~ x", endpoints: "web=a,x", silent: "abx"},
			"x DeadNodeUnconfirmed",
		},
		{
			"half of the nodes hang",
			cluster{speakers: "a:x~,y~ b:x~,y~ x y", endpoints: "web=a,x", silent: "xy"},
			"x TooManyDeadNodes",
		},
		{
			"the last Pods are on a node that hangs",
			cluster{speakers: "a:x~ b:x~ x", endpoints: "web=x", silent: "x"},
			"x LastReadyPods",
		},

		{"only the speaker is stopped, or restarts", cluster{speakers: "a:x b:x x", endpoints: "web=a,x"}, ""},
		{"only the kubelet is stopped", cluster{speakers: "a b x!", endpoints: "web=a,x", unreachable: "x"}, ""},
		{
			"one speaker still reaches the node",
			cluster{speakers: "a:x b:x c x", endpoints: "web=a,x", unreachable: "x"},
			"",
		},
		{
			"one speaker has not said anything yet",
			cluster{speakers: "a:x b x", endpoints: "web=a,x", unreachable: "x"},
			"",
		},
		{
			"only the API server reaches the node: it lives",
			cluster{speakers: "a:x b:x x:a,b", endpoints: "web=a,x", unreachable: "x"},
			"",
		},
		{
			"that is how a flapping cable looks, too: nothing if the controller reaches the node",
			cluster{speakers: "a:x b:x x:a,b", endpoints: "web=a,x"},
			"",
		},
		{
			"the node died with an old report",
			cluster{speakers: "a:x b:x x:b", endpoints: "web=a,x", unreachable: "x"},
			"x NodeDead web-x",
		},
		{
			"a speaker that cannot reach the API server says what is no longer true",
			cluster{speakers: "a:x b c x", endpoints: "web=a,x", unreachable: "x"},
			"",
		},
		{
			"one speaker says that all others are dead",
			cluster{speakers: "a:b,c,x b:x c:x x", endpoints: "web=b,x", unreachable: "x"},
			"x NodeDead web-x",
		},
		{
			"one of five denies a death",
			cluster{speakers: "a:b,c,d,e b:x c:x d:x e:x x", endpoints: "web=b,x", unreachable: "x"},
			"x NodeDead web-x",
		},

		{
			"the controller is isolated",
			cluster{speakers: "a:x b:x x", endpoints: "web=a,x", unreachable: "abx"},
			"x DeadNodeUnconfirmed",
		},
		{
			"the controller reaches only its own node",
			cluster{speakers: "a:x b:x x", endpoints: "web=a,x", unreachable: "bx"},
			"x DeadNodeUnconfirmed",
		},
		{
			"two nodes: nobody can confirm it",
			cluster{speakers: "a:x x", endpoints: "web=a,x", unreachable: "x"},
			"x TooManyDeadNodes",
		},
		{
			"two of three nodes",
			cluster{speakers: "a:x,y x y", endpoints: "web=a,x", unreachable: "xy"},
			"x TooManyDeadNodes",
		},
		{
			"a third of the nodes",
			cluster{speakers: "a:x,y b:x,y c:x,y d:x,y x y", endpoints: "web=a,x,y", unreachable: "xy"},
			"x NodeDead web-x; y NodeDead web-y",
		},
		{
			"more than a third",
			cluster{speakers: "a:x,y b:x,y c:x,y x y", endpoints: "web=a,x,y", unreachable: "xy"},
			"x TooManyDeadNodes; y TooManyDeadNodes",
		},
		{
			"a network in two halves, of which one has the API server",
			cluster{speakers: "a:x,y,z b:x,y,z c:x,y,z x y z", endpoints: "web=a,x", unreachable: "xyz"},
			"x TooManyDeadNodes",
		},
		{
			"both halves reach the API server",
			cluster{
				speakers:    "a:x,y,z b:x,y,z c:x,y,z x:a,b,c y:a,b,c z:a,b,c",
				endpoints:   "web=a,x",
				unreachable: "xyz",
			},
			"",
		},
		{"nobody reaches anybody", cluster{speakers: "a:b,x b:a,x x:a,b", endpoints: "web=a,x"}, ""},
		{
			"speakers that are stopped do not count as dead nodes",
			cluster{speakers: "a:x,y b:x,y x y", endpoints: "web=a,x", unreachable: "x"},
			"x NodeDead web-x",
		},
		{
			"another node died a moment ago",
			cluster{
				speakers:    "a:y b:y x:y y",
				endpoints:   "web=a,y",
				unreachable: "y",
				history:     marked(time.Second),
			},
			"y TooManyDeadNodes",
		},
		{
			"another node died a minute ago",
			cluster{
				speakers:    "a:y b:y x:y y",
				endpoints:   "web=a,y",
				unreachable: "y",
				history:     marked(time.Minute),
			},
			"y NodeDead web-y",
		},
		{
			"the network comes back node by node",
			cluster{
				speakers:    "a:x b:x y:x x",
				endpoints:   "web=a,x",
				unreachable: "x",
				history:     afterMassFailure(time.Second),
			},
			"x TooManyDeadNodes",
		},
		{
			"one node does not come back with it",
			cluster{
				speakers:    "a:x b:x y:x x",
				endpoints:   "web=a,x",
				unreachable: "x",
				history:     afterMassFailure(10 * time.Second),
			},
			"x NodeDead web-x",
		},

		{"the last ready Pod", cluster{speakers: "a:x b:x x", endpoints: "web=x", unreachable: "x"}, "x LastReadyPods"},
		{
			"the others are on dead nodes",
			cluster{speakers: "a:x,y b:x,y c:x,y d:x,y x y", endpoints: "web=x,y", unreachable: "xy"},
			"x LastReadyPods; y LastReadyPods",
		},
		{
			"the others are on a node whose speaker is stopped",
			cluster{speakers: "a:x,y b:x,y x y", endpoints: "web=x,y", unreachable: "x"},
			"x NodeDead web-x",
		},
		{
			"another Service would lose its last Pod",
			cluster{speakers: "a:x b:x x", endpoints: "web=a,x WEB=x", unreachable: "x"},
			"x LastReadyPods",
		},
		{
			"the last Pod of one Service, and not of another",
			cluster{speakers: "a:x b:x x", endpoints: "shop=a,x web=x", unreachable: "x"},
			"x NodeDead shop-x",
		},

		{
			"it is done",
			cluster{
				speakers:    "a:x b:x x",
				endpoints:   "web=a",
				unreachable: "x",
				history:     marked(time.Second, pod("web", "x")),
			},
			"",
		},
		{
			"the kubelet says that the Pod is ready",
			cluster{
				speakers:    "a:x b:x x",
				endpoints:   "web=a,x",
				unreachable: "x",
				history:     marked(time.Second, pod("web", "x")),
			},
			"",
		},
		{
			"a Service got another Pod meanwhile",
			cluster{
				speakers:    "a:x b:x x",
				endpoints:   "web=a shop=a,x",
				unreachable: "x",
				history:     marked(time.Second, pod("web", "x")),
			},
			"x NodeDead shop-x",
		},

		{
			"the node is back",
			cluster{speakers: "a b x", endpoints: "web=a", history: marked(time.Second, pod("web", "x"))},
			"x NodeRecovered restore",
		},
		{
			"one speaker reaches it",
			cluster{speakers: "a:x b x", endpoints: "web=a", history: marked(time.Second, pod("web", "x"))},
			"",
		},
		{
			"speakers have started anew and know nothing",
			cluster{
				speakers:    "a b x",
				endpoints:   "web=a",
				unreachable: "x",
				history:     marked(time.Second, pod("web", "x")),
			},
			"",
		},
		{
			"the kubelet has not reported yet",
			cluster{speakers: "a b x!", endpoints: "web=a", history: marked(time.Minute, pod("web", "x"))},
			"x NodeRecovered leave to the kubelet",
		},
		{
			"a flapping cable: dead again",
			cluster{
				speakers:    "a:x b:x x",
				endpoints:   "web=a,x",
				unreachable: "x",
				history:     marked(2 * time.Second),
			},
			"x NodeDead web-x",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(tt.want, tt.plan(t)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestForgedEndpoints: a namespace that names 10,000 Pods on a dead node delays no other one, on that node or on
// another.
func TestForgedEndpoints(t *testing.T) {
	t.Parallel()
	s := cluster{speakers: "a:x,y b:x,y c:x,y d:x,y x y", endpoints: "web=a,x,y"}.snapshot()
	s.Reached = map[model.NodeName]bool{"a": true, "b": true, "c": true, "d": true, "x": false, "y": false}
	attacker := model.ServiceKey{Namespace: "a-first", Name: "evil"}
	s.Served[attacker] = true
	s.Endpoints = append(s.Endpoints, deadnode.Endpoint{Service: attacker, Node: "a"})
	for i := range 10_000 {
		s.Endpoints = append(
			s.Endpoints,
			deadnode.Endpoint{
				Service: attacker,
				Node:    "x",
				Pod:     deadnode.Pod{Namespace: attacker.Namespace, Name: strconv.Itoa(i)},
			},
		)
	}
	r := deadnode.Plan(s)
	order := r.WriteOrder()
	var honest []int
	for i, index := range order {
		if r.Changes[index.Change].Pods[index.Pod].Namespace == "default" {
			honest = append(honest, i)
		}
	}
	if diff := cmp.Diff([]int{1, 3}, honest); diff != "" {
		t.Errorf("the positions of the other namespace (-want +got):\n%s", diff)
	}
	if len(order) > 300 || !r.Recheck {
		t.Errorf("%d Pods in one plan, so the next death would wait; another plan follows: %t", len(order), r.Recheck)
	}
}

// TestSilence plans once a second. In a timeline, node x is silent (#), healthy (.), or has only lost its speaker (s).
// Its Pod is marked (M) or restored (R).
func TestSilence(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, timeline, want string }{
		{"a pause", "###.", "----"},
		{"a failure", "#####.", "---M-R"},
		{"pauses do not add up", "###.###.", "--------"},
		{"pauses while the speaker is down", "ssssss###s###s", "--------------"},
		{"repeated failures", "####.####.", "---MR---MR"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			history := deadnode.History{}
			var got []byte
			for second, state := range tt.timeline {
				got = append(got, planSecond(history, second, state))
			}
			if string(got) != tt.want {
				t.Errorf("timeline %s: got %s, want %s", tt.timeline, got, tt.want)
			}
		})
	}
}

// planSecond runs one step of a timeline of TestSilence.
func planSecond(history deadnode.History, second int, state rune) byte {
	c := cluster{speakers: "a:x b:x x", endpoints: "web=a,x"}
	if state == '.' {
		c.speakers = "a b x"
	}
	s := c.snapshot()
	s.Now = now.Add(time.Duration(second) * time.Second)
	s.History = history
	s.Reached = map[model.NodeName]bool{"a": true, "b": true, "x": state != '#'}
	r := deadnode.Plan(s)
	history.RecordSilent(r.Silent, s.Now)
	if len(r.WriteOrder()) == 0 {
		return '-'
	}
	change := r.Changes[0]
	history.Record(change, map[deadnode.Pod]string{change.Pods[0]: "1"}, s.Now)
	if change.Alive {
		return 'R'
	}
	return 'M'
}

func TestSilenceFollowsDeadInterval(t *testing.T) {
	t.Parallel()
	for deadInterval, wait := range map[time.Duration]time.Duration{
		250 * time.Millisecond: time.Second,
		2 * time.Second:        3 * time.Second,
		10 * time.Second:       3 * time.Second,
	} {
		for _, silence := range []time.Duration{wait - 100*time.Millisecond, wait} {
			s := cluster{speakers: "a:x b:x x", endpoints: "web=a,x"}.snapshot()
			s.Speakers["x"].DeadInterval = deadInterval
			s.Reached = map[model.NodeName]bool{"a": true, "b": true, "x": false}
			s.History = deadnode.History{"x": {SilentSince: now.Add(-silence)}}
			if marked := len(deadnode.Plan(s).Changes) > 0; marked != (silence == wait) {
				t.Errorf("dead interval %v, silent for %v: marked is %t", deadInterval, silence, marked)
			}
		}
	}
}
