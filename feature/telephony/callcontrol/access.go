package callcontrol

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/dialplan"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/sip/csta"
	"muster/router"
)

func (f *Feature) plan() dialplan.Plan { return dialplan.Of(f.router.State()) }

// controllable returns the lines that a user may control, the default one first: the line that an administrator assigned,
// then those from CUCM, except a primary extension for which CUCM denies CTI control.
func (f *Feature) controllable(u jid.JID) []dialplan.Line {
	var first, others []dialplan.Line
	for _, l := range f.plan().Lines(u) {
		switch {
		case l.Assigned, l.Primary && !l.NoCTI:
			first = append(first, l)
		case !l.NoCTI:
			others = append(others, l)
		}
	}
	return append(first, others...)
}

// lines returns the trunk numbers of the controllable lines. Calls, monitors and the backend identify a line by it.
func (f *Feature) lines(u jid.JID) (all []string) {
	for _, l := range f.controllable(u) {
		if l.Trunk != "" && !slices.Contains(all, l.Trunk) {
			all = append(all, l.Trunk)
		}
	}
	return all
}

// lineAt returns a user's line by its trunk number. Its settings are stored by directory number, so that they outlast a
// change of the dial rules.
func (f *Feature) lineAt(u jid.JID, trunk string) dialplan.Line {
	for _, l := range f.controllable(u) {
		if l.Trunk == trunk {
			return l
		}
	}
	return dialplan.Line{Number: trunk} // it was just removed
}

// grant is a user's right to call control. It ends when the account is disabled or deleted, or its password changes.
type grant struct {
	user       jid.JID
	credential string
}

// authorize returns a user's current grant. Faults: NotAllowed, Forbidden.
func (f *Feature) authorize(u jid.JID) (grant, error) {
	if !f.CallControlEnabled() {
		return grant{}, fault.New(fault.NotAllowed, "callcontrol", u.String(), "remote call control is off; an administrator can set callcontrol.enabled")
	}
	account, ok := user.Get(f.router.State(), u.String())
	if !ok || !account.Active() {
		return grant{}, fault.New(fault.Forbidden, "callcontrol", u.String(), "user "+u.String()+" does not exist or is disabled")
	}
	return grant{u, fmt.Sprintf("%d %d %x", account.Incarnation(), account.Epochs.SIP, account.PasswordKey())}, nil
}

// holds reports whether a grant is still valid, for a line unless that is empty.
func (f *Feature) holds(g grant, line string) bool {
	now, err := f.authorize(g.user)
	return err == nil && now == g && (line == "" || slices.Contains(f.lines(g.user), line))
}

// ownLine returns the user's line that a device identifier names; the default line for an empty one.
func (f *Feature) ownLine(u jid.JID, device string) (string, error) {
	lines := f.controllable(u)
	if len(lines) == 0 {
		return "", csta.Error(fault.Forbidden, csta.InvalidDevice, u.String()+" has no line; an administrator can assign one with muster phone line")
	}
	line, ok := lines[0], true
	if device != "" {
		line, ok = f.plan().Select(lines, device)
	}
	switch {
	case !ok:
		return "", csta.Error(fault.Forbidden, csta.InvalidDevice, "the line is not assigned to "+u.String()+", whose lines are "+strings.Join(f.lines(u), ", "))
	case line.Trunk == "":
		return "", csta.Error(fault.Forbidden, csta.InvalidDevice, "line "+line.Number+" exists in several CUCM partitions; an administrator can give it a full number in sip.dial_rules")
	}
	return line.Trunk, nil
}

// revoked handles the revocation event, which also follows a change of settings.
func (f *Feature) revoked(e router.Revocation) {
	if !f.active.Load() {
		return
	}
	users := slices.Collect(maps.Keys(e.Accounts))
	if e.All || !f.CallControlEnabled() {
		f.mu.Lock()
		users = slices.AppendSeq(users, maps.Keys(f.sessions))
		for _, p := range f.placing {
			users = append(users, p.user)
		}
		f.mu.Unlock()
	}
	for _, u := range users {
		f.review(u)
	}
}

// reviewDelay gathers the line changes of a synchronization into one review.
const reviewDelay = 500 * time.Millisecond

// dialPlanChanged reviews all sessions, because a dial rule or another user's line can change a line's trunk number.
func (f *Feature) dialPlanChanged() {
	if f.active.Load() && !f.reviewDue.Swap(true) {
		time.AfterFunc(reviewDelay, func() {
			f.reviewDue.Store(false)
			f.router.Guard("call control review", func() { f.revoked(router.Revocation{All: true}) })
		})
	}
}

// review ends the sessions and unanswered calls that a user is no longer entitled to, and reports changed line settings.
// It does not block.
func (f *Feature) review(u jid.JID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slices.Clone(f.sessions[u]) {
		if !s.entitled() {
			s.end()
		}
	}
	for _, m := range f.monitors[u] {
		m.settingsChanged()
	}
	for id, p := range f.placing {
		if p.user == u && !f.holds(p.grant, p.line) {
			delete(f.placing, id)
			go func() { // fails only if the call has ended
				_ = f.backend.Do(context.Background(), csta.Command{Service: csta.ClearConnection, User: u, Line: p.line, Call: id})
			}()
		}
	}
}
