// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// The reasons in the controller's audit log.
const (
	auditAssigned      = "AddressAssigned" // a write of this leader has added the IP
	auditFound         = "FoundInStatus"   // the Service had the IP when observe saw it
	auditRemoved       = "ServiceRemoved"  // the Service was deleted, or Herald no longer serves it
	auditRevoked       = "Revoked"         // this leader has taken the IP away
	auditStatusChanged = "StatusChanged"   // the IP is gone, although the last plan did not revoke it
)

// auditLog logs each IP that a Service gains or loses. It logs what has been stored, never what is merely planned.
type auditLog struct {
	log *slog.Logger

	mu sync.Mutex // guards the fields below, because writes succeed concurrently
	// services are those that observe has seen last.
	services serviceTable
	// logged has the IPs of each Service according to the log.
	logged map[serviceID][]netip.Addr
	// revoking has the IPs that the last plan takes away, and why.
	revoking map[model.ServiceKey][]ipam.Cleared
}

// serviceID distinguishes a Service from a deleted one with the same name.
type serviceID struct {
	key model.ServiceKey
	uid types.UID
}

func idOf(obj snapshot.Object) serviceID {
	return serviceID{key: snapshot.NameOf(obj), uid: obj.GetUID()}
}

func newAuditLog(log *slog.Logger) *auditLog {
	return &auditLog{
		log:    log.With(telemetry.KeyComponent, telemetry.ComponentAudit),
		logged: map[serviceID][]netip.Addr{},
	}
}

// observe logs the differences between the cluster and the log, releases first. A new leader logs all existing IPs.
func (a *auditLog) observe(services serviceTable, opts snapshot.Options) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var changed []*corev1.Service
	for c := range services.Since(a.services) {
		served := c.After != nil && opts.Serves(c.After)
		if c.Before != nil && (!served || c.Before.UID != c.After.UID) {
			a.logReleases(idOf(c.Before), nil, auditRemoved)
			delete(a.logged, idOf(c.Before))
		}
		if served && !slices.Equal(snapshot.Assigned(c.After), a.logged[idOf(c.After)]) {
			changed = append(changed, c.After)
		}
	}
	a.services = services
	for _, svc := range changed {
		a.logReleases(idOf(svc), snapshot.Assigned(svc), auditStatusChanged)
	}
	for _, svc := range changed {
		ips := snapshot.Assigned(svc)
		a.logAllocations(idOf(svc), ips, auditFound)
		a.logged[idOf(svc)] = ips
	}
}

// follow makes the writes of a plan log their IPs as soon as they succeed: a Service may be deleted again before
// observe sees it. It must be called after observe.
func (a *auditLog) follow(plan []ipam.Decision, writes []status.Write) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revoking = map[model.ServiceKey][]ipam.Cleared{}
	for i := range plan {
		if d := &plan[i]; len(d.Cleared) > 0 {
			a.revoking[d.Key] = d.Cleared
		}
	}
	for i := range writes {
		if w := &writes[i]; w.ChangesIPs {
			id := idOf(w.Object)
			ips := w.Addresses
			w.OnSuccess(func() { a.written(id, ips) })
		}
	}
}

// written logs a write that has set the IPs of a Service.
func (a *auditLog) written(id serviceID, ips []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.logReleases(id, ips, auditRevoked)
	a.logAllocations(id, ips, auditAssigned)
	a.logged[id] = ips
}

// logReleases logs the IPs that a Service no longer has. why applies to those that the last plan does not revoke.
func (a *auditLog) logReleases(id serviceID, remaining []netip.Addr, why string) {
	revoking := a.revoking[id.key]
	for _, ip := range a.logged[id] {
		if slices.Contains(remaining, ip) {
			continue
		}
		if i := slices.IndexFunc(revoking, func(c ipam.Cleared) bool { return c.Address == ip }); i >= 0 {
			a.about(id, ip).Info("released IP", telemetry.KeyReason, auditRevoked, "detail", revoking[i].Why)
		} else {
			a.about(id, ip).Info("released IP", telemetry.KeyReason, why)
		}
	}
}

// logAllocations logs those of the IPs that are new for a Service.
func (a *auditLog) logAllocations(id serviceID, ips []netip.Addr, why string) {
	for _, ip := range ips {
		if !slices.Contains(a.logged[id], ip) {
			a.about(id, ip).Info("allocated IP", telemetry.KeyReason, why)
		}
	}
}

func (a *auditLog) about(id serviceID, ip netip.Addr) *slog.Logger {
	return a.log.With(telemetry.KeyService, id.key.String(), "uid", string(id.uid), telemetry.KeyAddress, ip.String())
}
