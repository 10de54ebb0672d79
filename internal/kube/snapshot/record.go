// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"encoding/json"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// recordVersion is the only version of the Record that this build reads and writes. A new field does not need a new
// version, because readers skip unknown fields. A new meaning of an existing field does.
const recordVersion = 1

// Record is all that the controller must remember about a Service. It is stored as JSON in the message of the
// condition heraldlb.io/State, where tenants cannot write it. The messages of all other conditions are for people,
// and no decision depends on them. See docs/decisions/0019-state-record.md.
//
// The zero Record means that nothing is known, as after a migration from MetalLB. The Service then keeps its IPs.
type Record struct {
	// IPs are the LoadBalancer IPs that the Service had when the controller last wrote its allocation. Confirmed,
	// Tentative and Sharing are about these IPs, and do not apply to an IP that another controller has written since.
	IPs []netip.Addr `json:"ips,omitempty"`
	// Confirmed is true if the allocator has assigned or accepted the IPs, and did not refuse the Service's request.
	Confirmed bool `json:"confirmed,omitempty"`
	// Tentative are the IPs that were never announced. No node announces one while another host uses it.
	Tentative []netip.Addr `json:"tentative,omitempty"`
	// ControlPlaneVIPs are the IPs from a pool with spec.controlPlane. The pool may be deleted or changed while the
	// Service still has them, and the speakers must not announce them then either.
	ControlPlaneVIPs []netip.Addr `json:"controlPlaneVIPs,omitempty"`
	// Sharing are the sharing properties under which the Service got or kept the IPs. Zero: it had no sharing key.
	Sharing RecordedSharing `json:"sharing,omitzero"`
	// Announcer is who announced the Service last. It outlives a change of IP, as the speakers' reports do.
	Announcer RecordedAnnouncer `json:"announcer,omitzero"`
}

// RecordedSharing is the stored form of model.SharingProperties.
type RecordedSharing struct {
	Digest string         `json:"digest,omitempty"`
	Ports  []RecordedPort `json:"ports,omitempty"`
}

// RecordedPort is the stored form of model.Port.
type RecordedPort struct {
	Protocol string `json:"protocol"`
	Number   uint16 `json:"port"`
}

// RecordedAnnouncer is the stored form of announce.Announcer.
type RecordedAnnouncer struct {
	Protocol  string         `json:"protocol,omitempty"`
	Node      model.NodeName `json:"node,omitempty"`
	LastOwner model.NodeName `json:"lastOwner,omitempty"`
}

// versionedRecord is the JSON document in the condition.
type versionedRecord struct {
	Version int `json:"version"`
	Record
}

// RecordOf returns the Record of a Service. It returns the zero Record if there is none, if it is malformed, or if it
// has another version.
func RecordOf(svc *corev1.Service) Record {
	return DecodeRecord(recordText(svc))
}

// recordText returns the encoded Record of a Service, or the empty string.
func recordText(svc *corev1.Service) string {
	if c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionState); c != nil {
		return c.Message
	}
	return ""
}

// DecodeRecord decodes the message of the condition heraldlb.io/State; see RecordOf.
func DecodeRecord(text string) Record {
	if text == "" {
		return Record{}
	}
	var stored versionedRecord
	if err := json.Unmarshal([]byte(text), &stored); err != nil || stored.Version != recordVersion {
		return Record{}
	}
	return stored.Record
}

// Condition returns the condition heraldlb.io/State that stores r, without a transition time. It returns false for
// the zero Record, which is stored as no condition at all.
func (r Record) Condition() (metav1.Condition, bool) {
	ips := len(r.IPs) + len(r.Tentative) + len(r.ControlPlaneVIPs)
	empty := ips == 0 && r.Sharing.Digest == "" && r.Announcer == RecordedAnnouncer{}
	if empty {
		return metav1.Condition{}, false
	}
	data, err := json.Marshal(versionedRecord{Version: recordVersion, Record: r})
	if err != nil {
		panic("snapshot: cannot encode a record: " + err.Error())
	}
	return metav1.Condition{
		Type:    api.ConditionState,
		Status:  metav1.ConditionTrue,
		Reason:  string(reason.Recorded),
		Message: string(data),
	}, true
}

// ForSpeaker returns the part of r that speakers use. The rest must not wake them: with BGP, Announcer.Node changes
// on many Services whenever a node comes or goes.
func (r Record) ForSpeaker() Record {
	out := Record{Tentative: r.Tentative, Announcer: RecordedAnnouncer{LastOwner: r.Announcer.LastOwner}}
	out.ControlPlaneVIPs = r.ControlPlaneVIPs
	if r.Sharing.Digest != "" {
		out.IPs = r.IPs
		out.Sharing.Digest = r.Sharing.Digest
	}
	return out
}

// TentativeOf returns those of the assigned IPs that were never announced.
func (r Record) TentativeOf(assigned []netip.Addr) []netip.Addr {
	var out []netip.Addr
	for _, ip := range assigned {
		if slices.Contains(r.Tentative, ip) {
			out = append(out, ip)
		}
	}
	return out
}

// Covers reports whether ip is one of the IPs that r is about.
func (r Record) Covers(ip netip.Addr) bool { return slices.Contains(r.IPs, ip) }

// applyTo fills in the fields of s that come from the Record. s.Assigned must be set.
func (r Record) applyTo(s *model.Service) {
	s.Foreign = slices.ContainsFunc(s.Assigned, func(ip netip.Addr) bool { return !r.Confirmed || !r.Covers(ip) })
	s.Tentative = r.TentativeOf(s.Assigned)
	s.ControlPlaneVIPs = r.ControlPlaneVIPs
	s.Owner = r.Announcer.LastOwner
	if slices.ContainsFunc(s.Assigned, r.Covers) {
		s.SharingProperties = r.Sharing.properties()
	}
}

// LastAnnouncer returns who announced the Service last.
func (r Record) LastAnnouncer() announce.Announcer {
	return announce.Announcer(r.Announcer)
}

// RecordSharing returns the stored form of sharing properties.
func RecordSharing(sharing model.SharingProperties) RecordedSharing {
	out := RecordedSharing{Digest: sharing.Digest}
	for _, port := range sharing.Ports {
		out.Ports = append(out.Ports, RecordedPort(port))
	}
	return out
}

func (r RecordedSharing) properties() model.SharingProperties {
	out := model.SharingProperties{Digest: r.Digest}
	for _, port := range r.Ports {
		out.Ports = append(out.Ports, model.Port(port))
	}
	return out
}

// RecordDecoder returns the same as DecodeRecord, possibly from a cache. The slices in its result may be shared, and
// must not be changed.
type RecordDecoder func(text string) Record

// Of returns the same as RecordOf. A nil RecordDecoder uses DecodeRecord.
func (decode RecordDecoder) Of(svc *corev1.Service) Record {
	if decode == nil {
		return RecordOf(svc)
	}
	return decode(recordText(svc))
}
