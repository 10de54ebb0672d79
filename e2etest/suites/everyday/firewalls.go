// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
)

// beforeReload is the time between the start of a firewall and its reload.
const beforeReload = 3 * time.Second

// clientsOnlyFirewall: configuration management installs a firewall that admits only clients, on the owner first.
func clientsOnlyFirewall(t *trial) {
	t.serve()
	t.change(t.owner(), fmt.Sprintf(`nft 'table inet event { chain prerouting {
		type filter hook prerouting priority -150; iifname eth0 ip daddr %s ip saddr != { %s } drop; }; }'`,
		l2Cluster, clientRanges), deleteEventTable)
	t.sleep(warmUpTime)
}

// ipv6ForwardingBlocked: the owner of a dual-stack Service stops forwarding IPv6, as when Docker sets the policy of
// ip6tables. The IPv6 clients fail, and the IPv4 clients must not notice.
func ipv6ForwardingBlocked(t *trial) {
	const ipv4, ipv6 vip = "192.168.2.147", "fd00:2::1:2"
	t.addService("dual", localOnly+"ipFamilyPolicy: RequireDualStack, "+port80, ipv4, ipv6)
	t.awaitResponse(ipv4, ipv6)
	owner := t.ownerOf(ipv4)
	t.serveOnly(ipv4)
	t.watchAlarm("dual")
	t.dialUncounted(ipv6)
	t.sleep(warmUpTime)
	t.change(owner, dropForwarded("meta nfproto ipv6"), deleteEventTable)
	t.sleep(warmUpTime)
}

const deleteEventTable = "nft delete table inet event"

// dropForwarded returns a command that makes a node drop the matching packets instead of forwarding them.
func dropForwarded(match string) string {
	return "nft 'table inet event { chain forward { type filter hook forward priority -1; " + match + " drop; }; }'"
}

// conntrackFlush: the conntrack tables of all nodes are flushed. Only connections to a Local Service can survive that,
// because they get the same Pod and source IP again.
//
// The connections are idle during the flush. If the first packet after it is a response, conntrack takes the Pod for
// the client and creates an entry without DNAT, which breaks the connection with any load balancer.
func conntrackFlush(t *trial) {
	t.watch()
	t.hold(0, l2Local, bgpLocal)
	for _, node := range nodes() {
		t.sh(node, "conntrack -F")
	}
	t.requestOnHeld()
	t.dial(allVIPs()...)
}

// conntrackFlushAfterMove is conntrackFlush for connections that began after the l2Local VIP had moved.
func conntrackFlushAfterMove(t *trial) {
	t.moveAway(l2Local)
	conntrackFlush(t)
}

// moveAway excludes the owner of a VIP from the L2Advertisement, and waits for another owner.
func (t *trial) moveAway(v vip) {
	const patch = "kubectl patch -n " + namespace + " l2advertisements.metallb.io lan --type=merge -p "
	previous := t.owners[v]
	others := fmt.Sprintf(`{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [%q]}`, previous)
	t.change("cp", patch+`'{"spec": {"nodeSelectors": [{"matchExpressions": [`+others+`]}]}}'`,
		patch+`'{"spec": {"nodeSelectors": null}}'`)
	t.await(func() error {
		if err := t.ownersStable(); err != nil {
			return err
		}
		if t.owners[v] == previous {
			return fmt.Errorf("%s still owns %s", previous, v)
		}
		return nil
	})
	t.awaitResponse(l2VIPs()...)
}

// rulesetReload: an administrator saves the whole ruleset of each node, and reloads it. The file must also load
// without the node's interfaces, as at boot.
func rulesetReload(t *trial) {
	const file = "/run/nftables.conf"
	t.serve()
	for _, node := range nodes() {
		t.change(node, "(echo flush ruleset; nft list ruleset) >"+file, "rm "+file)
		t.sh(node, "unshare --net nft -f "+file)
	}
	t.sleep(beforeReload)
	for _, node := range nodes() {
		t.sh(node, "nft -f "+file)
	}
}

// withFirewalls runs a script on a node, in a mount namespace where Debian's ufw and firewalld appear to be installed.
// Their configuration is in the node's /var.
func (t *trial) withFirewalls(node, script string) {
	const mounts = `
		mkdir -p /var/firewalls/ufw /var/firewalls/firewalld
		mount -t overlay -o "lowerdir=$0/usr:/usr" overlay /usr
		mount -t overlay -o "lowerdir=$0/etc:/etc" overlay /etc
		for name in ufw firewalld; do
			cp -an /etc/$name /var/firewalls
			mount --bind /var/firewalls/$name /etc/$name
		done
	`
	t.step(func() error {
		packages := filepath.Join(t.root, "bin", "firewalls")
		_, err := t.lab.Exec(t.ctx, node, "unshare", "--mount", "sh", "-ec", mounts+script, packages)
		return err
	})
}

// documented returns the commands that the documentation gives for a firewall. Its example networks are the lab's.
func (t *trial) documented(firewall string) (script string) {
	t.step(func() error {
		page, err := markdown.Read(t.root, "docs/troubleshooting.md")
		if err != nil {
			return err
		}
		for _, block := range page.Blocks {
			if block.Has(firewall) {
				script += block.Text
			}
		}
		if script == "" {
			return fmt.Errorf("%s has no block that is marked %s", page.Path, firewall)
		}
		return nil
	})
	return script
}

// expectFirewall checks that another node can connect to memberlist, the kubelet and kube-proxy on a node, but not to
// the port of the speaker's liveness probe.
func (t *trial) expectFirewall(node string) {
	status, _ := t.cluster.Topology.Node(node)
	t.sh(t.bystander(), fmt.Sprintf(`
		connect() { timeout $2 bash -c ": </dev/tcp/%s/$1"; }
		for port in 7946 10250 10256; do
			connect $port 10 || { echo "port $port is blocked" >&2; exit 1; }
		done
		if connect 17472 1; then echo "the firewall is not active" >&2; exit 1; fi`, status.IPs[0]))
}

// configureUFW adds the documented rules. firstRules take precedence.
func (t *trial) configureUFW(node, firstRules string) {
	t.cleanup(func() { t.withFirewalls(node, "ufw disable; rm -r /var/firewalls/ufw/*") })
	t.withFirewalls(node, firstRules+"\n"+t.documented("ufw"))
}

// ufwEnableAndReload: an administrator enables ufw on the owner, and reloads it.
func ufwEnableAndReload(t *trial) {
	t.configureUFW(t.owner(), "")
	t.serve()
	t.withFirewalls(t.owner(), "ufw --force enable")
	t.sleep(beforeReload)
	t.withFirewalls(t.owner(), "ufw reload")
	t.expectFirewall(t.owner())
}

// ufwLimit: ufw on the owner limits new connections per source IP, and a client stays below the limit.
func ufwLimit(t *trial) {
	owner := t.owners[l2Local]
	t.configureUFW(owner, "ufw route limit to any port 80 proto tcp")
	t.watch()
	t.hold(requestEvery, allVIPs()...)
	t.withFirewalls(owner, "ufw --force enable")
	t.sleep(warmUpTime)
	for range fewDials {
		t.dialOnce(l2Local)
	}
}

// startFirewalld starts firewalld, through a wrapper command if that is not empty.
func (t *trial) startFirewalld(node, wrapper string) {
	t.withFirewalls(node,
		wrapper+" firewalld --nofork --nopid >/var/log/firewalld.out 2>&1 & echo $! >/run/firewalld.pid")
	t.cleanup(func() { t.stopFirewalld(node) })
	t.withFirewalls(node, "timeout 60 sh -c 'until firewall-cmd --state; do sleep 0.5; done'")
}

// stopFirewalld stops firewalld if it is running.
func (t *trial) stopFirewalld(node string) {
	t.sh(node, `pid=$(cat /run/firewalld.pid) || exit 0
		rm /run/firewalld.pid
		kill $pid
		timeout 30 tail -s 0.1 --pid=$pid -f /dev/null`)
}

// firewalldStartAndReload: an administrator starts firewalld on the owner with the documented rules, and reloads it.
func firewalldStartAndReload(t *trial) {
	owner := t.owner()
	t.withFirewalls(owner, `
		mkdir -p /run/dbus
		dbus-daemon --session --address=unix:path=/run/dbus/system_bus_socket --fork --print-pid >/run/dbus/pid`)
	t.cleanup(func() { t.sh(owner, "kill $(cat /run/dbus/pid); rm -r /var/firewalls/firewalld/*") })

	// firewall-cmd needs a running firewalld, whose default rules would cut off the node.
	t.startFirewalld(owner, "unshare --net")
	t.withFirewalls(owner, t.documented("firewalld"))
	t.stopFirewalld(owner)

	t.serve()
	t.startFirewalld(owner, "")
	t.sleep(beforeReload)
	t.withFirewalls(owner, "firewall-cmd --reload; nft list table inet firewalld")
	t.expectFirewall(owner)
}
