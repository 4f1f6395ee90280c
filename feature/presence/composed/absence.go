package composed

import (
	"strings"

	"muster/feature/presence/absence"
	"muster/feature/presence/endtime"
	"muster/internal/jid"
	"muster/router/presencestore"
)

// OutOfOffice implements absence.Calendar.
func (f *Feature) OutOfOffice(u jid.JID) absence.Notice {
	if !f.router.Live().Bool(endtime.Published) || !f.router.Soft().Online(u) {
		return absence.Notice{}
	}

	row, _ := f.router.Soft().Row(u, inputPrefix+meetingID)
	if in, ok := f.readInput(row); ok && in.OutOfOffice {
		return absence.Notice{Text: labels[OutOfOffice], Until: in.Ends}
	}
	return absence.Notice{}
}

// inputChanged follows the soft state.
func (f *Feature) inputChanged(c presencestore.Change) {
	if !strings.HasPrefix(c.Resource, inputPrefix) {
		return
	}

	f.look(c.User)
	if c.Resource == inputPrefix+meetingID && f.router.Live().Bool(endtime.Published) && (f.isOutOfOffice(c.Before) || f.isOutOfOffice(c.After)) {
		f.absences.Changed(c.User)
	}
}

func (f *Feature) isOutOfOffice(row *presencestore.Row) bool {
	if row == nil {
		return false
	}

	in, _ := f.readInput(*row)
	return in.OutOfOffice
}

// noticeWith returns the notice that goes with a user's composed presence, or the zero one.
func (f *Feature) noticeWith(u jid.JID, now Presence) absence.Notice {
	switch {
	case now.By == nil:
		return f.absences.Of(u)
	case now.By.Kind == Absence:
		return f.absences.Declared(u)
	}
	return absence.Notice{}
}

// timing returns the fields of the operations' results that say when a state ends, and what is known of an absence.
func timing(now Presence, notice absence.Notice) (until, message, deputy string) {
	if notice.Text == "" {
		return endtime.Format(now.Until), "", ""
	}
	return endtime.Format(notice.Until), notice.Text, notice.Deputy
}
