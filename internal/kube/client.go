// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"net/http"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/pager"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Client talks to the API server directly; nothing is cached. It knows the
// kinds of NewScheme and no others. The clients that client-go and
// controller-runtime offer know all of Kubernetes, which every node would keep
// in memory.
type Client struct {
	// Other libraries need these to talk to the same API server in the same way.
	Config *rest.Config
	HTTP   *http.Client
	Scheme *runtime.Scheme

	// anonymous is Config without credentials, and without a dialer: with one, clients would not share their
	// connection.
	anonymous *rest.Config
	codecs    serializer.CodecFactory
	// metadata reads names and versions of any kind.
	metadata metadata.Interface
}

// NewClient returns a client of the API server of cfg.
func NewClient(cfg *rest.Config) (*Client, error) {
	scheme, err := NewScheme()
	if err != nil {
		return nil, fmt.Errorf("make the scheme: %w", err)
	}
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("make the HTTP client: %w", err)
	}
	names, err := metadata.NewForConfigAndClient(cfg, httpClient)
	if err != nil {
		return nil, fmt.Errorf("make the client for metadata: %w", err)
	}
	return &Client{
		Config:    cfg,
		HTTP:      httpClient,
		Scheme:    scheme,
		anonymous: rest.AnonymousClientConfig(cfg),
		codecs:    serializer.NewCodecFactory(scheme),
		metadata:  names,
	}, nil
}

// as returns a client for the same API server with the token of somebody else, and no other credentials.
func (c *Client) as(token string) (*Client, error) {
	cfg := rest.CopyConfig(c.anonymous)
	cfg.BearerToken = token
	return NewClient(cfg)
}

// Get reads the object of that name into obj.
func (c *Client) Get(ctx context.Context, name types.NamespacedName, obj snapshot.Object) error {
	obj.SetNamespace(name.Namespace)
	obj.SetName(name.Name)
	return c.do(ctx, http.MethodGet, obj, func(*rest.Request) {})
}

// List reads the objects of a kind into o, in pages. Herald's own kinds are read in all namespaces, unless k is In one.
func (c *Client) List(ctx context.Context, k Kind, o *snapshot.Objects) error {
	items, err := c.list(ctx, k)
	k.put(o, items)
	return err
}

func (c *Client) list(ctx context.Context, k Kind) (items []any, err error) {
	lw, err := c.watch(metav1.NamespaceAll)(k)
	if err != nil {
		return nil, err
	}
	page := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		list, err := lw.ListWithContextFunc(ctx, o)
		if err != nil {
			return list, err
		}
		l, ok := list.(metav1.ListInterface)
		firstOfMany := ok && o.Continue == "" && l.GetContinue() != ""
		if k.Report && firstOfMany {
			// Reports are a moment old anyway, and the API server has thousands of them much sooner from its cache than
			// from etcd. It may then send all of them in one page.
			o.ResourceVersion = "0"
			return lw.ListWithContextFunc(ctx, o)
		}
		return list, nil
	}
	err = pager.New(page).EachListItemWithAlloc(ctx, metav1.ListOptions{}, func(obj runtime.Object) error {
		k.strip(obj)
		items = append(items, obj)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return items, nil
}

// Create makes obj and replaces it with what the server says of it.
func (c *Client) Create(ctx context.Context, obj snapshot.Object) error {
	return c.do(ctx, http.MethodPost, obj, func(r *rest.Request) { r.Body(obj) })
}

// Update replaces the object with obj, if it is still of the version that obj
// has, and obj with the result.
func (c *Client) Update(ctx context.Context, obj snapshot.Object) error {
	return c.do(ctx, http.MethodPut, obj, func(r *rest.Request) { r.Body(obj) })
}

// Patch applies a JSON merge patch to obj, and replaces obj with the result.
func (c *Client) Patch(ctx context.Context, obj snapshot.Object, patch []byte) error {
	return c.do(ctx, http.MethodPatch, obj, func(r *rest.Request) {
		r.SetHeader("Content-Type", string(types.MergePatchType)).Body(patch)
	})
}

// PatchStatus patches the status of obj and replaces obj with the result.
func (c *Client) PatchStatus(ctx context.Context, obj snapshot.Object, kind types.PatchType, patch []byte) error {
	return c.do(ctx, http.MethodPatch, obj, func(r *rest.Request) {
		r.SubResource("status").SetHeader("Content-Type", string(kind)).Body(patch)
	})
}

// Delete deletes obj, and no other of the same name: the UIDs must be equal.
func (c *Client) Delete(ctx context.Context, obj snapshot.Object) error {
	only := metav1.NewPreconditionDeleteOptions(string(obj.GetUID()))
	return c.do(ctx, http.MethodDelete, obj.DeepCopyObject().(snapshot.Object), func(r *rest.Request) { r.Body(only) })
}

// do sends a request about obj, and replaces obj with what the server returns.
// Decoding straight into obj would keep whatever is in it and not in the answer.
func (c *Client) do(ctx context.Context, verb string, obj snapshot.Object, fill func(*rest.Request)) error {
	gvks, _, err := c.Scheme.ObjectKinds(obj)
	if err != nil {
		return err
	}
	rc, err := c.to(gvks[0].GroupVersion())
	if err != nil {
		return err
	}
	r := rc.Verb(verb).NamespaceIfScoped(obj.GetNamespace(), obj.GetNamespace() != "").Resource(resourceOf(gvks[0]))
	if verb != http.MethodPost {
		r.Name(obj.GetName())
	}
	fill(r)
	fresh := reflect.New(reflect.TypeOf(obj).Elem())
	if err := r.Do(ctx).Into(fresh.Interface().(snapshot.Object)); err != nil {
		return err
	}
	reflect.ValueOf(obj).Elem().Set(fresh.Elem())
	return nil
}

// resourceOf is the name of a kind in URLs. Kubernetes leaves it to each kind,
// but all of ours follow the rules of English that apimachinery knows.
func resourceOf(gvk schema.GroupVersionKind) string {
	plural, _ := meta.UnsafeGuessKindToResource(gvk)
	return plural.Resource
}

// to returns a client for a group and version.
func (c *Client) to(gv schema.GroupVersion) (rest.Interface, error) {
	cfg := rest.CopyConfig(c.Config)
	cfg.GroupVersion = &gv
	cfg.APIPath = "/apis"
	if gv.Group == corev1.GroupName {
		cfg.APIPath = "/api"
	}
	if cfg.ContentType == "" && (gv == corev1.SchemeGroupVersion || gv == discoveryv1.SchemeGroupVersion) {
		// Smaller and faster; custom resources exist as JSON only.
		cfg.ContentType = runtime.ContentTypeProtobuf
	}
	cfg.NegotiatedSerializer = lenient{c.codecs.WithoutConversion()}
	rc, err := rest.RESTClientForConfigAndClient(cfg, c.HTTP)
	if err != nil {
		return nil, fmt.Errorf("make the client for %s: %w", gv, err)
	}
	return rc, nil
}
