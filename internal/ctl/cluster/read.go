// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// BestEffortTimeout limits the wait for what a command can do without, such as completions or metrics.
const BestEffortTimeout = 2 * time.Second

// ReadOptions configure Read. Only Now is required.
type ReadOptions struct {
	// Namespace is Herald's. If it is empty, it is detected from the speaker DaemonSet or the pools.
	Namespace string
	// LBClass and IgnoreExcludeLB override the flags that Herald's Pods run with.
	LBClass         *string
	IgnoreExcludeLB *bool
	// LeaderAndKubeProxy also reads which controller leads, and the configuration of kube-proxy.
	LeaderAndKubeProxy bool
	// ForEdits also reads what it takes to predict the result of applying a manifest; see State.OtherServices.
	ForEdits bool
	// Secrets names Secrets in Herald's namespace. Those that a BGPPeer uses are read, if the user may.
	Secrets []string
	// Also names a Service that is read even if it is not of type LoadBalancer. It need not exist.
	Also model.ServiceKey
	// Now is the time of the snapshot.
	Now time.Time
}

const (
	// DefaultNamespace is where Herald is installed unless the user chooses otherwise.
	DefaultNamespace = "metallb-system"
	// RedactedPassword replaces a password. It is not empty, because a password can make a BGPPeer invalid.
	RedactedPassword = "(removed)"
)

// Read takes a snapshot of the cluster. The snapshot is not atomic: each kind is listed separately. Optional data that
// the user may not read gives a note in the State. Any other failure gives an error.
//
// The client's lists must have the selectors and transforms of kube.ViewSelection, as those of kube.NewViewClient do.
func Read(ctx context.Context, from client.Client, opt ReadOptions) (*State, error) {
	c := &State{Format: Format, Taken: metav1.NewTime(opt.Now.UTC().Truncate(time.Second)), Namespace: opt.Namespace}
	r := &reader{ctx: ctx, from: from, state: c, forEdits: opt.ForEdits}
	r.readNamespaceAndPools()
	r.readLists()
	r.filterServices(opt.Also)
	r.readJournal()
	r.addPods()
	r.findChartLeftovers()
	if opt.ForEdits {
		r.readInstallation()
	}
	r.readSecrets(opt.Secrets)
	slices.SortFunc(c.ManagedObjects, func(a, b ManagedObject) int { return a.Compare(b.ObjectID) })
	c.Denied = slices.Sorted(slices.Values(r.denied))
	if opt.LeaderAndKubeProxy {
		r.readLeader()
		r.readKubeProxy()
	}
	if r.err == nil && r.forbidden != nil {
		r.err = fmt.Errorf("%w\n%w", r.forbidden, DeniedError(slices.Sorted(slices.Values(r.denied))))
	}
	if r.err != nil {
		return nil, r.err
	}
	if c.Absent && slices.Contains(r.missing, "ipaddresspools") {
		// All other notes follow from this one.
		c.Notes = []string{"Herald is not installed. To install it, run: heraldctl install"}
	}
	c.HeraldPods = nil // c.Pods has what commands need
	c.collectDecodeErrors()
	c.LBClass = ptr.Deref(opt.LBClass, c.LBClass)
	c.IgnoreExcludeLB = ptr.Deref(opt.IgnoreExcludeLB, c.IgnoreExcludeLB)
	return c, nil
}

// DeniedError returns the error for a user who may not read some resources.
func DeniedError(resources []string) error {
	return fmt.Errorf("you are not allowed to read %s: ask an administrator to bind the chart's herald-heraldctl-view "+
		"ClusterRole to you, or for a heraldctl dump to use with --from", strings.Join(resources, ", "))
}

// reader fills a State. After the first error it sends no more requests. A missing permission does not stop it, so that
// the user learns about all of them at once.
type reader struct {
	// served is the time on the API server's clock at the last getOptional, or zero.
	served time.Time

	ctx      context.Context // a reader lives for one call of Read
	from     client.Client
	state    *State
	forEdits bool

	err       error    // the first error
	forbidden error    // the first refusal to list a required resource
	denied    []string // resources that the user may not read
	missing   []string // resources whose CustomResourceDefinitions are not installed
	// chartObjectFlags has the --chart-objects flag of each controller Pod. It may contain passwords.
	chartObjectFlags []string

	mu sync.Mutex // guards state.ManagedObjects while lists are read concurrently
}

// list reads the objects of a kind in one namespace, or in all if that is empty.
func (r *reader) list(into client.ObjectList, namespace string) error {
	options := []client.ListOption{client.InNamespace(namespace), client.UnsafeDisableDeepCopy}
	if kind := kube.KindOf(into, r.from.Scheme()).Kind; r.forEdits && IsEditable(kind) {
		options = append(options, kube.Inspect(func(obj client.Object) {
			r.addManagers(kind, obj)
			if svc, isService := obj.(*corev1.Service); isService {
				r.addTarget(svc)
			}
		}))
	}
	return r.from.List(r.ctx, into, options...)
}

func (r *reader) note(format string, args ...any) {
	r.state.Notes = append(r.state.Notes, fmt.Sprintf(format, args...))
}

// readLists lists all kinds other than pools, concurrently.
func (r *reader) readLists() {
	if r.err != nil {
		return
	}
	c := r.state
	inAllNamespaces := []client.Object{
		&corev1.Service{}, &corev1.Node{}, &corev1.Namespace{}, &discoveryv1.EndpointSlice{}, &corev1.ResourceQuota{},
		&v1alpha1.IPReservation{},
	}
	inOwnNamespace := append(kube.ConfigurationKinds(),
		&v1beta1.ServiceL2Status{}, &v1alpha1.BGPSession{}, &v1beta1.ConfigurationState{}, &corev1.Pod{})
	kinds := slices.Concat(inAllNamespaces, inOwnNamespace)
	lists := make([]client.ObjectList, len(kinds))
	errs := make([]error, len(kinds))
	var wg sync.WaitGroup
	for i, kind := range kinds {
		namespace := metav1.NamespaceAll
		if slices.Contains(inOwnNamespace, kind) {
			namespace = c.Namespace
		}
		lists[i] = kube.NewList(kind, r.from.Scheme())
		wg.Go(func() { errs[i] = r.list(lists[i], namespace) })
	}
	wg.Wait()
	for i, list := range lists {
		r.store(list, errs[i])
	}
	for _, list := range c.Lists() {
		list.Set(byName(list.Items()))
	}
	slices.SortFunc(c.Targets, func(a, b ServiceTarget) int { return a.Compare(b.ObjectID) })
	r.redactPasswords()
}

// Digest identifies a password.
type Digest [sha256.Size]byte

// DigestOf returns the digest of a password.
func DigestOf(password string) Digest { return sha256.Sum256([]byte(password)) }

func (r *reader) redactPasswords() {
	c := r.state
	if r.forEdits {
		c.Passwords = map[string]Digest{}
	}
	for i, p := range c.Peers {
		if p.Spec.Password == "" {
			continue
		}
		if r.forEdits {
			c.Passwords[p.Name] = DigestOf(p.Spec.Password)
		}
		c.Peers[i] = p.DeepCopy()
		c.Peers[i].Spec.Password = RedactedPassword
	}
}

// filterServices keeps the LoadBalancer Services, their endpoints, and the endpoints of the API server. In addition, it
// keeps the Service named by also, and any Service with externalIPs, because the allocator must avoid these IPs.
func (r *reader) filterServices(also model.ServiceKey) {
	c := r.state
	services, endpointSlices := c.Services, c.EndpointSlices
	c.Services, c.EndpointSlices = nil, nil
	loadBalancers := map[model.ServiceKey]bool{}
	for _, s := range services {
		isLoadBalancer := s.Spec.Type == corev1.ServiceTypeLoadBalancer
		loadBalancers[KeyOf(s)] = isLoadBalancer
		if isLoadBalancer || len(s.Spec.ExternalIPs) > 0 || KeyOf(s) == also {
			c.Services = append(c.Services, s)
		} else if r.forEdits {
			c.OtherServices = append(c.OtherServices, s)
		}
	}

	apiServer := model.ServiceKey{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}
	for _, s := range endpointSlices {
		key := model.ServiceKey{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}
		if key == apiServer {
			c.APIServers = append(c.APIServers, s)
		}
		if loadBalancers[key] {
			c.EndpointSlices = append(c.EndpointSlices, s)
		}
	}
}

// readJournal reads the ConfigMap with the former IPs that the controller remembers for Services.
func (r *reader) readJournal() {
	c := r.state
	var stored corev1.ConfigMap
	if !r.getOptional("ConfigMap", c.Namespace, journal.Name, &stored, "which addresses are held for deleted "+
		"Services") {
		return
	}
	for _, m := range journal.Memos(&stored) {
		if m.Until.After(c.Taken.Time) { // an expired entry stays in the journal until its next write
			c.Remembered = append(c.Remembered, RememberedService{
				Namespace: m.Key.Namespace,
				Name:      m.Key.Name,
				Addresses: m.Addresses,
				Until:     metav1.NewTime(m.Until),
				Released:  m.Released,
				Displaced: m.Displaced,
			})
		}
	}
	slices.SortStableFunc(c.Remembered, func(a, b RememberedService) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

// addPods stores Herald's Pods, and the flags that they run with.
func (r *reader) addPods() {
	c := r.state
	for _, p := range c.HeraldPods {
		r.addPod(p)
	}
	c.Absent = len(c.Pods) == 0 && !slices.Contains(r.denied, "pods")
	if c.Absent {
		r.note("There are no Herald Pods in namespace %s (label %s), so heraldctl does not know %s.",
			c.Namespace, kube.LabelComponent, unknownWithout("pods"))
	}
}

// isMetalLB reports whether a Pod is MetalLB's, whose chart has the same component labels and container names. Users
// can change both the name label and the image, so either one may tell.
func isMetalLB(p *corev1.Pod, image string) bool {
	if strings.HasPrefix(image, charts.DefaultRegistry+"/") {
		return false
	}
	names := p.Labels["app.kubernetes.io/name"] + " " + image
	return strings.Contains(names, "metallb") && !strings.Contains(names, "herald")
}

// addPod stores a Pod if it is Herald's. Such a Pod has a container named after its component label.
func (r *reader) addPod(p *corev1.Pod) {
	c := r.state
	component := p.Labels[kube.LabelComponent]
	i := slices.IndexFunc(p.Spec.Containers, func(x corev1.Container) bool { return x.Name == component })
	if i < 0 || isMetalLB(p, p.Spec.Containers[i].Image) {
		return
	}
	container := &p.Spec.Containers[i]
	args := Args(container.Args)
	c.Pods = append(c.Pods, ComponentPod{
		Component:      component,
		Pod:            p.Name,
		Node:           p.Spec.NodeName,
		Ready:          PodReady(p),
		Starting:       isStarting(p, component, args, c.Taken.Time),
		Version:        ImageTag(container.Image),
		NoHealthChecks: !args.Bool("health-checks", true),
		PlainHTTP:      !args.Bool("metrics-secure", true),
		L2RateLimit:    args.Int("l2-rate-limit"),
	})
	if component == api.ComponentController {
		flag, _ := args.Value("chart-objects")
		r.chartObjectFlags = append(r.chartObjectFlags, flag)
	}
	if class, ok := args.Value("lb-class"); ok {
		c.LBClass = class
	}
	if args.Bool("ignore-exclude-lb", false) {
		c.IgnoreExcludeLB = true
	}
	if args.Bool("drain-on-cordon", false) {
		c.DrainOnCordon = true
	}
	if args.Bool("no-speakers", false) {
		c.NoSpeakers = true
	}
}

// isStarting returns ComponentPod.Starting for the named container, which runs with args.
func isStarting(p *corev1.Pod, container string, args Args, now time.Time) bool {
	const timeToPlan = 15 * time.Second // the wait for BGP begins with the first plan
	value, _ := args.Value("bgp-ready-timeout")
	timeout, err := time.ParseDuration(value)
	if err != nil {
		timeout = bgp.DefaultReadyTimeout
	}
	for _, s := range p.Status.ContainerStatuses {
		if s.Name == container && s.State.Running != nil && !s.Ready {
			return p.DeletionTimestamp == nil && now.Sub(s.State.Running.StartedAt.Time) < timeToPlan+timeout
		}
	}
	return false
}

// PodReady reports whether a Pod is ready, and not being deleted.
func PodReady(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// ImageTag returns the tag of an image reference, or "" if it has only a digest.
func ImageTag(image string) string {
	image, _, _ = strings.Cut(image, "@")
	name := image[strings.LastIndex(image, "/")+1:]
	_, tag, _ := strings.Cut(name, ":")
	return tag
}

// unknownWithout says what heraldctl does not know if it cannot list an optional resource. It returns "" for a required
// resource.
func unknownWithout(resource string) string {
	switch resource {
	case "resourcequotas":
		return "how many addresses a namespace may reserve"
	case "configurationstates":
		return "whether the speakers reach each other"
	case "ipreservations":
		return "which addresses are reserved"
	case "pods":
		return "where the speakers run or which flags they use"
	}
	return ""
}

// store records the result of a list request. A kind of Herald's that is not installed, or an optional kind that the
// user may not list, counts as empty and gives a note.
func (r *reader) store(list client.ObjectList, err error) {
	kind := kube.ResourceOf(kube.KindOf(list, r.from.Scheme()))
	unknown := unknownWithout(kind.Resource)
	isCustom := kind.Group == api.GroupMetalLB || kind.Group == api.GroupHerald
	switch {
	case err == nil:
		kube.Put(&r.state.Objects, list)
	case apierrors.IsNotFound(err) && isCustom:
		r.note("The %s kind is not installed: install Herald's CustomResourceDefinitions.", kind)
		r.missing = append(r.missing, kind.Resource)
	case apierrors.IsForbidden(err) && unknown != "":
		r.note("You are not allowed to list %s, so heraldctl does not know %s.", kind.Resource, unknown)
		r.denied = append(r.denied, kind.Resource)
	case apierrors.IsForbidden(err):
		r.forbidden = cmp.Or(r.forbidden, fmt.Errorf("read %s: %w", kind.Resource, err))
		r.denied = append(r.denied, kind.Resource)
	default:
		r.fail(kind.Resource, err)
	}
}

// getOptional reads one object, and reports whether that has succeeded. A missing object is not an error. Neither is
// one that the user may not read: then a note says what is unknown.
func (r *reader) getOptional(kind, namespace, name string, into client.Object, unknown string) bool {
	if r.err != nil {
		return false
	}
	ctx := kube.WithServerTime(r.ctx, &r.served)
	err := r.from.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, into)
	switch {
	case apierrors.IsForbidden(err):
		r.note("You are not allowed to read the %s %s in namespace %s, so heraldctl does not know %s.",
			kind, name, namespace, unknown)
		r.denied = append(r.denied, kube.ResourceOf(kube.KindOf(into, r.from.Scheme())).Resource+"/"+name)
	case !apierrors.IsNotFound(err):
		r.fail(kind+" "+name, err)
	}
	return err == nil
}

// KeyOf returns the namespace and name of a Service.
func KeyOf(s *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Namespace, Name: s.Name}
}

// byName returns the objects sorted by namespace and name, in a new slice.
func byName[T snapshot.Object](objs []T) []T {
	return slices.SortedFunc(slices.Values(objs), func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
}

// fail records the error of a request, with advice, if it is the first one. It ignores nil.
func (r *reader) fail(what string, err error) {
	if err == nil || r.err != nil {
		return
	}
	advice := ""
	switch {
	case apierrors.IsUnauthorized(err):
		advice = " (the API server rejected your credentials: log in again)"
	case apierrors.IsResourceExpired(err):
		advice = " (the list expired while it was being read: try again)"
	}
	r.err = fmt.Errorf("read %s: %w%s", what, err, advice)
}
