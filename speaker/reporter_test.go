// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/testing/fake"
)

// TestReports checks that after each event, the status objects of running speakers converge and writes stop. Cleaning
// up after dead speakers is the controller's job.
func TestReports(t *testing.T) {
	t.Parallel()
	for _, foreign := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "n1", "n2", "n3")
			defer w.stopAll()
			w.api.foreign = foreign
			w.advertise(true, true)
			w.startAll()

			owner := w.answering()[0]
			w.setLink(owner, false)
			w.converge("the owner has no interface")
			w.setLink(owner, true)
			w.setSession("n1", false)
			w.converge("its interface is back, and n1 has lost its session")

			dead := w.answering()[0]
			w.kill(dead)
			w.converge("the owner is dead")
			w.start(dead)
			w.converge("it is back")

			w.setEndpoints()
			w.converge("no endpoints")
			w.setEndpoints("n2")
			w.advertise(false, true)
			w.converge("only BGP")
			w.advertise(false, false)
			w.converge("no advertisement")
		})
	}
}

// TestInvalidForOneNode: a BGPPeer that names a missing BFDProfile makes only the node invalid that it selects.
func TestInvalidForOneNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1", "n2")
		defer w.stopAll()
		w.api.edit("nodes//n1", func(o fakeObject) { metaOf(o)["labels"] = fakeObject{"rack": "a"} })
		peer := &v1beta2.BGPPeer{ObjectMeta: metav1.ObjectMeta{Namespace: worldNamespace, Name: "rack"}}
		peer.Spec.MyASN = 64512
		peer.Spec.PeerASN = 64600
		peer.Spec.PeerAddress = "192.0.2.253"
		peer.Spec.BFDProfile = "missing"
		peer.Spec.NodeSelectors = []v1beta1.LabelSelector{{MatchLabels: map[string]string{"rack": "a"}}}
		w.api.put("bgppeers", peer)
		w.start("n1")
		w.start("n2")
		time.Sleep(time.Minute)
		for node, want := range map[string]string{"n1": "Invalid", "n2": "Valid"} {
			w.api.edit("configurationstates/"+worldNamespace+"/speaker-"+node, func(o fakeObject) {
				if got := text(o["status"].(fakeObject), "result"); got != want {
					t.Errorf("the configuration of %s is %s, want %s", node, got, want)
				}
			})
		}
	})
}

// TestRolloutKeepsReports checks that a new Pod writes only its own state, and no per-Service status.
func TestRolloutKeepsReports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.advertise(true, true)
		w.startAll()
		w.alive["n1"].end(t)
		w.newPod("n1")
		w.start("n1")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if writes := w.written(); strings.Contains(writes, "statuses/") ||
			strings.Count(writes, "POST configurationstates") != 1 {
			t.Errorf("written:\n%s", writes)
		}
		w.converge("after the rollout")
	})
}

// TestLargeCluster: above the limit there is no ServiceBGPStatus, and one more Service costs no write.
func TestLargeCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1", "n2")
		defer w.stopAll()
		w.statusLimit = 40
		w.advertise(false, true)
		w.startAll()
		services := 1
		for _, step := range []struct {
			services, objects int
			silent            bool
		}{{20, 40, false}, {21, 0, false}, {22, 0, true}, {20, 0, true}, {16, 32, false}} {
			for ; services < step.services; services++ {
				w.addService(services)
			}
			for ; services > step.services; services-- {
				w.api.mu.Lock()
				w.api.drop(fmt.Sprint("services/default/s", services-1))
				w.api.mu.Unlock()
			}
			time.Sleep(10 * time.Second)
			synctest.Wait()
			objects := slices.DeleteFunc(w.reported(),
				func(line string) bool { return !strings.Contains(line, "announces it") })
			if writes := w.written(); len(objects) != step.objects || (writes == "") != step.silent {
				t.Errorf("%d Services: %d ServiceBGPStatus objects, want %d; written:\n%s", services, len(objects),
					step.objects, writes)
			}
		}
	})
}

func (w *world) addService(i int) {
	name := fmt.Sprint("s", i)
	w.api.put("services", &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   "default",
			Name:        name,
			Annotations: map[string]string{"metallb.io/ip-allocated-from-pool": "pool"},
		},
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer},
		Status: corev1.ServiceStatus{
			LoadBalancer: corev1.LoadBalancerStatus{
				Ingress: []corev1.LoadBalancerIngress{{IP: fmt.Sprint("192.0.2.", 1+i)}},
			},
		},
	})
	w.api.put("endpointslices", &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "default",
			Name:      name,
			Labels:    map[string]string{discoveryv1.LabelServiceName: name},
		},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}}},
	})
}

// TestFlapping checks that a flapping fault causes few writes, and that the final status is accurate.
func TestFlapping(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.startAll()
		const seconds = 200
		for i := range seconds / 2 {
			w.setLink("n1", i%2 == 1)
			time.Sleep(2 * time.Second)
		}
		if n := strings.Count(w.written(), "PATCH configurationstates"); n > 1+stateBurst+seconds/stateCost {
			t.Errorf("%d writes in %d s", n, seconds)
		}
		w.converge("it has stopped")
	})
}

// TestSysctlsAreReadAgain: a change of a sysctl causes no event. It is reported anyway, and nothing is written
// while they stay as they are.
func TestSysctlsAreReadAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.startAll()
		n := w.alive["n1"]
		uplink := fake.Ethernet("eth0", true, w.address("n1")+"/24")
		uplink.Gateway = netip.MustParseAddr("192.0.2.254")
		secondary := fake.Ethernet("eth1", true, "198.51.100.1/24")
		secondary.Index = uplink.Index + 1
		n.interfaces.Set(uplink, secondary)
		for _, strict := range []bool{false, true, false} {
			n.strictRPF.Store(strict)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			w.api.edit("configurationstates/"+worldNamespace+"/speaker-n1", func(o fakeObject) {
				if got := o["status"].(fakeObject)["strictRPFSubnets"]; (got != nil) != strict {
					t.Errorf("with rp_filter=1 %t, strictRPFSubnets is %v", strict, got)
				}
			})
			w.written()
			time.Sleep(time.Minute)
			if writes := w.written(); writes != "" {
				t.Errorf("nothing has changed, but it has written:\n%s", writes)
			}
		}
	})
}
