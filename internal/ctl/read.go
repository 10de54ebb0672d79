// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Source is an API server: a *kube.Client or a *kube.Mirror. It is used concurrently, and its objects are not changed.
type Source interface {
	// List reads the objects of a kind into o.
	List(ctx context.Context, k kube.Kind, o *snapshot.Objects) error
	// Get reads the object of that name into obj.
	Get(ctx context.Context, name types.NamespacedName, obj snapshot.Object) error
}

// ReadOptions say what to read.
type ReadOptions struct {
	// Namespace is Herald's; empty: find it.
	Namespace string
	// LBClass and IgnoreExcludeLB: nil takes what Herald's Pods run with.
	LBClass         *string
	IgnoreExcludeLB *bool
	// Operations also reads which controller leads, and how kube-proxy is set up.
	Operations bool
	// Also is read even if it is not of type LoadBalancer. It may not exist.
	Also model.ServiceKey
	// Now is when the reading is made.
	Now time.Time
}

const (
	defaultNamespace = "metallb-system"
	labelComponent   = kube.LabelComponent
	// removed stands for a password. It is not empty, because whether there is one decides whether the object is valid.
	removed = "(removed)"
)

// Read reads the cluster. Each list is read by itself: what changes meanwhile may be in one and not yet in another.
func Read(ctx context.Context, from Source, opt ReadOptions) (*Cluster, error) {
	c := &Cluster{Format: Format, Taken: metav1.NewTime(opt.Now.UTC().Truncate(time.Second)), Namespace: opt.Namespace}
	r := &reader{ctx: ctx, from: from, cluster: c}
	r.pools()
	r.lists()
	r.services(opt.Also)
	r.memories()
	r.programs()
	if opt.Operations {
		r.leader()
		r.kubeProxy()
	}
	if r.err != nil {
		return nil, r.err
	}
	c.collectDecodeErrors()
	if opt.LBClass != nil {
		c.LBClass = *opt.LBClass
	}
	if opt.IgnoreExcludeLB != nil {
		c.IgnoreExcludeLB = *opt.IgnoreExcludeLB
	}
	return c, nil
}

// reader fills a Cluster. After the first error it reads nothing more.
type reader struct {
	ctx     context.Context // a reader lives for one call of Read
	from    Source
	objs    snapshot.Objects
	cluster *Cluster
	err     error
	denied  []string // resources that the user may not list
}

func (r *reader) note(format string, args ...any) {
	r.cluster.Notes = append(r.cluster.Notes, fmt.Sprintf(format, args...))
}

// pools reads the pools and, if nobody named it, finds Herald's namespace.
func (r *reader) pools() {
	c := r.cluster
	pools := kindOf(resourcePools).In(c.Namespace)
	r.listed(pools, r.from.List(r.ctx, pools, &r.objs))
	c.Pools = byName(r.objs.Pools)
	if c.Namespace != "" || r.err != nil {
		return
	}
	c.Namespace = defaultNamespace
	seen := map[string]bool{}
	for _, p := range c.Pools {
		seen[p.Namespace] = true
	}
	switch in := slices.Sorted(maps.Keys(seen)); len(in) {
	case 0:
		r.note("There is no IPAddressPool in any namespace. heraldctl uses %s as Herald's namespace. To use another one, set --herald-namespace.", c.Namespace)
	case 1:
		c.Namespace = in[0]
	default:
		r.note("There are IPAddressPools in the namespaces %s. heraldctl uses %s as Herald's namespace. To use another one, set --herald-namespace.", strings.Join(in, ", "), c.Namespace)
	}
	c.Pools = slices.DeleteFunc(c.Pools, func(p *v1beta1.IPAddressPool) bool { return p.Namespace != c.Namespace })
}

// lists reads all other lists, at the same time.
func (r *reader) lists() {
	if r.err != nil {
		return
	}
	c, o := r.cluster, &r.objs
	kinds := slices.DeleteFunc(kube.ViewKinds(), func(k kube.Kind) bool { return k.Resource() == resourcePools })
	errs := make([]error, len(kinds))
	var wg sync.WaitGroup
	for i, k := range kinds {
		if k.Own() {
			k = k.In(c.Namespace)
		}
		wg.Go(func() { errs[i] = r.from.List(r.ctx, k, o) }) // each kind has a field of its own
	}
	wg.Wait()
	for i, k := range kinds {
		r.listed(k, errs[i])
	}
	c.Nodes, c.Namespaces, c.ResourceQuotas = byName(o.Nodes), byName(o.Namespaces), byName(o.ResourceQuotas)
	c.L2Advertisements, c.BGPAdvertisements, c.Reservations = byName(o.L2Advertisements), byName(o.BGPAdvertisements), byName(o.Reservations)
	c.Peers, c.BFDProfiles, c.Communities = byName(o.Peers), byName(o.BFDProfiles), byName(o.Communities)
	c.L2Statuses, c.Sessions, c.States = byName(o.L2Statuses), byName(o.BGPSessions), byName(o.ConfigurationStates)
	for i, p := range c.Peers {
		if p.Spec.Password != "" {
			c.Peers[i] = p.DeepCopy()
			c.Peers[i].Spec.Password = removed
		}
	}
}

// services keeps the Services of type LoadBalancer and their endpoints, and reads one more Service if it is named.
func (r *reader) services(also model.ServiceKey) {
	c, services := r.cluster, r.objs.Services
	ours := make(map[model.ServiceKey]bool, len(services))
	for _, s := range services {
		ours[model.ServiceKey{Namespace: s.Namespace, Name: s.Name}] = true
	}
	if also != (model.ServiceKey{}) && !ours[also] && r.err == nil {
		var one corev1.Service
		if err := r.from.Get(r.ctx, types.NamespacedName(also), &one); !apierrors.IsNotFound(err) { // else the caller notices that it is missing
			r.fail("Service "+also.String(), err)
			services = append(services, &corev1.Service{
				ObjectMeta: metav1.ObjectMeta{Namespace: also.Namespace, Name: also.Name}, Spec: corev1.ServiceSpec{Type: one.Spec.Type},
			})
		}
	}
	c.Services = byName(services)
	for _, s := range byName(r.objs.EndpointSlices) {
		key := model.ServiceKey{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}
		if key == (model.ServiceKey{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}) {
			c.APIServers = append(c.APIServers, s)
		}
		if ours[key] {
			c.EndpointSlices = append(c.EndpointSlices, s)
		}
	}
}

// memories reads what the controller remembers of deleted Services.
func (r *reader) memories() {
	c := r.cluster
	var stored corev1.ConfigMap
	if !r.one("ConfigMap", c.Namespace, journal.Name, &stored, "which addresses deleted Services get back") {
		return
	}
	// What has ended, or been given back, stays stored until there is something
	// new to remember. The controller does not count with it.
	back := map[model.ServiceKey]bool{}
	for _, s := range c.Services {
		back[model.ServiceKey{Namespace: s.Namespace, Name: s.Name}] = len(s.Status.LoadBalancer.Ingress) > 0
	}
	for _, m := range journal.Memos(&stored) {
		if m.Until.After(c.Taken.Time) && !back[m.Key] {
			c.Remembered = append(c.Remembered, RememberedService{m.Key.Namespace, m.Key.Name, m.Addresses, metav1.NewTime(m.Until)})
		}
	}
	slices.SortFunc(c.Remembered, func(a, b RememberedService) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

// unknownPrograms is what the Pods of Herald say.
const unknownPrograms = "where speakers run, and with which flags"

// programs finds Herald's Pods and the flags they run with.
func (r *reader) programs() {
	c := r.cluster
	for _, p := range byName(r.objs.SpeakerPods) {
		r.program(p)
	}
	if c.Absent = len(c.Pods) == 0 && !slices.Contains(r.denied, "pods"); c.Absent {
		r.note("There is no Pod of Herald in namespace %s (label %s), so heraldctl does not know %s.", c.Namespace, labelComponent, unknownPrograms)
	}
}

func (r *reader) program(p *corev1.Pod) {
	c := r.cluster
	component := p.Labels[labelComponent]
	i := slices.IndexFunc(p.Spec.Containers, func(x corev1.Container) bool { return x.Name == component })
	if i < 0 {
		return // somebody else's
	}
	ready := p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(x corev1.PodCondition) bool {
		return x.Type == corev1.PodReady && x.Status == corev1.ConditionTrue
	})
	c.Pods = append(c.Pods, ComponentPod{Component: component, Pod: p.Name, Node: p.Spec.NodeName, Ready: ready, Version: tag(p.Spec.Containers[i].Image)})
	if class, ok := flag(p.Spec.Containers[i].Args, "--lb-class"); ok {
		c.LBClass = class
	}
	if v, ok := flag(p.Spec.Containers[i].Args, "--ignore-exclude-lb"); ok && v != "false" {
		c.IgnoreExcludeLB = true
	}
}

// flag finds a flag among the arguments of a program.
func flag(args []string, name string) (string, bool) {
	for i, a := range args {
		if value, ok := strings.CutPrefix(a, name+"="); ok {
			return value, true
		}
		if a != name {
			continue
		}
		if i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			return args[i+1], true
		}
		return "", true
	}
	return "", false
}

const resourcePools = "ipaddresspools"

// kindOf returns one of kube.ViewKinds.
func kindOf(resource string) kube.Kind {
	kinds := kube.ViewKinds()
	return kinds[slices.IndexFunc(kinds, func(k kube.Kind) bool { return k.Resource() == resource })]
}

// listed takes the error of a list. A kind of Herald's that is not installed has no objects, and neither have some kinds that
// the user may not see. Then a note says what is unknown.
func (r *reader) listed(k kube.Kind, err error) {
	unknown := map[string]string{
		"resourcequotas": "how many addresses a namespace may reserve", "configurationstates": "whether the speakers hear each other",
		"ipreservations": "which addresses are reserved", "pods": unknownPrograms,
	}[k.Resource()]
	switch {
	case apierrors.IsNotFound(err) && (k.Group() == api.GroupMetalLB || k.Group() == api.GroupHerald):
		r.note("The kind %s.%s is not installed: install Herald's CustomResourceDefinitions.", k.Resource(), k.Group())
	case apierrors.IsForbidden(err) && unknown != "":
		r.note("You may not list %s, so heraldctl does not know %s.", k.Resource(), unknown)
		r.denied = append(r.denied, k.Resource())
	default:
		r.fail(k.Resource(), err)
	}
}

// one reads a single object. It returns false if there is none, or if the user may not
// see it; then a note says what is unknown.
func (r *reader) one(kind, namespace, name string, into snapshot.Object, unknown string) bool {
	if r.err != nil {
		return false
	}
	err := r.from.Get(r.ctx, types.NamespacedName{Namespace: namespace, Name: name}, into)
	switch {
	case apierrors.IsForbidden(err):
		r.note("You may not read the %s %s in namespace %s, so heraldctl does not know %s.", kind, name, namespace, unknown)
	case !apierrors.IsNotFound(err):
		r.fail(kind+" "+name, err)
	}
	return err == nil
}

// byName returns the objects sorted by namespace and name.
func byName[T snapshot.Object](objs []T) []T {
	return slices.SortedFunc(slices.Values(objs), func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
}

// fail keeps the first error, with the way out.
func (r *reader) fail(what string, err error) {
	switch {
	case err == nil || r.err != nil:
	case apierrors.IsForbidden(err):
		r.err = fmt.Errorf("read %s: %w (you need a role that allows get and list; or ask somebody for a heraldctl dump, and use --from)", what, err)
	case apierrors.IsUnauthorized(err):
		r.err = fmt.Errorf("read %s: %w (the API server does not accept the credentials of the kubeconfig: log in again)", what, err)
	case apierrors.IsResourceExpired(err):
		r.err = fmt.Errorf("read %s: %w (the cluster has changed too much: try again)", what, err)
	default:
		r.err = fmt.Errorf("read %s: %w", what, err)
	}
}
