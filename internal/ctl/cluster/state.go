// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Format identifies the layout of a dump. It changes when an older heraldctl could misread the file.
const Format = "heraldlb.io/dump/v1"

// Cluster is a snapshot of a cluster, and the content of a dump. Its lists are sorted by namespace and name.
type Cluster struct {
	Format string      `json:"format"`
	Taken  metav1.Time `json:"taken"`

	// Namespace is Herald's own.
	Namespace string `json:"namespace"`
	// LBClass and IgnoreExcludeLB are the flags that Herald's Pods run with.
	LBClass         string `json:"lbClass,omitempty"`
	IgnoreExcludeLB bool   `json:"ignoreExcludeLB,omitempty"`
	// StrayPools are the pools, as namespace/name, in namespaces where no load balancer is installed.
	StrayPools []string `json:"strayPools,omitempty"`
	// Notes say what could not be read, and what was guessed.
	Notes []string `json:"notes,omitempty"`
	// Pods are Herald's Pods. The list is empty if there are none, or if the user may not list Pods.
	Pods []ComponentPod `json:"pods,omitempty"`
	// Absent is true if it is known that Herald has no Pods.
	Absent bool `json:"absent,omitempty"`
	// Leader is the Pod of the leading controller. It is empty if there is none, or if that is not known.
	Leader string `json:"leader,omitempty"`
	// Leaderless is true if it is known that no controller leads.
	Leaderless bool `json:"leaderless,omitempty"`
	// KubeProxy is the configuration of kube-proxy, or nil if that is not known.
	KubeProxy *KubeProxy `json:"kubeProxy,omitempty"`

	Services          []*corev1.Service            `json:"services,omitempty"`
	EndpointSlices    []*discoveryv1.EndpointSlice `json:"endpointSlices,omitempty"`
	Nodes             []*corev1.Node               `json:"nodes,omitempty"`
	Namespaces        []*corev1.Namespace          `json:"namespaces,omitempty"`
	ResourceQuotas    []*corev1.ResourceQuota      `json:"resourceQuotas,omitempty"`
	APIServers        []*discoveryv1.EndpointSlice `json:"apiServers,omitempty"`
	Pools             []*v1beta1.IPAddressPool     `json:"ipAddressPools,omitempty"`
	L2Advertisements  []*v1beta1.L2Advertisement   `json:"l2Advertisements,omitempty"`
	BGPAdvertisements []*v1beta1.BGPAdvertisement  `json:"bgpAdvertisements,omitempty"`
	Peers             []*v1beta2.BGPPeer           `json:"bgpPeers,omitempty"`
	BFDProfiles       []*v1beta1.BFDProfile        `json:"bfdProfiles,omitempty"`
	Communities       []*v1beta1.Community         `json:"communities,omitempty"`
	L2Statuses        []*v1beta1.ServiceL2Status   `json:"serviceL2Statuses,omitempty"`
	Sessions          []*v1alpha1.BGPSession       `json:"bgpSessions,omitempty"`
	// States are the status reports of the speakers and the controller.
	States       []*v1beta1.ConfigurationState `json:"configurationStates,omitempty"`
	Reservations []*v1alpha1.IPReservation     `json:"ipReservations,omitempty"`
	// DecodeErrors say which of these objects lack their spec or status, by "Kind namespace/name".
	DecodeErrors map[string]api.DecodeErrors `json:"decodeErrors,omitempty"`

	// Remembered are the deleted or displaced Services that can get their IPs back.
	Remembered []RememberedService `json:"remembered,omitempty"`
}

// RememberedService is a deleted or displaced Service, with the IPs that the controller keeps for it until a deadline.
type RememberedService struct {
	Namespace string       `json:"namespace"`
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Until     metav1.Time  `json:"until"`
	// Displaced means that a pool edit took the IPs away.
	Displaced bool `json:"displaced,omitempty"`
}

// ComponentPod is a Pod of Herald.
type ComponentPod struct {
	// Component is api.ComponentController or api.ComponentSpeaker.
	Component string `json:"component"`
	Pod       string `json:"pod"`
	Node      string `json:"node,omitempty"`
	Ready     bool   `json:"ready"`
	// Version is the tag of the image.
	Version string `json:"version,omitempty"`
	// NoHealthChecks means that it runs with --health-checks=false.
	NoHealthChecks bool `json:"noHealthChecks,omitempty"`
}

// KubeProxy is the part of kube-proxy's configuration that affects Herald.
type KubeProxy struct {
	Mode      string `json:"mode,omitempty"`
	StrictARP bool   `json:"strictARP,omitempty"`
}

// snapshot returns the planners' input, and the problems of invalid objects. The argument indexes c.Services.
func (c *Cluster) snapshot(services map[model.ServiceKey]*corev1.Service) (model.Snapshot, []snapshot.Problem) {
	options := snapshot.Options{Namespace: c.Namespace, LBClass: c.LBClass, IgnoreExcludeLB: c.IgnoreExcludeLB}
	s, problems := snapshot.Build(c.objects(), options)
	for _, m := range c.Remembered {
		key := model.ServiceKey{Namespace: m.Namespace, Name: m.Name}
		// The controller drops the entry of a deleted Service as soon as it has an IP again.
		if svc := services[key]; m.Displaced || svc == nil || len(svc.Status.LoadBalancer.Ingress) == 0 {
			s.Remembered = append(s.Remembered,
				model.Remembered{Key: key, Addresses: m.Addresses, Displaced: m.Displaced})
		}
	}
	return s, problems
}

func (c *Cluster) objects() snapshot.Objects {
	return snapshot.Objects{
		Services:          c.Services,
		EndpointSlices:    c.EndpointSlices,
		Nodes:             c.Nodes,
		Namespaces:        c.Namespaces,
		ResourceQuotas:    c.ResourceQuotas,
		APIServers:        c.APIServers,
		Pools:             c.Pools,
		L2Advertisements:  c.L2Advertisements,
		BGPAdvertisements: c.BGPAdvertisements,
		Peers:             c.Peers,
		BFDProfiles:       c.BFDProfiles,
		Communities:       c.Communities,
		L2Statuses:        c.L2Statuses,
		BGPSessions:       c.Sessions,
		Reservations:      c.Reservations,

		ConfigurationStates: c.speakerStates(),
	}
}

// speakerStates returns the status reports of the speakers in Herald's namespace.
func (c *Cluster) speakerStates() []*v1beta1.ConfigurationState {
	return slices.DeleteFunc(slices.Clone(c.States), func(s *v1beta1.ConfigurationState) bool {
		return s.Namespace != c.Namespace || s.Labels[api.LabelComponentType] != api.ComponentSpeaker
	})
}

// owner is a node that reports that it answers ARP and NDP for a Service.
type owner struct {
	node       string
	interfaces []string // sorted
}

// owners returns the reported owners of each part, sorted by node. During a handover there may be two.
func (c *Cluster) owners() map[model.Part][]owner {
	byNode := func(a, b owner) int { return cmp.Compare(a.node, b.node) }
	out := map[model.Part][]owner{}
	for _, s := range c.L2Statuses {
		o := owner{node: cmp.Or(s.Status.Node, s.Labels[api.LabelNode])}
		if !c.answers(s) || o.node == "" {
			continue
		}
		for _, i := range s.Status.Interfaces {
			o.interfaces = append(o.interfaces, i.Name)
		}
		slices.Sort(o.interfaces)
		key := partOf(s)
		if at, found := slices.BinarySearchFunc(out[key], o, byNode); !found {
			out[key] = slices.Insert(out[key], at, o)
		}
	}
	return out
}

// answers reports whether a ServiceL2Status is Herald's, and says that its node answers for the Service. A status with
// a reason and no interfaces only says why the node cannot.
func (c *Cluster) answers(s *v1beta1.ServiceL2Status) bool {
	return s.Namespace == c.Namespace && (s.Status.Reason == "" || len(s.Status.Interfaces) > 0)
}

// partOf returns the part that a ServiceL2Status is about.
func partOf(s *v1beta1.ServiceL2Status) model.Part {
	id := snapshot.ReportedPart(s)
	id.Service.Namespace = cmp.Or(id.Service.Namespace, s.Labels[api.LabelServiceNamespace])
	id.Service.Name = cmp.Or(id.Service.Name, s.Labels[api.LabelServiceName])
	return id
}

// condition returns the Service's condition of that type, or nil.
func condition(s *corev1.Service, conditionType string) *metav1.Condition {
	return meta.FindStatusCondition(s.Status.Conditions, conditionType)
}
