// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// now is the time of the snapshot.
var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// secrets is a cluster with "hunter2" in every place where one may be, as far
// as heraldctl reads the object at all.
const secrets = `
apiVersion: v1
kind: Secret
metadata: {name: bgp, namespace: metallb-system}
stringData: {password: hunter2}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: router
  namespace: metallb-system
  annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"spec":{"password":"hunter2"}}'}
  managedFields: [{manager: kubectl, operation: Update, fieldsV1: {"f:hunter2": {}}}]
spec: {myASN: 64512, peerASN: 64513, peerAddress: 192.0.2.1, password: hunter2}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: other, namespace: metallb-system}
spec: {myASN: 64512, peerASN: 64513, peerAddress: 192.0.2.2, passwordSecret: {name: bgp}}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: main, namespace: metallb-system, annotations: {note: hunter2}}
spec: {addresses: [192.0.2.0/28]}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, annotations: {note: hunter2, metallb.io/address-pool: main}}
spec: {type: LoadBalancer, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1], ports: [{name: hunter2, port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.3}]},
  conditions: [{type: example.com/Other, status: "True", reason: R, message: hunter2}]}
---
apiVersion: v1
kind: Node
metadata: {name: node1, annotations: {note: hunter2}}
spec: {providerID: hunter2}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, annotations: {note: hunter2}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: herald-allocations, namespace: metallb-system, annotations: {note: hunter2}}
data:
  holder: hunter2
  writes: hunter2
  remembered: |
    {"Key":{"Namespace":"shop","Name":"mail"},"Addresses":["192.0.2.9","2001:db8::9"],"Until":"2026-03-01T12:05:00Z"}
    {"Key":{"Namespace":"bank","Name":"vault"},"Addresses":["192.0.2.8"],"Until":"2026-03-01T12:06:00Z"}
    {"Key":{"Namespace":"shop","Name":"ended"},"Addresses":["192.0.2.7"],"Until":"2026-03-01T11:59:00Z"}
    {"Key":{"Namespace":"shop","Name":"web"},"Addresses":["192.0.2.4"],"Until":"2026-03-01T12:06:00Z"}
    hunter2
---
apiVersion: v1
kind: Pod
metadata: {name: herald-controller-0, namespace: metallb-system, labels: {app.kubernetes.io/component: controller}}
spec:
  containers: [{name: controller, args: [--lb-class=, --token=hunter2], env: [{name: TOKEN, value: hunter2}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web}, annotations: {note: hunter2}}
addressType: IPv4
endpoints: [{addresses: [10.244.0.2], nodeName: node1, targetRef: {kind: Pod, name: hunter2}}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: hunter2, namespace: shop, labels: {kubernetes.io/service-name: internal}}
addressType: IPv4
endpoints: [{addresses: [10.244.0.3], nodeName: node1}]
`

func TestDumpOmitsSecrets(t *testing.T) {
	t.Parallel()
	server := ctltest.NewServer(t, secrets)
	c, err := cluster.Read(t.Context(), server, cluster.ReadOptions{Now: now})
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"yaml", "json"} {
		var b bytes.Buffer
		if err := cluster.Write(&b, c, format); err != nil {
			t.Fatal(err)
		}
		if at := strings.Index(b.String(), "hunter2"); at >= 0 {
			t.Errorf("the dump in %s has the secret: ...%s", format, b.String()[max(0, at-200):at+7])
		}
		loaded, err := cluster.Load(&b)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c, loaded, cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("a dump in %s loses something (-live +loaded):\n%s", format, diff)
		}
	}
	var kept []string
	for _, m := range c.Remembered {
		kept = append(kept, fmt.Sprintf("%s/%s %v", m.Namespace, m.Name, m.Addresses))
	}
	want := []string{"bank/vault [192.0.2.8]", "shop/mail [192.0.2.9 2001:db8::9]", "shop/web [192.0.2.4]"}
	if diff := cmp.Diff(want, kept); diff != "" {
		t.Errorf("remembered (-want +got):\n%s", diff)
	}
	if c.Peers[0].Name != "other" || c.Peers[0].Spec.Password != "" || c.Peers[1].Spec.Password == "" {
		t.Errorf("whether a peer has a password must stay visible: %+v", c.Peers)
	}
	for _, path := range server.Requests {
		if strings.Contains(path, "secrets") {
			t.Errorf("Secrets are read: %s", path)
		}
	}
}

func TestReadFindsNamespace(t *testing.T) {
	t.Parallel()
	pool := func(ns, name string) string {
		return "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\n" +
			"metadata: {name: " + name + ", namespace: " + ns +
			"}\nspec: {addresses: [192.0.2.0/28]}\n"
	}
	speaker := func(ns, label string) string {
		return "---\napiVersion: apps/v1\nkind: DaemonSet\n" +
			"metadata: {name: s, namespace: " + ns +
			", labels: {app.kubernetes.io/component: speaker, " + label + "}}\n"
	}
	herald := func(ns string) string { return speaker(ns, "app.kubernetes.io/name: herald") }
	for _, tc := range []struct {
		name, objects, ask string
		want, note         string
		pools              int
	}{
		{"the only one", herald("lb") + pool("lb", "a") + pool("lb", "b") + pool("lb", "c"), "", "lb", "", 3},
		{"pool elsewhere", herald("lb") + pool("metallb-system", "a"), "", "lb", "", 0},
		{"renamed", speaker("lb", "helm.sh/chart: herald-0.1.0"), "", "lb", "", 0},
		{"beside MetalLB", herald("lb") + speaker("a", "app.kubernetes.io/name: metallb"), "", "lb", "", 0},
		{"no speakers", pool("a", "p1"), "", "a", "", 1},
		{"no speakers, ambiguous", pool("a", "p1") + pool("b", "p2"), "", "metallb-system", "", 0},
		{
			"two", herald("a") + herald("metallb-system") + pool("metallb-system", "p2"), "", "metallb-system",
			"in the namespaces a, metallb-system", 1,
		},
		{"impostor", herald("aaa") + herald("lb") + pool("lb", "a"), "", "lb", "in the namespaces aaa, lb", 1},
		{"ambiguous", herald("aaa") + herald("lb"), "", "metallb-system", "in the namespaces aaa, lb", 0},
		{"named", pool("a", "p1") + pool("b", "p2"), "b", "b", "", 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			server := ctltest.NewServer(t, tc.objects)
			c, err := cluster.Read(t.Context(), server, cluster.ReadOptions{Namespace: tc.ask, Now: now})
			if err != nil {
				t.Fatal(err)
			}
			if c.Namespace != tc.want || len(c.Pools) != tc.pools {
				t.Errorf("namespace %s with %d pools, want %s with %d", c.Namespace, len(c.Pools), tc.want, tc.pools)
			}
			notes := strings.Join(c.Notes, "\n")
			if noted := strings.Contains(notes, "as Herald's namespace"); noted != (tc.note != "") ||
				!strings.Contains(notes, tc.note) {
				t.Errorf("notes are %q, want one with %q", c.Notes, tc.note)
			}
		})
	}
}

func TestReadErrors(t *testing.T) {
	t.Parallel()
	resource := func(name string) schema.GroupResource { return schema.GroupResource{Resource: name} }
	for _, tc := range []struct {
		name, resource string
		err            error
		want, note     string // of the error, or of a note
	}{
		{"forbidden", "services", apierrors.NewForbidden(resource("services"), "", nil), "read services: ", ""},
		{
			"forbidden, with advice", "nodes", apierrors.NewForbidden(resource("nodes"), "", nil),
			"bind the chart's herald-heraldctl-view ClusterRole", "",
		},
		{"logged out", "ipaddresspools", apierrors.NewUnauthorized("no"), "log in again", ""},
		{"broken", "endpointslices", errors.New("connection refused"), "read endpointslices: " +
			`Get "http://api/apis/discovery.k8s.io/v1/endpointslices?limit=500": connection refused`, ""},
		{"core kind missing", "nodes", apierrors.NewNotFound(resource("nodes"), ""), "read nodes: ", ""},
		{"too slow", "services", apierrors.NewResourceExpired("gone"), "try again", ""},
		{
			"DaemonSets forbidden", "daemonsets", apierrors.NewForbidden(resource("daemonsets"), "", nil), "",
			"uses metallb-system as Herald's namespace",
		},
		{
			"Pods forbidden", "pods", apierrors.NewForbidden(resource("pods"), "", nil), "",
			"does not know where the speakers run",
		},
		{
			"reservations forbidden", "ipreservations", apierrors.NewForbidden(resource("ipreservations"), "", nil),
			"", "does not know which addresses are reserved",
		},
		{
			"states forbidden", "configurationstates",
			apierrors.NewForbidden(resource("configurationstates"), "", nil), "",
			"does not know whether the speakers reach each other",
		},
		{
			"journal forbidden", "configmaps", apierrors.NewForbidden(resource("configmaps"), "", nil), "",
			"does not know which addresses are held for deleted Services",
		},
		{
			"journal broken", "configmaps", errors.New("connection refused"),
			"read ConfigMap herald-allocations: Get", "",
		},
		{
			"reservations not installed", "ipreservations", apierrors.NewNotFound(resource("ipreservations"), ""),
			"", "ipreservations.heraldlb.io kind is not installed",
		},
		{
			"kind not installed", "bfdprofiles", apierrors.NewNotFound(resource("bfdprofiles"), ""), "",
			"bfdprofiles.metallb.io kind is not installed",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			server := ctltest.NewServer(t, secrets)
			server.Errors[tc.resource] = tc.err
			c, err := cluster.Read(t.Context(), server, cluster.ReadOptions{Now: now})
			hasText := err != nil && strings.Contains(err.Error(), tc.want)
			keepsReason := apierrors.ReasonForError(err) == apierrors.ReasonForError(tc.err)
			switch {
			case tc.want != "" && (!hasText || !keepsReason):
				t.Errorf("error %v, want one with %q", err, tc.want)
			case tc.want == "" && err != nil:
				t.Errorf("error %v, want only a note", err)
			case tc.note != "" && !strings.Contains(strings.Join(c.Notes, "\n"), tc.note):
				t.Errorf("notes %q, want one with %q", c.Notes, tc.note)
			}
		})
	}
}

func TestReadOptionsOverridePodFlags(t *testing.T) {
	t.Parallel()
	const pod = "apiVersion: v1\nkind: Pod\n" +
		"metadata: {name: x, namespace: lb, labels: {app.kubernetes.io/component: speaker}}\n" +
		"spec: {containers: [{name: speaker, args: [--lb-class, pods, --ignore-exclude-lb]}]}\n"
	class := "flag"
	ignore := false
	for _, tc := range []struct {
		opt    cluster.ReadOptions
		class  string
		ignore bool
	}{
		{cluster.ReadOptions{}, "pods", true},
		{cluster.ReadOptions{LBClass: &class, IgnoreExcludeLB: &ignore}, "flag", false},
	} {
		tc.opt.Namespace = "lb"
		c, err := cluster.Read(t.Context(), ctltest.NewServer(t, pod), tc.opt)
		if err != nil {
			t.Fatal(err)
		}
		if c.LBClass != tc.class || c.IgnoreExcludeLB != tc.ignore {
			t.Errorf("class %q, ignore %t; want %q, %t", c.LBClass, c.IgnoreExcludeLB, tc.class, tc.ignore)
		}
	}
}

func TestMetalLBPodsAreNotHeralds(t *testing.T) {
	t.Parallel()
	const pod = `
apiVersion: v1
kind: Pod
metadata:
  name: speaker
  namespace: metallb-system
  labels: {app.kubernetes.io/component: speaker, app.kubernetes.io/name: %s}
spec: {containers: [{name: speaker, image: %s}]}
`
	for _, tc := range []struct {
		name, image string
		absent      bool
	}{
		{"metallb", "mirror.example/speaker", true},
		{"lb", "quay.io/metallb/speaker", true},
		{"metallb", charts.Build{}.Image("speaker"), false},
		{"metallb", "mirror.example/herald/speaker", false},
		{"herald", "mirror.example/metallb/speaker", false},
	} {
		server := ctltest.NewServer(t, fmt.Sprintf(pod, tc.name, tc.image))
		c, err := cluster.Read(t.Context(), server, cluster.ReadOptions{Now: now})
		if err != nil {
			t.Fatal(err)
		}
		if c.Absent != tc.absent {
			t.Errorf("%+v: Absent = %t", tc, c.Absent)
		}
	}
}

func TestDumpHidesSharingKeys(t *testing.T) {
	t.Parallel()
	objects := ctltest.ThreeNodes(t)
	for i, annotation := range []string{
		"metallb.io/allow-shared-ip: sesame", "lbipam.cilium.io/sharing-key: ' sesame'", "metallb.io/allowSharedIP: sesame2",
	} {
		objects += fmt.Sprintf(`---
{apiVersion: v1, kind: Service, metadata: {name: s%d, namespace: shop, annotations: {%s}}, spec: {type: LoadBalancer},
 status: {conditions: [{type: sharing.heraldlb.io/digest-of-sesame}]}}
`, i, annotation)
	}
	var dump strings.Builder
	if err := cluster.Write(&dump, ctltest.Read(t, objects), "yaml"); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{"sesame": 0, "key-1": 2, "key-2": 1} {
		if got := strings.Count(dump.String(), text); got != want {
			t.Errorf("the dump contains %q %d times, want %d", text, got, want)
		}
	}
}
