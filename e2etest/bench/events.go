// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/heraldlb/herald/e2etest/bench/report"
)

// extraRange is the range that a pool edit adds or removes. No Service gets an IP from it.
const extraRange = "10.60.128.0/24"

// An event is a change to the cluster whose cost is measured.
type event struct {
	// name is for --events, and part of the file names of profiles.
	name    string
	metrics report.CPUMetrics
	samples int
	// perWindow is how often the event happens in each sampleWindow. It is 0 for the idle windows.
	perWindow int
	// plansAll means that the load balancer has to look at all Services.
	plansAll bool
	cause    func(context.Context) error
	// awaitEffect, if set, keeps a load balancer that ignores the event from looking cheap.
	awaitEffect func(context.Context) error
}

func (f *fleet) events() []event {
	size := f.opts.Size
	events := []event{
		{
			name: "pod-replaced", metrics: report.PodReplaced(), samples: size.FewEventSamples, perWindow: 16,
			cause: f.replacePods,
		},
		{
			name: "pod-moved", metrics: report.PodMoved(), samples: size.EventSamples, perWindow: 1,
			cause: f.movePod, awaitEffect: f.awaitLocalService,
		},
		{
			name: "service-added", metrics: report.ServiceAdded(), samples: size.EventSamples, perWindow: 1,
			cause: f.addService, awaitEffect: f.awaitNewest,
		},
		{
			name: "node-labeled", metrics: report.NodeLabeled(), samples: size.FewEventSamples, perWindow: 1,
			cause: f.labelNode,
		},
	}
	// After a pool edit, MetalLB reprocesses its Services one by one, which can outlast the window.
	if f.setup != report.MetalLB {
		events = append(events, event{
			name: "pool-edited", metrics: report.PoolEdited(), samples: size.FewEventSamples, perWindow: 1,
			plansAll: true, cause: f.editPool, awaitEffect: f.awaitPoolSize,
		})
	}
	return slices.DeleteFunc(events, func(e event) bool { return !f.opts.Events.MatchString(e.name) })
}

func (f *fleet) replacePods(ctx context.Context) error { return f.runPodsOn(ctx, f.localNodes) }

// movePod replaces the Pod of localService with one on the next node.
func (f *fleet) movePod(ctx context.Context) error {
	current := slices.Index(f.nodes, f.localNodes[0])
	next := f.nodes[(current+1)%len(f.nodes)]
	return f.runPodsOn(ctx, []hollowNode{next})
}

func (f *fleet) addService(ctx context.Context) error { return f.addServices(ctx, 1) }

// awaitNewest waits until the newest Service is announced.
func (f *fleet) awaitNewest(ctx context.Context) error {
	return f.awaitAnnounced(ctx, f.nodes, f.vips[len(f.vips)-1])
}

// labelNode gives a node one more label, which no selector uses.
func (f *fleet) labelNode(ctx context.Context) error {
	f.labels++
	patch := fmt.Appendf(nil, `{"metadata": {"labels": {"unused-%d": "true"}}}`, f.labels)
	_, err := f.Kube.CoreV1().Nodes().Patch(ctx, f.nodes[0].name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

func (f *fleet) pools() dynamic.ResourceInterface {
	pools := schema.GroupVersionResource{Group: "metallb.io", Version: "v1beta1", Resource: "ipaddresspools"}
	return f.Dynamic.Resource(pools).Namespace(namespace)
}

// editPool adds extraRange to the pool, or removes it again.
func (f *fleet) editPool(ctx context.Context) error {
	f.poolExtended = !f.poolExtended
	addresses := fmt.Sprintf("%q", largeRange)
	if f.poolExtended {
		addresses += fmt.Sprintf(", %q", extraRange)
	}
	patch := fmt.Appendf(nil, `{"spec": {"addresses": [%s]}}`, addresses)
	edited, err := f.pools().Patch(ctx, resourceName, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return err
	}
	f.formerPoolSize = poolSize(edited)
	return nil
}

// awaitPoolSize waits until the pool's status reflects the last edit.
func (f *fleet) awaitPoolSize(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) error {
		current, err := f.pools().Get(ctx, resourceName, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if poolSize(current) == f.formerPoolSize {
			return fmt.Errorf("the pool's status still counts %d IPs", f.formerPoolSize)
		}
		return nil
	})
}

// poolSize returns the number of IPs that a pool's status counts.
func poolSize(pool *unstructured.Unstructured) int64 {
	assigned, _, _ := unstructured.NestedInt64(pool.Object, "status", "assignedIPv4")
	available, _, _ := unstructured.NestedInt64(pool.Object, "status", "availableIPv4")
	return assigned + available
}
