package softphone

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/dialplan"
	groups "muster/feature/identity/groups/state"
	calls "muster/feature/telephony/calls/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/internal/sip/csta"
)

// anonymous is the local part of a caller without a number.
const anonymous = "anonymous"

func (f *Feature) plan() dialplan.Plan { return dialplan.Of(f.r.State()) }

// HasLine implements softphone.Switch.
func (f *Feature) HasLine(number string) bool { return len(f.plan().Candidates(number)) > 0 }

// permit is a user's right to the softphone.
type permit struct {
	grant string
	name  string
	lines []dialplan.Line // that the trunk can reach; the first one places calls
}

func (f *Feature) authorize(u jid.JID) (p permit, refusal *softphone.Reason) {
	account, ok := user.Get(f.r.State(), u.String())
	required := config.SplitItems(f.r.Live().String(setGroups))
	switch {
	case !f.SoftphoneEnabled() || !f.callsEnabled():
		return p, softphone.NotAllowed.With("The administrator has turned off the softphone.")
	case !ok || !account.Active(), len(required) > 0 && !slices.ContainsFunc(required, func(group string) bool { return f.isMember(u, group) }):
		return p, softphone.NotAllowed.With("You are not allowed to use the softphone.")
	}
	if p.lines = f.reachableLines(u); len(p.lines) == 0 {
		return p, softphone.NotAllowed.With("You have no phone line. Ask your administrator to assign one.")
	}
	p.grant, p.name = grantOf(account), account.DisplayName
	return p, nil
}

// reachableLines returns a user's lines that have a trunk number, the assigned or primary one first.
func (f *Feature) reachableLines(u jid.JID) []dialplan.Line {
	var preferred, others []dialplan.Line
	for _, l := range f.plan().Lines(u) {
		switch {
		case l.Trunk == "":
		case l.Assigned, l.Primary:
			preferred = append(preferred, l)
		default:
			others = append(others, l)
		}
	}
	return append(preferred, others...)
}

func grantOf(account user.User) string {
	return fmt.Sprint(account.Incarnation(), account.Epochs.Login)
}

// isMember reports whether a user has the rights of a group. A name that several groups share grants nothing.
func (f *Feature) isMember(u jid.JID, name string) bool {
	r := f.r.State()
	for _, id := range groups.Of(r, u.String()) {
		if g, _ := groups.Get(r, id); (id == name || strings.EqualFold(g.Name, name)) && groups.Grants(r, id, u.String()) {
			named, err := groups.One(name, groups.Named(r, name))
			return err == nil && named.ID == id
		}
	}
	return false
}

// mayCall applies the number patterns to the number that is sent to the trunk.
func (f *Feature) mayCall(u jid.JID, line dialplan.Line, number string) bool {
	r := f.patterns()
	if r.blocked.MatchString(number) || r.blocked.MatchString(strings.TrimRight(number, "#")) { // a # only ends dialing
		return false
	}
	pilot, _ := f.plan().Dial(line, f.r.Live().String(setPilot)) // empty after an error
	return number == pilot || r.allowed.MatchString(number) ||
		slices.ContainsFunc(r.groups, func(g groupNumbers) bool { return g.numbers.MatchString(number) && f.isMember(u, g.group) })
}

// Place applies the dial rules and the policy to a destination. Emergency numbers are recognized before and after the
// dial rules, and before any other refusal, which would not tell the user to use a phone.
func (f *Feature) Place(u jid.JID, destination string) (c softphone.Call, refusal *softphone.Reason) {
	dialed, _ := csta.ParseNumber(destination) // empty after an error, which Dial rejects
	emergency, routed := f.emergencyNumbers(), f.r.Live().Bool(setRouteEmergency)
	p, refusal := f.authorize(u)
	number := dialed
	if refusal == nil && !emergency.has(dialed) {
		var err error
		if number, err = f.plan().Dial(p.lines[0], dialed); err != nil {
			refusal = softphone.InvalidNumber.With("The number cannot be dialed: " + err.Error() + ".")
		}
	}
	c = softphone.Call{User: u, Number: number, Name: p.name, Grant: p.grant, Emergency: routed && emergency.has(number)}
	if refusal == nil {
		other, walled := f.walled(u, number)
		switch c.Line = p.lines[0].Trunk; {
		case c.Emergency:
		case !f.mayCall(u, p.lines[0], number):
			refusal = &softphone.NotAllowed
		case walled:
			c.Recorded = f.recordStopped(u, u, other)
			refusal = wallRefusal
		}
	}
	if emergency.resembles(dialed) || emergency.resembles(number) {
		if refusal != nil || !routed {
			refusal = &softphone.Emergency
		}
		f.noteEmergency(u, dialed, refusal == nil)
	}
	if refusal != nil {
		f.count.refused.Add(1)
	}
	return c, refusal
}

// Ring implements softphone.Switch.
func (f *Feature) Ring(called string, from softphone.Caller, diversions []softphone.Caller) (c softphone.Call, refusal *softphone.Reason) {
	u, line, ok := f.plan().Route(called)
	if !ok {
		return c, &softphone.InvalidNumber
	}
	p, refusal := f.authorize(u)
	if other, walled := f.walled(u, from.Identities...); refusal == nil && walled {
		c.Recorded = f.recordStopped(u, other, u)
		c.AwaitRecord(f.running, recordWait)
		refusal = &softphone.NotAllowed
	}
	if refusal != nil {
		f.count.refused.Add(1)
		return c, refusal
	}
	peer := f.named(f.numbered(u, from)) // Party has only what the trunk says, because blocks and searches rely on it
	c = softphone.Call{User: u, Party: numberJID(u, anonymous), ID: rand.Text(), Incoming: true, Line: line, Number: from.Number, Peer: peer, Grant: p.grant, Node: f.r.Node()}
	c.Forwarder = f.forwarder(u, diversions)
	if from.Withheld {
		return c, nil
	}

	c.Name = peer.Name
	if from.Number != "" {
		c.Party = numberJID(u, from.Number)
	}
	return c, nil
}

// hangupDelay is the time that a hangup may take to reach the gateway after it is in the message log.
const hangupDelay = 2 * time.Second

// Review implements softphone.Switch. It also ends a call that feature/telephony/calls takes to be over, so that no
// call outlasts its compliance record. No change of the policy ends an emergency call.
func (f *Feature) Review(c softphone.Call) *softphone.Reason {
	if messages := f.r.Messages(); messages != nil {
		tracked := calls.Get(messages, &calls.Event{Id: c.ID, From: &calls.Party{Jid: c.User.String()}, To: &calls.Party{Jid: c.Party.String()}})
		if ended := tracked.GetEnded(); ended != 0 && time.Since(time.UnixMilli(ended)) > hangupDelay {
			return &softphone.Gone
		}
	}
	if c.Emergency {
		return nil
	}
	p, refusal := f.authorize(c.User)
	line := slices.IndexFunc(p.lines, func(l dialplan.Line) bool { return l.Trunk == c.Line })
	_, walled := f.walled(c.User, append([]string{c.Number}, c.Peer.Identities...)...)
	if refusal != nil || p.grant != c.Grant || line < 0 || walled || !c.Incoming && !f.mayCall(c.User, p.lines[line], c.Number) {
		return &softphone.Revoked
	}
	return nil
}
