// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
)

// slipCluster runs a controller that reconciles after each edit, and whenever it has asked to.
type slipCluster struct {
	fakeCluster
	t          *testing.T
	controller *allocationReconciler
	memos      memoStore
	// onCatchUp updates the cache. It may be nil.
	onCatchUp func() error
	// caughtUp has the kinds of each call of CatchUp.
	caughtUp [][]client.Object
	// rejecting makes all writes fail.
	rejecting bool
	next      time.Time // of the reconcile that the controller has asked for
	wrote     bool
	// changes has a line for each change of a Service's IPs since the last call of expect.
	changes []string
	started time.Time
}

func newSlipCluster(t *testing.T) *slipCluster {
	c := &slipCluster{t: t, started: time.Now()}
	c.restart()
	c.setPool("main", "192.0.2.0/29")
	return c
}

// restart replaces the leader.
func (c *slipCluster) restart() {
	c.controller = newController(&c.fakeCluster)
	c.controller.cache = c
	c.controller.writer = c
	c.controller.memory = memory.New(10*time.Minute, &c.memos)
}

func (c *slipCluster) CatchUp(_ context.Context, kinds []client.Object) error {
	c.caughtUp = append(c.caughtUp, kinds)
	if c.onCatchUp == nil {
		return nil
	}
	return c.onCatchUp()
}

// Apply implements allocationWriter, for Services only.
func (c *slipCluster) Apply(_ context.Context, writes []status.Write) writer.Outcome {
	for _, w := range writes {
		before, isService := w.Object.(*corev1.Service)
		if !isService || c.rejecting {
			continue
		}
		after := patchedService(c.t, w)
		c.put(after)
		c.wrote = true
		if ips := snapshot.Assigned(after); !slices.Equal(ips, snapshot.Assigned(before)) {
			line := fmt.Sprint(time.Since(c.started), " ", after.Name, " ", ips)
			if i := slices.IndexFunc(w.Events, isClearAssignment); i >= 0 {
				line += " " + w.Events[i].Type
			}
			c.changes = append(c.changes, line)
		}
	}
	return writer.Outcome{}
}

func isClearAssignment(e status.Event) bool { return e.Reason == api.EventClearAssignment }

func (c *slipCluster) put(svc *corev1.Service) {
	c.objs.Services = slices.DeleteFunc(c.objs.Services, func(s *corev1.Service) bool { return s.Name == svc.Name })
	c.objs.Services = append(c.objs.Services, svc)
}

// reconcile runs the controller until its own writes trigger it no more.
func (c *slipCluster) reconcile() {
	for c.wrote = true; c.wrote; {
		c.wrote = false
		again, err := reconcileOnce(c.t, c.controller)
		if err != nil {
			c.t.Fatal(err)
		}
		c.next = time.Now().Add(again)
	}
}

// wait lets time pass.
func (c *slipCluster) wait(d time.Duration) {
	end := time.Now().Add(d)
	for !c.next.After(end) {
		time.Sleep(time.Until(c.next))
		c.reconcile()
	}
	time.Sleep(time.Until(end))
}

// setPool creates or edits a pool. Without addresses, it deletes it.
func (c *slipCluster) setPool(name, addresses string, edits ...func(*v1beta1.IPAddressPool)) {
	p := pool(name)
	p.Spec.Addresses = []string{addresses}
	p.Generation = time.Now().UnixNano()
	for _, edit := range edits {
		edit(p)
	}
	c.objs.Pools = slices.DeleteFunc(c.objs.Pools, func(p *v1beta1.IPAddressPool) bool { return p.Name == name })
	if addresses != "" {
		c.objs.Pools = append(c.objs.Pools, p)
	}
	c.reconcile()
}

// setService creates or edits a Service. Each setting is KEY=VALUE: port, team (a label), or an annotation.
func (c *slipCluster) setService(name string, settings ...string) {
	svc := service(name, "")
	svc.CreationTimestamp.Time = c.started.Add(time.Duration(len(c.objs.Services)) * time.Second)
	svc.UID = types.UID(name)
	svc.Annotations = map[string]string{}
	if i := slices.IndexFunc(c.objs.Services, func(s *corev1.Service) bool { return s.Name == name }); i >= 0 {
		svc = c.objs.Services[i].DeepCopy()
	}
	for _, setting := range settings {
		switch key, value, _ := strings.Cut(setting, "="); {
		case key == "port":
			svc.Spec.Ports = []corev1.ServicePort{{Protocol: corev1.Protocol(value), Port: 53}}
		case key == "team":
			svc.Labels = map[string]string{key: value}
		case value == "":
			delete(svc.Annotations, api.Prefix+key)
		default:
			svc.Annotations[api.Prefix+key] = value
		}
	}
	c.put(svc)
	c.reconcile()
}

// begin ends the preparation of a case.
func (c *slipCluster) begin() {
	c.wait(time.Minute)
	c.changes = nil
	c.caughtUp = nil
	c.started = time.Now()
}

func onlyFor(team string) func(*v1beta1.IPAddressPool) {
	return func(p *v1beta1.IPAddressPool) {
		selector := v1beta1.LabelSelector{MatchLabels: map[string]string{"team": team}}
		p.Spec.AllocateTo = &v1beta1.ServiceAllocation{ServiceSelectors: []v1beta1.LabelSelector{selector}}
	}
}

// sharedIP starts a case with two Services on 192.0.2.0.
func (c *slipCluster) sharedIP() {
	c.setService("tcp", "allow-shared-ip=old", "port=TCP")
	c.setService("udp", "allow-shared-ip=old", "port=UDP")
	c.begin()
}

// twoPools starts a case in which web has 192.0.2.0, and could move to another pool.
func (c *slipCluster) twoPools() {
	c.setPool("spare", "198.51.100.0/29")
	c.setService("web")
	c.begin()
}

// twoServices starts a case in which web has 192.0.2.0, and mail has 192.0.2.1.
func (c *slipCluster) twoServices() {
	c.setService("web")
	c.setService("mail")
	c.begin()
}

// restoredWithoutPool starts a case in which etcd has been restored, and the cache has the Services of the backup, but
// not yet their pool. It receives that pool only if the controller waits for it, and after the given time.
func (c *slipCluster) restoredWithoutPool(relistTime time.Duration) {
	c.twoPools()
	pools := slices.Clone(c.objs.Pools)
	c.onCatchUp = func() error {
		if time.Since(c.started) < relistTime {
			return errors.New("the cache is not up to date")
		}
		c.objs.Pools = pools
		return nil
	}
	c.setPool("main", "")
}

// TestSlips checks which IPs change after a mistake, or after an edit that is meant, and when.
func TestSlips(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		steps func(c *slipCluster)
		want  []string
	}{
		"etcd is restored": {
			steps: func(c *slipCluster) { c.restoredWithoutPool(0) },
		},
		"etcd is restored, and the relist is slow": {
			steps: func(c *slipCluster) { c.restoredWithoutPool(30 * time.Second) },
		},
		"a new Service comes while a revocation cannot be confirmed": {
			steps: func(c *slipCluster) {
				c.restoredWithoutPool(30 * time.Second)
				c.wait(10 * time.Second)
				c.setService("new")
			},
			want: []string{"10s new [198.51.100.1]"},
		},
		"a pool is deleted": {
			steps: func(c *slipCluster) {
				c.twoPools()
				c.setPool("main", "")
			},
			want: []string{"2s web [198.51.100.0] Warning"},
		},
		"a pool is deleted, and the leader changes": {
			steps: func(c *slipCluster) {
				c.twoPools()
				c.setPool("main", "")
				c.wait(time.Second)
				c.restart()
				c.reconcile()
			},
			want: []string{"3s web [198.51.100.0] Warning"},
		},
		"a pool is recreated": {
			steps: func(c *slipCluster) {
				c.twoPools()
				for range 3 { // the waits do not add up
					c.setPool("main", "")
					c.wait(1900 * time.Millisecond)
					c.setPool("main", "192.0.2.0/29")
				}
			},
		},
		"all pools are deleted, one by one": {
			steps: func(c *slipCluster) {
				c.setPool("unused", "203.0.113.0/29")
				c.twoPools()
				for _, name := range []string{"main", "unused", "spare"} {
					c.setPool(name, "")
					c.wait(1500 * time.Millisecond)
				}
			},
		},
		"other Services keep changing": {
			steps: func(c *slipCluster) {
				c.twoPools()
				c.setPool("main", "")
				for i := range 3 {
					c.wait(900 * time.Millisecond)
					c.setService("web", fmt.Sprint("team=", i))
				}
			},
			want: []string{"2s web [198.51.100.0] Warning"},
		},
		"a new Service does not wait": {
			steps: func(c *slipCluster) {
				c.twoPools()
				c.setPool("main", "")
				c.wait(time.Second)
				c.setService("new")
			},
			want: []string{"1s new [198.51.100.1]", "2s web [198.51.100.0] Warning"},
		},
		"one file renames a sharing key": {
			steps: func(c *slipCluster) {
				c.sharedIP()
				c.setService("tcp", "allow-shared-ip=new")
				c.wait(time.Second)
				c.setService("udp", "allow-shared-ip=new")
			},
		},
		"a sharing key is changed": {
			steps: func(c *slipCluster) {
				c.sharedIP()
				c.setService("tcp", "allow-shared-ip=new")
			},
			want: []string{"2s tcp [192.0.2.1] Warning"},
		},
		"a sharing key is changed, and the other Service is edited meanwhile": {
			steps: func(c *slipCluster) {
				c.sharedIP()
				c.setService("tcp", "allow-shared-ip=new")
				c.setService("udp", "port=SCTP")
			},
			want: []string{"2s tcp [192.0.2.1] Warning"},
		},
		"a Service takes the port of another": {
			steps: func(c *slipCluster) {
				c.sharedIP()
				c.setService("tcp", "port=UDP")
			},
			want: []string{"0s tcp [192.0.2.1] Warning"},
		},
		"a Service takes the port of another, and changes its key": {
			steps: func(c *slipCluster) {
				c.sharedIP()
				c.setService("tcp", "port=UDP", "allow-shared-ip=new")
			},
			want: []string{"0s tcp [192.0.2.1] Warning"},
		},
		"one file renames a label and its selector": {
			steps: func(c *slipCluster) {
				c.setPool("main", "192.0.2.0/29", onlyFor("old"))
				c.setService("web", "team=old")
				c.twoPools()
				c.setService("web", "team=new")
				c.wait(time.Second)
				c.setPool("main", "192.0.2.0/29", onlyFor("new"))
			},
		},
		"a Service requests a free IP": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.5")
			},
			want: []string{"0s web [192.0.2.5] Normal"},
		},
		"a Service is renumbered, and its old IP rests": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.0,192.0.2.5")
				c.setService("web", "loadBalancerIPs=192.0.2.5")
				c.restart()
				c.setService("new")
				c.wait(10 * time.Minute)
				c.setService("late")
			},
			want: []string{
				"0s web [192.0.2.0 192.0.2.5]", "0s web [192.0.2.5] Normal", "0s new [192.0.2.2]", "10m0s late [192.0.2.0]",
			},
		},
		"a request for an IP in use is taken back at once": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.1")
				c.wait(time.Second)
				c.setService("web", "loadBalancerIPs=")
			},
		},
		"a request for an IP in use is taken back later": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.5")
				c.setService("web", "loadBalancerIPs=192.0.2.1")
				c.wait(time.Minute)
				c.setService("new")
				c.setService("web", "loadBalancerIPs=")
			},
			want: []string{"0s web [192.0.2.5] Normal", "2s web [] Warning", "1m0s new [192.0.2.2]", "1m0s web [192.0.2.5]"},
		},
		"two Services swap their IPs": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.1")
				c.setService("mail", "loadBalancerIPs=192.0.2.0")
			},
			want: []string{"2s mail [] Warning", "2s web [] Warning", "2s web [192.0.2.1]", "2s mail [192.0.2.0]"},
		},
		"an IP is handed over": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("mail", "loadBalancerIPs=192.0.2.1,192.0.2.0")
				c.setService("web", "loadBalancerIPs=192.0.2.5")
			},
			want: []string{"0s web [192.0.2.5] Normal", "0s mail [192.0.2.1 192.0.2.0]"},
		},
		"a pool is corrected while an older Service waits": {
			steps: func(c *slipCluster) {
				c.twoServices()
				c.setService("web", "loadBalancerIPs=192.0.2.1")
				c.begin()
				c.setPool("main", "192.0.3.0/29")
				c.wait(4 * time.Second)
				c.setPool("main", "192.0.2.0/29")
			},
			want: []string{"2s mail [192.0.3.0] Warning", "6s mail [192.0.2.1] Warning"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newSlipCluster(t)
				tt.steps(c)
				c.wait(time.Minute)
				if diff := cmp.Diff(tt.want, c.changes); diff != "" {
					t.Errorf("changes of IPs (-want +got):\n%s", diff)
				}
			})
		})
	}
}

// A revocation that is called off leaves no memo, which heraldctl status would report as a lost IP.
func TestCalledOffRevocationIsNotRemembered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSlipCluster(t)
		c.twoPools()
		c.setPool("main", "")
		c.wait(time.Second)
		if diff := cmp.Diff([]journal.Memo(nil), c.memos.list); diff != "" {
			t.Errorf("memos (-want +got):\n%s", diff)
		}
	})
}

// A revocation whose write keeps failing is not sent on an old confirmation: etcd may have been restored since.
func TestConfirmationExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSlipCluster(t)
		c.twoPools()
		c.rejecting = true
		c.setPool("main", "")
		for range 7 {
			c.wait(time.Second)
			c.reconcile()
		}
		if len(c.caughtUp) != 3 {
			t.Errorf("%d confirmations in 7 seconds, want 3", len(c.caughtUp))
		}
		for i, kinds := range c.caughtUp {
			if !slices.ContainsFunc(kinds, func(kind client.Object) bool { return kind.GetNamespace() == "shop" }) {
				t.Errorf("confirmation %d leaves out the Service", i+1)
			}
		}
	})
}

// A tenant who causes one revocation after the other does not cause as many confirmations.
func TestConfirmationsArePaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSlipCluster(t)
		c.twoServices()
		for i := range 5 {
			c.setService(fmt.Sprint("tenant-", i))
		}
		c.begin()
		for i := range 5 {
			c.setService(fmt.Sprint("tenant-", i), "loadBalancerIPs=192.0.2.0")
			c.wait(100 * time.Millisecond)
		}
		c.wait(time.Minute)
		if len(c.caughtUp) != 2 || len(c.changes) != 5 {
			t.Errorf("%d confirmations for the changes %q, want 2 for 5", len(c.caughtUp), c.changes)
		}
	})
}

func TestKindsToConfirm(t *testing.T) {
	t.Parallel()
	having := func(namespace string, host byte) model.Service {
		return model.Service{
			Key:      model.ServiceKey{Namespace: namespace, Name: "web"},
			Assigned: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, host})},
		}
	}
	listed := func(planned []model.Service) (namespaces []string) {
		for _, obj := range kindsToConfirm(planned, sets.New(planned[0].Key)) {
			if _, isService := obj.(*corev1.Service); isService {
				namespaces = append(namespaces, obj.GetNamespace())
			}
		}
		return namespaces
	}
	planned := []model.Service{having("loses", 1), having("shares", 1), having("unrelated", 2)}
	if diff := cmp.Diff([]string{"loses", "shares"}, listed(planned)); diff != "" {
		t.Errorf("namespaces (-want +got):\n%s", diff)
	}
	for i := range maxConfirmedNamespaces {
		planned = append(planned, having(fmt.Sprint("team", i), 1))
	}
	if diff := cmp.Diff([]string{""}, listed(planned)); diff != "" {
		t.Errorf("many namespaces (-want +got):\n%s", diff)
	}
}
