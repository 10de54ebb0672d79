// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	stdcmp "cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/fake"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/routes"
)

// world is a cluster with one Service. Its speakers are real except for their drivers.
type world struct {
	t       *testing.T
	api     *fakeAPI
	network *fake.Network
	names   []model.NodeName
	alive   map[model.NodeName]*worldNode

	// The actual state of the cluster.
	endpoints   []model.NodeName
	l2, bgp     bool
	up, carrier map[model.NodeName]bool
	// statusLimit is Options.BGPStatusLimit.
	statusLimit int32
	disk        string // where speakers save their plans; empty: nowhere
	noRules     bool   // kube-proxy has not programmed any Service, so the readiness gate holds all VIPs back
	logLevel    slog.Level
}

type worldNode struct {
	name       model.NodeName
	client     *fakeClient
	answers    *fake.Responder
	routers    *worldRoutes
	interfaces *fake.Interfaces
	speaker    *speaker
	log        *bytes.Buffer // at world.logLevel; read it when the speaker is idle
	stop       context.CancelFunc
	done       chan error
	strictRPF  atomic.Bool // whether all interfaces have rp_filter=1
}

func (n *worldNode) readSysctls(interfaces []string) netlink.Sysctls {
	s := netlink.Sysctls{Interfaces: map[string]netlink.InterfaceSysctls{}}
	for _, name := range interfaces {
		s.Interfaces[name] = netlink.InterfaceSysctls{StrictRPF: n.strictRPF.Load()}
	}
	return s
}

// worldRoutes has sessions that are established or not, as the test says.
type worldRoutes struct {
	node    model.NodeName
	changed func()
	mu      sync.Mutex // guards the rest
	up      bool
	since   time.Time
	planner bgp.Planner
	desired bgp.Desired
	// left is the value of leaving when Run ended.
	leaving, left bool
}

func (f *worldRoutes) Run(ctx context.Context) error {
	<-ctx.Done()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left = f.leaving
	return nil
}

func (f *worldRoutes) SetLeaving() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaving = true
}

func (f *worldRoutes) Set(p routes.Plan) {
	f.mu.Lock()
	f.desired = f.planner.Configure(p.Config, f.node, p.VIPs, bgp.Inputs{Outdated: p.Outdated})
	f.mu.Unlock()
	f.changed()
}

func (*worldRoutes) SetControlPlane(bgp.ControlPlane) {}

func (f *worldRoutes) State() routes.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := routes.State{Desired: f.desired}
	for _, s := range f.desired.Sessions {
		state := bgp.SessionState{Peer: s.Peer, State: bgp.Active, Since: f.since}
		if f.up {
			state.State = bgp.Established
			state.Prefixes = s.Routes.Len()
		}
		out.Sessions = append(out.Sessions, state)
	}
	return out
}

func (f *worldRoutes) set(up bool) {
	f.mu.Lock()
	f.up = up
	f.since = time.Now()
	f.mu.Unlock()
	f.changed()
}

const worldNamespace = "herald"

// vip is the address of the Service.
var vip = netip.MustParseAddr("192.0.2.1")

func newWorld(t *testing.T, names ...model.NodeName) *world {
	w := &world{
		t: t, api: newFakeAPI(), network: &fake.Network{}, names: names, alive: map[model.NodeName]*worldNode{},
		up: map[model.NodeName]bool{}, carrier: map[model.NodeName]bool{}, statusLimit: 100,
		logLevel: slog.LevelWarn,
	}
	own := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: worldNamespace, Name: name} }
	for _, name := range []string{"l2advertisements", "bgpadvertisements"} { // asked for when an object is gone
		w.api.put("customresourcedefinitions", &metav1.PartialObjectMetadata{
			ObjectMeta: metav1.ObjectMeta{
				Name:              name + "." + api.GroupMetalLB,
				CreationTimestamp: metav1.NewTime(time.Now().Add(-time.Hour)),
			},
		})
	}
	w.api.put("namespaces", &corev1.Namespace{Name: "default"})
	w.api.put("namespaces", &corev1.Namespace{Name: worldNamespace})
	w.api.put(
		"ipaddresspools",
		&v1beta1.IPAddressPool{
			ObjectMeta: own("pool"),
			Spec:       v1beta1.IPAddressPoolSpec{Addresses: []string{"192.0.2.0/29"}},
		},
	)
	w.api.put("daemonsets", &metav1.PartialObjectMetadata{ObjectMeta: own("speaker")})
	peer := &v1beta2.BGPPeer{ObjectMeta: own("tor")}
	peer.Spec.MyASN = 64512
	peer.Spec.PeerASN = 64600
	peer.Spec.PeerAddress = "192.0.2.254"
	w.api.put("bgppeers", peer)
	w.api.put("services", &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "default", Name: "web", Annotations: map[string]string{api.AnnotationAllocatedFromPool: "pool"},
		},
		Spec: corev1.ServiceSpec{
			Type:       corev1.ServiceTypeLoadBalancer,
			ClusterIP:  "10.0.0.1",
			ClusterIPs: []string{"10.0.0.1"},
			Ports:      []corev1.ServicePort{{Port: 80}},
		},
		Status: corev1.ServiceStatus{
			LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: vip.String()}}},
		},
	})
	for _, n := range names {
		address := w.address(n)
		w.api.put("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: string(n)}, Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}},
		}})
		w.newPod(n)
		w.up[n] = true
		w.carrier[n] = true
	}
	w.setEndpoints(names...)
	return w
}

// newPod gives a node a new speaker Pod. The garbage collector deletes what the old one owned.
func (w *world) newPod(node model.NodeName) {
	name := "speaker-" + string(node)
	w.api.mu.Lock()
	w.api.drop("pods/" + worldNamespace + "/" + name)
	for id, obj := range w.api.objects {
		if owners, _ := metaOf(obj)["ownerReferences"].([]any); len(owners) > 0 &&
			text(owners[0].(fakeObject), "name") == name {
			w.api.drop(id)
		}
	}
	w.api.mu.Unlock()
	w.api.put("pods", &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: worldNamespace, Name: name, Labels: map[string]string{"app": "speaker"},
			OwnerReferences: []metav1.OwnerReference{
				{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "speaker", UID: "set", Controller: new(true)},
			},
		},
		Spec: corev1.PodSpec{
			NodeName: string(node),
		}, Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: w.address(node)},
	})
}

func (w *world) address(node model.NodeName) string {
	return fmt.Sprintf("192.0.2.%d", 101+slices.Index(w.names, node))
}

func (w *world) setEndpoints(nodes ...model.NodeName) {
	w.endpoints = nodes
	s := &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "default",
			Name:      "web-1",
			Labels:    map[string]string{discoveryv1.LabelServiceName: "web"},
		},
		AddressType: discoveryv1.AddressTypeIPv4,
	}
	for i, n := range nodes {
		s.Endpoints = append(s.Endpoints,
			discoveryv1.Endpoint{Addresses: []string{fmt.Sprintf("10.1.0.%d", i+1)}, NodeName: new(string(n))})
	}
	w.api.put("endpointslices", s)
}

// advertise sets which protocols the Service is announced with.
func (w *world) advertise(l2, bgp bool) {
	w.l2 = l2
	w.bgp = bgp
	meta := metav1.ObjectMeta{Namespace: worldNamespace, Name: "all"}
	set := func(resource string, on bool, obj runtime.Object) {
		id := resource + "/" + worldNamespace + "/all"
		w.api.mu.Lock()
		_, is := w.api.objects[id]
		if is && !on {
			w.api.drop(id)
		}
		w.api.mu.Unlock()
		if !is && on {
			w.api.put(resource, obj)
		}
	}
	set("l2advertisements", l2, &v1beta1.L2Advertisement{ObjectMeta: meta})
	set("bgpadvertisements", bgp, &v1beta1.BGPAdvertisement{ObjectMeta: meta})
}

// start starts a speaker.
func (w *world) start(name model.NodeName) {
	w.t.Helper()
	n := &worldNode{
		name: name, client: newFakeClient(w.api, string(name)), done: make(chan error, 1), log: &bytes.Buffer{},
		answers:    &fake.Responder{},
		interfaces: fake.NewInterfaces(fake.Ethernet("eth0", w.carrier[name], w.address(name)+"/24")),
	}
	o := Options{
		Options: snapshot.Options{
			Namespace: worldNamespace,
		}, NodeName: string(name), PodName: "speaker-" + string(name), GossipLabels: "app=speaker",
		GossipBindAddr: w.address(
			name,
		), GossipBindPort: 7946, L2ProxyTimeout: time.Minute, BGPStatusLimit: w.statusLimit,
		BGPReadyTimeout: bgp.DefaultReadyTimeout,
	}
	if w.disk != "" {
		o.SavedPlan = filepath.Join(w.disk, string(name))
		o.SavedPlanMaxAge = time.Hour
	}
	notify := newSignals()
	log := slog.New(slog.NewTextHandler(n.log, &slog.HandlerOptions{Level: w.logLevel}))
	mgr, objects, err := newManager(
		&rest.Config{
			Host:          "http://api",
			Transport:     n.client,
			ContentConfig: rest.ContentConfig{ContentType: runtime.ContentTypeJSON},
		},
		o,
		log,
	)
	if err != nil {
		w.t.Fatal(err)
	}
	n.routers = &worldRoutes{node: name, changed: notify.report.Notify, up: w.up[name], since: time.Now()}
	d := failover.Drivers{
		Gossip:     w.network.Join(name),
		Interfaces: n.interfaces,
		Responder:  n.answers,
	}
	dataPlane := make(chan readiness.Node, 1)
	dataPlane <- readiness.Node{HasRules: !w.noRules}
	s, err := newSpeaker(
		o,
		mgr,
		objects,
		drivers{Drivers: d, router: n.routers, controlPlane: &atomic.Pointer[controlplane.Status]{},
			dataPlane: dataPlane, nodePorts: servingPorts{}, successorPorts: servingPorts{},
			readSysctls: n.readSysctls},
		notify,
		log,
	)
	if err != nil {
		w.t.Fatal(err)
	}
	if err := s.setupWithManager(mgr); err != nil {
		w.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(w.t.Context())
	n.speaker = s
	n.stop = stop
	go func() { n.done <- mgr.Start(ctx) }()
	w.alive[name] = n
}

// kill stops a speaker without a graceful shutdown.
func (w *world) kill(name model.NodeName) {
	n := w.alive[name]
	delete(w.alive, name)
	close(n.client.dead)
	w.network.Cut(name)
	n.end(w.t)
}

func (n *worldNode) end(t *testing.T) {
	n.stop()
	if err := <-n.done; err != nil {
		t.Error(err)
	}
}

func (w *world) stopAll() {
	for _, n := range w.alive {
		close(n.client.dead)
		n.end(w.t)
	}
}

func (w *world) setSession(name model.NodeName, up bool) {
	w.up[name] = up
	if n := w.alive[name]; n != nil {
		n.routers.set(up)
	}
}

func (w *world) setLink(name model.NodeName, up bool) {
	w.carrier[name] = up
	if n := w.alive[name]; n != nil {
		n.interfaces.Set(fake.Ethernet("eth0", up, w.address(name)+"/24"))
	}
}

// startAll starts all speakers, and waits until they have converged.
func (w *world) startAll() {
	for _, n := range w.names {
		w.start(n)
	}
	w.converge("start")
}

// answering lists the nodes that answer for the Service's IP.
func (w *world) answering() (nodes []model.NodeName) {
	for _, n := range w.names {
		if node := w.alive[n]; node != nil && len(node.answers.Interfaces(vip)) > 0 {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// converge waits until the status objects match the actual state, and then checks that writes have stopped.
func (w *world) converge(what string) {
	w.t.Helper()
	time.Sleep(10 * time.Second)
	synctest.Wait()
	want := w.expected()
	if diff := cmp.Diff(want, w.reported()); diff != "" {
		w.t.Fatalf("%s: objects (-want +got):\n%s\nwrites:\n%s", what, diff, w.written())
	}
	w.written()
	time.Sleep(time.Minute)
	synctest.Wait()
	if writes := w.written(); writes != "" {
		w.t.Fatalf("%s: unexpected writes in a steady state:\n%s", what, writes)
	}
}

// written returns, and forgets, what the speakers have written.
func (w *world) written() string {
	w.api.mu.Lock()
	defer w.api.mu.Unlock()
	out := strings.Join(w.api.writes, "\n")
	w.api.writes = nil
	return out
}

// expected returns the status that the running speakers should report.
func (w *world) expected() []string {
	var out []string
	for n, node := range w.alive {
		if len(node.answers.Interfaces(vip)) > 0 {
			out = append(out, fmt.Sprintf("%s answers on eth0", n))
		}
		if w.bgp && len(w.endpoints) > 0 {
			out = append(out, fmt.Sprintf("%s announces it to tor", n))
		}
		state := "Active"
		if w.up[n] {
			state = "Established"
		}
		out = append(out, fmt.Sprintf("%s: session %s", n, state))
		var dead []string
		for _, other := range w.names {
			if w.alive[other] == nil {
				dead = append(dead, string(other))
			}
		}
		var interfaces []string
		if w.carrier[n] {
			interfaces = []string{"eth0"}
		}
		out = append(out, fmt.Sprintf("%s: unreachable %v, interfaces %v", n, dead, interfaces))
	}
	slices.Sort(out)
	return out
}

// reported returns the status that the running speakers have reported.
func (w *world) reported() []string {
	w.api.mu.Lock()
	defer w.api.mu.Unlock()
	var out []string
	for id, obj := range w.api.objects {
		resource, _, _ := strings.Cut(id, "/")
		b, err := json.Marshal(obj)
		if err != nil {
			w.t.Fatal(err)
		}
		read := func(into any) {
			if err := json.Unmarshal(b, into); err != nil {
				w.t.Fatal(err)
			}
		}
		node := ""
		text := ""
		switch resource {
		case "servicel2statuses":
			var o v1beta1.ServiceL2Status
			read(&o)
			node = o.Status.Node
			text = " " + stdcmp.Or(o.Status.Reason, "answers on")
			for _, i := range o.Status.Interfaces {
				text += " " + i.Name
			}
		case "servicebgpstatuses":
			var o v1beta1.ServiceBGPStatus
			read(&o)
			node = o.Status.Node
			text = " announces it to " + strings.Join(o.Status.Peers, ",")
		case "bgpsessions":
			var o v1alpha1.BGPSession
			read(&o)
			node = o.Status.Node
			text = ": session " + string(o.Status.State)
		case "configurationstates":
			var o v1beta1.ConfigurationState
			read(&o)
			node = o.Labels[api.LabelNodeName]
			text = fmt.Sprintf(": unreachable %v, interfaces %v", o.Status.Unreachable, o.Status.Interfaces)
		}
		if w.alive[model.NodeName(node)] != nil {
			out = append(out, node+text)
		}
	}
	slices.Sort(out)
	return out
}
