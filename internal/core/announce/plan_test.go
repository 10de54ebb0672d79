// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

var update = flag.Bool("update", false, "rewrite the plans in testdata")

// TestPlan runs the golden tests in testdata. Each describes a small cluster and its expected plan.
func TestPlan(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases in testdata: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			t.Parallel()
			archive, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if len(archive.Files) != 2 || archive.Files[0].Name != "cluster" || archive.Files[1].Name != "plan" {
				t.Fatalf("%s: want the sections cluster and plan", file)
			}
			s := parse(t, string(archive.Files[0].Data))
			r := announce.Plan(s, "n1")
			got := render(s, &r)
			if *update {
				archive.Files[1].Data = []byte(got)
				if err := os.WriteFile(file, txtar.Format(archive), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(archive.Files[1].Data), got); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
		})
	}
}

// parse reads a cluster. Each line is a kind, a name and key=value words:
//
//	node n1 zone=a                             labels; also: excluded drained leaving unavailable ip=IP external=IP
//	pool p 192.0.2.0-192.0.2.9,2001:db8::-2001:db8::9   also: frozen
//	l2 ad pools=p,q nodes=zone:a services=app:web interfaces=eth0 prefer=50*zone:a
//	service ns/name 192.0.2.1,2001:db8::1 app=web
//	    also: local everywhere deleting eps=n1*2,n2,n3~ from=p (~ is terminating) move=n1@TIME[@IP]
//	    owners=n1,n2 (of each IP) tentative=IP consents pods=SELECTOR
func parse(t *testing.T, text string) *model.Snapshot {
	t.Helper()
	s := &model.Snapshot{}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		name := words[1]
		rest := words[2:]
		switch kind := words[0]; kind {
		case "node":
			s.Nodes = append(s.Nodes, parseNode(name, rest))
		case "pool":
			s.Pools = append(s.Pools, parsePool(name, rest))
		case "l2":
			s.L2Advertisements = append(s.L2Advertisements, parseL2(t, name, rest))
		case "service":
			s.Services = append(s.Services, parseService(t, name, rest))
		default:
			t.Fatalf("unknown kind %q", kind)
		}
	}
	return s
}

func parseNode(name string, words []string) model.Node {
	n := model.Node{Name: model.NodeName(name), Labels: map[string]string{}}
	for _, w := range words {
		switch k, v, _ := strings.Cut(w, "="); k {
		case "excluded":
			n.Excluded = true
		case "ip":
			n.Addresses = append(n.Addresses, netip.MustParseAddr(v))
		case "external":
			n.ExternalAddresses = append(n.ExternalAddresses, netip.MustParseAddr(v))
		case "drained":
			n.Drained = true
		case "leaving":
			n.Departure = model.DepartureScaleDown
		case "unavailable":
			n.NetworkUnavailable = true
		default:
			n.Labels[k] = v
		}
	}
	return n
}

func parsePool(name string, words []string) model.Pool {
	p := model.Pool{Name: name}
	for _, w := range words {
		if w == "frozen" {
			p.Frozen = true
			continue
		}
		for r := range strings.SplitSeq(w, ",") {
			from, to, _ := strings.Cut(r, "-")
			p.Ranges = append(p.Ranges, model.Range{From: netip.MustParseAddr(from), To: netip.MustParseAddr(to)})
		}
	}
	return p
}

func parseL2(t *testing.T, name string, words []string) model.L2Advertisement {
	t.Helper()
	ad := model.L2Advertisement{Name: name, Scope: model.Scope{AllPools: true}}
	for _, w := range words {
		switch k, v, _ := strings.Cut(w, "="); k {
		case "pools":
			ad.AllPools = false
			ad.Pools = strings.Split(v, ",")
		case "nodes":
			ad.NodeSelectors = append(ad.NodeSelectors, parseSelector(v))
		case "services":
			ad.ServiceSelectors = append(ad.ServiceSelectors, parseSelector(v))
		case "interfaces":
			ad.Interfaces = strings.Split(v, ",")
		case "prefer":
			weight, sel, _ := strings.Cut(v, "*")
			n, err := strconv.Atoi(weight)
			if err != nil {
				t.Fatal(err)
			}
			ad.Preferred = append(ad.Preferred, model.Preference{Weight: n, Selector: parseSelector(sel)})
		default:
			t.Fatalf("unknown word %q", w)
		}
	}
	return ad
}

func parseSelector(s string) model.Selector {
	k, v, _ := strings.Cut(s, ":")
	return model.Selector{Requirements: []model.Requirement{{Key: k, Op: model.In, Values: []string{v}}}}
}

func parseService(t *testing.T, name string, words []string) model.Service {
	t.Helper()
	ns, base, _ := strings.Cut(name, "/")
	svc := model.Service{Key: model.ServiceKey{Namespace: ns, Name: base}, Labels: map[string]string{}}
	for _, w := range words {
		k, v, hasValue := strings.Cut(w, "=")
		switch {
		case k == "local":
			svc.Local = true
		case k == "consents": // to different Pods
			svc.DifferentPods = true
		case k == "pods":
			svc.BackendKey = v
		case k == "everywhere":
			svc.Everywhere = true
		case k == "changed": // since it got its address
			svc.SharingKey = "k"
			svc.SharingProperties = model.SharingProperties{Digest: "other digest"}
		case k == "move":
			node, at, _ := strings.Cut(v, "@")
			at, only, _ := strings.Cut(at, "@")
			when, err := time.Parse(time.RFC3339, at)
			if err != nil {
				t.Fatal(err)
			}
			svc.Move = model.Move{To: model.NodeName(node), At: when}
			svc.Move.IP, _ = netip.ParseAddr(only)
		case k == "tentative":
			svc.Tentative = append(svc.Tentative, netip.MustParseAddr(v))
		case k == "owners":
			for i, node := range strings.Split(v, ",") {
				svc.Records = append(svc.Records, model.IPRecord{IP: svc.Assigned[i], Owner: model.NodeName(node)})
			}
			svc.Owner = svc.Records[0].Owner
		case k == "from":
			svc.AssignedPools = strings.Split(v, ",")
		case k == "eps":
			svc.Endpoints = appendEndpoints(t, svc.Endpoints, v)
		case hasValue:
			svc.Labels[k] = v
		default:
			for ip := range strings.SplitSeq(w, ",") {
				svc.Assigned = append(svc.Assigned, netip.MustParseAddr(ip))
			}
		}
	}
	return svc
}

// appendEndpoints parses a list such as "n1*2,n2,n3~", where ~ is a terminating endpoint.
func appendEndpoints(t *testing.T, endpoints []model.NodeEndpoints, list string) []model.NodeEndpoints {
	t.Helper()
	for e := range strings.SplitSeq(list, ",") {
		if node, terminating := strings.CutSuffix(e, "~"); terminating {
			if last := len(endpoints) - 1; last >= 0 && string(endpoints[last].Node) == node {
				endpoints[last].Terminating = 1
				continue
			}
			endpoints = append(endpoints, model.NodeEndpoints{Node: model.NodeName(node), Terminating: 1})
			continue
		}
		node, count, many := strings.Cut(e, "*")
		if !many {
			count = "1"
		}
		n, err := strconv.Atoi(count)
		if err != nil {
			t.Fatal(err)
		}
		endpoints = append(endpoints, model.NodeEndpoints{Node: model.NodeName(node), Count: n})
	}
	return endpoints
}

// render writes a plan as text: the groups, then every reason why not.
func render(s *model.Snapshot, r *announce.Result) string {
	var b strings.Builder
	for i := range r.Groups {
		renderGroup(&b, &r.Groups[i])
	}
	for _, svc := range s.Services {
		for _, part := range r.Parts(svc.Key) {
			renderReasons(&b, s, r, part)
		}
	}
	return b.String()
}

func renderReasons(b *strings.Builder, s *model.Snapshot, r *announce.Result, part model.Part) {
	name := part.Service.String()
	if part.IP.IsValid() {
		name += " at " + part.IP.String()
	}
	if v := r.Verdict(announce.ProtocolL2, part); v.Code != "" {
		fmt.Fprintf(b, "%s: %v\n", name, v)
	}
	if _, ok := r.Group(part); !ok {
		return
	}
	for _, n := range s.Nodes {
		if why := r.Explain(announce.ProtocolL2, part, n.Name); why.Code != "" {
			fmt.Fprintf(b, "%s, %s: %v\n", name, n.Name, why)
		}
	}
}

func renderGroup(b *strings.Builder, g *announce.Group) {
	fmt.Fprintf(b, "group %v: answer for %v, used by %v\n", g.Key, g.Addresses, g.Services)
	for _, s := range g.Siblings {
		fmt.Fprintf(b, "    apart from %s (same pool: %t)\n", s.IP, s.SamePool)
	}
	if g.Owner != "" {
		fmt.Fprintf(b, "    last owned by %s\n", g.Owner)
	}
	for _, c := range g.Candidates {
		fmt.Fprintf(b, "    %s", c.Node)
		if c.Score != 0 {
			fmt.Fprintf(b, " score %d", c.Score)
		}
		if c.Interfaces != nil {
			fmt.Fprintf(b, " on %v", c.Interfaces)
		}
		b.WriteString("\n")
	}
	if g.HasNodeIP {
		b.WriteString("    no proxy\n")
	}
	for _, c := range g.Terminating {
		fmt.Fprintf(b, "    terminating: %s\n", c.Node)
	}
	if m := g.Move; m.To != "" {
		fmt.Fprintf(b, "    to be moved to %s, asked for at %s\n", m.To, m.At.Format(time.RFC3339))
	}
	for i, nodes := range g.Covers {
		fmt.Fprintf(b, "  %v only by", g.Addresses[i])
		for _, c := range nodes {
			fmt.Fprintf(b, " %s%v", c.Node, c.Interfaces)
		}
		b.WriteString("\n")
	}
}
