package jabber

import (
	"context"

	calendar "muster/feature/presence/calendar/state"
	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
)

func (q *request) hasCalendars() bool { return q.setting("calendar.kind") != "off" }

func (q *request) calendaring() bool {
	return q.hasCalendars() && !calendar.Of(q.router.State(), q.user.String()).Off
}

func (q *request) setCalendaring(ctx context.Context) error {
	on, valid := soap.Bool(q.body.Value())
	switch {
	case !valid || q.body.Value() == "":
		return badRequest("set-calendaring takes true or false")
	case on && !q.hasCalendars():
		return refusal("calendar presence cannot be turned on, because no calendar server is configured (calendar.kind)")
	}

	p := calendar.Of(q.router.State(), q.user.String())
	p.Off = !on
	return q.router.Propose(ctx, calendar.PersonEntry(q.user, p))
}

// phonePreference is the only one that Muster has: line state is always part of the composed presence.
const phonePreference = "Always"

func (q *request) getPhonePreference(context.Context) (content, error) {
	return content{xmltree.Text("include-phone-presence", phonePreference)}, nil
}

func (q *request) setPhonePreference(context.Context) (content, error) {
	if q.body.Value("include-phone-presence") != phonePreference {
		return oneStatus(q.lacks("other than Always", "Muster always includes line state in a user's presence"))
	}
	return oneStatus(nil)
}
