// Package duties lets users reach whoever is on call (docs/operator/duties.md).
//
// It has no message path of its own. A duty is an account that nobody logs in to, its holders are a user group, and a
// conversation is a MUC room of one asker and, while it is open, that group. This package changes the holders, takes
// what clients address to a duty, and escalates unanswered questions.
//
// Invariants: no message is stored for a duty's account; every change of the holders is audited; an alert to the group
// names neither the asker nor the question.
//
// Scenario tests are in cmd/internal/scenarios/duties_test.go.
package duties

import (
	"sync/atomic"

	"muster/feature/messaging/duties/conversations"
	"muster/feature/messaging/duties/state"
	"muster/feature/messaging/jingle"
	"muster/feature/messaging/message"
	"muster/feature/messaging/rooms"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/router"
)

const namespace = jingle.NSDuty

// Feature serves duties.
type Feature struct {
	r             *router.Router
	rooms         *rooms.Feature
	conversations *conversations.Feature
	messages      *message.Feature

	escalations atomic.Uint64
}

// New returns the feature.
func New(muc *rooms.Feature, talks *conversations.Feature, messages *message.Feature) *Feature {
	return &Feature{rooms: muc, conversations: talks, messages: messages}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// InUse reports whether the cluster has a duty.
func (f *Feature) InUse() bool { return state.Any(f.r.State()) }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	if f.r.MessageLog() == nil {
		return nil // no message log: there are no rooms
	}

	reg.Pipeline.Take.Add(f.takeMessage)
	reg.Pipeline.RecipientPolicy.Add(f.refuseOthers)

	reg.HandleIQ(router.Domain, namespace, "duties", f.listForClient)
	reg.HandleIQ(router.Domain, namespace, "members", f.membersForClient)
	reg.AdvertiseWhile(f.InUse, router.Domain, namespace)
	reg.Watch(state.Duties, f.tellMembers)

	reg.OnCall(callNotify, f.takeNotification)
	reg.Schedule(f.shiftsJob())
	reg.Schedule(f.escalationJob())
	return nil
}

// openConversations returns the rooms of a duty's open conversations.
func (f *Feature) openConversations(d state.Duty) (all []jid.JID) {
	for _, name := range roomstate.WithGroup(f.r.State(), d.HolderGroup()) {
		all = append(all, jid.MustParse(name))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_duty_escalations_total", "Questions to a duty for which its whole group was alerted.", float64(f.escalations.Load())),
	}
}
