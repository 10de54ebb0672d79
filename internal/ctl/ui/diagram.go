// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
)

const (
	// maxDrawnServices is the number of Services up to which a screen has diagrams.
	maxDrawnServices = 6
	// maxBoxes limits the boxes in the columns of routers and nodes.
	maxBoxes = 6
)

// diagram shows the way from clients to the Pods of a few Services, for one protocol:
//
//	L2     VIP ------------> node --> Pods
//	BGP    VIP --> router --> node --> Pods
type diagram struct {
	Protocol string   `json:"protocol"`
	Columns  []column `json:"columns"`
	Links    []link   `json:"links"`
}

type column struct {
	Title string `json:"title"`
	Boxes []*box `json:"boxes"`
}

type box struct {
	ID    string       `json:"id"`
	Title string       `json:"title,omitempty"`
	IPs   []netip.Addr `json:"ips,omitempty"`
	Note  string       `json:"note,omitempty"`
	// Color numbers the Services of a screen from 1. It is 0 for a box that they share.
	Color  int  `json:"color,omitempty"`
	Faulty bool `json:"faulty,omitempty"`
	// A click opens the details of Service, or searches for Search.
	Service string `json:"service,omitempty"`
	Search  string `json:"search,omitempty"`
}

type link struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Color  int    `json:"color,omitempty"`
	Broken bool   `json:"broken,omitempty"`
}

// diagrams draws the Services that some node announces, or should announce. Each protocol gets a diagram of its own.
func (o *overview) diagrams(services []*service) []diagram {
	l2, bgp := newSketch("L2"), newSketch("BGP")
	for i, s := range services {
		color := i + 1
		if len(s.Owners) > 0 {
			l2.addOwners(s, color)
		}
		if paths := o.view.BGPPaths[s.part.ID]; len(paths) > 0 {
			bgp.addPaths(s, color, paths)
		}
	}
	var diagrams []diagram
	for _, k := range []*sketch{l2, bgp} {
		if len(k.vips) > 0 {
			diagrams = append(diagrams, k.finish(o.nodes))
		}
	}
	return diagrams
}

// sketch is a diagram with a box for every router and node, however many there are.
type sketch struct {
	protocol   string
	vips, pods []*box
	// routers says for each router whether some node has a session with it.
	routers map[string]bool
	nodes   map[string]bool
	links   []link
}

func newSketch(protocol string) *sketch {
	return &sketch{protocol: protocol, routers: map[string]bool{}, nodes: map[string]bool{}}
}

func nodeID(name string) string   { return "node:" + name }
func routerID(name string) string { return "router:" + name }

// addEnds adds the first and the last box of a Service, and returns their IDs.
func (k *sketch) addEnds(s *service, color int) (vip, pods string) {
	id := s.label()
	vip, pods = "vip:"+id, "pods:"+id
	k.vips = append(k.vips,
		&box{ID: vip, IPs: s.IPs, Note: s.Name, Color: color, Faulty: s.Problem != "", Service: s.Name})
	k.pods = append(k.pods,
		&box{ID: pods, Title: s.Pods, Note: s.PodPlaces, Color: color, Faulty: s.Problem == problemPodsDown})
	return vip, pods
}

// addOwners draws a Service in L2 mode.
func (k *sketch) addOwners(s *service, color int) {
	vip, pods := k.addEnds(s, color)
	for _, name := range s.Owners {
		k.nodes[name] = true
		k.links = append(k.links,
			link{From: vip, To: nodeID(name), Color: color},
			link{From: nodeID(name), To: pods, Color: color, Broken: s.Problem == problemPodsDown})
	}
}

// addPaths draws a Service in BGP mode, including the sessions that are down.
func (k *sketch) addPaths(s *service, color int, paths []announce.Path) {
	vip, pods := k.addEnds(s, color)
	for i := range paths {
		path := &paths[i]
		node := nodeID(string(path.Node))
		k.nodes[string(path.Node)] = true
		for _, name := range path.Peers {
			router, up := routerID(name), slices.Contains(path.Up, name)
			k.routers[name] = k.routers[name] || up
			k.links = append(k.links,
				link{From: vip, To: router, Color: color, Broken: !slices.Contains(s.routers, name)},
				link{From: router, To: node, Broken: !up})
		}
		if path.Announces() {
			k.links = append(k.links, link{From: node, To: pods, Color: color, Broken: s.Problem == problemPodsDown})
		}
	}
}

// finish lays out the columns, and merges the boxes and links for which there is no room.
func (k *sketch) finish(nodes []*node) diagram {
	merged := map[string]string{}
	d := diagram{Protocol: k.protocol, Columns: []column{{Title: "Clients connect to", Boxes: k.vips}}}
	nodesTitle := "answered by"
	if len(k.routers) > 0 {
		d.Columns = append(d.Columns, column{Title: "through", Boxes: fit(k.routerBoxes(), "router", merged)})
		nodesTitle = "advertised by"
	}
	d.Columns = append(d.Columns,
		column{Title: nodesTitle, Boxes: fit(k.nodeBoxes(nodes), "node", merged)},
		column{Title: "served by", Boxes: k.pods})

	drawn := map[link]bool{}
	for _, l := range k.links {
		l.From, l.To = cmp.Or(merged[l.From], l.From), cmp.Or(merged[l.To], l.To)
		if !drawn[l] {
			drawn[l] = true
			d.Links = append(d.Links, l)
		}
	}
	return d
}

func (k *sketch) routerBoxes() []*box {
	var boxes []*box
	for _, name := range slices.Sorted(maps.Keys(k.routers)) {
		boxes = append(boxes,
			&box{ID: routerID(name), Title: name, Note: "router", Faulty: !k.routers[name], Search: name})
	}
	return boxes
}

// nodeBoxes returns the boxes in the order of the rows. A deleted node has no row, but its reports may still exist.
func (k *sketch) nodeBoxes(rows []*node) []*box {
	var boxes []*box
	deleted := maps.Clone(k.nodes)
	for _, n := range filter(rows, func(n *node) bool { return k.nodes[n.Name] }) {
		delete(deleted, n.Name)
		note := cmp.Or(n.Problem, n.Load)
		boxes = append(boxes,
			&box{ID: nodeID(n.Name), Title: n.Name, Note: note, Faulty: n.Problem != "", Search: n.Name})
	}
	for _, name := range slices.Sorted(maps.Keys(deleted)) {
		boxes = append(boxes, &box{ID: nodeID(name), Title: name, Note: "no longer exists", Faulty: true})
	}
	return boxes
}

// fit returns at most maxBoxes boxes. If there are more, the healthy ones share one. The faulty ones keep their own as
// far as there is room, and are never mixed with healthy ones. merged receives the new ID of each box that is replaced.
func fit(boxes []*box, kind string, merged map[string]string) []*box {
	if len(boxes) <= maxBoxes {
		return boxes
	}
	merge := func(group []*box, id, note string) []*box {
		if len(group) < 2 {
			return group
		}
		for _, b := range group {
			merged[b.ID] = id
		}
		return []*box{{ID: id, Title: count(len(group), kind), Note: note, Faulty: group[0].Faulty}}
	}
	faulty := filter(boxes, func(b *box) bool { return b.Faulty })
	healthy := filter(boxes, func(b *box) bool { return !b.Faulty })
	single := min(len(faulty), maxBoxes-2)
	return slices.Concat(
		faulty[:single],
		merge(faulty[single:], "faulty:"+kind, "also have problems"),
		merge(healthy, "healthy:"+kind, "healthy"),
	)
}
