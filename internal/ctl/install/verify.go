// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/check"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const testPort = 80

// ErrUnreachable means that Herald is running, but that the test Service did not answer.
var ErrUnreachable = errors.New("the test Service is unreachable")

var errPoolsFull = errors.New("the pools have no free IP")

// Verify creates a temporary Service, and connects to it from this host. If that fails, it calls diagnose while the
// Service still exists, and returns ErrUnreachable. The announcement is a separate check, so that it still counts for
// users who ignore the connection because their workstation is on another network.
func (in *Installer) Verify(ctx context.Context, p *Plan, host check.Network, diagnose func(model.ServiceKey)) error {
	in.Timeout = min(in.Timeout, status.StartupTimeout)
	pools, err := in.awaitPools(ctx, p)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(pools, servesAnyService) {
		fmt.Fprintln(in.Out, "Skipping the test Service, because no pool assigns IPs to all Services automatically.")
		return nil
	}
	fmt.Fprintln(in.Out, "Testing with a temporary Service")
	svc := in.testService(p.workloads)
	defer in.remove(ctx, svc)
	if err := in.Client.Create(ctx, svc); err != nil {
		return err
	}
	step := announcementCheck
	err = in.awaitAnnouncement(ctx, p.workloads, svc)
	if err == nil {
		step = testServiceCheck
		err = in.connect(ctx, p.workloads, host, snapshot.IngressIPs(svc.Status.LoadBalancer))
	}
	switch {
	case errors.Is(err, errPoolsFull):
		in.report(testServiceCheck, preflight.Result{Severity: preflight.Warning, Message: "skipped: " + err.Error()})
		return nil
	case errors.Is(err, poll.ErrTimeout):
		in.report(step, preflight.Result{Severity: preflight.Failure, Message: err.Error()})
		if in.ignores(step) {
			return nil
		}
		diagnose(model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name})
		return ErrUnreachable
	}
	return err
}

// CheckStatus ends an installation or upgrade with the heraldctl status checks, and prints the outcome. It returns
// status.ErrUnhealthy if there are problems. For an upgrade, earlier problems count too: otherwise, repeating a failed
// upgrade would make it succeed.
func (in *Installer) CheckStatus(ctx context.Context, p *Plan) error {
	scope := status.All
	outcome := "upgraded"
	advice := "To undo the change: " + in.Helm.printed("rollback")
	if !p.upgrade {
		isNew := status.NewSince(p.live)
		// Any problem of Herald's Pods counts. BGP sessions do not, because the routers may not be configured yet.
		scope = func(f status.Finding) bool { return status.OfComponents(f) || (isNew(f) && !status.OfSessions(f)) }
		outcome = "installed"
		advice = "To undo the change: " + in.Helm.printed("uninstall")
	} else if status.Unhealthy(p.live) {
		advice = "There were problems before this upgrade too. To accept them, add --ignore-checks=status.\n" +
			"To find a revision to roll back to: " + in.Helm.printed("history")
	}
	if in.ignores(statusCheck) {
		scope = func(status.Finding) bool { return false }
	}
	fmt.Fprintln(in.Out, "Checking the status")
	err := status.AwaitHealthy(ctx, in.Out, in.ViewClient, in.Namespace, scope)
	if err != nil {
		fmt.Fprintf(in.Out, "\nHerald is %s, but the check failed. Fix the problems, then run: heraldctl status\n",
			outcome)
		fmt.Fprintln(in.Out, advice)
		return err
	}
	fmt.Fprintf(in.Out, "Herald is %s. To check it at any time, run: heraldctl status\n", outcome)
	return nil
}

// awaitPools returns the pools, once the controller has created those of the values.
func (in *Installer) awaitPools(ctx context.Context, p *Plan) ([]v1beta1.IPAddressPool, error) {
	var pools v1beta1.IPAddressPoolList
	err := poll.Until(ctx, in.Timeout, func() (string, error) {
		err := in.Client.List(ctx, &pools, client.InNamespace(in.Namespace))
		if p.createsPool && len(pools.Items) == 0 {
			return "the controller to create the pools; see its log", err
		}
		return "", err
	})
	return pools.Items, err
}

func servesAnyService(pool v1beta1.IPAddressPool) bool {
	return pool.Spec.AllocateTo == nil && ptr.Deref(pool.Spec.AutoAssign, true)
}

// testService exposes the controller's health port, so that the test needs no other image.
func (in *Installer) testService(w *workloads) *corev1.Service {
	svc := &corev1.Service{
		ObjectMeta: in.temporaryMeta(),
		Spec: corev1.ServiceSpec{
			Type:           corev1.ServiceTypeLoadBalancer,
			Selector:       w.controller.Spec.Selector.MatchLabels,
			Ports:          []corev1.ServicePort{{Port: testPort, TargetPort: intstr.FromString("health")}},
			IPFamilyPolicy: new(corev1.IPFamilyPolicyPreferDualStack),
		},
	}
	if class := w.class(); class != "" {
		svc.Spec.LoadBalancerClass = &class
	}
	return svc
}

// awaitAnnouncement refreshes the Service until it has an IP, and the speakers, if any, announce it.
func (in *Installer) awaitAnnouncement(ctx context.Context, w *workloads, svc *corev1.Service) error {
	return poll.Until(ctx, in.Timeout, func() (string, error) {
		if err := in.Client.Get(ctx, client.ObjectKeyFromObject(svc), svc); err != nil {
			return "", err
		}
		allocated := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated)
		switch {
		case allocated != nil && allocated.Reason == string(reason.PoolsExhausted):
			return "", errPoolsFull
		case len(svc.Status.LoadBalancer.Ingress) == 0:
			return "an IP", nil
		case w.hasSpeakers() && !meta.IsStatusConditionTrue(svc.Status.Conditions, api.ConditionAnnounced):
			return "an announcement", nil
		}
		return "", nil
	})
}

// connect waits until each VIP accepts a connection.
func (in *Installer) connect(ctx context.Context, w *workloads, host check.Network, vips []netip.Addr) error {
	for _, vip := range vips {
		if !w.hasSpeakers() {
			in.report(testServiceCheck, preflight.Pass("%s is assigned; advertising it is up to the CNI", vip))
			continue
		}
		obstacle := ""
		if _, _, err := host.Route(vip); err != nil {
			obstacle = "this host has no route to it"
		} else if w.isolated {
			obstacle = "networkpolicies.enabled blocks the test"
		}
		if obstacle != "" {
			message := fmt.Sprintf("%s is announced, but %s", vip, obstacle)
			in.report(testServiceCheck, preflight.Result{Severity: preflight.Warning, Message: message})
			continue
		}
		err := poll.Until(ctx, in.Timeout, func() (pending string, _ error) {
			if host.Connect(ctx, netip.AddrPortFrom(vip, testPort)) != nil {
				pending = fmt.Sprintf("%s to accept a connection from this host", vip)
			}
			return pending, nil
		})
		if err != nil {
			return err
		}
		in.report(testServiceCheck, preflight.Pass("%s accepts connections from this host", vip))
	}
	return nil
}
