// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// cluster is the cluster of a case. Each line of a section adds an object, or
// replaces the one of that name:
//
//	pool NAME 192.0.2.0/28 192.0.2.50-192.0.2.60 2001:db8::/64 OPTION...
//	    autoassign=no  buggy=avoid  frozen  deleting  recovering  pin  priority=N
//	    namespaces=a,b  nswith=LABELS  with=LABELS     (LABELS: k=v or k)
//	    quota=a,b:IPV4:IPV6  quota={LABELS}:IPV4:IPV6  quota=*:IPV4:-
//	    sharing=namespace
//	advertise NAME OPTION...                           (with ARP and NDP)
//	    pools=a,b  with=LABELS  nodes=LABELS
//	namespace NAME LABEL...
//	    loadbalancers=N                                (of its ResourceQuota, no label)
//	service NS/NAME OPTION...
//	    families=4,6  policy=prefer|require|single  ports=80,udp/53
//	    key=SHARING  local=SELECTOR  pods=SELECTOR  labels=k=v,k=v  headless
//	    ask=ADDRESS,ADDRESS  askpool=NAME  invalid=TEXT_WITH_UNDERSCORES  ofothers  external=ADDRESS,ADDRESS
//	    has=ADDRESS,ADDRESS  previous=ADDRESS,ADDRESS  from=POOL,POOL  deprecated=NAME  born=SECOND
//	    foreign  contested  since=SECOND  (when the addresses of an earlier has= were recorded)
//	    deleting  recorded=  (as if no sharing properties had been recorded)
//	reservation NS/NAME OPTION...
//	    addresses=ADDRESS,ADDRESS  pool=NAME  4=N  6=N  services=a,b  with=LABELS
//	    invalid=TEXT_WITH_UNDERSCORES
//	occupied ADDRESS BY_WITH_UNDERSCORES OPTION... | free ADDRESS
//	    api  control-plane  node  ports=80,udp/53  service
//	listed ADDRESS,ADDRESS                             (all that other Services have in spec.externalIPs)
//	remember NS/NAME ADDRESS,ADDRESS | forget NS/NAME
//	delete advertisement NAME | delete pool NAME | delete service NS/NAME | delete pools | delete reservation NS/NAME
//
// A Service that is replaced keeps its age and its addresses. Otherwise each
// line is younger than the one before it. Namespaces exist when a Service is
// in them, unless "no namespace NAME" says that the cache lacks it.
type cluster struct {
	pools      []model.Pool
	namespaces []model.Namespace
	absent     []string
	services   []model.Service
	clock      int

	advertisements []model.L2Advertisement

	reservations []model.Reservation
	remembered   []model.Remembered
	occupied     []model.Occupied
	listed       []netip.Addr
}

func (c *cluster) edit(section string) error {
	for line := range strings.Lines(section) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if len(words) < 2 {
			return fmt.Errorf("incomplete line %q", line)
		}
		if err := c.line(words); err != nil {
			return fmt.Errorf("line %q: %w", strings.TrimSpace(line), err)
		}
	}
	return nil
}

func (c *cluster) line(words []string) error {
	switch words[0] {
	case "pool":
		p, err := parsePool(words[1], words[2:])
		c.pools = append(slices.DeleteFunc(c.pools, func(o model.Pool) bool { return o.Name == p.Name }), p)
		return err
	case "namespace":
		ns := model.Namespace{Name: words[1], Labels: parseLabels(strings.Join(words[2:], ","))}
		if text, limited := ns.Labels["loadbalancers"]; limited {
			delete(ns.Labels, "loadbalancers")
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return err
			}
			ns.LoadBalancers = &n
		}
		c.namespaces = append(
			slices.DeleteFunc(c.namespaces, func(o model.Namespace) bool { return o.Name == ns.Name }),
			ns,
		)
		c.absent = slices.DeleteFunc(c.absent, func(n string) bool { return n == ns.Name })
		return nil
	case "no":
		c.absent = append(c.absent, words[2])
		return nil
	case "advertise":
		return c.advertise(words[1], words[2:])
	case "service":
		return c.service(words[1], words[2:])
	case "reservation":
		return c.reservation(words[1], words[2:])
	case "occupied", "free":
		return c.occupy(words[0] == "occupied", words[1], words[2:])
	case "listed":
		var err error
		c.listed, err = parseAddrs(words[1])
		return err
	case "remember":
		return c.remember(words[1], words[2])
	case "forget":
		c.forget(words[1])
		return nil
	case "delete":
		return c.remove(words[1:])
	}
	return fmt.Errorf("unknown word %q", words[0])
}

func (c *cluster) advertise(name string, options []string) error {
	ad := model.L2Advertisement{Name: name, Scope: model.Scope{AllPools: true}}
	for _, o := range options {
		switch key, value, _ := strings.Cut(o, "="); key {
		case "pools":
			ad.AllPools = false
			ad.Pools = strings.Split(value, ",")
		case "with":
			ad.ServiceSelectors = append(ad.ServiceSelectors, parseSelector(value))
		case "nodes":
			ad.NodeSelectors = append(ad.NodeSelectors, parseSelector(value))
		case "interfaces":
			ad.Interfaces = strings.Split(value, ",")
		default:
			return fmt.Errorf("unknown option %q", o)
		}
	}
	c.advertisements = append(
		slices.DeleteFunc(c.advertisements, func(o model.L2Advertisement) bool { return o.Name == name }),
		ad,
	)
	return nil
}

func (c *cluster) remove(words []string) error {
	switch {
	case words[0] == "advertisement":
		c.advertisements = slices.DeleteFunc(
			c.advertisements,
			func(o model.L2Advertisement) bool { return o.Name == words[1] },
		)
	case words[0] == "pools":
		c.pools = nil
	case words[0] == "pool":
		c.pools = slices.DeleteFunc(c.pools, func(p model.Pool) bool { return p.Name == words[1] })
	case words[0] == "service":
		c.services = slices.DeleteFunc(c.services, func(s model.Service) bool { return s.Key.String() == words[1] })
	case words[0] == "reservation":
		c.reservations = slices.DeleteFunc(
			c.reservations,
			func(r model.Reservation) bool { return r.Key.String() == words[1] },
		)
	default:
		return fmt.Errorf("cannot delete %q", words[0])
	}
	return nil
}

func (c *cluster) service(name string, options []string) error {
	namespace, rest, ok := strings.Cut(name, "/")
	if !ok {
		return fmt.Errorf("%q is not namespace/name", name)
	}
	c.clock++
	svc := model.Service{
		Key:          model.ServiceKey{Namespace: namespace, Name: rest},
		Created:      time.Unix(int64(c.clock), 0),
		Families:     []model.Family{model.IPv4},
		FamilyPolicy: model.SingleStack,
		Ports:        []model.Port{{Protocol: "TCP", Number: 80}},
	}
	i := slices.IndexFunc(c.services, func(s model.Service) bool { return s.Key == svc.Key })
	if i >= 0 {
		old := c.services[i]
		svc.Created = old.Created
		svc.Assigned = old.Assigned
		svc.AssignedPools = old.AssignedPools
		svc.Records = old.Records
		svc.SharingProperties = old.SharingProperties
	}
	for _, o := range options {
		key, value, _ := strings.Cut(o, "=")
		if err := serviceOption(&svc, key, value); err != nil {
			return fmt.Errorf("option %q: %w", o, err)
		}
	}
	if i >= 0 {
		c.services[i] = svc
	} else {
		c.services = append(c.services, svc)
	}
	return nil
}

func serviceOption(svc *model.Service, key, value string) (err error) {
	switch key {
	case "families":
		svc.Families = nil
		for f := range strings.SplitSeq(value, ",") {
			n, err := strconv.Atoi(f)
			if err != nil {
				return err
			}
			svc.Families = append(svc.Families, model.Family(n/6)) // 4 or 6
		}
	case "policy":
		svc.FamilyPolicy = map[string]model.FamilyPolicy{
			"prefer": model.PreferDualStack, "require": model.RequireDualStack, "single": model.SingleStack,
		}[value]
	case "ports":
		svc.Ports, err = parsePorts(value)
	case "key":
		svc.SharingKey = value
	case "local":
		svc.Local = true
		svc.BackendKey = value
	case "pods":
		svc.BackendKey = value
	case "shares-with":
		svc.SharingNamespaces = strings.Split(value, ",")
	case "different-pods":
		svc.DifferentPods = true
	case "recorded":
		svc.SharingProperties = model.SharingProperties{Digest: value, Description: value}
	case "labels":
		svc.Labels = parseLabels(value)
	case "announced":
		svc.Tentative = []netip.Addr{}
	case "deleting":
		svc.Deleting = true
	case "headless":
		svc.Headless = true
		svc.Families = nil
	case "ask":
		svc.Request.Addresses, err = parseAddrs(value)
	case "ofothers":
		svc.Request.FromOtherLB = true
	case "askpool":
		svc.Request.Pool = value
	case "deprecated":
		svc.Request.Deprecated = append(svc.Request.Deprecated, value)
	case "born":
		var second int64
		second, err = strconv.ParseInt(value, 10, 64)
		svc.Created = time.Unix(second, 0)
	case "invalid":
		svc.Request.Invalid = strings.ReplaceAll(value, "_", " ")
	case "contested":
		svc.Contested = true
	case "since":
		var second int64
		second, err = strconv.ParseInt(value, 10, 64)
		for _, ip := range svc.Assigned {
			svc.Records = append(svc.Records, model.IPRecord{IP: ip, Since: time.Unix(second, 0)})
		}
	case "external":
		svc.Request.ExternalIPs, err = parseAddrs(value)
	case "foreign":
		svc.Foreign = true
	case "previous":
		svc.RestoredIPs, err = parseAddrs(value)
	case "has":
		svc.Assigned, err = parseAddrs(value)
	case "from":
		svc.AssignedPools = nil
		if value != "" {
			svc.AssignedPools = strings.Split(value, ",")
		}
	default:
		err = fmt.Errorf("unknown option")
	}
	return err
}

// occupy adds or removes an occupied address.
func (c *cluster) occupy(add bool, address string, options []string) error {
	ip, err := netip.ParseAddr(address)
	c.occupied = slices.DeleteFunc(c.occupied, func(o model.Occupied) bool { return o.IP == ip })
	if !add || err != nil {
		return err
	}
	o := model.Occupied{IP: ip, By: strings.ReplaceAll(options[0], "_", " ")}
	for _, option := range options[1:] {
		key, value, _ := strings.Cut(option, "=")
		switch key {
		case "api":
			o.Kind = model.APIAddress
		case "control-plane":
			o.Kind = model.ControlPlaneAddress
		case "service":
			o.Kind = model.ServiceAddress
		case "node":
			o.Node = true
		case "ports":
			o.Ports, err = parsePorts(value)
		default:
			err = fmt.Errorf("unknown option %q", option)
		}
	}
	c.occupied = append(c.occupied, o)
	return err
}

func parsePorts(value string) ([]model.Port, error) {
	var out []model.Port
	for p := range strings.SplitSeq(value, ",") {
		protocol, number, ok := strings.Cut(p, "/")
		if !ok {
			protocol = "tcp"
			number = p
		}
		n, err := strconv.ParseUint(number, 10, 16)
		if err != nil {
			return nil, err
		}
		out = append(out, model.Port{Protocol: strings.ToUpper(protocol), Number: uint16(n)})
	}
	return out, nil
}

func parseAddrs(value string) ([]netip.Addr, error) {
	var out []netip.Addr
	for s := range strings.SplitSeq(value, ",") {
		if s == "" {
			continue
		}
		a, err := netip.ParseAddr(s)
		if err != nil {
			return nil, err
		}
		out = append(out, a)
	}
	return out, nil
}

func parseLabels(value string) map[string]string {
	out := map[string]string{}
	for l := range strings.SplitSeq(value, ",") {
		if k, v, _ := strings.Cut(l, "="); k != "" {
			out[k] = v
		}
	}
	return out
}

func parsePool(name string, options []string) (model.Pool, error) {
	p := model.Pool{Name: name, AutoAssign: true}
	pin := func() *model.Pin {
		if p.Pin == nil {
			p.Pin = &model.Pin{}
		}
		return p.Pin
	}
	var err error
	for _, o := range options {
		key, value, _ := strings.Cut(o, "=")
		switch key {
		case "autoassign":
			p.AutoAssign = value != "no"
		case "buggy":
			p.AvoidBuggyIPs = true
		case "frozen":
			p.Frozen = true
		case "deleting":
			p.Deleting = true
		case "recovering":
			p.RecoveringLeases = true
		case "quota":
			var q model.Quota
			q, err = parseQuota(value)
			p.Quotas = append(p.Quotas, q)
		case "sharing":
			p.NamespaceSharing = value == "namespace"
		case "pin":
			pin()
		case "priority":
			pin().Priority, err = strconv.Atoi(value)
		case "namespaces":
			pin().Namespaces = strings.Split(value, ",")
		case "nswith":
			pin().NamespaceSelectors = append(pin().NamespaceSelectors, parseSelector(value))
		case "with":
			pin().ServiceSelectors = append(pin().ServiceSelectors, parseSelector(value))
		default:
			var r model.Range
			r, err = parseRange(o)
			p.Ranges = append(p.Ranges, r)
		}
		if err != nil {
			return p, fmt.Errorf("option %q: %w", o, err)
		}
	}
	slices.SortFunc(p.Ranges, func(a, b model.Range) int { return a.From.Compare(b.From) })
	return p, nil
}

func parseSelector(value string) model.Selector {
	var s model.Selector
	for l := range strings.SplitSeq(value, ",") {
		k, v, ok := strings.Cut(l, "=")
		switch {
		case ok && strings.HasSuffix(k, "!"):
			s.Requirements = append(s.Requirements,
				model.Requirement{Key: strings.TrimSuffix(k, "!"), Op: model.NotIn, Values: strings.Split(v, "|")})
		case ok:
			s.Requirements = append(s.Requirements,
				model.Requirement{Key: k, Op: model.In, Values: strings.Split(v, "|")})
		case strings.HasPrefix(k, "!"):
			s.Requirements = append(s.Requirements, model.Requirement{Key: k[1:], Op: model.DoesNotExist})
		default:
			s.Requirements = append(s.Requirements, model.Requirement{Key: k, Op: model.Exists})
		}
	}
	return s
}

func parseRange(text string) (r model.Range, err error) {
	if from, to, ok := strings.Cut(text, "-"); ok {
		if r.From, err = netip.ParseAddr(from); err == nil {
			r.To, err = netip.ParseAddr(to)
		}
		return r, err
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return r, err
	}
	last := prefix.Masked().Addr().AsSlice()
	for bit := prefix.Bits(); bit < len(last)*8; bit++ {
		last[bit/8] |= 0x80 >> (bit % 8)
	}
	r.From = prefix.Masked().Addr()
	r.To, _ = netip.AddrFromSlice(last)
	return r, nil
}

// snapshot is the cluster as a planner sees it.
func (c *cluster) snapshot() model.Snapshot {
	s := model.Snapshot{
		Pools:            slices.Clone(c.pools),
		Services:         slices.Clone(c.services),
		L2Advertisements: slices.Clone(c.advertisements),
	}
	slices.SortFunc(s.Pools, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Services, func(a, b model.Service) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for i := range s.Services { // unless the case says which
		if svc := &s.Services[i]; svc.Tentative == nil {
			svc.Tentative = svc.Assigned
		}
	}
	namespaces := map[string]model.Namespace{}
	for _, svc := range c.services {
		namespaces[svc.Key.Namespace] = model.Namespace{Name: svc.Key.Namespace}
	}
	for _, r := range c.reservations {
		namespaces[r.Key.Namespace] = model.Namespace{Name: r.Key.Namespace}
	}
	for _, ns := range c.namespaces {
		namespaces[ns.Name] = ns
	}
	for _, name := range c.absent {
		delete(namespaces, name)
	}
	for _, ns := range namespaces {
		s.Namespaces = append(s.Namespaces, ns)
	}
	slices.SortFunc(s.Namespaces, func(a, b model.Namespace) int { return strings.Compare(a.Name, b.Name) })
	c.addReservations(&s)
	for _, ip := range sortedIPs(c.listed) {
		s.Listings = append(s.Listings, model.Listing{IP: ip})
	}
	s.Occupied = slices.SortedFunc(
		slices.Values(c.occupied),
		func(a, b model.Occupied) int { return a.IP.Compare(b.IP) },
	)
	return s
}

// assign writes a plan into the cluster.
func (c *cluster) assign(r ipam.Result) {
	s := after(model.Snapshot{Services: c.services, Reservations: c.reservations}, r)
	c.services = s.Services
	c.reservations = s.Reservations
}
