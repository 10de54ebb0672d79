// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/kube"
)

// Found describes the installations of MetalLB and Herald in a cluster. It determines how far a migration has come.
type Found struct {
	// Namespace is MetalLB's. Herald is installed in the same one.
	Namespace string
	// Version is the tag of MetalLB's image.
	Version string
	// Release is MetalLB's Helm release. It is empty if MetalLB was installed from manifests.
	Release string
	// Subchart is true if the release may contain more than MetalLB. Then Helm's records of it are not deleted.
	Subchart bool
	// BGP is MetalLB's BGP implementation: the value of METALLB_BGP_TYPE of its speakers, or "native".
	BGP string
	// Controller and Speaker are MetalLB's.
	Controller, Speaker Workload
	// LBClass and IgnoreExcludeLB are the flags of MetalLB's speakers that Herald must run with, too.
	LBClass         string
	IgnoreExcludeLB bool
	// UnsetHoldTime names the BGPPeers whose hold time changes, because Herald has a different default.
	UnsetHoldTime []string
	// FRR is the DaemonSet of frr-k8s.
	FRR Workload
	// MetalLBFRR names the FRRConfigurations that MetalLB has made, and OtherFRR all others.
	MetalLBFRR, OtherFRR []string
	// Definitions names the CustomResourceDefinitions of the group metallb.io.
	Definitions []string
	// HasHeraldCRDs is true if the CustomResourceDefinition of IPAddressPool is Herald's already.
	HasHeraldCRDs bool
	// Herald is the DaemonSet of Herald's speakers or, if there are no speakers at all, the controller's Deployment.
	Herald Workload
	// HeraldRelease is the latest revision of Herald's Helm release.
	HeraldRelease helm.Metadata
	// Deleting is true once --finish has begun to delete MetalLB. A rollback is no longer possible.
	Deleting bool

	// webhooks are MetalLB's ValidatingWebhookConfigurations. webhooksRelaxed is true if a migration has set their
	// failurePolicy to Ignore, and has not restored it.
	webhooks        []ref
	webhooksRelaxed bool
	// unsupported has an error for each object that would stop working, change the routing, or keep Herald or a
	// rollback from working.
	unsupported []error
	// heldPorts lists, by node, the ports that MetalLB releases in the takeover.
	heldPorts preflight.NodePorts
	// leftovers are the objects of MetalLB's installation, without pools, peers and advertisements. --finish deletes
	// them.
	leftovers []ref
	// valuesChanged is true if the user's Helm arguments set other values than Herald's release has.
	valuesChanged bool
	// poolCRDUID is the UID of the IPAddressPool CRD. It ties a rollback file to its cluster.
	poolCRDUID types.UID
}

// controllerOnly reports whether neither MetalLB nor Herald has speakers, because the CNI advertises the IPs.
func (f *Found) controllerOnly() bool {
	return f.Controller.exists() && !f.Speaker.exists() && f.Herald.kind != kindDaemonSet
}

// stoppedByTakeover returns MetalLB's speakers and, unless it has other users, frr-k8s.
func (f *Found) stoppedByTakeover() []Workload {
	switch {
	case !f.Speaker.exists():
		return nil
	case f.FRR.exists() && len(f.OtherFRR) == 0:
		return []Workload{f.Speaker, f.FRR}
	}
	return []Workload{f.Speaker}
}

// passedPreflight reports whether an earlier run has begun to install Herald.
func (f *Found) passedPreflight() bool {
	return f.Herald.exists() || (f.HasHeraldCRDs && f.HeraldRelease.Pending())
}

func (f *Found) heraldDeployed() bool {
	return f.Herald.Ready && !f.HeraldRelease.Incomplete() && !f.valuesChanged
}

// heraldOnDefaultPorts reports whether Herald is installed without the temporary ports that let its speakers share the
// nodes with MetalLB's.
func (f *Found) heraldOnDefaultPorts() bool {
	return f.Herald.exists() && f.Herald.Port != sideBySidePort
}

// Workload is a Deployment or a DaemonSet. The zero value means that there is none.
type Workload struct {
	ref
	template corev1.PodTemplateSpec
	// HasPods is true until all Pods of a DaemonSet are gone.
	HasPods bool
	// Ready is true if the workload is rolled out, and has Pods. It is never set for MetalLB's controller.
	Ready bool
	// Stopped is true if the workload is scaled to zero, or a migration has made it select no node.
	Stopped bool
	// Port is the gossip (memberlist) port of a speaker.
	Port int
}

func (w Workload) exists() bool { return w.name != "" }

func (w Workload) selects(pod *object) bool {
	return k8slabels.Set(w.template.Labels).AsSelector().Matches(k8slabels.Set(pod.Metadata.Labels))
}

// errNone means that the cluster has no MetalLB, not even a stopped one.
var errNone = errors.New("there is no MetalLB in this cluster: no Deployment or DaemonSet has its labels, " +
	"except in namespaces without a MetalLB ClusterRoleBinding")

// errFinished replaces errNone if the cluster has Herald, as it does after the last step.
var errFinished = errors.New("MetalLB was not found, and Herald is installed")

// errSeveral means that several namespaces have workloads with MetalLB's labels.
var errSeveral = errors.New("there are several Deployments or DaemonSets with MetalLB's labels")

// errTooOld means that MetalLB has no CustomResourceDefinitions, because it is configured by a ConfigMap.
var errTooOld = errors.New("this MetalLB has no IPAddressPool CRD, and Herald does not read its ConfigMap: " +
	"upgrade MetalLB to 0.13.2 or newer first")

// The names of CustomResourceDefinitions.
const (
	frrConfigurations = "frrconfigurations.frrk8s.metallb.io"
	ipAddressPools    = "ipaddresspools.metallb.io"
	addressPools      = "addresspools.metallb.io" // until MetalLB 0.13
)

// find inspects a cluster. It fails unless there is exactly one MetalLB, and that can be migrated.
func find(ctx context.Context, c Cluster) (Found, error) {
	api := c.Client
	var f Found
	workloads, err := list[object](ctx, api, allNamespaces, kindDeployment, kindDaemonSet)
	if err != nil {
		return f, err
	}
	trusted, err := trustedNamespaces(ctx, api, "(metallb|herald).*(controller|speaker|operator)|frr-k8s")
	if err != nil {
		return f, err
	}
	workloads = slices.DeleteFunc(workloads, func(o object) bool { return !trusted[o.Metadata.Namespace] })
	for i := range workloads {
		if err := f.addMetalLB(&workloads[i]); err != nil {
			return f, err
		}
	}
	if !f.Controller.exists() && !f.Speaker.exists() {
		if slices.ContainsFunc(workloads, func(o object) bool { return o.isHeraldController() }) {
			return f, errFinished
		}
		return f, errNone
	}
	for i := range workloads {
		f.addHeraldOrFRR(&workloads[i])
	}
	if err := f.inspectRollouts(ctx, c); err != nil {
		return f, err
	}
	if err := f.findDefinitions(ctx, api); err != nil {
		return f, err
	}
	if err := f.inspectNodes(ctx, api); err != nil {
		return f, err
	}
	// Reading BGPPeers can require MetalLB's conversion webhook, and a rollback must work while that is down.
	if err := f.findUnsetLocalPref(ctx, api); err != nil {
		c.Warn("cannot check whether the BGP local preference changes: " + err.Error())
	}
	if err := f.findUnsetHoldTime(ctx, api); err != nil {
		c.Warn("cannot check whether the BGP hold time changes: " + err.Error())
	}
	if f.HeraldRelease, err = c.helmClient(f.Namespace).Latest(ctx); err != nil {
		return f, err
	}
	err = f.findLeftovers(ctx, api)
	return f, err
}

// trustedNamespaces returns the namespaces of the subjects of certain ClusterRoleBindings: those whose app, name and
// chart labels and object name, joined by spaces, match the pattern. Any tenant can create a Deployment that looks like
// a load balancer, but only an administrator can create such a binding.
func trustedNamespaces(ctx context.Context, api client.Client, pattern string) (map[string]bool, error) {
	bindings, err := list[object](ctx, api, allNamespaces, kindClusterRoleBinding)
	ours := regexp.MustCompile(pattern)
	out := map[string]bool{}
	for _, o := range bindings {
		m := o.Metadata
		names := []string{m.Labels["app"], m.Labels[labelName], m.Labels[labelChart], m.Name}
		if !ours.MatchString(strings.Join(names, " ")) {
			continue
		}
		for _, s := range o.Subjects {
			if s.Namespace != "" { // users and groups have none
				out[s.Namespace] = true
			}
		}
	}
	return out, err
}

// addMetalLB records a workload if it is MetalLB's controller or speaker. DaemonSets are listed last, so the speaker's
// settings replace the controller's.
func (f *Found) addMetalLB(o *object) error {
	if !o.hasMetalLBLabel() {
		return nil
	}
	switch {
	case o.Kind == "Deployment" && o.component() == "controller":
		f.Controller = workloadOf(o)
	case o.Kind == "DaemonSet" && o.component() == "speaker":
		f.Speaker = workloadOf(o)
	default:
		return nil
	}
	if f.Namespace != "" && f.Namespace != o.Metadata.Namespace {
		return fmt.Errorf("%w: in namespace %s and in namespace %s. Remove the labels of those that are not MetalLB's",
			errSeveral, f.Namespace, o.Metadata.Namespace)
	}
	f.Namespace = o.Metadata.Namespace
	f.Release = o.Metadata.Annotations["meta.helm.sh/release-name"]
	f.Deleting = o.Metadata.Annotations[annotationDeleting] != ""
	f.addSettings(o)
	return nil
}

// addHeraldOrFRR records a workload if it is Herald's, or the frr-k8s that MetalLB uses. Only frr-k8s may be
// outside MetalLB's namespace, and one inside it takes precedence.
func (f *Found) addHeraldOrFRR(o *object) {
	sameNamespace := o.Metadata.Namespace == f.Namespace
	needsFRR := !f.FRR.exists() && strings.HasPrefix(f.BGP, "frr-k8s")
	switch {
	case o.isHeraldController() && sameNamespace && f.controllerOnly():
		f.Herald = Workload{ref: o.ref()}
	case o.Kind != "DaemonSet":
	case o.component() == "frr-k8s" && (sameNamespace || needsFRR):
		f.FRR = workloadOf(o)
	case o.isHeraldSpeaker() && sameNamespace:
		f.Herald = workloadOf(o)
	}
}

func workloadOf(o *object) Workload {
	_, selectsNoNode := o.Spec.Template.Spec.NodeSelector[labelStopped]
	scaledToZero := o.Spec.Replicas != nil && *o.Spec.Replicas == 0
	w := Workload{ref: o.ref(), template: o.Spec.Template, Stopped: selectsNoNode || scaledToZero}
	for _, c := range o.Spec.Template.Spec.Containers {
		for _, p := range c.Ports {
			if kube.IsGossipPort(p) {
				w.Port = int(p.ContainerPort)
			}
		}
	}
	return w
}

// addSettings records the version, flags and BGP implementation of a controller or a speaker.
func (f *Found) addSettings(o *object) {
	f.BGP = "native"
	for _, c := range o.Spec.Template.Spec.Containers {
		if !strings.HasSuffix(c.Name, o.component()) { // Bitnami's chart calls it metallb-speaker
			continue
		}
		s := settingsOf(&c)
		f.Version = cluster.ImageTag(c.Image)
		f.LBClass, _ = s.args.Value("lb-class")
		f.IgnoreExcludeLB = s.args.Bool("ignore-exclude-lb", false)
		f.BGP = cmp.Or(s.env["METALLB_BGP_TYPE"], f.BGP)
	}
}

// findDefinitions records the CustomResourceDefinitions of metallb.io and whose they are, and the FRRConfigurations if
// that kind exists.
func (f *Found) findDefinitions(ctx context.Context, api client.Client) error {
	definitions, err := list[object](ctx, api, allNamespaces, kindCRD)
	if err != nil {
		return err
	}
	for _, o := range definitions {
		name := o.Metadata.Name
		if _, group, _ := strings.Cut(name, "."); group == "metallb.io" {
			f.Definitions = append(f.Definitions, name)
		}
		if name == frrConfigurations && f.FRR.exists() {
			if err := f.findFRRConfigurations(ctx, api); err != nil {
				return err
			}
		}
	}
	if !slices.Contains(f.Definitions, ipAddressPools) {
		return errTooOld
	}
	pools, err := get[*crd](ctx, api, ref{kind: kindCRD, name: ipAddressPools})
	if err != nil {
		return fmt.Errorf("read the %s CRD: %w", ipAddressPools, err)
	}
	f.HasHeraldCRDs = isHeraldPoolCRD(pools)
	f.poolCRDUID = pools.GetUID()
	return f.findAddressPools(ctx, api)
}

// findAddressPools records the objects of the old kind AddressPool, if that kind exists.
func (f *Found) findAddressPools(ctx context.Context, api client.Client) error {
	if !slices.Contains(f.Definitions, addressPools) {
		return nil
	}
	pools, err := list[object](ctx, api, f.Namespace, kindLegacyPool)
	for _, o := range pools {
		f.unsupported = append(f.unsupported, fmt.Errorf("legacy AddressPool %s is not supported: "+
			"replace it with an IPAddressPool and an advertisement", o.Metadata.Name))
	}
	return err
}

// findFRRConfigurations sorts the FRRConfigurations into MetalLB's and those of other users of frr-k8s.
func (f *Found) findFRRConfigurations(ctx context.Context, api client.Client) error {
	// All namespaces count: older versions of frr-k8s read them all, and deleting the CustomResourceDefinition would
	// delete the objects everywhere.
	configurations, err := list[frrConfiguration](ctx, api, allNamespaces, kindFRRConfiguration)
	ofMetalLB := sets.New[frrSession]()
	var others []frrConfiguration
	for _, o := range configurations {
		if o.Metadata.Namespace == f.FRR.namespace && o.isMetalLBs() {
			f.MetalLBFRR = append(f.MetalLBFRR, o.Metadata.Name)
			ofMetalLB.Insert(o.sessions()...)
		} else {
			others = append(others, o)
		}
	}
	for _, o := range others {
		f.OtherFRR = append(f.OtherFRR, o.Metadata.Name)
		if ofMetalLB.HasAny(o.sessions()...) {
			f.unsupported = append(f.unsupported, fmt.Errorf("FRRConfiguration %s shares a BGP session with MetalLB, "+
				"so Herald could not take it over from frr-k8s: remove the neighbor from it", o.Metadata.Name))
		}
	}
	return err
}

// findLeftovers records the objects of MetalLB's installation, except for the CustomResourceDefinitions that Herald
// takes over.
func (f *Found) findLeftovers(ctx context.Context, api client.Client) error {
	// Objects are deleted in this order. DaemonSets come last, because a resumed run recognizes the objects of frr-k8s
	// as leftovers only while its DaemonSet exists.
	namespaced, err := list[object](ctx, api, f.Namespace, kindService, kindConfigMap, kindSecret, kindServiceAccount,
		kindRole, kindRoleBinding, kindNetworkPolicy, kindDeployment, kindDaemonSet)
	if err != nil {
		return err
	}
	clusterScoped, err := list[object](ctx, api, allNamespaces,
		kindClusterRole, kindClusterRoleBinding, kindWebhooks, kindCRD)
	if err != nil {
		return err
	}
	f.Subchart = slices.ContainsFunc(namespaced, func(o object) bool {
		return o.isHelmRecordOf(f.Release) && !o.recordsMetalLBChart()
	})
	for _, o := range slices.Concat(clusterScoped, namespaced) {
		if o.ref() == (ref{kindConfigMap, f.Namespace, "bgpextras"}) && o.Data["extras"] != "" {
			f.unsupported = append(f.unsupported, errors.New("ConfigMap bgpextras is not supported, "+
				"because Herald does not run FRR: delete it once your routing works without it"))
		}
		if !f.isLeftover(&o) {
			continue
		}
		f.leftovers = append(f.leftovers, o.ref())
		if o.Kind == "ValidatingWebhookConfiguration" && !strings.Contains(o.Metadata.Name, "frr-k8s") {
			f.webhooks = append(f.webhooks, o.ref())
			_, relaxed := o.Metadata.Annotations[annotationRelaxed]
			f.webhooksRelaxed = f.webhooksRelaxed || relaxed
		}
	}
	return nil
}

// isLeftover reports whether an object belongs to MetalLB's installation. That includes frr-k8s, if it is in the same
// namespace and has no other users.
func (f *Found) isLeftover(o *object) bool {
	labels := o.Metadata.Labels
	if labels[labelName] == "herald" || slices.Contains(f.Definitions, o.Metadata.Name) {
		return false
	}
	if isPartOfFRR(o) {
		return len(f.OtherFRR) == 0 && f.FRR.exists() && f.FRR.namespace == f.Namespace
	}
	if o.isHelmRecordOf(f.Release) {
		return !f.Subchart
	}
	if isUnlabelledMetalLBObject(o.Metadata.Name) {
		return true
	}
	// Other Secrets may hold the passwords of routers, even if somebody has given them MetalLB's labels.
	return o.Kind != "Secret" && o.hasMetalLBLabel()
}

// isPartOfFRR reports whether an object belongs to an installation of frr-k8s.
func isPartOfFRR(o *object) bool {
	name := o.Metadata.Name
	isDefinition := strings.HasSuffix(name, ".frrk8s.metallb.io")
	hasName := strings.HasPrefix(name, "frr-k8s-") || strings.Contains(name, "-frr-k8s")
	return isDefinition || hasName || o.Metadata.Labels[labelName] == "frr-k8s"
}

// isUnlabelledMetalLBObject reports whether a name is that of an object without labels from MetalLB's manifests, or of
// a Secret that MetalLB creates at run time.
func isUnlabelledMetalLBObject(name string) bool {
	switch name {
	case "memberlist", "metallb-memberlist", "metallb-excludel2", "frr-startup",
		"metallb-webhook-cert", "metallb-webhook-service", "metallb-webhook-configuration":
		return true
	}
	return false
}

// String describes the installations for people.
func (f Found) String() string {
	how := "from manifests"
	if f.Release != "" {
		how = "with Helm, as release " + f.Release
	}
	var b strings.Builder
	fmt.Fprintf(&b, "MetalLB %s in namespace %s, installed %s. BGP: %s.", f.Version, f.Namespace, how, f.BGP)
	if len(f.webhooks) > 0 {
		b.WriteString(" It has a validating webhook.")
	}
	if f.controllerOnly() {
		b.WriteString("\nIt has no speakers, so Herald will also run without speakers and only assign IPs.")
	}
	if f.Subchart {
		fmt.Fprintf(&b, "\nThe release %s stays, because MetalLB seems to be a subchart of it. After --finish, "+
			"remove MetalLB from its chart, and then delete ValidatingAdmissionPolicy %s and its binding.",
			f.Release, guardName)
	}
	if len(f.OtherFRR) > 0 {
		fmt.Fprintf(&b, "\nfrr-k8s stays, because it has FRRConfigurations that are not MetalLB's: %s.",
			strings.Join(f.OtherFRR, ", "))
	}
	if len(f.UnsetHoldTime) > 0 {
		fmt.Fprintf(&b, "\nThe default BGP hold time changes to 9s, so routers drop a dead or paused node sooner. "+
			"To avoid that, set spec.holdTime to 90s in these BGPPeers: %s.", strings.Join(f.UnsetHoldTime, ", "))
	}
	if f.Herald.exists() {
		b.WriteString("\nHerald is installed.")
	}
	return b.String()
}
