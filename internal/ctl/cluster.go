// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Format names the layout of a dump. It changes when an older heraldctl could
// misread the file.
const Format = "heraldlb.io/dump/v1"

// Cluster is one reading of a cluster, and the content of a dump. Lists are
// sorted by namespace and name.
type Cluster struct {
	Format string      `json:"format"`
	Taken  metav1.Time `json:"taken"`

	// Namespace is Herald's own.
	Namespace string `json:"namespace"`
	// LBClass and IgnoreExcludeLB are the flags that Herald's Pods run with.
	LBClass         string `json:"lbClass,omitempty"`
	IgnoreExcludeLB bool   `json:"ignoreExcludeLB,omitempty"`
	// Notes say what could not be read, and what was guessed.
	Notes []string `json:"notes,omitempty"`
	// Pods are Herald's Pods. Empty: none was found (Absent), or none may be read.
	Pods   []ComponentPod `json:"programs,omitempty"`
	Absent bool           `json:"absent,omitempty"`
	// Leader is the Pod of the controller that leads. Empty: none does (Leaderless), or
	// it is not known.
	Leader     string `json:"leader,omitempty"`
	Leaderless bool   `json:"leaderless,omitempty"`
	// KubeProxy is how kube-proxy is set up; nil: not known.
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
	// States are what speakers and the controller say of themselves.
	States       []*v1beta1.ConfigurationState `json:"configurationStates,omitempty"`
	Reservations []*v1alpha1.IPReservation     `json:"ipReservations,omitempty"`
	// DecodeErrors say which of these objects lack their spec or status, by "Kind namespace/name".
	DecodeErrors map[string]api.DecodeErrors `json:"decodeErrors,omitempty"`

	// Remembered are Services that are gone, and what they get if they come
	// back, by namespace and name.
	Remembered []RememberedService `json:"remembered,omitempty"`
}

// RememberedService is what the controller remembers of a Service that is gone.
type RememberedService struct {
	Namespace string       `json:"namespace"`
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Until     metav1.Time  `json:"until"`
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
}

// KubeProxy is what matters to Herald of kube-proxy's configuration.
type KubeProxy struct {
	Mode      string `json:"mode,omitempty"`
	StrictARP bool   `json:"strictARP,omitempty"`
}

// snapshot is the planners' view of the cluster.
func (c *Cluster) snapshot(services map[model.ServiceKey]*corev1.Service) (model.Snapshot, []snapshot.Problem) {
	s, problems := snapshot.Build(c.objects(), snapshot.Options{Namespace: c.Namespace, LBClass: c.LBClass, IgnoreExcludeLB: c.IgnoreExcludeLB})
	for _, m := range c.Remembered {
		key := model.ServiceKey{Namespace: m.Namespace, Name: m.Name}
		// The controller forgets what a Service has something else for.
		if svc := services[key]; svc == nil || len(svc.Status.LoadBalancer.Ingress) == 0 {
			s.Remembered = append(s.Remembered, model.Remembered{Key: key, Addresses: m.Addresses})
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

// speakerStates returns what the speakers say of themselves.
func (c *Cluster) speakerStates() []*v1beta1.ConfigurationState {
	return slices.DeleteFunc(slices.Clone(c.States), func(s *v1beta1.ConfigurationState) bool {
		return s.Namespace != c.Namespace || s.Labels[api.LabelComponentType] != api.ComponentSpeaker
	})
}

// owner is what one node reports about one Service.
type owner struct {
	node       string
	interfaces []string
}

// owners returns for each Service the nodes that report that they answer for it, by
// name, and not those that should and cannot. More than one is possible for a
// moment, while one takes over.
func (c *Cluster) owners() map[model.ServiceKey][]owner {
	out := map[model.ServiceKey][]owner{}
	for _, s := range c.L2Statuses {
		key, o := answeredBy(s), owner{node: cmp.Or(s.Status.Node, s.Labels[api.LabelNode])}
		for _, i := range s.Status.Interfaces {
			o.interfaces = append(o.interfaces, i.Name)
		}
		slices.Sort(o.interfaces)
		at, found := slices.BinarySearchFunc(out[key], o, func(a, b owner) int { return cmp.Compare(a.node, b.node) })
		if c.answers(s) && o.node != "" && !found {
			out[key] = slices.Insert(out[key], at, o)
		}
	}
	return out
}

// answers reports whether the node answers for the Service, and does not only say why it
// cannot.
func (c *Cluster) answers(s *v1beta1.ServiceL2Status) bool {
	return s.Namespace == c.Namespace && (s.Status.Reason == "" || len(s.Status.Interfaces) > 0)
}

// answeredBy names the Service of a report.
func answeredBy(s *v1beta1.ServiceL2Status) model.ServiceKey {
	return model.ServiceKey{
		Namespace: cmp.Or(s.Status.ServiceNamespace, s.Labels[api.LabelServiceNamespace]),
		Name:      cmp.Or(s.Status.ServiceName, s.Labels[api.LabelServiceName]),
	}
}

// condition returns the condition of that type, or nil.
func condition(s *corev1.Service, of string) *metav1.Condition {
	for i := range s.Status.Conditions {
		if s.Status.Conditions[i].Type == of {
			return &s.Status.Conditions[i]
		}
	}
	return nil
}
