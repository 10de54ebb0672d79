// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"net/http"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
)

// pageSize is the number of objects in one response to a list request.
const pageSize = 500

// NewViewClient returns heraldctl's client. It has no cache, but its lists and watches have the selectors and
// transforms of ViewSelection. The caller chooses their namespace.
func NewViewClient(cfg *rest.Config) (client.WithWatch, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return dateReader{next} })
	direct, err := NewClient(cfg)
	if err != nil {
		return nil, err
	}
	return &viewClient{WithWatch: direct, selection: ViewSelection()}, nil
}

type viewClient struct {
	client.WithWatch
	selection Selection
}

// List implements client.Reader.
func (c *viewClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	kind, err := c.selectionOf(list)
	if err != nil {
		return err
	}
	for _, option := range opts {
		if inspect, ok := option.(Inspect); ok {
			kind.Transform = inspect.before(kind.Transform)
		}
	}
	return ListInPages(ctx, c.WithWatch, list, kind, opts...)
}

// Inspect is an option for the lists of a view client. It is called with each object before that is stripped.
type Inspect func(client.Object)

// ApplyToList implements client.ListOption.
func (Inspect) ApplyToList(*client.ListOptions) {}

func (inspect Inspect) before(strip toolscache.TransformFunc) toolscache.TransformFunc {
	return func(obj any) (any, error) {
		inspect(obj.(client.Object))
		return strip(obj)
	}
}

// Watch implements client.WithWatch. The caller must receive its events until the channel is closed.
func (c *viewClient) Watch(
	ctx context.Context,
	list client.ObjectList,
	opts ...client.ListOption,
) (watch.Interface, error) {
	kind, err := c.selectionOf(list)
	if err != nil {
		return nil, err
	}
	events, err := c.WithWatch.Watch(ctx, list, selectors(kind).ApplyOptions(opts))
	if err != nil || kind.Transform == nil {
		return events, err
	}
	return watch.Filter(events, func(event watch.Event) (watch.Event, bool) {
		if event.Type != watch.Error {
			_, _ = kind.Transform(event.Object) // it works in place, and cannot fail
		}
		return event, true
	}), nil
}

// selectionOf returns the selectors and the transform for the items of a list.
func (c *viewClient) selectionOf(list client.ObjectList) (cache.ByObject, error) {
	gvk := KindOf(list, c.Scheme())
	for obj, kind := range c.selection {
		if KindOf(obj, c.Scheme()) == gvk {
			return kind, nil
		}
	}
	return cache.ByObject{}, fmt.Errorf("list %s: ViewSelection lacks this kind", gvk.Kind)
}

// ListInPages lists a kind in several requests, with the selectors and the transform of kind. apiReader
// must not be a cache.
func ListInPages(
	ctx context.Context,
	apiReader client.Reader,
	list client.ObjectList,
	kind cache.ByObject,
	opts ...client.ListOption,
) error {
	options := selectors(kind).ApplyOptions(opts)
	options.Limit = pageSize
	var items []runtime.Object
	for {
		if err := listPage(ctx, apiReader, list, options); err != nil {
			return err
		}
		page, err := transformItems(list, kind)
		if err != nil {
			return err
		}
		items = append(items, page...)
		options.Continue = list.GetContinue()
		if options.Continue == "" {
			return meta.SetList(list, items)
		}
	}
}

// listPage reads one page of a list.
//
// If a list of speaker reports does not fit into one page, listPage requests it again from the API server's watch
// cache, which may return all items at once. For thousands of objects that is much faster than paging through etcd, and
// slightly stale reports are acceptable.
func listPage(ctx context.Context, apiReader client.Reader, list client.ObjectList, options *client.ListOptions) error {
	if err := apiReader.List(ctx, list, options); err != nil {
		return err
	}
	firstOfMany := options.Continue == "" && list.GetContinue() != ""
	if !firstOfMany || !isReportList(list) {
		return nil
	}
	fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	return apiReader.List(ctx, list, options, fromWatchCache)
}

func isReportList(list client.ObjectList) bool {
	switch list.(type) {
	case *v1beta1.ServiceL2StatusList, *v1beta1.ServiceBGPStatusList, *v1alpha1.BGPSessionList:
		return true
	}
	return false
}

// transformItems returns the items of a list after the transform of their kind, if that has one.
func transformItems(list client.ObjectList, kind cache.ByObject) ([]runtime.Object, error) {
	items, err := meta.ExtractList(list)
	if err != nil || kind.Transform == nil {
		return items, err
	}
	for _, item := range items {
		if _, err := kind.Transform(item); err != nil { // it works in place
			return nil, err
		}
	}
	return items, nil
}
