// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// keepalived has two addresses. The first instance has the times of kubeadm's guide, and the second one VRRP 3 with 0.1
// s. It takes the priority of the node, and the first address.
const keepalived = `global_defs { script_user root }
vrrp_script check { script "/usr/bin/curl -sfk --max-time 2 -o /dev/null https://localhost:6443/healthz"
  interval 3
  weight -2
  fall 10
  rise 2
}
vrrp_instance guide { interface eth0
  virtual_router_id 51
  priority %[1]d
  virtual_ipaddress { %[2]s }
  track_script { check }
}
vrrp_instance tuned { interface eth0
  virtual_router_id 52
  priority %[1]d
  version 3
  advert_int 0.1
  virtual_ipaddress { 192.168.2.7 }
  track_script { check }
}
`

const stopKeepalived = "pkill -x keepalived; while pgrep -x keepalived; do sleep 0.1; done"

// askEtcd is a command that takes the rest of a path, and a request. It asks the node's own member.
const askEtcd = "cd /etc/kubernetes/pki/etcd && curl -sS --max-time 5 --cacert ca.crt --cert healthcheck-client.crt " +
	"--key healthcheck-client.key " +
	"https://127.0.0.1:2379/v3/maintenance/%s -d '%s'"

// told is how long a connection must be open until the other nodes know it, with room to spare.
const told = 3 * time.Second

// controlPlane is a lab that kubeadm has made.
type controlPlane struct {
	*cluster
	config *rest.Config
	owner  lab.VIPNode
	others []lab.VIPNode
	took   map[string][]float64 // by the name of the result
}

// vipAddresses returns those of the control plane, by the beginning of the names of their results.
func vipAddresses() map[string]netip.Addr {
	return map[string]netip.Addr{
		"vip_": netip.MustParseAddr(
			"192.168.2.9",
		), "vip_keepalived_": netip.MustParseAddr("192.168.2.8"),
		"vip_keepalived_tuned_": netip.MustParseAddr("192.168.2.7"),
	}
}

func vip(ctx context.Context, c *cluster) (rs []Result, err error) {
	p := &controlPlane{cluster: c, took: map[string][]float64{}}
	if p.config, err = c.RESTConfig(); err != nil {
		return nil, err
	}
	often := max(1, c.Cuts/4)
	seldom := max(1, c.Cuts/16)
	repeat := func(times int, once func(context.Context) error) func(context.Context) ([]Result, error) {
		return func(ctx context.Context) ([]Result, error) {
			for range times {
				limited, cancel := context.WithTimeout(ctx, restLimit)
				err := errors.Join(p.whole(limited), once(limited))
				cancel()
				if err != nil {
					return nil, err
				}
			}
			return nil, nil
		}
	}
	rs, err = c.measureAll(ctx, []measurement{
		{c.wantsAny("vip_apiserver_killed_ms_p50"), repeat(often, p.signal("KILL", "vip_apiserver_killed_ms_p50"))},
		{c.wantsAny("vip_apiserver_hung_ms_p50"), repeat(often, p.signal("STOP", "vip_apiserver_hung_ms_p50"))},
		c.medianSeconds("vip_hung_node_s", p.hang),
		{c.wantsAny("vip_rss_mb"), p.memory},
		{c.wantsAny("vip_false_moves"), p.falseMoves},
		{c.wantsAny(vipDeathNames()...), repeat(often, p.death)},
		{c.wantsAny("vip_all_leaders_client_s_p50"), repeat(seldom, p.allLeaders)},
		{c.wantsAny("vip_from_keepalived_gap_ms_p50"), repeat(often, p.fromKeepalived)},
	})
	for _, name := range slices.Sorted(maps.Keys(p.took)) {
		unit := name[strings.LastIndex(name[:len(name)-4], "_")+1 : len(name)-4]
		rs = append(rs, Result{name, probe.Percentile(p.took[name], 50), unit})
	}
	return rs, err
}

func vipDeathNames() []string {
	names := []string{"vip_node_death_client_s_p50"}
	for _, who := range slices.Sorted(maps.Keys(vipAddresses())) {
		names = append(names, who+"node_death_ms_p50", who+"watch_resumes_ms_p50")
	}
	return names
}

func (p *controlPlane) note(name string, value float64) {
	p.say("%s: %.2f", strings.TrimSuffix(name, "_p50"), value)
	p.took[name] = append(p.took[name], value)
}

func (p *controlPlane) whole(ctx context.Context) error {
	return wait.Within(ctx, restLimit, time.Second, func(ctx context.Context) (err error) {
		p.owner, p.others, err = p.VIP(ctx)
		return err
	})
}

func (p *controlPlane) api(server netip.Addr) probe.API {
	return probe.NewAPI(p.config, server, func(fn func() error) error { return p.Do("client1", fn) })
}

// shell runs a command on nodes.
func (p *controlPlane) shell(ctx context.Context, command string, nodes ...lab.VIPNode) (err error) {
	for _, n := range nodes {
		_, failed := p.Exec(ctx, n.Name, "sh", "-c", command)
		err = errors.Join(err, failed)
	}
	return err
}

func (p *controlPlane) all() []lab.VIPNode { return append([]lab.VIPNode{p.owner}, p.others...) }

// signal returns a measurement of the time from a signal for the owner's API server until a new request is answered.
func (p *controlPlane) signal(signal, name string) func(context.Context) error {
	return func(ctx context.Context) error {
		begun := time.Now()
		if err := p.shell(ctx, "pkill -"+signal+" -x kube-apiserver", p.owner); err != nil {
			return err
		}
		at, err := p.api(vipAddresses()["vip_"]).Answered(ctx)
		p.note(name, milliseconds(at.Sub(begun)))
		return errors.Join(err, p.shell(ctx, "pkill -CONT -x kube-apiserver; true", p.owner))
	}
}

// hang pauses all processes of the owner, and returns how long it takes until a new request is answered.
func (p *controlPlane) hang(ctx context.Context) (time.Duration, error) {
	if err := errors.Join(p.whole(ctx), wait.Sleep(ctx, checksPassed), p.whole(ctx)); err != nil {
		return 0, err
	}
	return p.whileFrozen(ctx, p.owner.Name, p.api(vipAddresses()["vip_"]).Answered)
}

func (p *controlPlane) memory(ctx context.Context) ([]Result, error) {
	var most float64
	for _, n := range p.all() {
		out, err := p.Exec(ctx, n.Name, "sh", "-c", "ps -o rss= -p $(pgrep -f '^/speaker vip')")
		var kb float64
		if _, bad := fmt.Sscan(string(out), &kb); bad != nil {
			return nil, errors.Join(err, bad)
		}
		most = max(most, kb/1024)
	}
	return []Result{{"vip_rss_mb", most, "MB"}}, nil
}

// death lets the owner die. It also leads etcd, and has the addresses of keepalived, the address of a Service, and one
// of its two Pods.
func (p *controlPlane) death(ctx context.Context) error {
	if err := errors.Join(p.startKeepalived(ctx, vipAddresses()["vip_keepalived_"]),
		p.dismiss(ctx, p.owner)); err != nil {
		return err
	}
	s, err := p.crowd(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = s.Stop() }()
	watches := map[string]func(context.Context, time.Time) (time.Time, error){}
	for who, address := range vipAddresses() {
		if watches[who], err = p.api(address).Watch(ctx, p.api(p.others[0].Addr)); err != nil {
			return err
		}
	}
	if _, err := s.WaitStable(ctx, time.Now().Add(told), inARow); err != nil {
		return err
	}
	begun := time.Now()
	err = p.Act(ctx, lab.Cut, p.owner.Name) // to end its programs takes the processor for a while, so that comes later
	cut := time.Now()
	var g errgroup.Group
	answered := map[string]*time.Time{}
	for who, address := range vipAddresses() {
		at := new(time.Time)
		answered[who] = at
		g.Go(func() (err error) { *at, err = p.api(address).Answered(ctx); return err })
	}
	steady, failed := s.WaitStable(ctx, begun, inARow)
	if err := errors.Join(err, failed, g.Wait()); err != nil {
		return err
	}
	p.note("vip_node_death_client_s_p50", steady.Sub(begun).Seconds())
	for _, who := range slices.Sorted(maps.Keys(watches)) {
		at, err := watches[who](ctx, cut)
		if err != nil {
			return err
		}
		p.note(who+"node_death_ms_p50", milliseconds(answered[who].Sub(begun)))
		p.note(who+"watch_resumes_ms_p50", milliseconds(at.Sub(begun)))
	}
	return errors.Join(p.shell(ctx, stopKeepalived, p.others...), p.Act(ctx, lab.Reboot, p.owner.Name))
}

// allLeaders lets the owner die while it leads kube-controller-manager, too. No EndpointSlice changes until that has a
// new leader.
func (p *controlPlane) allLeaders(ctx context.Context) error {
	if err := p.dismiss(ctx, p.others...); err != nil {
		return err
	}
	s, err := p.crowd(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = s.Stop() }()
	if _, err := s.WaitStable(ctx, time.Now().Add(told), inARow); err != nil {
		return err
	}
	begun := time.Now()
	err = p.Act(ctx, lab.Cut, p.owner.Name)
	steady, failed := s.WaitStable(ctx, begun, inARow)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	p.note("vip_all_leaders_client_s_p50", steady.Sub(begun).Seconds())
	return p.Act(ctx, lab.Reboot, p.owner.Name)
}

// dismiss sees to it that kube-controller-manager leads on none of some nodes.
func (p *controlPlane) dismiss(ctx context.Context, nodes ...lab.VIPNode) error {
	// Linux keeps 15 letters
	signal := func(name string) error { return p.shell(ctx, "pkill -"+name+" -x kube-controller; true", nodes...) }
	return errors.Join(signal("STOP"), await(ctx, func(ctx context.Context) error {
		lease, err := p.kube.CoordinationV1().
			Leases("kube-system").
			Get(ctx, "kube-controller-manager", metav1.GetOptions{})
		if err != nil {
			return err
		}
		leader := *lease.Spec.HolderIdentity
		if time.Since(lease.Spec.RenewTime.Time) > told ||
			slices.ContainsFunc(nodes, func(n lab.VIPNode) bool { return strings.HasPrefix(leader, n.Name) }) {
			return fmt.Errorf("kube-controller-manager still has the leader %s", leader)
		}
		return nil
	}), signal("CONT"))
}

// crowd gives the owner a Service and the lead of etcd, and returns a client of the Service.
func (p *controlPlane) crowd(ctx context.Context) (*probe.Session, error) {
	preferred := "preferredNodeSelectors: [{weight: 1, preference: {matchLabels: " +
		"{kubernetes.io/hostname: " + p.owner.Name + "}}}]"
	err := p.kubectl(ctx, "delete deployments,services -l !component --cascade=foreground")
	if err := errors.Join(err,
		p.serve(ctx, pool("192.168.2.128/28"), byL2(preferred), servers(p.owner.Name, 1),
			servers(p.others[0].Name, 1))); err != nil {
		return nil, err
	}
	address, err := p.web(ctx)
	if err := errors.Join(err,
		await(ctx, func(ctx context.Context) error {
			return errors.Join(p.ownedBy(ctx, p.owner.Name),
				p.leadsEtcd(ctx))
		})); err != nil {
		return nil, err
	}
	return p.connect(ctx, address)
}

// leadsEtcd returns an error unless the owner leads etcd, and then asks the others to hand over.
func (p *controlPlane) leadsEtcd(ctx context.Context) error {
	var status struct {
		Leader string
		Header struct {
			Member string `json:"member_id"`
		}
	}
	out, err := p.Exec(ctx, p.owner.Name, "sh", "-c", fmt.Sprintf(askEtcd, "status", "{}"))
	if err := errors.Join(err, json.Unmarshal(out, &status)); err != nil ||
		(status.Leader != "" && status.Leader == status.Header.Member) {
		return err
	}
	err = p.shell(
		ctx,
		fmt.Sprintf(askEtcd, "transfer-leadership", `{"targetID": "`+status.Header.Member+`"}`),
		p.others...)
	return errors.Join(fmt.Errorf("%s does not lead etcd: %s", p.owner.Name, out), err)
}

// startKeepalived returns when the owner has both addresses.
func (p *controlPlane) startKeepalived(ctx context.Context, first netip.Addr) (err error) {
	for i, n := range p.all() {
		err = errors.Join(
			err,
			p.shell(
				ctx,
				fmt.Sprintf(
					`cat >/run/keepalived.conf <<'END' && cd %q && LD_LIBRARY_PATH=$(echo `+
						`"$PWD"/usr/lib/*-linux-*):$(echo "$PWD"/lib/*-linux-*) `+
						"usr/sbin/keepalived --vrrp -f /run/keepalived.conf\n%sEND",
					filepath.Join(p.Root, "bin", "keepalived"),
					fmt.Sprintf(keepalived, 101-min(i, 1), first),
				),
				n,
			),
		)
	}
	return errors.Join(err,
		p.until(ctx, fmt.Sprintf("ip address | grep %s/ && ip address | grep 192.168.2.7/", first), p.owner))
}

// until waits until a command succeeds on nodes.
func (p *controlPlane) until(ctx context.Context, command string, nodes ...lab.VIPNode) error {
	return await(ctx, func(ctx context.Context) error { return p.shell(ctx, command, nodes...) })
}

// removeVIPRules removes what speaker vip leaves behind, as docs/how-to/control-plane.md says. Only a node that has
// served has all of it.
const removeVIPRules = "ip link delete herald0 || true; ip -6 route flush table local metric 18514; " +
	"nft delete table arp herald || true; nft delete table inet herald"

// fromKeepalived gives the address to keepalived, and takes it back as docs/how-to/control-plane.md says.
func (p *controlPlane) fromKeepalived(ctx context.Context) error {
	address := vipAddresses()["vip_"]
	if err := errors.Join(
		p.shell(ctx, "mv /etc/kubernetes/manifests/herald-vip.yaml /etc/kubernetes", p.all()...),
		p.until(ctx, "! pgrep -f '^/speaker vip'", p.all()...),
		p.shell(ctx, removeVIPRules, p.all()...),
		p.startKeepalived(ctx, address),
		p.shell(ctx, "mv /etc/kubernetes/herald-vip.yaml /etc/kubernetes/manifests", p.all()...),
		p.until(ctx, "heraldctl vip status | grep 'another host' && heraldctl vip status | grep -c ' Ready "+
			"' | grep -x 3", p.all()...),
		p.shell(ctx, stopKeepalived, p.others...),
	); err != nil {
		return err
	}
	begun := time.Now()
	if err := p.shell(ctx,
		fmt.Sprintf("pkill -x keepalived; while ip address | grep %s/; "+
			"do sleep 0.01; done", address), p.owner); err != nil {
		return err
	}
	at, err := p.api(address).Answered(ctx)
	p.note("vip_from_keepalived_gap_ms_p50", milliseconds(at.Sub(begun)))
	return errors.Join(err, p.shell(ctx, stopKeepalived, p.owner))
}

// falseMoves counts how often the address moves while all API servers are unhealthy, or Herald restarts.
func (p *controlPlane) falseMoves(ctx context.Context) ([]Result, error) {
	const lasts = 30 * time.Second
	troubles := []struct {
		name string
		do   func(context.Context) error
	}{
		{"all API servers are overloaded", func(ctx context.Context) error { return p.overload(ctx, lasts) }},
		{"etcd has no quorum", func(ctx context.Context) error {
			return errors.Join(p.shell(ctx, "pkill -STOP -x etcd", p.others...), wait.Sleep(ctx, lasts),
				p.shell(ctx, "pkill -CONT -x etcd", p.others...))
		}},
		{
			"the process is killed",
			func(ctx context.Context) error { return p.shell(ctx, "pkill -KILL -f '^/speaker vip'", p.owner) },
		},
		{"all nodes get another image", func(ctx context.Context) (err error) {
			for _, n := range p.all() {
				err = errors.Join(err,
					p.shell(ctx, `sed -i 's/speaker:.*"/speaker:next"/' /etc/kubernetes/manifests/herald-vip.yaml`, n),
					wait.Sleep(ctx, lasts/3))
			}
			return err
		}},
	}
	moves := 0
	for _, trouble := range troubles {
		if err := p.whole(ctx); err != nil {
			return nil, err
		}
		before, err := p.takeovers(ctx)
		if err := errors.Join(err, trouble.do(ctx), wait.Sleep(ctx, lasts/3), p.whole(ctx)); err != nil {
			return nil, fmt.Errorf("%s: %w", trouble.name, err)
		}
		after, err := p.takeovers(ctx)
		if err != nil {
			return nil, err
		}
		p.say("%s: %d moves", trouble.name, after-before)
		moves += after - before
	}
	return []Result{{"vip_false_moves", float64(moves), "moves"}}, nil
}

// takeovers counts the lines in all logs with which a node has taken the address from another one.
func (p *controlPlane) takeovers(ctx context.Context) (int, error) {
	out, err := p.Exec(ctx, "cp", "sh", "-ec", `cat "$0"/kube-system_herald-vip-*/vip/*.log`,
		filepath.Join(p.LogDir(), lab.PodLogsDir))
	return strings.Count(string(out), "taking over addresses"), err
}

// overload keeps each API server busy with many requests for a large list.
func (p *controlPlane) overload(ctx context.Context, lasts time.Duration) error {
	const clients = 100 // for each server
	ctx, cancel := context.WithTimeout(ctx, lasts)
	defer cancel()
	var g errgroup.Group
	for _, n := range p.all() {
		g.Go(func() error { return p.api(n.Addr).Flood(ctx, clients) })
	}
	return g.Wait()
}
