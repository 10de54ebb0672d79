// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// A rewording is an update to an Announced condition that stays False. While many speakers start, the explanation for
// an unannounced Service changes repeatedly. The API server sends each such update to every speaker, which would slow
// their startup further. Rewordings therefore share a token bucket, and each costs one token per node.
const (
	rewordingRate  = 100
	rewordingBurst = 1000
	// maxRewordingCost caps that cost, so that a very large cluster still gets one update per second.
	maxRewordingCost = 100
)

// newRewordingBudget returns a full budget.
func newRewordingBudget() pace.TokenBucket {
	return pace.TokenBucket{Rate: rewordingRate, Size: rewordingBurst}
}

// conditionPlanner decides on the Announced, ClientsAnswered and Egress conditions during one reconcile.
type conditionPlanner struct {
	speakers map[model.NodeName]*announce.Speaker
	// noSpeakers is Options.NoSpeakers.
	noSpeakers bool
	debounce   *debouncer
	// rewordings is announcementReconciler.rewordings, and rewordingCost is what one write takes from it.
	rewordings    *pace.TokenBucket
	rewordingCost int
}

// nextWrite returns the write that updates one condition of a Service, or false if none is due. There is never more
// than one, because a second write would name a stale resource version.
func (p *conditionPlanner) nextWrite(svc *serviceInputs) (status.Write, bool) {
	if write, due := p.announcedWrite(svc); due {
		return write, true
	}
	if write, due := p.clientsWrite(svc); due {
		return write, true
	}
	why := svc.outcomes.Egress(svc.Service, p.speakers)
	write, needed := status.Egress(svc.object, why, p.debounce.now)
	if !needed {
		return status.Write{}, false
	}
	id := subject{service: svc.Key, condition: api.ConditionEgress}
	return write, p.debounce.observe(id, why.Code, announce.Debounce)
}

// announcedWrite returns the write that updates a Service's heraldlb.io/Announced condition. It reports false if the
// condition is up to date, or if the new state has not lasted long enough and the old one may stay until then.
func (p *conditionPlanner) announcedWrite(svc *serviceInputs) (status.Write, bool) {
	state := snapshot.RecordOf(svc.object)
	if p.noSpeakers {
		return status.AnnouncedExternally(svc.object, state, p.debounce.now)
	}
	outcome := p.outcome(svc, state)
	write, needed := status.Announced(svc.object, state, outcome, p.debounce.now, svc.conflictingIPs...)
	if !needed {
		return status.Write{}, false
	}
	delay := outcome.Delay
	if outcome.Announcer.Active() && status.HasNewIP(state) {
		delay = announce.Debounce // the reports may still be about the previous IPs
	}
	if delay == 0 {
		return write, true
	}
	id := subject{service: svc.Key, condition: api.ConditionAnnounced}
	if !p.debounce.observe(id, outcome.Reason.Code, delay) {
		return status.AwaitNewIP(svc.object, state)
	}
	wasFalse := meta.IsStatusConditionFalse(svc.object.Status.Conditions, api.ConditionAnnounced)
	announced := announce.AnyActive(outcome.Announcer, outcome.AnnouncerByIP)
	if onlyRewords := wasFalse && !announced; onlyRewords {
		return write, p.mayReword()
	}
	return write, true
}

// outcome returns who announces a Service, or why nobody does. record is what the controller last stored in the
// Service's conditions. A Service has one part, or one for each IP if its IPs are announced separately.
func (p *conditionPlanner) outcome(svc *serviceInputs, record snapshot.Record) announce.Outcome {
	parts := svc.outcomes.Parts(svc.Key)
	if len(parts) == 1 {
		return p.partOutcome(svc.outcomes, parts[0], record.AnnouncerOfWhole(record.IPs))
	}
	outcomes := make([]announce.Outcome, len(parts))
	for i, part := range parts {
		outcomes[i] = p.partOutcome(svc.outcomes, part, record.AnnouncerOf(part.IP))
	}
	return announce.CombineOutcomes(parts, outcomes)
}

// partOutcome is Outcomes.Outcome, except during a graceful restart. That begins when the announcing node loses its
// speaker, and lasts until the next speaker has a session or the restart time is over.
func (p *conditionPlanner) partOutcome(
	outcomes *announce.Outcomes, part model.Part, previous announce.Announcer,
) announce.Outcome {
	outcome := outcomes.Outcome(part, previous)
	if !outcome.MayBeRestart {
		return outcome
	}
	restart := subject{service: part.Service, condition: api.ConditionAnnounced, node: previous.Node}
	if p.speakers[previous.Node] != nil && !p.debounce.wasObserved(restart) {
		return outcome // the speaker has not restarted, but lost its session
	}
	if expired := p.debounce.observe(restart, reason.GracefulRestart, previous.RestartTime); expired {
		return outcome
	}
	return announce.DuringRestart(previous)
}

// mayReword reports whether the rate limit allows updating a condition that stays False, and consumes the tokens if so.
// Otherwise it schedules another reconcile.
func (p *conditionPlanner) mayReword() bool {
	if p.rewordings.Take(p.debounce.now, p.rewordingCost) {
		return true
	}
	p.debounce.requeueAfter = pace.Sooner(p.debounce.requeueAfter, announce.Debounce)
	return false
}

// clientsWrite is announcedWrite for the heraldlb.io/ClientsAnswered condition. The condition appears and disappears
// without delay. A new message waits, so that the reports of many nodes cause one write.
func (p *conditionPlanner) clientsWrite(svc *serviceInputs) (status.Write, bool) {
	why := svc.unanswered.Reason
	write, needed := status.ClientsAnswered(svc.object, why, p.debounce.now)
	if !needed {
		return status.Write{}, false
	}
	if why.Code == "" || !meta.IsStatusConditionFalse(svc.object.Status.Conditions, api.ConditionClientsAnswered) {
		return write, true
	}
	id := subject{service: svc.Key, condition: api.ConditionClientsAnswered}
	return write, p.debounce.observe(id, why.Code, announce.Debounce)
}
