// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// minKubernetes is the kubeVersion of the chart.
const minKubernetes = "1.31"

// inventory has the objects that the checks read.
type inventory struct {
	nodes      corev1.NodeList
	services   corev1.ServiceList // of type LoadBalancer
	daemonSets appsv1.DaemonSetList
	systemPods corev1.PodList // includes static Pods
	pools      v1beta1.IPAddressPoolList
	peers      v1beta2.BGPPeerList
	cilium     ciliumScope
	// inPools reports whether an IP is in an existing pool.
	inPools func(netip.Addr) bool
}

func (c *Cluster) readInventory(ctx context.Context) (*inventory, error) {
	inv := &inventory{}
	for list, option := range map[client.ObjectList]client.ListOption{
		&inv.nodes:      client.InNamespace(metav1.NamespaceAll),
		&inv.services:   client.MatchingFields{"spec.type": string(corev1.ServiceTypeLoadBalancer)},
		&inv.daemonSets: client.InNamespace(metav1.NamespaceAll),
		&inv.systemPods: client.InNamespace(metav1.NamespaceSystem),
		&inv.pools:      client.InNamespace(c.Namespace),
		&inv.peers:      client.InNamespace(c.Namespace),
	} {
		if err := c.Client.List(ctx, list, option); err != nil && !meta.IsNoMatchError(err) {
			return nil, err
		}
	}
	var err error
	inv.cilium, err = c.readCiliumScope(ctx)
	return inv, err
}

// forget drops the release's own speakers, which are not another load balancer.
func (inv *inventory) forget(speaker *appsv1.DaemonSet) {
	inv.daemonSets.Items = slices.DeleteFunc(inv.daemonSets.Items, func(set appsv1.DaemonSet) bool {
		return set.Namespace == speaker.Namespace && set.Name == speaker.Name
	})
}

// checkKubernetes checks the API server's gitVersion.
func checkKubernetes(gitVersion string) error {
	parsed, err := version.ParseGeneric(gitVersion)
	if err == nil && parsed.LessThan(version.MustParseGeneric(minKubernetes)) {
		return fmt.Errorf("the cluster runs Kubernetes %s, but Herald needs %s or later", gitVersion, minKubernetes)
	}
	return nil
}

// otherLoadBalancer is a load balancer that is running in the cluster.
type otherLoadBalancer struct {
	name, fix string
	// hasSameCRDs is true if it installs CRDs with the names of Herald's.
	hasSameCRDs bool
	namespace   string
	// serves reports whether it serves the Services of a loadBalancerClass.
	serves func(class string) bool
}

// migrationAdvice refers to the guide for migrating from another load balancer.
const migrationAdvice = "To migrate its Services, follow docs/migrate-from-others.md."

// isHeraldSpeaker tells Herald's speaker from MetalLB's, which has the same labels.
func isHeraldSpeaker(c corev1.Container) bool {
	return slices.Contains(c.Args, "--saved-plan=/var/lib/herald/plan")
}

// identify recognizes the node agent of a load balancer.
func identify(c corev1.Container) (other otherLoadBalancer, found bool) {
	hasEnv := func(name string) bool {
		return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name })
	}
	kubeVIPServices := slices.Contains(c.Env, corev1.EnvVar{Name: "svc_enable", Value: "true"}) ||
		slices.Contains(c.Args, "--services")
	switch {
	case isHeraldSpeaker(c):
		const fix = "Upgrade that installation instead, or set loadBalancerClass."
		return otherLoadBalancer{name: "another Herald", fix: fix, hasSameCRDs: true}, true
	case hasEnv("METALLB_NODE_NAME"):
		const fix = "To replace it and keep your IPs, run: heraldctl migrate"
		return otherLoadBalancer{name: "MetalLB", fix: fix, hasSameCRDs: true}, true
	case strings.Contains(c.Image, "kube-vip") && kubeVIPServices:
		return otherLoadBalancer{name: "kube-vip", fix: migrationAdvice}, true
	case strings.Contains(c.Image, "klipper-lb"):
		fix := "Start k3s with --disable=servicelb, and remove ServiceLB's finalizer from its Services " +
			"(see docs/platforms.md#k3s). " + migrationAdvice
		return otherLoadBalancer{name: "ServiceLB", fix: fix}, true
	}
	return other, false
}

// others returns the load balancers that are running.
func (inv *inventory) others() (others []otherLoadBalancer) {
	for _, set := range inv.daemonSets.Items {
		others = append(others, identifyAll(set.Namespace, set.Spec.Template.Spec.Containers)...)
	}
	for _, pod := range inv.systemPods.Items {
		if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; static {
			others = append(others, identifyAll(pod.Namespace, pod.Spec.Containers)...)
		}
	}
	if inv.cilium != ciliumOff {
		fix := migrationAdvice
		cilium := otherLoadBalancer{name: "Cilium's LB-IPAM", fix: fix, serves: inv.cilium.manages}
		others = append(others, cilium)
	}
	return others
}

// identifyAll returns the load balancers among the containers of a Pod.
func identifyAll(namespace string, containers []corev1.Container) (others []otherLoadBalancer) {
	for _, container := range containers {
		if other, found := identify(container); found {
			// Only MetalLB and Herald have this flag. kube-vip and ServiceLB serve the Services without a class.
			ownClass, _ := cluster.Args(container.Args).Value("lb-class")
			other.serves = func(class string) bool { return class == ownClass }
			other.namespace = namespace
			others = append(others, other)
		}
	}
	return others
}

// poolsInUse reports whether a running MetalLB or Herald allocates from the pools in a namespace.
func (inv *inventory) poolsInUse(namespace string) bool {
	return slices.ContainsFunc(inv.others(), func(other otherLoadBalancer) bool {
		return other.hasSameCRDs && other.namespace == namespace
	})
}

// checkOthers looks for a load balancer that would compete for the same Services. Without a pool, Herald does not
// compete, which is how a migration begins.
func (inv *inventory) checkOthers(class string, createsPool bool) preflight.Result {
	others := inv.others()
	for _, other := range others {
		if !other.serves(class) {
			continue
		}
		severity := preflight.Warning
		if createsPool || len(inv.pools.Items) > 0 {
			severity = preflight.Failure
		}
		return preflight.Result{Severity: severity, Message: other.name + " is installed", Fix: other.fix}
	}
	if names := inv.servedByOthers(class); len(names) > 0 {
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "another load balancer has assigned IPs to " + preflight.List(names),
			Fix:      "If it is still running, set loadBalancerClass, or follow docs/migrate-from-others.md.",
		}
	}
	if slices.ContainsFunc(inv.nodes.Items, enablesServiceLB) {
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "k3s appears to have ServiceLB enabled",
			Fix:      "Start every k3s server with --disable=servicelb.",
		}
	}
	if len(others) > 0 {
		other := others[0]
		fix := "Make sure that it does not serve Herald's loadBalancerClass, and that it uses other IPs."
		if other.hasSameCRDs {
			fix += " Herald rejects its new pools unless otherInstallations lists " + other.namespace + "."
		}
		return preflight.Result{Severity: preflight.Warning, Message: other.name + " is installed", Fix: fix}
	}
	return preflight.Pass("found no MetalLB, kube-vip, ServiceLB, Cilium LB-IPAM or other Herald")
}

// enablesServiceLB reports whether a node is a k3s server whose arguments do not mention ServiceLB. ServiceLB has
// no Pods until there is a Service for it.
func enablesServiceLB(node corev1.Node) bool {
	args := node.Annotations["k3s.io/node-args"]
	return strings.HasPrefix(args, `["server"`) && !strings.Contains(args, "servicelb")
}

// servedByOthers names the Services of a class that have an IP from outside the existing pools.
func (inv *inventory) servedByOthers(class string) (names []string) {
	isForeign := func(ip netip.Addr) bool { return !inv.inPools(ip) }
	for _, svc := range inv.services.Items {
		ownClass := ptr.Deref(svc.Spec.LoadBalancerClass, "")
		if ownClass == class && slices.ContainsFunc(snapshot.IngressIPs(svc.Status.LoadBalancer), isForeign) {
			names = append(names, svc.Namespace+"/"+svc.Name)
		}
	}
	return names
}

// checkClass fails if Services have IPs from Herald's pools, but not the class that Herald will serve.
func (inv *inventory) checkClass(class string) preflight.Result {
	var names []string
	for _, svc := range inv.services.Items {
		ownClass := ptr.Deref(svc.Spec.LoadBalancerClass, "")
		if ownClass != class && slices.ContainsFunc(snapshot.Assigned(&svc), inv.inPools) {
			names = append(names, svc.Namespace+"/"+svc.Name)
		}
	}
	if len(names) == 0 {
		return preflight.Pass("no Service of another loadBalancerClass has an IP from a pool")
	}
	return preflight.Result{
		Severity: preflight.Failure,
		Message:  "with this loadBalancerClass, Herald would not announce the IPs of " + preflight.List(names),
		Fix:      "Use the class of these Services, which cannot be changed. Or delete them first.",
	}
}

// hasRange reports whether one range of an existing pool contains both IPs.
func (inv *inventory) hasRange(from, to netip.Addr) bool {
	for _, pool := range inv.pools.Items {
		for _, text := range pool.Spec.Addresses {
			if ips, err := snapshot.ParseRange(text); err == nil && ips.Contains(from) && ips.Contains(to) {
				return true
			}
		}
	}
	return false
}

// assigned maps each LoadBalancer IP of a Service to whether it belongs to an existing pool.
func (inv *inventory) assigned() map[netip.Addr]bool {
	ips := map[netip.Addr]bool{}
	for _, svc := range inv.services.Items {
		for _, ip := range snapshot.IngressIPs(svc.Status.LoadBalancer) {
			ips[ip] = inv.inPools(ip)
		}
	}
	return ips
}

// checkNodes checks that some node may announce VIPs. kubeadm and Talos exclude control-plane nodes.
func (inv *inventory) checkNodes(ignoreLabel bool) preflight.Result {
	isDown := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	}
	var down []string
	eligible := 0
	for _, node := range inv.nodes.Items {
		if slices.ContainsFunc(node.Status.Conditions, isDown) {
			down = append(down, node.Name)
		}
		if _, excluded := node.Labels[api.LabelExcludeNode]; !excluded || ignoreLabel {
			eligible++
		}
	}
	if eligible == 0 {
		return preflight.Result{
			Severity: preflight.Failure,
			Message:  "there is no node without the " + api.LabelExcludeNode + " label",
			Fix:      "Remove the label, or add --set speaker.ignoreExcludeLB=true.",
		}
	}
	if len(down) > 0 {
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "not Ready: " + preflight.List(down),
			Fix:      "A node that is down can stall the rollout. If you can, repair or delete it first.",
		}
	}
	return preflight.Pass("%d of %d are eligible for load balancing", eligible, len(inv.nodes.Items))
}

// checkRestart warns about BGPPeers without graceful restart. Their routers drop a node's routes while its speaker
// restarts, which can break established connections. The spec alone does not tell: the router may not support graceful
// restart, and the running speakers may have another default.
func (inv *inventory) checkRestart(sessions []*v1alpha1.BGPSession) preflight.Result {
	notNegotiated := ctl.PeersWithoutGracefulRestart(sessions)
	var unprotected []string
	for _, peer := range inv.peers.Items {
		if !snapshot.UsesGracefulRestart(&peer.Spec) || slices.Contains(notNegotiated, peer.Name) {
			unprotected = append(unprotected, peer.Name)
		}
	}
	if len(unprotected) == 0 {
		return preflight.Pass("no BGPPeer has graceful restart disabled")
	}
	return preflight.Result{
		Severity: preflight.Warning,
		Message:  "graceful restart is not in use for BGPPeer " + preflight.List(unprotected),
		Fix: "Restarting the speakers breaks established connections, except TCP with connection handoff. " +
			"To avoid that in future upgrades, set enableGracefulRestart: true in the BGPPeer, " +
			"and enable graceful restart on the router.",
	}
}

// checkVersions warns about a downgrade, and about values that pin an image instead of using the chart's version.
func checkVersions(w *workloads, from, to string) preflight.Result {
	for _, c := range w.containers() {
		if !strings.HasSuffix(c.Image, ":"+to) {
			return preflight.Result{
				Severity: preflight.Warning,
				Message:  fmt.Sprintf("the chart is for %s, but the values pin %s", to, c.Image),
				Fix:      "Update or clear image.tag and image.digest, for both the speaker and the controller.",
			}
		}
	}
	current, _ := version.ParseSemantic(from)
	next, _ := version.ParseSemantic(to)
	if current != nil && next != nil && next.LessThan(current) {
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  fmt.Sprintf("%s to %s is a downgrade", from, to),
			Fix:      "heraldctl deploys its own version. Download a newer heraldctl.",
		}
	}
	return preflight.Pass("%s to %s", from, to)
}
