// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// size describes a cluster. Every hundredth Service, starting with the third, has no Pods.
type size struct {
	nodes, services int
	routers         int // 0: ARP
	idle            int // the number of nodes, from the last one back, whose BGP sessions are down
}

type object = map[string]any

const herald = "metallb-system"

func meta(namespace, name string, labels object) object {
	return object{"namespace": namespace, "name": name, "creationTimestamp": "2026-01-01T00:00:00Z", "labels": labels}
}

// objects returns the objects of a synthetic cluster, by their list in a dump.
func objects(s size) map[string][]object {
	lists := map[string][]object{}
	add := func(list string, o object) { lists[list] = append(lists[list], o) }
	add(
		"ipAddressPools",
		object{"metadata": meta(herald, "first-pool", nil), "spec": object{"addresses": []string{"192.168.0.0/21"}}},
	)
	add("l2Advertisements", object{"metadata": meta(herald, "all", nil)})
	if s.routers > 0 {
		delete(lists, "l2Advertisements")
		add("bgpAdvertisements", object{"metadata": meta(herald, "all", nil)})
	}
	var peers []string
	for r := range s.routers {
		peers = append(peers, fmt.Sprintf("tor%d", r+1))
		add(
			"bgpPeers",
			object{
				"metadata": meta(herald, peers[r], nil),
				"spec":     object{"myASN": 64512, "peerASN": 64513, "peerAddress": fmt.Sprintf("10.1.1.%d", r+1)},
			},
		)
	}
	node := func(i int) string { return fmt.Sprintf("node%d", i%s.nodes+1) }
	for n := range s.nodes {
		add(
			"nodes",
			object{
				"metadata": meta("", node(n), nil),
				"status": object{
					"addresses": []object{{"type": "InternalIP", "address": fmt.Sprintf("10.1.0.%d", n+1)}},
				},
			},
		)
		add("pods", object{"component": "speaker", "pod": "speaker-" + node(n), "node": node(n), "ready": true})
		state := "Established"
		if n >= s.nodes-s.idle {
			state = "Idle"
		}
		for _, p := range peers {
			add(
				"bgpSessions",
				object{
					"metadata": meta(herald, node(n)+p, nil),
					"status":   object{"node": node(n), "peer": p, "state": state},
				},
			)
		}
	}
	add("pods", object{"component": "controller", "pod": "controller-0", "node": node(0), "ready": true})
	add("namespaces", object{"metadata": meta("", "shop", nil)})
	for i := range s.services {
		name := fmt.Sprintf("web%d", i+1)
		host := 129 + i // the first VIP is 192.168.2.130, as in the guides
		ip := fmt.Sprintf("192.168.%d.%d", 2+host/250, 1+host%250)
		if some := []string{"web", "api", "search", "mail"}; i < len(some) {
			name = some[i]
		}
		add("services", object{
			"metadata": meta(
				"shop",
				name,
				nil,
			), "spec": object{"type": "LoadBalancer", "clusterIP": "10.96.0.1", "clusterIPs": []string{"10.96.0.1"}},
			"status": object{"loadBalancer": object{"ingress": []object{{"ip": ip}}}},
		})
		if i%100 == 2 {
			continue
		}
		var pods []object
		for p := range 1 + i%3 {
			pods = append(
				pods,
				object{
					"addresses":  []string{"10.2.0.1"},
					"nodeName":   node(i + p*p),
					"conditions": object{"ready": true},
				},
			)
		}
		add(
			"endpointSlices",
			object{
				"metadata":    meta("shop", name, object{"kubernetes.io/service-name": name}),
				"addressType": "IPv4",
				"endpoints":   pods,
			},
		)
		report := func(list string, n int, status object) {
			status["node"] = node(n)
			status["serviceName"] = name
			status["serviceNamespace"] = "shop"
			add(list, object{"metadata": meta(herald, name+node(n), nil), "status": status})
		}
		if s.routers == 0 {
			report("serviceL2Statuses", i*7/3, object{"interfaces": []object{{"name": "eth0"}}})
		}
	}
	return lists
}

// dump writes a dump with these objects, and returns its path.
func dump(t *testing.T, lists map[string][]object) string {
	t.Helper()
	all := object{"format": "heraldlb.io/dump/v2", "taken": "2026-03-01T12:00:00Z", "namespace": herald}
	for name, list := range lists {
		all[name] = list
	}
	data, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "cluster.json")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
