// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Kind is one kind of object to watch: which of them, what to keep of each,
// and where they go in snapshot.Objects.
type Kind struct {
	gvk schema.GroupVersionKind
	// own restricts the kind to the component's own namespace.
	own bool
	// in restricts it to another one; empty: it does not.
	in     string
	fields fields.Selector // nil: all
	labels labels.Selector // nil: all
	// Report: no decision of the component depends on the objects. They are what
	// speakers report, or what only the component's own reports depend on.
	Report bool
	// Speaker: among the objects is what speakers say of themselves. If one says something
	// else, another speaker may be dead.
	Speaker bool
	// definition is the name of the CustomResourceDefinition. Empty: a missing
	// object was deleted, whatever happened to the definition.
	definition string
	// idle reports whether a change of an object cannot alter any plan. Either object may be nil. Nil: every change
	// can.
	idle func(c *Cluster, before, after any) bool
	// busy: the objects change all the time. They are watched on a connection of their own, which is read in batches.
	busy bool

	object runtime.Object
	strip  func(obj any)
	put    func(o *snapshot.Objects, items []any)
}

// String names the kind as a user writes it.
func (k Kind) String() string {
	if k.gvk.Group == "" {
		return k.gvk.Kind
	}
	return k.gvk.Kind + "." + k.gvk.Group
}

// namespace is where the objects are, given the component's own; empty: everywhere.
func (k Kind) namespace(own string) string {
	if k.own {
		return own
	}
	return k.in
}

// Resource is the name of the kind in URLs and in RBAC.
func (k Kind) Resource() string { return resourceOf(k.gvk) }

// Group is the API group of the kind.
func (k Kind) Group() string { return k.gvk.Group }

// Own reports whether the objects that count are in Herald's namespace.
func (k Kind) Own() bool { return k.own }

// In returns the kind with only the objects of a namespace; empty: of all.
func (k Kind) In(namespace string) Kind {
	k.own = false
	k.in = namespace
	return k
}

// Labelled returns the kind with only the objects that a selector selects.
func (k Kind) Labelled(selector labels.Selector) Kind {
	k.labels = selector
	return k
}

// restrict makes a list one of this kind's objects only.
func (k Kind) restrict(o *metav1.ListOptions) {
	if k.fields != nil {
		o.FieldSelector = k.fields.String()
	}
	if k.labels != nil {
		o.LabelSelector = k.labels.String()
	}
}

// ControllerKinds are what the controller watches. It gives addresses without
// looking at endpoints, and at what speakers report: from these it says who
// announces a Service.
func ControllerKinds() []Kind {
	states := configurationState()
	states.Speaker = true
	endpoints := endpointSlices(true)
	endpoints.Report = true
	// Where the API server is. No pool gives out this address.
	servers := kindOf(endpoints.gvk, func(s *discoveryv1.EndpointSlice) { stripMeta(&s.ObjectMeta) },
		func(o *snapshot.Objects) *[]*discoveryv1.EndpointSlice { return &o.APIServers })
	serversName := fields.Set{"metadata.namespace": metav1.NamespaceDefault, "metadata.name": "kubernetes"}
	servers.fields = serversName.AsSelector()

	common := commonKinds(stripControllerService, nil)
	common[0].fields = nil // Services of all types: see stripService
	return slices.Concat(common, []Kind{states, reservations(), servers, quotas(), endpoints}, reportKinds(nil))
}

// ViewKinds are what heraldctl reads. It finds the Pods of both components in SpeakerPods.
func ViewKinds() []Kind {
	pods := kindOf(corev1.SchemeGroupVersion.WithKind("Pod"), stripComponentPod,
		func(o *snapshot.Objects) *[]*corev1.Pod { return &o.SpeakerPods })
	pods.own = true
	components := []string{api.ComponentController, api.ComponentSpeaker}
	either, _ := labels.NewRequirement(LabelComponent, selection.In, components) // constants are valid
	pods.labels = labels.NewSelector().Add(*either)

	common := commonKinds(stripControllerService, nil)
	return slices.Concat(
		common,
		[]Kind{endpointSlices(false), quotas()},
		reportKinds(nil),
		[]Kind{configurationState(), reservations(), pods},
	)
}

// LabelComponent says on a Pod of the chart which component it runs.
const LabelComponent = "app.kubernetes.io/component"

func reservations() Kind {
	k := configKind("IPReservation", func(o *snapshot.Objects) *[]*v1alpha1.IPReservation { return &o.Reservations })
	k.gvk = v1alpha1.GroupVersion.WithKind("IPReservation")
	k.own = false // they are their users'
	k.definition = "ipreservations." + v1alpha1.GroupVersion.Group
	return k
}

func quotas() Kind {
	return kindOf(corev1.SchemeGroupVersion.WithKind("ResourceQuota"),
		func(q *corev1.ResourceQuota) {
			stripMeta(&q.ObjectMeta)
			q.Status = corev1.ResourceQuotaStatus{} // it changes with each Pod
		},
		func(o *snapshot.Objects) *[]*corev1.ResourceQuota { return &o.ResourceQuotas })
}

// SpeakerKinds are what the speaker of a node watches: everything the
// controller does, endpoints, the objects it writes itself, and the Pods of
// all speakers, found by label.
func SpeakerKinds(node string, speakers labels.Selector) []Kind {
	ofNode := labels.SelectorFromSet(labels.Set{api.LabelNode: node})

	pods := kindOf(corev1.SchemeGroupVersion.WithKind("Pod"), stripPod,
		func(o *snapshot.Objects) *[]*corev1.Pod { return &o.SpeakerPods })
	pods.own = true
	pods.labels = speakers
	state := configurationState()
	state.fields = fields.OneTermEqualSelector(metav1.ObjectNameField, api.ComponentSpeaker+"-"+node)
	state.Report = true

	routes := BGPStatuses()
	routes.labels = ofNode
	routes.Report = true

	endpoints := endpointSlices(false)
	endpoints.busy = true

	// Namespaces decide which addresses a Service gets. A speaker needs only the one whose UID names the cluster.
	kubeSystem := fields.OneTermEqualSelector(metav1.ObjectNameField, metav1.NamespaceSystem)
	common := commonKinds(stripSpeakerService, kubeSystem)
	return slices.Concat(common, []Kind{state, routes, endpoints, pods}, reportKinds(ofNode))
}

// NodePods is the kind Pod, with those of one node. Only they may use the IP of their Service for egress.
func NodePods(node string) Kind {
	k := kindOf(corev1.SchemeGroupVersion.WithKind("Pod"), stripNodePod, func(o *snapshot.Objects) *[]*corev1.Pod {
		return &o.NodePods
	})
	k.fields = fields.OneTermEqualSelector("spec.nodeName", node)
	return k
}

// BGPStatuses is the kind ServiceBGPStatus. There is one for each node and Service, so no controller watches them.
func BGPStatuses() Kind {
	return configKind("ServiceBGPStatus", func(o *snapshot.Objects) *[]*v1beta1.ServiceBGPStatus {
		return &o.BGPStatuses
	})
}

// reportKinds are what speakers write about Services and sessions.
func reportKinds(of labels.Selector) []Kind {
	l2 := configKind("ServiceL2Status", func(o *snapshot.Objects) *[]*v1beta1.ServiceL2Status { return &o.L2Statuses })
	sessions := configKind("BGPSession", func(o *snapshot.Objects) *[]*v1alpha1.BGPSession { return &o.BGPSessions })
	sessions.gvk = v1alpha1.GroupVersion.WithKind("BGPSession")
	kinds := []Kind{l2, sessions}
	for i := range kinds {
		kinds[i].labels = of
		kinds[i].Report = true
	}
	return kinds
}

func endpointSlices(pods bool) Kind {
	k := kindOf(discoveryv1.SchemeGroupVersion.WithKind("EndpointSlice"),
		func(s *discoveryv1.EndpointSlice) { stripEndpointSlice(s, pods) },
		func(o *snapshot.Objects) *[]*discoveryv1.EndpointSlice { return &o.EndpointSlices })
	k.idle = func(c *Cluster, before, after any) bool {
		b, _ := before.(*discoveryv1.EndpointSlice)
		a, _ := after.(*discoveryv1.EndpointSlice)
		return !snapshot.EndpointsMatter(b, a, c.service)
	}
	return k
}

// commonKinds are what both components watch. They differ in what they keep of a Service, and in which namespaces they
// know; nil: all.
func commonKinds(strip func(*corev1.Service), known fields.Selector) []Kind {
	services := kindOf(corev1.SchemeGroupVersion.WithKind("Service"), strip,
		func(o *snapshot.Objects) *[]*corev1.Service { return &o.Services })
	services.fields = fields.OneTermEqualSelector("spec.type", string(corev1.ServiceTypeLoadBalancer))

	namespaces := kindOf(corev1.SchemeGroupVersion.WithKind("Namespace"),
		func(n *corev1.Namespace) { stripMeta(&n.ObjectMeta) },
		func(o *snapshot.Objects) *[]*corev1.Namespace { return &o.Namespaces })
	namespaces.fields = known

	peers := configKind("BGPPeer", func(o *snapshot.Objects) *[]*v1beta2.BGPPeer { return &o.Peers })
	peers.gvk.Version = v1beta2.GroupVersion.Version

	kinds := []Kind{
		services,
		kindOf(corev1.SchemeGroupVersion.WithKind("Node"), stripNode,
			func(o *snapshot.Objects) *[]*corev1.Node { return &o.Nodes }),
		namespaces,
		configKind("IPAddressPool", func(o *snapshot.Objects) *[]*v1beta1.IPAddressPool { return &o.Pools }),
		configKind("L2Advertisement", func(o *snapshot.Objects) *[]*v1beta1.L2Advertisement {
			return &o.L2Advertisements
		}),
		configKind("BGPAdvertisement", func(o *snapshot.Objects) *[]*v1beta1.BGPAdvertisement {
			return &o.BGPAdvertisements
		}),
		peers,
		configKind("BFDProfile", func(o *snapshot.Objects) *[]*v1beta1.BFDProfile { return &o.BFDProfiles }),
		configKind("Community", func(o *snapshot.Objects) *[]*v1beta1.Community { return &o.Communities }),
	}
	for i, k := range kinds {
		// Speakers announce what was given from a pool that is gone, and the controller
		// judges missing pools by itself (controller/guard.go).
		if k.own && k.gvk.Kind != "IPAddressPool" {
			kinds[i].definition = resourceOf(k.gvk) + "." + k.gvk.Group
		}
	}
	return kinds
}

// configurationState is what the components say of themselves.
func configurationState() Kind {
	return configKind("ConfigurationState", func(o *snapshot.Objects) *[]*v1beta1.ConfigurationState {
		return &o.ConfigurationStates
	})
}

// configKind is a kind of group metallb.io, in the own namespace, of which
// only the history of field owners and the copy that kubectl keeps are left
// out.
func configKind[T any, P pointer[T]](kind string, list func(*snapshot.Objects) *[]P) Kind {
	k := kindOf(v1beta1.GroupVersion.WithKind(kind), func(obj P) {
		obj.SetManagedFields(nil)
		obj.SetAnnotations(nil)
	}, list)
	k.own = true
	return k
}

// pointer is *T, which is the API object.
type pointer[T any] interface {
	*T
	snapshot.Object
}

func kindOf[T any, P pointer[T]](gvk schema.GroupVersionKind, strip func(P), list func(*snapshot.Objects) *[]P) Kind {
	return Kind{
		gvk:    gvk,
		object: P(new(T)),
		strip:  func(obj any) { strip(obj.(P)) },
		put: func(o *snapshot.Objects, items []any) {
			out := make([]P, len(items))
			for i, item := range items {
				out[i] = item.(P)
			}
			*list(o) = out
		},
	}
}

// NewScheme returns a scheme with the kinds that the components use, and no
// others: registering all of Kubernetes costs memory on every node.
func NewScheme() (*runtime.Scheme, error) {
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		metav1.AddMetaToScheme,
		corev1.AddToScheme,
		discoveryv1.AddToScheme,
		v1beta1.AddToScheme,
		v1beta2.AddToScheme,
		v1alpha1.AddToScheme,
		authorizationv1.AddToScheme,
		coordinationv1.AddToScheme,
	} {
		if err := add(s); err != nil {
			return nil, err
		}
	}
	return s, nil
}
