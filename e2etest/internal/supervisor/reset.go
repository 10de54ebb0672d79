// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/lab"
)

// tearDown takes the lab back to where it was before populate. It is the first half of lab.Lab.Reset.
func (s *Supervisor) tearDown(ctx context.Context) error {
	s.progress("reset")
	steps := []func(context.Context) error{s.repair, s.waitNodes, s.uninstall, s.clear, s.disconnect, s.checkBaseline}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	// keepPodLogs may add an old log meanwhile, which does no harm.
	_ = os.RemoveAll(filepath.Join(s.logs, lab.PodLogsDir))
	return nil
}

// repopulate is the second half of lab.Lab.Reset: it applies the new options to an empty lab.
func (s *Supervisor) repopulate(ctx context.Context, o lab.Options) error {
	s.progress("the lab is in its initial state")
	o.Name = s.opts.Name
	s.mu.Lock()
	s.opts = o
	s.plan = newPlan(o)
	for _, h := range s.plan.nodes {
		s.nodes[h.name].host = h
	}
	s.mu.Unlock()
	return s.populate(ctx)
}

// repair undoes what act has done, removes the firewalls of the switch and the control plane, and resumes the scheduler
// in case a scenario has failed while it was stopped.
func (s *Supervisor) repair(ctx context.Context) error {
	errs := []error{
		s.runIn(ctx, "reset", lanName, "nft", "flush ruleset"),
		s.tool(ctx, "reset", "nft", "flush ruleset"),
	}
	if s.scheduler != nil {
		errs = append(errs, s.scheduler.cmd.Process.Signal(syscall.SIGCONT))
	}
	for _, h := range newPlan(s.opts).nodes {
		n := s.nodes[h.name]
		if n.power == lab.PowerOff || !slices.Equal(n.host.ips, h.ips) {
			errs = append(errs, s.reboot(ctx, n, h))
			continue
		}
		if n.power == lab.PowerFrozen {
			errs = append(errs, s.act(ctx, lab.Resume, h.name))
		}
		errs = append(errs, s.act(ctx, lab.Thaw, h.name), s.act(ctx, lab.Plug, h.name))
		if len(h.second) > 0 {
			errs = append(errs, s.act(ctx, lab.Plug, h.name+"-"+secondNIC))
		}
	}
	return errors.Join(errs...)
}

func (s *Supervisor) uninstall(ctx context.Context) error {
	namespace := "--namespace=" + s.opts.Namespace
	return s.tool(ctx, "helm", s.program("helm"), "uninstall", release, namespace, "--ignore-not-found")
}

// clear deletes all namespaced objects, and waits for the Pods to exit. It keeps the namespaces, which are slow to
// delete.
func (s *Supervisor) clear(ctx context.Context) error {
	served, err := s.client.Discovery().ServerPreferredNamespacedResources()
	if err != nil {
		return fmt.Errorf("clear: %w", err)
	}
	deletable := discovery.SupportsAllVerbs{Verbs: []string{"list", "delete"}}
	kinds, err := discovery.GroupVersionResources(discovery.FilteredBy(deletable, served))
	if err != nil {
		return fmt.Errorf("clear: %w", err)
	}
	client := metadata.NewForConfigOrDie(s.restConfig())
	var left []string
	err = until(ctx, 500*time.Millisecond, nil, func() (bool, error) {
		left = nil
		// A Pod may already be terminating with its full grace period. Only this lab's processes are visible here.
		_ = exec.CommandContext(ctx, "pkill", "-f", "^/podhelper linger").Run() // it fails if there is none
		for kind := range kinds {
			found, err := deleteAll(ctx, kind.Resource, client.Resource(kind))
			if err != nil {
				return false, fmt.Errorf("%s: %w", kind.Resource, err)
			}
			// A Deployment makes new Pods until it is gone, but nothing makes a Deployment.
			if found > 0 {
				left = append(left, fmt.Sprint(found, " ", kind.Resource))
			} else if !slices.Contains([]string{"pods", "replicasets", "events"}, kind.Resource) {
				delete(kinds, kind)
			}
		}
		return left == nil, nil
	})
	if err != nil {
		return fmt.Errorf("clear: %w; left: %s", err, strings.Join(left, ", "))
	}
	return nil
}

// deleteAll deletes the objects of one kind that an empty cluster does not have, and returns how many it has found.
func deleteAll(ctx context.Context, resource string, kind metadata.Getter) (found int, err error) {
	list, err := kind.List(ctx, metav1.ListOptions{})
	if err != nil {
		return 0, err
	}
	for _, o := range list.Items {
		if isBuiltIn(resource, &o) {
			continue
		}
		found++
		if o.DeletionGracePeriodSeconds != nil && *o.DeletionGracePeriodSeconds <= 1 {
			continue
		}
		err := kind.Namespace(o.Namespace).Delete(ctx, o.Name, *metav1.NewDeleteOptions(1))
		if err != nil && !apierrors.IsNotFound(err) {
			return found, err
		}
	}
	return found, nil
}

// isBuiltIn reports whether an object is part of an empty cluster.
func isBuiltIn(resource string, o metav1.Object) bool {
	if strings.HasPrefix(o.GetNamespace(), "kube-") {
		return true
	}
	if resource == "serviceaccounts" {
		return o.GetName() == "default"
	}
	return slices.Contains([]string{"kubernetes", "kube-root-ca.crt"}, o.GetName())
}

// deleteSpeakerTables removes the tables that a speaker with NET_ADMIN leaves behind.
const deleteSpeakerTables = "for f in ip ip6; do " +
	"nft add table $f herald-speaker; nft delete table $f herald-speaker; " +
	"nft add table $f herald-probe; nft delete table $f herald-probe; done; "

// disconnect removes clients and routers, and all that the nodes have learnt of them.
func (s *Supervisor) disconnect(ctx context.Context) error {
	for _, c := range s.daemons {
		_ = c.cmd.Process.Kill() // it may have ended
		<-c.done
	}
	s.daemons = nil
	errs := []error{removeExternalHosts(s.plan), os.RemoveAll(lab.RouterDir), os.RemoveAll(frrDir)}
	forget := deleteSpeakerTables + "conntrack -F"
	forget += "; ip route flush root " + lab.BehindRange4 + "; ip -6 route flush root " + lab.BehindRange6 +
		"; ip neighbour flush all"
	for _, n := range s.plan.nodes {
		errs = append(errs, s.runIn(ctx, "reset", n.name, "sh", "-ec", forget))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plan.clients = nil
	s.plan.routers = nil
	for i, h := range s.plan.nodes {
		s.plan.nodes[i].links = nil
		s.nodes[h.name].host.links = nil
	}
	return errors.Join(errs...)
}

// Shell commands that print the host state that a test may have changed. Link-local addresses of veth pairs are random.
// kube-proxy's tables are created, and Pod mounts removed, asynchronously.
const (
	networkState = `ip -brief link | awk '{sub(/@.*/, "", $1); print $1, $2}'
ip -o address show scope global | awk '{print $2, $4}'; ip route; ip -6 route show type unicast | grep -v ^fe80
nft list tables | grep -Ev 'kube-proxy| ip6? (filter|nat|mangle)$'
sysctl net.ipv4.conf.all net.ipv6.conf.all net.netfilter.nf_conntrack_tcp_loose`
	nodeState = networkState + `
awk '$2 !~ /^.(run.containerd|run.netns|var.lib.kubelet.pods.)|-volumes$/ {print $2, $4}' /proc/mounts
pgrep -lx 'speaker|controller|podhelper' 2>/dev/null`
)

// state describes a host. The description of a node also has its mounts, and the processes of its Pods.
func (s *Supervisor) state(ctx context.Context, place string) string {
	cmd := exec.CommandContext(ctx, "nsenter", "--net="+netdev.Path(place), "sh", "-c", networkState)
	if n := s.nodes[place]; n != nil {
		cmd = exec.CommandContext(ctx, "nsenter", "--net", "--mount", "--pid",
			fmt.Sprint("--target=", n.machine.cmd.Process.Pid), "sh", "-c", nodeState)
	}
	out, _ := cmd.CombinedOutput() // errors are part of the description
	return strings.Join(slices.Sorted(strings.Lines(string(out))), "")
}

// baselineHosts returns the hosts that outlast a reset. The nodes come first, because rebooting one also restores its
// switch ports: a port has no carrier while the node's NIC is down.
func (s *Supervisor) baselineHosts() []string {
	return append(s.nodeNames(), lanName, s.plan.cp.name, s.plan.gateway.name)
}

// recordBaseline notes the state of all hosts, before anything runs on them.
func (s *Supervisor) recordBaseline(ctx context.Context) error {
	s.baseline = map[string]string{}
	for _, place := range s.baselineHosts() {
		s.baseline[place] = s.state(ctx, place)
	}
	return nil
}

// checkBaseline fails unless every host matches its baseline. It first reboots any node that does not.
func (s *Supervisor) checkBaseline(ctx context.Context) error {
	for _, place := range s.baselineHosts() {
		err := s.awaitBaseline(ctx, place)
		if n := s.nodes[place]; err != nil && n != nil {
			s.log.Info("reboot", "why", err)
			if err = errors.Join(s.reboot(ctx, n, n.host), s.waitNodes(ctx)); err == nil {
				err = s.awaitBaseline(ctx, place)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitBaseline gives a host time to clean up after a force-deleted Pod.
func (s *Supervisor) awaitBaseline(ctx context.Context, place string) error {
	soon, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var diff string
	err := until(soon, 250*time.Millisecond, nil, func() (bool, error) {
		diff = cmp.Diff(s.baseline[place], s.state(ctx, place))
		return diff == "", nil
	})
	if err != nil {
		return fmt.Errorf("%s differs from its initial state (-start +now):\n%s", place, diff)
	}
	return nil
}
