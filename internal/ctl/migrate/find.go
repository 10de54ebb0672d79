// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Found is what there is of MetalLB and Herald in a cluster.
type Found struct {
	// Namespace is MetalLB's, and Herald's.
	Namespace string
	// Version is the tag of MetalLB's image. Release is its Helm release; empty: it was installed from manifests.
	Version, Release string
	// BGP is METALLB_BGP_TYPE of the speakers.
	BGP                 string
	Controller, Speaker Workload
	// LBClass and IgnoreExcludeLB are flags of the speakers that Herald has, too.
	LBClass         string
	IgnoreExcludeLB bool
	// FRR is frr-k8s. Its FRRConfigurations are MetalLB's own, or of others.
	FRR              Workload
	OwnFRR, OtherFRR []string
	// Webhooks are names of ValidatingWebhookConfigurations.
	Webhooks []string
	// Definitions are the CustomResourceDefinitions of metallb.io. OwnDefinitions: Herald has replaced the one for IPAddressPool.
	Definitions    []string
	OwnDefinitions bool
	Herald         Workload
	// Leftovers are MetalLB's objects in its namespace, ClusterLeftovers those outside of it. None are its configuration.
	Leftovers, ClusterLeftovers []string
	// Deleting says that the last step has begun, so MetalLB cannot be started again.
	Deleting bool
}

// Workload is a Deployment or a DaemonSet.
type Workload struct {
	Namespace, Name string
	// Ready: it runs, and all its Pods are ready. Stopped: it shall have none.
	Ready, Stopped bool
	// Port is for messages between speakers.
	Port int
}

// ErrNone says that there is no MetalLB, also none that is stopped.
var ErrNone = errors.New("there is no MetalLB in this cluster: no Deployment or DaemonSet has its labels, and a ClusterRoleBinding of MetalLB for its namespace")

// ErrSeveral says that several namespaces have workloads with MetalLB's labels.
var ErrSeveral = errors.New("there are several Deployments or DaemonSets with the labels of MetalLB")

// Kubectl runs kubectl with these arguments, and returns what it prints.
type Kubectl func(args ...string) ([]byte, error)

// object is what is read of any object.
type object struct {
	Kind     string
	Metadata struct {
		Name, Namespace string
		Labels          map[string]string
		Annotations     map[string]string
		Generation      int64
	}
	Subjects []struct{ Namespace string }
	Data     map[string]string
	Spec     struct {
		Containers []container
		Replicas   *int
		Template   struct {
			Spec struct {
				NodeSelector map[string]string
				Containers   []container
			}
		}
	}
	Status struct {
		ObservedGeneration                                          int64
		NumberReady, DesiredNumberScheduled, UpdatedNumberScheduled int
	}
}

type container struct {
	Name, Image string
	Args        []string
	Env         []struct{ Name, Value string }
	Ports       []struct {
		Name          string
		ContainerPort int
	}
}

// Find looks at a cluster.
func Find(ask Kubectl) (Found, error) {
	var f Found
	all, err := list(ask, "deployments,daemonsets", "-A")
	if err != nil {
		return f, err
	}
	granted, err := granted(ask)
	if err != nil {
		return f, err
	}
	all = slices.DeleteFunc(all, func(o object) bool { return !granted[o.Metadata.Namespace] })
	for _, o := range all {
		if err := f.metallb(o); err != nil {
			return f, err
		}
	}
	if f.Controller.Name == "" && f.Speaker.Name == "" {
		return f, ErrNone
	}
	for _, o := range all {
		f.others(o)
	}
	if err := f.definitions(ask); err != nil {
		return f, err
	}
	return f, f.leftovers(ask)
}

// granted returns the namespaces to which a ClusterRoleBinding for the programs of MetalLB, frr-k8s or Herald gives rights. Anybody
// may give the labels of MetalLB to a Deployment, but only an administrator can make such a binding.
func granted(ask Kubectl) (map[string]bool, error) {
	bindings, err := list(ask, "clusterrolebindings")
	out, ours := map[string]bool{}, regexp.MustCompile("(metallb|herald).*(controller|speaker|operator)|frr-k8s")
	for _, o := range bindings {
		for _, s := range o.Subjects {
			if m := o.Metadata; ours.MatchString(m.Labels["app"] + " " + m.Labels["app.kubernetes.io/name"] + " " + m.Name) {
				out[s.Namespace] = true
			}
		}
	}
	return out, err
}

// frrConfigurations is the name of a definition of frr-k8s.
const frrConfigurations = "frrconfigurations.frrk8s.metallb.io"

// usersOfFRR finds out whose FRRConfigurations there are.
func (f *Found) usersOfFRR(ask Kubectl) error {
	// Older versions of frr-k8s read all namespaces, and without the definition all of these objects would be gone.
	configurations, err := list(ask, frrConfigurations, "-A")
	for _, o := range configurations {
		if o.Metadata.Namespace == f.FRR.Namespace && strings.HasPrefix(o.Metadata.Name, "metallb-") {
			f.OwnFRR = append(f.OwnFRR, o.Metadata.Name)
		} else {
			f.OtherFRR = append(f.OtherFRR, o.Metadata.Name)
		}
	}
	return err
}

func list(ask Kubectl, args ...string) ([]object, error) { return get[object](ask, args...) }

func get[T any](ask Kubectl, args ...string) ([]T, error) {
	out, err := ask(append(append([]string{"get"}, args...), "-o", "json", "--ignore-not-found")...)
	if err != nil || len(out) == 0 {
		return nil, err
	}
	var l struct{ Items []T }
	if err := json.Unmarshal(out, &l); err != nil {
		return nil, fmt.Errorf("kubectl get %s: %w", args[0], err)
	}
	return l.Items, nil
}

// metallb notes a Deployment or DaemonSet if it is MetalLB's.
func (f *Found) metallb(o object) error {
	labels := o.Metadata.Labels
	if labels["app"] != "metallb" && labels["app.kubernetes.io/name"] != "metallb" {
		return nil
	}
	switch o.Kind + " " + component(o) {
	case "Deployment controller":
		f.Controller = workload(o)
	case "DaemonSet speaker":
		f.Speaker, f.Release = workload(o), o.Metadata.Annotations["meta.helm.sh/release-name"]
		f.Deleting = o.Metadata.Annotations[deleting] != ""
		f.flags(o.Spec.Template.Spec.Containers)
	default:
		return nil
	}
	if f.Namespace != "" && f.Namespace != o.Metadata.Namespace {
		return fmt.Errorf("%w: in namespace %s and in namespace %s. Remove the labels of those that are not MetalLB's",
			ErrSeveral, f.Namespace, o.Metadata.Namespace)
	}
	f.Namespace = o.Metadata.Namespace
	return nil
}

// others notes a DaemonSet if it is Herald's, or of the frr-k8s that MetalLB uses. Only frr-k8s may be in another namespace.
func (f *Found) others(o object) {
	own := o.Metadata.Namespace == f.Namespace
	switch {
	case o.Kind != "DaemonSet":
	case component(o) == "frr-k8s" && (own || f.FRR.Name == "" && strings.HasPrefix(f.BGP, "frr-k8s")):
		f.FRR = workload(o)
	case component(o) == "speaker" && own && o.Metadata.Labels["app.kubernetes.io/name"] == "herald":
		f.Herald = workload(o)
	}
}

func component(o object) string {
	return o.Metadata.Labels["app.kubernetes.io/component"] + o.Metadata.Labels["component"]
}

func workload(o object) Workload {
	st := o.Status
	_, parked := o.Spec.Template.Spec.NodeSelector[stopped]
	w := Workload{
		Namespace: o.Metadata.Namespace, Name: o.Metadata.Name,
		Stopped: parked || o.Spec.Replicas != nil && *o.Spec.Replicas == 0,
		Ready: st.ObservedGeneration == o.Metadata.Generation && st.NumberReady > 0 &&
			st.NumberReady == st.DesiredNumberScheduled && st.NumberReady == st.UpdatedNumberScheduled,
	}
	for _, c := range o.Spec.Template.Spec.Containers {
		for _, p := range c.Ports {
			if p.Name == "memberlist-udp" {
				w.Port = p.ContainerPort
			}
		}
	}
	return w
}

// flags reads how the speakers run.
func (f *Found) flags(containers []container) {
	f.BGP = "native"
	for _, c := range containers {
		if c.Name != "speaker" {
			continue
		}
		_, f.Version, _ = strings.Cut(c.Image[strings.LastIndex(c.Image, "/")+1:], ":")
		for _, a := range c.Args {
			if class, ok := strings.CutPrefix(a, "--lb-class="); ok {
				f.LBClass = class
			}
			f.IgnoreExcludeLB = f.IgnoreExcludeLB || a == "--ignore-exclude-lb" || a == "--ignore-exclude-lb=true"
		}
		for _, e := range c.Env {
			if e.Name == "METALLB_BGP_TYPE" && e.Value != "" {
				f.BGP = e.Value
			}
		}
	}
}

// definitions finds the definitions of metallb.io, and whose they are: only Herald's pools have quotas.
func (f *Found) definitions(ask Kubectl) error {
	all, err := list(ask, "customresourcedefinitions")
	if err != nil {
		return err
	}
	for _, o := range all {
		if group := o.Metadata.Name[strings.Index(o.Metadata.Name, ".")+1:]; group == "metallb.io" {
			f.Definitions = append(f.Definitions, o.Metadata.Name)
		}
		if o.Metadata.Name == frrConfigurations && f.FRR.Name != "" {
			if err := f.usersOfFRR(ask); err != nil {
				return err
			}
		}
	}
	pools, err := ask("get", "customresourcedefinition", "ipaddresspools.metallb.io", "-o", "json")
	f.OwnDefinitions = strings.Contains(string(pools), `"quotas"`)
	return err
}

// leftovers lists what MetalLB's installation consists of, except for the definitions.
func (f *Found) leftovers(ask Kubectl) error {
	// The workloads come last: without them, nobody would find the rest.
	inside, err := list(ask, "services,configmaps,secrets,serviceaccounts,roles,rolebindings,networkpolicies,deployments,daemonsets", "-n", f.Namespace)
	if err != nil {
		return err
	}
	outside, err := list(ask, "clusterroles,clusterrolebindings,validatingwebhookconfigurations,customresourcedefinitions")
	if err != nil {
		return err
	}
	// Names of roles may have any character.
	name := func(o object) string { return quote(strings.ToLower(o.Kind) + "/" + o.Metadata.Name) }
	for _, o := range inside {
		if f.belongs(o) {
			f.Leftovers = append(f.Leftovers, name(o))
		}
	}
	for _, o := range outside {
		if !f.belongs(o) {
			continue
		}
		f.ClusterLeftovers = append(f.ClusterLeftovers, name(o))
		if o.Kind == "ValidatingWebhookConfiguration" && !strings.Contains(o.Metadata.Name, "frr-k8s") {
			f.Webhooks = append(f.Webhooks, o.Metadata.Name)
		}
	}
	return nil
}

// unlabelled are objects of MetalLB's manifests without labels. The Secrets are made by its programs.
func unlabelled() []string {
	return []string{
		"metallb-excludel2", "metallb-webhook-cert", "metallb-webhook-service", "metallb-memberlist", "memberlist",
		"metallb-webhook-configuration",
	}
}

// belongs reports whether an object is of MetalLB's installation, or of its frr-k8s, unless others use that, too.
func (f *Found) belongs(o object) bool {
	labels, name := o.Metadata.Labels, o.Metadata.Name
	if labels["app.kubernetes.io/name"] == "herald" || slices.Contains(f.Definitions, name) {
		return false
	}
	if strings.HasSuffix(name, ".frrk8s.metallb.io") || strings.HasPrefix(name, "frr-k8s-") || strings.Contains(name, "-frr-k8s") ||
		labels["app.kubernetes.io/name"] == "frr-k8s" {
		return len(f.OtherFRR) == 0 && f.FRR.Name != "" && f.FRR.Namespace == f.Namespace
	}
	if slices.Contains(unlabelled(), name) || labels["owner"] == "helm" && labels["name"] == f.Release && f.Release != "" {
		return true
	}
	// Other Secrets may have passwords of routers, also if somebody has given them the labels of everything else.
	return o.Kind != "Secret" && (labels["app"] == "metallb" || labels["app.kubernetes.io/name"] == "metallb")
}

// String says what was found.
func (f Found) String() string {
	how := "from manifests"
	if f.Release != "" {
		how = "with Helm, as release " + f.Release
	}
	var b strings.Builder
	fmt.Fprintf(&b, "MetalLB %s in namespace %s, installed %s. BGP: %s.", f.Version, f.Namespace, how, f.BGP)
	if len(f.Webhooks) > 0 {
		b.WriteString(" A webhook checks its objects.")
	}
	if len(f.OtherFRR) > 0 {
		fmt.Fprintf(&b, "\nfrr-k8s stays, because it has FRRConfigurations that are not MetalLB's: %s.", strings.Join(f.OtherFRR, ", "))
	}
	if f.Herald.Name != "" {
		b.WriteString("\nHerald is installed.")
	}
	return b.String()
}
