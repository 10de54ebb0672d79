// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// The kinds besides Herald's configuration that users write, and that the planners read.
const (
	KindService   = "Service"
	KindNamespace = "Namespace"
	KindNode      = "Node"
	KindQuota     = "ResourceQuota"
)

// IsEditable reports whether users write objects of a kind, and the planners read them.
func IsEditable(kind string) bool {
	hasKind := func(list snapshot.List) bool { return list.Kind == kind }
	others := []string{KindService, KindNamespace, KindNode, KindQuota, snapshot.KindReservation}
	return slices.Contains(others, kind) || slices.ContainsFunc(new(snapshot.Objects).Configuration(), hasKind)
}

// ObjectID identifies an object of any kind.
type ObjectID struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// IDOf returns the ID of an object of a kind.
func IDOf(kind string, obj metav1.Object) ObjectID {
	return ObjectID{Kind: kind, Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

// Compare orders IDs by kind, namespace and name.
func (id ObjectID) Compare(other ObjectID) int {
	return cmp.Or(
		cmp.Compare(id.Kind, other.Kind),
		cmp.Compare(id.Namespace, other.Namespace),
		cmp.Compare(id.Name, other.Name),
	)
}

// ManagedObject says who has set the fields of an object. That determines which of them an apply removes.
type ManagedObject struct {
	ObjectID
	Managers []Manager `json:"managers"`
}

// Manager is an entry of metadata.managedFields, or the manifest in kubectl's last-applied-configuration annotation.
type Manager struct {
	Name   string `json:"name"`
	Method Method `json:"method"`
	// Fields are those of the spec, the labels, and the annotations that Herald reads.
	Fields Fields `json:"fields,omitempty"`
}

// Method is how a Manager writes.
type Method string

// The methods.
const (
	ServerSideApply Method = "ServerSideApply"
	ClientSideApply Method = "ClientSideApply"
	Update          Method = "Update" // any other request
)

// Fields is a tree of field names. A list is a leaf.
type Fields map[string]Fields

// FieldsOf returns the names of an object's labels, annotations and spec fields.
func FieldsOf(obj map[string]any) Fields { return editableFields(namesIn(obj, "")) }

// namesIn returns the keys with a prefix in nested JSON objects, without that prefix.
func namesIn(value any, prefix string) Fields {
	members, _ := value.(map[string]any)
	fields := make(Fields, len(members))
	for key, member := range members {
		if name, found := strings.CutPrefix(key, prefix); found {
			fields[name] = namesIn(member, prefix)
		}
	}
	return fields
}

// editableFields reduces the fields of an object to its labels, annotations and spec, in place.
func editableFields(fields Fields) Fields {
	maps.DeleteFunc(fields, func(name string, _ Fields) bool { return name != "metadata" && name != "spec" })
	maps.DeleteFunc(fields["metadata"], func(name string, _ Fields) bool {
		return name != "labels" && name != "annotations"
	})
	return fields
}

// addManagers records the managers of an object that has not been stripped yet.
func (r *reader) addManagers(kind string, obj metav1.Object) {
	if svc, ok := obj.(*corev1.Service); ok && svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return // almost all of its fields are stripped
	}
	managers := ManagersOf(obj)
	if len(managers) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.ManagedObjects = append(r.state.ManagedObjects, ManagedObject{IDOf(kind, obj), managers})
}

// ManagersOf returns the managers of an object, except for those of its status. It skips malformed records.
func ManagersOf(obj metav1.Object) (managers []Manager) {
	annotations := obj.GetAnnotations()
	isStripped := func(name string, _ Fields) bool {
		return !snapshot.IsRelevantAnnotation(name) && !snapshot.IsRelevantNodeAnnotation(name, annotations[name])
	}
	add := func(name string, method Method, encoded []byte, prefix string) {
		var decoded any
		if json.Unmarshal(encoded, &decoded) != nil {
			return
		}
		fields := editableFields(namesIn(decoded, prefix))
		maps.DeleteFunc(fields["metadata"]["annotations"], isStripped)
		managers = append(managers, Manager{Name: name, Method: method, Fields: fields})
	}
	if manifest, ok := annotations[corev1.LastAppliedConfigAnnotation]; ok {
		add("kubectl", ClientSideApply, []byte(manifest), "")
	}
	for _, entry := range obj.GetManagedFields() {
		if entry.Subresource != "" || entry.FieldsV1 == nil {
			continue
		}
		method := Update
		if entry.Operation == metav1.ManagedFieldsOperationApply {
			method = ServerSideApply
		}
		add(entry.Manager, method, entry.FieldsV1.GetRawBytes(), "f:") // other prefixes mark the items of lists
	}
	return managers
}
