// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Other identifies a load balancer that does not use MetalLB's custom resources.
type Other struct {
	// Name is kube-vip, cilium or servicelb.
	Name string
	// Namespace is that of the other load balancer. Any tenant may have made the workloads in another one, so these
	// count only if the load balancer has a ClusterRoleBinding for that namespace.
	Namespace       string
	HeraldNamespace string
	// Addresses are CIDRs or ranges for one more pool. Optional.
	Addresses []string
	// KubectlFlags select the cluster in the commands of Conversion.SwitchOff. Each is preceded by a space.
	KubectlFlags string
}

// Conversion is the plan for a migration from an Other to Herald.
type Conversion struct {
	// Report says what will happen to the Services, and what is not converted.
	Report string
	// Steps are idempotent. After them, the other load balancer still announces the VIPs.
	Steps []Step
	// SwitchOff tells the user how to switch the other load balancer off after the steps.
	SwitchOff string
	// Installed is true if Herald is installed, which the steps require.
	Installed bool
}

// converter builds a Conversion. It changes its copy of the cluster as the steps will, and then runs Herald's own
// planners on that copy to predict the result.
type converter struct {
	Other
	client client.Client
	err    error // the first failed read; after it, nothing more is read

	// The cluster.
	options   snapshot.Options
	installed bool
	speakers  []model.NodeName // the nodes with a speaker Pod; empty if Herald has not started any
	cluster   snapshot.Objects
	services  []*corev1.Service // those of cluster.Services that Herald serves

	// announcers has the node from which the other load balancer announces each Service, as far as it tells.
	announcers map[model.ServiceKey]model.NodeName

	// The objects to create.
	ads          []*v1beta1.L2Advertisement
	pools        []*pool
	sharing      v1beta1.Sharing       // spec.sharing of all new pools
	hasGuardPool bool                  // the temporary pool of guardPool exists or will exist, and must be deleted
	excluded     netipx.IPSetBuilder   // IPs that no pool added from now on may contain
	lost         map[netip.Addr]string // IPs that their Services cannot keep, and why

	// The parts of the Conversion.
	markActions []action // add annotations and labels to Services
	stopActions []action // stop the other load balancer from assigning IPs
	notes       []string
	switchOff   []string
}

// From inspects a cluster, and plans how Herald takes over from another load balancer. It changes nothing. It returns
// an error if the cluster cannot be read completely, or if the load balancer is not found or cannot be converted.
func From(ctx context.Context, apiClient client.Client, o Other) (Conversion, error) {
	c := &converter{
		Other:      o,
		client:     apiClient,
		announcers: map[model.ServiceKey]model.NodeName{},
		lost:       map[netip.Addr]string{},
	}
	var convert func(context.Context) error
	switch o.Name {
	case "kube-vip":
		convert = c.convertKubeVIP
	case "cilium":
		convert = c.convertCilium
	case "servicelb":
		convert = c.convertServiceLB
	default:
		return Conversion{}, fmt.Errorf("%q is not known: write kube-vip, cilium or servicelb", o.Name)
	}
	c.readCluster(ctx)
	if err := convert(ctx); c.err != nil || err != nil {
		return Conversion{}, cmp.Or(c.err, err) // a failed read is the cause of whatever convert misses
	}
	added, err := parseRanges(o.Addresses)
	if err != nil {
		return Conversion{}, fmt.Errorf("--addresses: %w", err)
	}
	c.addPool("added", added, v1beta1.IPAddressPoolSpec{})
	c.addPoolOfKeptIPs()
	c.addSharingKeys()
	c.adviseOnFinalizers()
	create, err := c.createActions()
	steps := []Step{
		{Title: "Mark Services for Herald", do: c.markActions},
		{Title: "Stop " + o.Name + " from allocating IPs. It goes on announcing them", do: c.stopActions},
		{Title: "Create pools and advertisements", do: create},
	}
	return Conversion{
		Report:    c.report(),
		Steps:     remaining(steps),
		SwitchOff: strings.Join(c.switchOff, "\n"),
		Installed: c.installed,
	}, err
}

// read lists objects. It records an error in c.err, and does nothing if there is one already.
func read[T any](ctx context.Context, c *converter, namespace string, kinds ...kind) (out []T) {
	if c.err == nil {
		out, c.err = list[T](ctx, c.client, namespace, kinds...)
	}
	return out
}

// namespaces returns the namespaces in which to look for the other load balancer: c.Namespace, and then those of the
// ClusterRoleBindings that match a regular expression.
func (c *converter) namespaces(ctx context.Context, bindings string) []string {
	var trusted map[string]bool
	if c.err == nil {
		trusted, c.err = trustedNamespaces(ctx, c.client, bindings)
	}
	delete(trusted, c.Namespace)
	return append([]string{c.Namespace}, slices.Sorted(maps.Keys(trusted))...)
}

// readCluster reads what the planners need.
func (c *converter) readCluster(ctx context.Context) {
	var herald Found
	for _, o := range read[object](ctx, c, c.HeraldNamespace, kindDaemonSet, kindPod) {
		switch {
		case !o.isHeraldSpeaker():
		case o.Kind == "Pod":
			c.speakers = append(c.speakers, model.NodeName(o.Spec.NodeName))
		default:
			c.installed = true
			herald.addSettings(&o)
		}
	}
	c.options = snapshot.Options{
		Namespace:       c.HeraldNamespace,
		LBClass:         herald.LBClass,
		IgnoreExcludeLB: herald.IgnoreExcludeLB,
	}
	o := &c.cluster
	o.Services = read[*corev1.Service](ctx, c, allNamespaces, kindService)
	o.EndpointSlices = read[*discoveryv1.EndpointSlice](ctx, c, allNamespaces, kindEndpointSlice)
	o.Nodes = read[*corev1.Node](ctx, c, allNamespaces, kindNode)
	o.Namespaces = read[*corev1.Namespace](ctx, c, allNamespaces, kindNamespace)
	o.APIServers = slices.DeleteFunc(slices.Clone(o.EndpointSlices), func(s *discoveryv1.EndpointSlice) bool {
		return s.Namespace != "default" || s.Labels[discoveryv1.LabelServiceName] != "kubernetes"
	})
	if c.installed {
		c.readHeraldConfiguration(ctx)
	} else {
		c.note("Herald is not installed in namespace %s. Install it first, without pools.", c.HeraldNamespace)
	}
	c.selectServices()
}

// readHeraldConfiguration reads the pools, advertisements and peers that exist already.
func (c *converter) readHeraldConfiguration(ctx context.Context) {
	o := &c.cluster
	o.Pools = read[*v1beta1.IPAddressPool](ctx, c, allNamespaces, kindPool)
	isGuardPool := sameName(c.guardPool())
	c.hasGuardPool = slices.ContainsFunc(o.Pools, isGuardPool) // an earlier run was interrupted
	o.Pools = slices.DeleteFunc(o.Pools, isGuardPool)
	o.L2Advertisements = read[*v1beta1.L2Advertisement](ctx, c, allNamespaces, kindL2Advertisement)
	o.BGPAdvertisements = read[*v1beta1.BGPAdvertisement](ctx, c, allNamespaces, kindBGPAdvertisement)
	o.Peers = read[*v1beta2.BGPPeer](ctx, c, allNamespaces, kindBGPPeer)
}

// selectServices finds the Services that Herald will serve, and keeps the IPs of all others out of the new pools.
func (c *converter) selectServices() {
	for _, s := range c.cluster.Services {
		if c.options.Serves(s) {
			c.services = append(c.services, s)
			continue
		}
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
			continue
		}
		c.note("%s/%s has another loadBalancerClass than Herald, so Herald does not serve it, and no pool gets its "+
			"IPs. If %s serves it, create it again with Herald's class, or install Herald for its class.",
			s.Namespace, s.Name, c.Name)
		for _, ip := range snapshot.Assigned(s) {
			c.excluded.Add(ip)
		}
	}
}

// note adds a line to the end of the report, unless that has it already.
func (c *converter) note(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(c.notes, line) {
		c.notes = append(c.notes, line)
	}
}

// otherAnnotations describes the annotations that the other load balancer has for Services.
type otherAnnotations struct {
	prefixes []string          // of all of them, including those of later versions
	harmless []string          // those that are converted, that Herald reads, or that only show a state
	advice   map[string]string // for some of the others, what the user can do instead
}

// noteIgnoredAnnotations adds a note for each annotation of a Service that will lose its effect.
func (c *converter) noteIgnoredAnnotations(s *corev1.Service, a otherAnnotations) {
	for _, name := range slices.Sorted(maps.Keys(s.Annotations)) {
		hasPrefix := slices.ContainsFunc(a.prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
		if hasPrefix && !slices.Contains(a.harmless, name) && s.Annotations[name] != "false" {
			line := fmt.Sprintf("%s: Herald ignores the annotation %s. %s", keyOf(s), name, a.advice[name])
			c.note("%s", strings.TrimSpace(line))
		}
	}
}

// setAnnouncer records from which node the other load balancer announces a Service, if there is a node of that name.
func (c *converter) setAnnouncer(s *corev1.Service, node string) {
	if slices.ContainsFunc(c.cluster.Nodes, func(n *corev1.Node) bool { return n.Name == node }) {
		c.announcers[keyOf(s)] = model.NodeName(node)
	}
}

func keyOf(s *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Namespace, Name: s.Name}
}

// addSwitchOff adds a sentence, with its commands if there are any, to what the user must do after the steps.
func (c *converter) addSwitchOff(text string, commands ...string) {
	c.switchOff = append(c.switchOff, strings.Join(append([]string{text}, commands...), "\n    "))
}

// annotate sets an annotation on the copy of a Service, and adds the action that does the same in the cluster.
func (c *converter) annotate(s *corev1.Service, key, value string) {
	if s.Annotations[key] != value {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, key, value)
		c.markActions = append(c.markActions, annotate(ref{kindService, s.Namespace, s.Name}, key, value))
	}
}

// label sets a label on the copy of a Service, and adds the action that does the same in the cluster.
func (c *converter) label(s *corev1.Service, key, value string) {
	if s.Labels[key] != value {
		metav1.SetMetaDataLabel(&s.ObjectMeta, key, value)
		c.markActions = append(c.markActions, label(ref{kindService, s.Namespace, s.Name}, key, value))
	}
}

// suggestKubectl formats a kubectl command for the switch-off instructions. heraldctl only prints it.
func (c *converter) suggestKubectl(namespace, args string) string {
	if namespace != "" {
		args = "-n " + namespace + " " + args
	}
	return "kubectl" + c.KubectlFlags + " " + args
}

// keepableIPs returns the IPs that a Service could keep: those that it requests, or else the first one of each family.
// kube-vip writes no status while a Service with externalTrafficPolicy Local has no Pod, so there the requested IPs
// count.
func (c *converter) keepableIPs(s *model.Service) (out []netip.Addr) {
	ips := s.Assigned
	if len(ips) == 0 && c.Name == "kube-vip" {
		ips = s.Request.Addresses
	}
	for _, ip := range ips {
		hasFamily := slices.ContainsFunc(out, func(kept netip.Addr) bool { return kept.Is4() == ip.Is4() })
		requested := slices.Contains(s.Request.Addresses, ip)
		if c.lost[ip] == "" && !ip.IsUnspecified() && (requested || !hasFamily) {
			out = append(out, ip)
		}
	}
	return out
}

// addSharingKeys gives a sharing key to Services that have the same IP. Herald requires one; kube-vip and ServiceLB do
// not.
func (c *converter) addSharingKeys() {
	services := c.snapshot().Services
	users := map[netip.Addr]int{}
	keys := map[netip.Addr]string{} // the first sharing key among the users of each IP
	for i := range services {
		for _, ip := range c.keepableIPs(&services[i]) {
			users[ip]++
			keys[ip] = cmp.Or(keys[ip], services[i].SharingKey)
		}
	}
	for i := range services {
		svc := &services[i]
		shared := slices.DeleteFunc(c.keepableIPs(svc), func(ip netip.Addr) bool { return users[ip] == 1 })
		if len(shared) > 0 && svc.SharingKey == "" {
			ip := slices.MinFunc(shared, netip.Addr.Compare)
			c.annotate(c.service(svc.Key), api.AnnotationAllowSharedIP, cmp.Or(keys[ip], ip.String()))
		}
	}
}

// service returns the element of c.services with that key, which must exist.
func (c *converter) service(key model.ServiceKey) *corev1.Service {
	i := slices.IndexFunc(c.services, func(s *corev1.Service) bool { return keyOf(s) == key })
	return c.services[i]
}

// adviseOnFinalizers tells the user how to remove the finalizers of a cloud provider. Once that is switched off,
// nothing else would remove them.
func (c *converter) adviseOnFinalizers() {
	const finalizer = "service.kubernetes.io/load-balancer-cleanup"
	const patch = `{"metadata":{"$deleteFromPrimitiveList/finalizers":["` + finalizer + `"]}}`
	var commands []string
	for _, s := range c.services {
		if slices.Contains(s.Finalizers, finalizer) {
			commands = append(commands, c.suggestKubectl(s.Namespace, "patch service/"+s.Name+" -p '"+patch+"'"))
		}
	}
	if commands != nil && c.Name != "cilium" {
		text := "Then remove the finalizers of " + c.Name + ". Otherwise you cannot delete these Services:"
		c.addSwitchOff(text, commands...)
	}
}

// report runs the planners on the cluster as it will be after the steps, and describes what changes for the Services.
func (c *converter) report() string {
	s := c.snapshot()
	decisions := dynamic.Plan(s).Services
	byKey := map[model.ServiceKey]*ipam.Decision{}
	for i := range decisions {
		byKey[decisions[i].Key] = &decisions[i]
	}
	for i := range s.Services {
		svc := &s.Services[i]
		svc.Assigned = byKey[svc.Key].Addresses
		svc.AssignedPools = byKey[svc.Key].Pools
	}
	announced := announce.Plan(&s, "")

	unchanged := 0
	var lines []string
	for i := range decisions {
		d := &decisions[i]
		changes := len(d.Cleared)+len(d.Added) > 0
		foreign := d.Reason.Code == reason.OtherLoadBalancer
		if len(d.Addresses) > 0 && !changes && !foreign {
			unchanged++
		}
		for _, cleared := range d.Cleared {
			why := cmp.Or(c.lost[cleared.Address], cleared.Why)
			lines = append(lines, fmt.Sprintf("%s LOSES %s: %s.", d.Key, cleared.Address, why))
		}
		if changes || foreign || !d.Reason.Good() {
			lines = append(lines, fmt.Sprintf("%s then has the reason %s: %s.", d.Key, d.Reason.Code, d.Reason.Text))
		}
		if len(d.Addresses) > 0 {
			for _, part := range announced.Parts(d.Key) {
				lines = append(lines, c.reportAnnouncement(&announced, part, d)...)
			}
		}
	}
	head := fmt.Sprintf("Services that keep their IPs: %d of %d.", unchanged, len(decisions))
	return strings.Join(slices.Concat([]string{head}, lines, c.notes), "\n")
}

// reportAnnouncement returns a line if Herald will not announce a part of a Service, or not from the same node.
func (c *converter) reportAnnouncement(plan *announce.Result, part model.Part, d *ipam.Decision) []string {
	l2 := plan.Verdict(announce.ProtocolL2, part)
	bgp := plan.Verdict(announce.ProtocolBGP, part)
	if l2.Code != "" && bgp.Code != "" {
		return []string{fmt.Sprintf("%s IS NOT ANNOUNCED by Herald: %s.", d.Key, l2.Text)}
	}
	node, known := c.announcers[d.Key]
	if !known || l2.Code != "" || len(d.Cleared) > 0 {
		return nil
	}
	why := plan.Explain(announce.ProtocolL2, part, node)
	text := why.Text
	switch {
	case why.Code == reason.NodeExcluded:
		text += ". To keep the node, set the chart value speaker.ignoreExcludeLB"
	case why.Code != "":
	case len(c.speakers) > 0 && !slices.Contains(c.speakers, node):
		text = fmt.Sprintf("node %q has no speaker. To keep the node, set speaker.tolerations or speaker.nodeSelector",
			node)
	default:
		return nil
	}
	return []string{fmt.Sprintf("%s MOVES to another node, which breaks its connections: %s.", d.Key, text)}
}
