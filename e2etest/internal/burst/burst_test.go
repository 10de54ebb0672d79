// SPDX-License-Identifier: Apache-2.0

package burst

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
)

// allocating returns a cluster whose watch shows each new Service with the address that ip gives to its number.
func allocating(ip func(n int) string) *fake.Clientset {
	kube := fake.NewClientset()
	events := watch.NewFakeWithChanSize(100, false)
	kube.PrependWatchReactor("services", kubetesting.DefaultWatchReactor(events, nil))
	kube.PrependReactor("list", "services", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, &corev1.ServiceList{ListMeta: metav1.ListMeta{ResourceVersion: "1"}}, nil
	})
	kube.PrependReactor("create", "services", func(a kubetesting.Action) (bool, runtime.Object, error) {
		s := a.(kubetesting.CreateAction).GetObject().(*corev1.Service).DeepCopy()
		n, err := strconv.Atoi(strings.TrimPrefix(s.Name, "load-"))
		s.ResourceVersion = "2"
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip(n)}}
		events.Modify(s)
		return true, s, err
	})
	return kube
}

func TestRun(t *testing.T) {
	t.Parallel()
	ip := func(n int) string { return fmt.Sprintf("192.0.2.%d", n) }
	all, err := Plan{
		N:         40,
		Namespace: "default",
		Prefix:    "load",
	}.Run(t.Context(), allocating(ip))
	if err != nil || len(all) != 40 {
		t.Fatalf("%d Services, error %v; want 40", len(all), err)
	}
	for i, c := range all {
		if c.Name != name("load", i) || c.Addr.String() != ip(i) {
			t.Errorf("Service %d: %+v", i, c)
		}
	}
}

func TestRunRejectsDuplicateIPs(t *testing.T) {
	t.Parallel()
	_, err := Plan{
		N:         2,
		Namespace: "default",
		Prefix:    "load",
	}.Run(t.Context(), allocating(func(int) string { return "192.0.2.1" }))
	if err == nil || !strings.Contains(err.Error(), "both have 192.0.2.1") {
		t.Errorf("error %v does not name the address", err)
	}
}
