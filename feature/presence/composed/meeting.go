package composed

import (
	"context"
	"slices"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/model/freebusy"
)

// meetingID is that of the calendar among a user's inputs.
const meetingID = "calendar"

var setMeetingAlone = config.Bool("presence.meeting_alone", false, config.Cluster,
	"Show a user as in a meeting or out of office even when no client is online and no phone is in use. Whoever may see the user's presence then learns of meetings at any hour.")

// Meet sets a user's current calendar period; the zero one clears it. Faults: as Publish.
func (f *Feature) Meet(ctx context.Context, u jid.JID, period freebusy.Span) error {
	in := record{Kind: Calendar, State: InAMeeting, Since: period.Start, Ends: period.Stated, OutOfOffice: period.Status == freebusy.Away}
	return f.ask(ctx, u, change{ID: meetingID, Until: period.End, Remove: period.End.IsZero(), Input: in})
}

// Meeting returns this node's copy of that period while it lasts, or else the zero one.
func (f *Feature) Meeting(u jid.JID) freebusy.Span {
	row, _ := f.router.Soft().Row(u, inputPrefix+meetingID)
	in, ok := f.readInput(row)
	if !ok {
		return freebusy.Span{}
	}
	period := freebusy.Span{Start: in.Since, End: row.Since, Stated: in.Ends, Status: freebusy.Busy}
	if in.OutOfOffice {
		period.Status = freebusy.Away
	}
	return period
}

// counting leaves out the calendar of an absent user, who attends no meetings. It leaves the calendar and the absence out
// for a user who is not there: neither a client nor a phone in use says so.
func counting(all []Input, meetingAlone bool) []Input {
	there := func(in Input) bool {
		return in.Kind != Calendar && in.Kind != Absence && in.rule() != "" && in.rule() != rulePhone
	}
	present, absent := slices.ContainsFunc(all, there), slices.ContainsFunc(all, func(in Input) bool { return in.Kind == Absence })
	if present && !absent {
		return all
	}

	return slices.DeleteFunc(slices.Clone(all), func(in Input) bool {
		return in.Kind == Absence && !present || in.Kind == Calendar && (absent || !meetingAlone)
	})
}
