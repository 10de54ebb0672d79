// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
)

// NewScheme returns a scheme with the API groups that Herald uses.
func NewScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	utilruntime.Must(appsv1.AddToScheme(scheme))
	utilruntime.Must(authorizationv1.AddToScheme(scheme))
	utilruntime.Must(coordinationv1.AddToScheme(scheme))
	utilruntime.Must(corev1.AddToScheme(scheme))
	utilruntime.Must(discoveryv1.AddToScheme(scheme))
	utilruntime.Must(rbacv1.AddToScheme(scheme))
	utilruntime.Must(v1alpha1.AddToScheme(scheme))
	utilruntime.Must(v1beta1.AddToScheme(scheme))
	utilruntime.Must(v1beta2.AddToScheme(scheme))
	return scheme
}

// newRESTMapper maps the kinds of a scheme to their resources without using discovery. The default mapper queries the
// API server, so a Manager could not be created while the server is down or a CRD is missing.
func newRESTMapper(scheme *runtime.Scheme) meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(nil)
	for gvk := range scheme.AllKnownTypes() {
		switch gvk.Kind {
		case "Namespace", "Node", "SelfSubjectAccessReview": // Herald uses no other cluster-scoped kind
			mapper.Add(gvk, meta.RESTScopeRoot)
		default:
			mapper.Add(gvk, meta.RESTScopeNamespace)
		}
	}
	mapper.Add(definitionKind(), meta.RESTScopeRoot)
	return mapper
}

// NewClient returns a client without a cache. It sends no request.
func NewClient(cfg *rest.Config) (client.WithWatch, error) {
	scheme := NewScheme()
	c, err := client.NewWithWatch(cfg, client.Options{Scheme: scheme, Mapper: newRESTMapper(scheme)})
	if err != nil {
		return nil, fmt.Errorf("create the client: %w", err)
	}
	return c, nil
}

// ResourceOf returns the resource of a kind, as URLs and RBAC rules name it. All kinds that Herald uses have the
// regular English plural.
func ResourceOf(gvk schema.GroupVersionKind) schema.GroupResource {
	plural, _ := meta.UnsafeGuessKindToResource(gvk)
	return plural.GroupResource()
}

// KindOf returns the kind of an object, or that of the items of a list. It panics if the scheme lacks the type.
func KindOf(obj runtime.Object, scheme *runtime.Scheme) schema.GroupVersionKind {
	gvk, err := apiutil.GVKForObject(obj, scheme)
	utilruntime.Must(err)
	gvk.Kind = strings.TrimSuffix(gvk.Kind, "List")
	return gvk
}

// NewList returns an empty list for objects of the same kind as obj. It panics if the scheme lacks the type.
func NewList(obj runtime.Object, scheme *runtime.Scheme) client.ObjectList {
	list, err := scheme.New(listKind(KindOf(obj, scheme)))
	utilruntime.Must(err)
	return list.(client.ObjectList)
}

// listKind returns the kind of a list whose items have the given kind.
func listKind(item schema.GroupVersionKind) schema.GroupVersionKind {
	return item.GroupVersion().WithKind(item.Kind + "List")
}
