// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// recipe describes the objects of one kind, and how to edit them.
type recipe struct {
	// weight is the kind's share of the edits.
	weight int
	// objects has the names of the objects that may exist, separated by spaces. Herald's namespace is written as ~.
	objects string
	// template is the JSON of the simplest working object. $N stands for the last character of its name.
	template string
	// variants add to the template what single edits would rarely combine. Half of the new objects get one.
	variants []string
	// parts are the structs whose fields are edited, in addition to the labels, annotations and deletion timestamp.
	parts []string
	// often are the fields that get most of the edits, for a kind with many fields that Herald does not read.
	often []string
	// initialEdits is the largest number of edits that a new object gets.
	initialEdits int
	// admit changes an edited object as the API server would require. It may be nil.
	admit func(snapshot.Object)
}

// recipes returns the recipe for each kind in snapshot.Objects.
func recipes() map[string]recipe {
	spec, status, both := []string{"Spec"}, []string{"Status"}, []string{"Spec", "Status"}
	return map[string]recipe{
		snapshot.KindPool: {
			weight: 4, objects: "~/p1 ~/p2", parts: spec, initialEdits: 1,
			template: `{"spec": {"addresses": ["10.9.$N.0/29", "2001:db8:$N::/126"]}}`,
			variants: []string{`{"spec": {"allowEgress": true}}`},
		},
		snapshot.KindL2Advertisement:  {weight: 5, objects: "~/a1 ~/a2", parts: spec, initialEdits: 3, template: `{}`},
		snapshot.KindBGPAdvertisement: {weight: 5, objects: "~/a1 ~/a2", parts: spec, initialEdits: 3, template: `{}`},
		snapshot.KindBFDProfile:       {weight: 1, objects: "~/fast", parts: spec, template: `{}`},
		snapshot.KindCommunity:        {weight: 1, objects: "~/c1", parts: spec, initialEdits: 1, template: `{}`},
		snapshot.KindPeer: {
			weight: 4, objects: "~/r1 ~/r2", parts: spec, initialEdits: 2,
			template: `{"spec": {"myASN": 64512, "peerASN": 64600, "peerAddress": "198.51.100.$N"}}`,
		},
		snapshot.KindReservation: {
			weight: 1, objects: "shop/v1", parts: spec, initialEdits: 1,
			template: `{"spec": {"pool": "p1", "ipv4": 1}}`,
		},
		"Service": {
			weight: 16, objects: services, parts: both, initialEdits: 4, admit: admitService,
			often: []string{
				"Annotations", "Annotations", "Annotations", "Labels", "Spec.Type", "Spec.ClusterIPs", "Spec.Ports",
				"Spec.ExternalTrafficPolicy", "Spec.ExternalTrafficPolicy", "Spec.ExternalIPs", "Spec.IPFamilyPolicy",
				"Status.LoadBalancer.Ingress",
			},
			template: `{"spec": {
				"type": "LoadBalancer", "clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"],
				"ports": [{"protocol": "TCP", "port": 8$N}], "selector": {"app": "web"}}}`,
			variants: serviceVariants(),
		},
		"EndpointSlice": {
			weight: 8, objects: services + " shop/extra1 default/kubernetes", initialEdits: 2,
			often: []string{"Endpoints", "Endpoints", "Endpoints", "Endpoints", "Ports", "Ports", "AddressType"},
			template: `{
				"metadata": {"labels": {"kubernetes.io/service-name": "s$N"}}, "addressType": "IPv4",
				"ports": [{"port": 8080}], "endpoints": [
					{"addresses": ["10.1.0.1"], "nodeName": "n1"}, {"addresses": ["10.1.0.2"], "nodeName": "n$N"}]}`,
			variants: []string{
				`{"endpoints": [{"addresses": ["10.9.1.0", "10.9.1.1"]}]}`,
				`{"endpoints": [{"conditions": {"ready": false, "terminating": true}}, {}]}`,
			},
		},
		"Node": {
			weight: 7, objects: nodes, parts: both, initialEdits: 3,
			often: []string{"Labels", "Labels", "Labels", "Annotations", "Status.Addresses", "Status.Conditions"},
			template: `{"status": {
				"addresses": [{"type": "InternalIP", "address": "198.51.100.1$N"}],
				"conditions": [{"type": "Ready", "status": "True"}]}}`,
		},
		"Namespace": {
			weight: 2, objects: namespaces + " kube-system", parts: both, initialEdits: 2, template: `{}`,
			often: []string{"Labels"},
		},
		"ResourceQuota": {
			weight: 1, objects: "blog/q1", parts: both, initialEdits: 1, template: `{}`, often: []string{"Spec.Hard"},
		},
		"Pod": {
			weight: 4, objects: "~/speaker-n1 ~/speaker-n2 shop/web-1 blog/web-1", parts: both, initialEdits: 2,
			often: []string{
				"Labels", "Spec.NodeName", "Spec.NodeSelector", "Spec.Containers", "Spec.HostNetwork", "Status.Phase",
				"Status.PodIP", "Status.PodIPs", "Status.PodIPs", "Status.ContainerStatuses",
			},
			template: `{
				"metadata": {"labels": {"component": "speaker", "app": "web"}}, "spec": {"nodeName": "n$N"},
				"status": {"podIP": "198.51.100.1$N", "podIPs": [{"ip": "10.1.0.$N"}]}}`,
		},
		"ConfigurationState": {
			weight: 5, objects: "~/speaker-n1 ~/speaker-n2 ~/speaker-n3", parts: status, initialEdits: 1,
			often: []string{"Status.Unreachable", "Status.Hung", "Status.Health", "Status.NodeIPs"},
			template: `{
				"metadata": {"labels": {"metallb.io/node-name": "n$N"}},
				"status": {"interfaces": ["eth0"], "subnets": ["10.9.1.0/24"]}}`,
		},
		"ServiceL2Status": {
			weight: 6, objects: "~/a1 ~/b1 ~/a2 ~/b2 ~/a3", parts: status, initialEdits: 2,
			often: []string{"Status.ServiceName", "Status.ServiceName", "Status.ServiceNamespace"},
			template: `{
				"metadata": {"labels": {"metallb.io/node": "n$N"}},
				"status": {
					"node": "n$N", "serviceNamespace": "shop", "serviceName": "s$N",
					"interfaces": [{"name": "eth0"}]}}`,
		},
		"BGPSession": {
			weight: 4, objects: "~/a1 ~/a2 ~/a3", parts: status, initialEdits: 1,
			often: []string{"Status.Waiting", "Status.Waiting", "Status.State", "Status.UnsentFamilies"},
			template: `{
				"metadata": {"labels": {"metallb.io/node": "n$N"}},
				"status": {"node": "n$N", "peer": "r1", "state": "Established"}}`,
		},
		"ServiceBGPStatus": {weight: 1, objects: "~/a1", parts: status, template: `{}`},
	}
}

func serviceVariants() []string {
	variant := func(annotations, spec string) string {
		return `{"metadata": {"annotations": {` + annotations + `}}, "spec": {` + spec + `}}`
	}
	const (
		local  = `"externalTrafficPolicy": "Local", "healthCheckNodePort": 3000$N`
		shared = `"metallb.io/allow-shared-ip": "key", "metallb.io/loadBalancerIPs": "10.9.1.1"`
	)
	return []string{
		variant(shared, ""),
		variant(shared+`, "heraldlb.io/allow-different-pods": "true"`, local),
		variant(`"heraldlb.io/egress": "true"`, local),
		variant("", `"ipFamilyPolicy": "PreferDualStack", "clusterIPs": ["10.0.0.1", "fd00::1"]`),
	}
}

// admitService removes what only a Service of type LoadBalancer may have, and conditions whose type is already listed.
// It also keeps both forms of the ClusterIP equal.
func admitService(obj snapshot.Object) {
	svc := obj.(*corev1.Service)
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		svc.Spec.LoadBalancerClass = nil
		svc.Status.LoadBalancer.Ingress = nil
	}
	var conditions []metav1.Condition
	for _, c := range svc.Status.Conditions {
		if meta.FindStatusCondition(conditions, c.Type) == nil {
			conditions = append(conditions, c)
		}
	}
	svc.Status.Conditions = conditions
	svc.Spec.ClusterIP = corev1.ClusterIPNone
	if len(svc.Spec.ClusterIPs) > 0 {
		svc.Spec.ClusterIP = svc.Spec.ClusterIPs[0]
	}
}

// kind is a recipe, with what follows from the type of its objects.
type kind struct {
	recipe
	name  string
	names []string
	// fields are the paths of all fields that are edited.
	fields []string
	empty  func() snapshot.Object
}

// allKinds returns the kinds in snapshot.Objects. It panics if one has no recipe.
func allKinds() (kinds []*kind) {
	recipes := recipes()
	for _, list := range new(snapshot.Objects).Lists() {
		r, found := recipes[list.Kind]
		if !found {
			panic("churn: add a recipe for " + list.Kind)
		}
		k := &kind{recipe: r, name: list.Kind, names: strings.Fields(r.objects), empty: list.New}
		k.fields = slices.Concat([]string{"Labels", "Annotations", "DeletionTimestamp"}, r.often)
		for _, part := range r.parts {
			value, _ := fieldAt(list.New(), part)
			for _, field := range reflect.VisibleFields(value.Type()) {
				k.fields = append(k.fields, part+"."+field.Name)
			}
		}
		kinds = append(kinds, k)
	}
	return kinds
}

// simplest returns the object of the template.
func (k *kind) simplest(name string) snapshot.Object {
	obj := k.empty()
	obj.SetNamespace(parseName(name).Namespace)
	obj.SetName(parseName(name).Name)
	expandInto(obj, k.template)
	return obj
}

// expandInto sets the fields of an object that a template has.
func expandInto(obj snapshot.Object, template string) {
	name := obj.GetName()
	utilruntime.Must(json.Unmarshal([]byte(strings.ReplaceAll(template, "$N", name[len(name)-1:])), obj))
}

// parseName parses a name in recipe.objects.
func parseName(text string) snapshot.Name {
	namespace, name, namespaced := strings.Cut(strings.Replace(text, "~", Namespace, 1), "/")
	if !namespaced {
		return snapshot.Name{Name: text}
	}
	return snapshot.Name{Namespace: namespace, Name: name}
}

// formatName is the inverse of parseName.
func formatName(obj snapshot.Object) string {
	return strings.TrimPrefix(snapshot.NameOf(obj).String(), "/")
}
