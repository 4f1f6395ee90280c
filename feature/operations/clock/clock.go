// Package clock reports on the replicated time and corrects it: muster time status, confirm and repair, with alarms and metrics.
//
// Callers: cmd/internal/modules lists it. The time itself is kept by package fsm, and the modules' Redate hooks do the repair.
package clock

import (
	"context"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/router"
)

// maxLead is how far the replicated time may be ahead of a node's clock. Two correct clocks can each be off by the tolerance.
const maxLead = 2 * cluster.ClockTolerance

var (
	textCorrect   = phrase.New("time.correct", "The cluster's replicated time is not ahead of this node's clock, and no clock jump postpones the deletion of expired data.")
	textBehind    = phrase.New("time.behind", "This node's clock is %s ahead of the replicated time. Either the clock is wrong, or the node receives no log entries; see muster alarms.")
	textConfirmed = phrase.New("time.confirmed", "The time is confirmed. Data that has expired by now will be deleted.")
	textAheadNow  = phrase.New("time.confirm-ahead", "the replicated time is %s ahead of this node's clock, so it cannot be confirmed; check the clock, then run muster time repair")
)

// Feature reports on the replicated time.
type Feature struct{ r *router.Router }

var _ operation.Declarer = (*Feature)(nil)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("time.status", operation.Reader, "Compare this node's clock with the cluster's shared clock (replicated time), and list the clock jumps that postpone the deletion of expired data.", f.status),
		operation.New("time.confirm", operation.Administrator, "Confirm that the cluster's time is correct after a forward clock jump, so that expired data is deleted without waiting for the grace period.", f.confirm, operation.Changes),
		operation.New("time.repair", operation.Administrator, "Set the cluster's shared clock (replicated time) back to this node's clock, and correct messages and compliance records that are dated in the future. This cannot be undone.", f.repair, operation.Changes,
			operation.Destroys("This permanently overwrites the timestamps of messages and compliance records that are dated in the future.")),
	}
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Status is the result of time.status.
type Status struct {
	operation.Sentence
	NodeClock  time.Time `json:"node_clock"`
	ControlLog time.Time `json:"control_log"`
	MessageLog time.Time `json:"message_log,omitzero"`
	Deletion   time.Time `json:"deletion_time"`
	Jumps      []Jump    `json:"jumps"`
}

// Jump is a jump of the control log's time that deletion ignores.
type Jump struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

func (f *Feature) status(context.Context, *operation.None) (*Status, error) {
	now := time.Now()
	s := &Status{Text: textCorrect.Text(), NodeClock: rounded(now), ControlLog: rounded(f.r.State().Clock().Now),
		Deletion: rounded(compliance.DeletionTime(f.r.State(), now)), Jumps: []Jump{}}
	if messages := f.r.Messages(); messages != nil {
		s.MessageLog = rounded(messages.Clock().Now)
	}
	for _, j := range f.pending() {
		s.Jumps = append(s.Jumps, Jump{rounded(j.From), rounded(j.To)})
	}
	if alarms := f.Alarms(); len(alarms) > 0 {
		s.Text = alarms[0].Reason
	} else if lag := now.Sub(s.ControlLog); lag > maxLead {
		s.Text = textBehind.Text(span(lag))
	}
	return s, nil
}

func rounded(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

func (f *Feature) confirm(ctx context.Context, _ *operation.None) (*Done, error) {
	if lead := f.lead(); lead > maxLead {
		return nil, fault.New(fault.Conflict, "time.confirm", "", textAheadNow.Text(span(lead)))
	}
	return &Done{operation.Sentence{Text: textConfirmed.Text()}}, f.r.Propose(ctx, cluster.TimeConfirmEntry())
}

func (f *Feature) grace() time.Duration { return compliance.Grace.Get(f.r.State(), 0) }

func (f *Feature) pending() []fsm.Jump { return f.r.State().Clock().Pending(f.grace()) }

// lead returns how far the later of the two logs is ahead of this node's clock; 0 if neither is.
func (f *Feature) lead() time.Duration {
	lead := max(time.Until(f.r.State().Clock().Now), 0)
	if messages := f.r.Messages(); messages != nil {
		lead = max(lead, time.Until(messages.Clock().Now))
	}
	return lead
}
