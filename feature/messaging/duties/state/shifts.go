package state

import (
	"slices"
	"strconv"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/state/dutiespb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxHolders is the number of users who can hold a duty at once. A call rings all of them.
const MaxHolders = 20

var (
	errNotMember      = fault.Declare("duty.not-member", fault.NotAllowed, "%s cannot hold the duty %s: only active users of this cluster who are in its user group can")
	errNotHolder      = fault.Declare("duty.not-holder", fault.Conflict, "%s does not hold the duty %s")
	errNotLapsed      = fault.Declare("duty.not-lapsed", fault.Stale, "the shift of %s has been extended")
	errTooManyHolders = fault.Declare("duty.too-many-holders", fault.TooLarge, "a duty is limited to %s holders at once; one of them must go off duty first")
)

// Unnamed stands for the name of a holder whom a user may not see. The duty must not look vacant.
const Unnamed = "a colleague"

// Holder is a user on duty.
type Holder struct {
	JID   jid.JID
	Name  string    // display name, or else the user name
	Until time.Time // zero: the shift has no end
}

// NameOf returns the name under which a user appears in a duty's presence and conversations.
func NameOf(r fsm.Reader, who jid.JID) string {
	if account, _ := user.Summarize(r, who.String()); account.DisplayName != "" {
		return account.DisplayName
	}
	return jid.Unescape(who.Local)
}

// Holders returns a duty's holders in order of JID. It includes those whose shift has Lapsed and is yet to be ended.
func (d Duty) Holders(r fsm.Reader) (all []Holder) {
	for _, name := range groups.JIDs(r, d.HolderGroup()) {
		who := jid.MustParse(name)
		all = append(all, Holder{who, NameOf(r, who), d.endOf(r, name)})
	}
	return all
}

func (d Duty) endOf(r fsm.Reader, name string) time.Time {
	account, _ := user.Get(r, name)
	for _, end := range d.ends {
		if user.ID(end.Account) == account.ID() {
			return time.Unix(end.Until, 0).UTC()
		}
	}
	return time.Time{}
}

// HeldBy reports whether a user holds the duty.
func (d Duty) HeldBy(r fsm.Reader, who jid.JID) bool {
	return groups.Grants(r, d.HolderGroup(), who.String())
}

// Eligible reports whether a user may hold the duty.
func (d Duty) Eligible(r fsm.Reader, name string) bool {
	if !groups.Grants(r, d.Group, name) {
		return false
	}
	account, _ := user.Get(r, name)
	return account.Active()
}

// Members returns the users who may hold the duty, in order of JID.
func (d Duty) Members(r fsm.Reader) (all []jid.JID) {
	for _, name := range groups.JIDs(r, d.Group) {
		if d.Eligible(r, name) {
			all = append(all, jid.MustParse(name))
		}
	}
	return all
}

// Lapsed reports whether a holder's shift has reached its end, or the holder may no longer hold the duty.
func (d Duty) Lapsed(r fsm.Reader, h Holder, now time.Time) bool {
	expired := !h.Until.IsZero() && !now.Before(h.Until)
	return expired || !d.Eligible(r, h.JID.String()) || !d.HeldBy(r, h.JID)
}

// Shift is a change of a duty's holders. Users are bare JIDs.
type Shift struct {
	Duty     jid.JID
	Begin    []string  // users who hold the duty afterwards; they may hold it already
	Until    time.Time // end of their shifts; zero: none
	End      []string  // holders who go off duty
	Replace  bool      // all other holders go off duty too
	LapsedAt time.Time // unless zero, the change is refused if a shift in End has not lapsed by then
}

// Entry returns the log entry of the change. Faults: NotFound, NotAllowed, Conflict, Stale, TooLarge.
func (s Shift) Entry() *log.Entry {
	seconds := func(t time.Time) int64 { return max(t.Unix(), 0) }
	return log.New(log.DutyShift, &dutiespb.Shift{Duty: s.Duty.String(), Begin: s.Begin, Until: seconds(s.Until), End: s.End,
		Replace: s.Replace, LapsedAt: seconds(s.LapsedAt)})
}

func checkShift(tx *fsm.Tx, d Duty, holders []Holder, body *dutiespb.Shift) error {
	for _, name := range body.End {
		i := slices.IndexFunc(holders, func(h Holder) bool { return h.JID.String() == name })
		if i < 0 {
			return errNotHolder.New(name, name, d.Name)
		}
		if body.LapsedAt != 0 && !d.Lapsed(tx, holders[i], time.Unix(body.LapsedAt, 0)) {
			return errNotLapsed.New(name, name)
		}
	}

	for _, name := range body.Begin {
		if !d.Eligible(tx, name) {
			return errNotMember.New(name, name, d.Name)
		}
	}
	return nil
}

func shift(tx *fsm.Tx, body *dutiespb.Shift) error {
	row, exists := Duties.Get(tx, body.Duty)
	if !exists {
		return errNoDuty.New(body.Duty, body.Duty)
	}
	d := decode(tx, body.Duty, row)
	holders := d.Holders(tx)
	if err := checkShift(tx, d, holders, body); err != nil {
		return err
	}

	update := groups.Update{ID: d.HolderGroup(), Put: groups.Plain(body.Begin...)}
	for _, h := range holders {
		name := h.JID.String()
		ends := body.Replace || slices.Contains(body.End, name)
		if ends && !slices.Contains(body.Begin, name) {
			update.Remove = append(update.Remove, name)
		}
	}
	if err := update.Apply(tx); err != nil {
		return err
	}

	holders = d.Holders(tx)
	if len(holders) > MaxHolders {
		return errTooManyHolders.New(body.Duty, strconv.Itoa(MaxHolders))
	}

	row.Ends, row.Revision = nil, tx.Index()
	for _, h := range holders {
		until := h.Until.Unix()
		if slices.Contains(body.Begin, h.JID.String()) {
			until = body.Until
		}
		if account, _ := user.Get(tx, h.JID.String()); until > 0 {
			row.Ends = append(row.Ends, &dutiespb.End{Account: []byte(account.ID()), Until: until})
		}
	}
	Duties.Put(tx, body.Duty, row)
	return nil
}
