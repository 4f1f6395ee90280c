package absence

import (
	"context"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"muster/feature/presence/choices"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textNoUser     = phrase.New("absence.no-user", "there is no user %s")
	textBadMessage = phrase.New("absence.bad-message", "an absence needs a message of one line, with at most %d characters")
	textBadEnd     = phrase.New("absence.bad-end", "%q is not a date such as 2027-01-18, or a time such as 2027-01-18T09:00:00+01:00")
	textPastEnd    = phrase.New("absence.past-end", "the end of the absence, %s, has already passed")
	textNoPresence = phrase.New("absence.no-presence", "presence is disabled for %s, so contacts would not see an absence; enable the user first")
	textOwnDeputy  = phrase.New("absence.own-deputy", "the deputy must be another user")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("absence.list", operation.Reader, "List the users who have an absence.", f.list),
		operation.New("absence.show", operation.Reader, "Show a user's absence.", f.show),
		operation.Editing(operation.New("absence.set", operation.HelpDesk, "Set or change a user's absence, which contacts see even while the user is offline.", f.set, operation.Commits, operation.Patches), f.current),
		operation.New("absence.clear", operation.HelpDesk, "End a user's absence.", f.clear, operation.Commits),
	}
}

// Who names a user.
type Who struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// Change is the input of absence.set.
type Change struct {
	User    string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Message string `json:"message" label:"Message" arg:"" help:"Message shown to contacts, such as: On leave."`
	Until   string `json:"until" label:"Back on" clear:"none" audited:"" help:"Day of the return (2027-01-18, which means 00:00 in the node's time zone), an RFC 3339 time, or none for no end. If omitted, a current absence keeps its end."`
	Deputy  string `json:"deputy" label:"Deputy" account:"any" also:"unknown" clear:"none" help:"JID of the user whom contacts should ask instead, or none. If omitted, a current absence keeps its deputy."`
}

// AuditSubject implements operation.Described. It omits the message, which can be about health and would outlast the user's purge.
func (c *Change) AuditSubject() string {
	subject := c.User
	if c.Until != "" {
		subject += " until=" + c.Until
	}
	if c.Deputy != "" {
		subject += " deputy=" + c.Deputy
	}
	return subject
}

// Shown is a user's absence.
type Shown struct {
	User    string `json:"user"`
	Absent  bool   `json:"absent"`
	Message string `json:"message"`
	Until   string `json:"until"`
	Deputy  string `json:"deputy"`
}

func shown(u jid.JID, n Notice) *Shown {
	out := &Shown{User: u.String(), Absent: n.Text != "", Message: n.Text, Deputy: n.Deputy}
	if !n.Until.IsZero() {
		out.Until = n.Until.Format(time.RFC3339) // with its author's offset, which shows the day that was meant
	}
	return out
}

func (f *Feature) user(address string) (jid.JID, error) {
	u, err := jid.Parse(address)
	if err != nil || !f.router.IsUser(u.Bare()) || user.IsDuty(f.router.State(), u.Bare().String()) {
		return u, fault.New(fault.NotFound, "absence", address, textNoUser.Text(address))
	}
	return u.Bare(), nil
}

func (f *Feature) show(_ context.Context, in *Who) (*Shown, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}

	a := f.choices.AbsenceOf(f.router.State(), u) // the cache follows the log with a delay
	if a.Text == "" || !a.Lasts(time.Now()) {
		return shown(u, Notice{}), nil
	}
	return shown(u, Notice{Text: a.Text, Until: a.Until, Deputy: f.deputy(a)}), nil
}

func (f *Feature) current(ctx context.Context, in *Change) error {
	now, err := f.show(ctx, &Who{in.User})
	if err == nil {
		in.Message, in.Until, in.Deputy = now.Message, now.Until, now.Deputy
	}
	return err
}

// Absences is the result of absence.list.
type Absences struct {
	Absences []Absent `json:"absences" label:"Absences"`
}

// Absent is a user in that list.
type Absent struct {
	User    string `json:"user"`
	Message string `json:"message"`
	Until   string `json:"until"`
	Deputy  string `json:"deputy"`
}

func (f *Feature) list(ctx context.Context, _ *operation.None) (*Absences, error) {
	var names []string
	user.ScanListings(f.router.State(), "", func(u user.Listing) bool {
		if s := f.load(jid.MustParse(u.Name)); s != nil && s.absence.Text != "" {
			names = append(names, u.Name)
		}
		return true
	})

	out := &Absences{Absences: []Absent{}}
	for _, name := range names {
		if a, err := f.show(ctx, &Who{name}); err == nil && a.Absent { // or the user was deleted just now
			out.Absences = append(out.Absences, Absent{a.User, a.Message, a.Until, a.Deputy})
		}
	}
	return out, nil
}

func (f *Feature) set(ctx context.Context, in *Change) (*Shown, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}

	if account, _ := user.Get(f.router.State(), u.String()); !account.Presence {
		return nil, fault.New(fault.NotAcceptable, "absence", in.User, textNoPresence.Text(u.String()))
	}

	now, err := f.show(ctx, &Who{in.User})
	if err != nil {
		return nil, err
	}

	var a choices.Absence
	if a.Text, err = checkMessage(in.Message); err != nil {
		return nil, err
	}
	if a.Until, err = parseEnd(operation.Patched(in.Until, now.Until)); err != nil {
		return nil, err
	}
	if a.Deputy, err = f.findDeputy(operation.Patched(in.Deputy, now.Deputy), u); err != nil {
		return nil, err
	}

	if err := f.router.Propose(ctx, f.choices.AbsenceEntry(f.router.State(), u, a)); err != nil {
		return nil, err
	}

	f.refresh(u) // so that the list has the user at once
	return shown(u, Notice{Text: a.Text, Until: a.Until, Deputy: a.Deputy.String()}), nil
}

func (f *Feature) clear(ctx context.Context, in *Who) (*Shown, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}

	if err := f.router.Propose(ctx, f.choices.AbsenceEntry(f.router.State(), u, choices.Absence{})); err != nil {
		return nil, err
	}
	return shown(u, Notice{}), nil
}

func checkMessage(text string) (string, error) {
	text = strings.TrimSpace(text)
	forbidden := func(r rune) bool { return unicode.IsControl(r) || r >= unicode.ReplacementChar && r <= 0xFFFF }
	if text == "" || utf8.RuneCountInString(text) > choices.MaxText || strings.ContainsFunc(text, forbidden) {
		return "", fault.New(fault.BadRequest, "absence", "message", textBadMessage.Text(choices.MaxText))
	}
	return text, nil
}

func parseEnd(text string) (end time.Time, err error) {
	if text = strings.TrimSpace(text); text == "" {
		return end, nil
	}

	if end, err = time.ParseInLocation(time.DateOnly, text, time.Local); err != nil {
		end, err = time.Parse(time.RFC3339, text)
	}
	switch {
	case err != nil:
		return end, fault.New(fault.BadRequest, "absence", "until", textBadEnd.Text(text))
	case !end.After(time.Now()):
		return end, fault.New(fault.NotAcceptable, "absence", "until", textPastEnd.Text(text))
	}
	return end, nil
}

// findDeputy completes a name without a domain with that of the absent user.
func (f *Feature) findDeputy(name string, absent jid.JID) (jid.JID, error) {
	if name = strings.TrimSpace(name); name == "" {
		return jid.JID{}, nil
	}
	if !strings.Contains(name, "@") {
		name += "@" + absent.Domain
	}

	deputy, err := jid.Parse(name)
	switch deputy = deputy.Bare(); {
	case err != nil || !f.router.IsMeshUser(deputy):
		return deputy, fault.New(fault.NotFound, "absence", "deputy", textNoUser.Text(name))
	case deputy == absent:
		return deputy, fault.New(fault.NotAcceptable, "absence", "deputy", textOwnDeputy.Text())
	}
	return deputy, nil
}
