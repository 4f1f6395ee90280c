package callcontrol

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"muster/feature/telephony/callcontrol/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/sip/csta"
	"muster/router/presencestore"
)

const (
	callPrefix   = "call/" // of a call's resource in the soft state
	maxLineCalls = 6       // concurrent controlled calls of a line
)

// placedCall is a controlled call and the node that has it.
type placedCall struct {
	csta.Call
	node uint32
}

// placement is an outgoing call of this node that is not answered yet, and the right by which it was placed.
type placement struct {
	grant
	line string
}

func newID() string { return rand.Text()[:16] }

func readCall(row *presencestore.Row) (c placedCall, ok bool) {
	if row == nil || json.Unmarshal(row.Presence, &c.Call) != nil {
		return c, false
	}
	c.User, c.node = row.User, row.Node
	return c, true
}

// calls returns the controlled calls of a user's line on all nodes; of all the user's lines if line is empty.
func (f *Feature) calls(u jid.JID, line string) (all []placedCall) {
	for _, row := range f.router.Soft().RowsOf(u, callPrefix) {
		if c, ok := readCall(&row); ok && !c.State.Final() && (line == "" || c.Line == line) {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b placedCall) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// ownCall returns a controlled call on a line that the user has.
func (f *Feature) ownCall(u jid.JID, id string) (placedCall, error) {
	for _, c := range f.calls(u, "") {
		if c.ID == id && slices.Contains(f.lines(u), c.Line) {
			return c, nil
		}
	}
	return placedCall{}, csta.Error(fault.NotFound, csta.InvalidConnection, "the call has ended, or its signaling does not pass through this cluster")
}

// ReportCall implements csta.Switch.
func (f *Feature) ReportCall(c csta.Call) {
	f.active.Store(true)
	if c.State == csta.Connected || c.State.Final() {
		f.mu.Lock()
		delete(f.placing, c.ID)
		f.mu.Unlock()
	}
	if c.State == csta.Failed {
		f.failed.Add(1)
	}
	body, _ := json.Marshal(c) // strings
	store := f.router.Soft()
	_, _ = store.Put(presencestore.Row{User: c.User, Resource: callPrefix + c.ID, Session: 1, Since: time.Now().Add(3 * csta.ReportInterval), Presence: body}) // far below the size limit
	if c.State.Final() {
		store.Delete(c.User, callPrefix+c.ID, 1, nil, "")
	}
}

// rowChanged passes a change of a controlled call to this node's monitors.
func (f *Feature) rowChanged(change presencestore.Change) {
	if !strings.HasPrefix(change.Resource, callPrefix) {
		return
	}
	c, ok := readCall(change.After)
	if !ok {
		if c, ok = readCall(change.Before); !ok || c.State.Final() {
			return
		}
		c.State, c.Cause = csta.Cleared, csta.CauseNetwork // its node has stopped
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.monitors[change.User] {
		if m.line == c.Line {
			m.controlledChanged(c.Call)
		}
	}
}

// makeCall places a call from a line and returns its ID.
func (f *Feature) makeCall(ctx context.Context, u jid.JID, line, destination string, autoAnswer bool) (string, error) {
	number, err := f.admit(ctx, csta.MakeCall, u, line, destination)
	if err != nil {
		return "", err
	}
	return f.dial(ctx, u, line, number, autoAnswer)
}

var errLineBusy = fault.New(fault.Conflict, "callcontrol", "", "the line has too many calls; end one first")

// dial places a call to an admitted number. It uses the node of the line's other calls, because only calls of one node
// can be joined by a transfer.
func (f *Feature) dial(ctx context.Context, u jid.JID, line, number string, autoAnswer bool) (string, error) {
	node, others := f.router.Node(), f.calls(u, line)
	if len(others) >= maxLineCalls {
		return "", errLineBusy
	}
	if len(others) > 0 {
		node = others[0].node
	}
	c := csta.Command{Service: csta.MakeCall, User: u, Line: line, Call: newID(), Number: number, AutoAnswer: autoAnswer}
	return c.Call, f.runAt(ctx, node, c)
}

// control runs a service that has no destination on a call.
func (f *Feature) control(ctx context.Context, service csta.Service, c placedCall) error {
	return f.runAt(ctx, c.node, csta.Command{Service: service, User: c.User, Line: c.Line, Call: c.ID})
}

// runHere passes a command to this node's backend.
func (f *Feature) runHere(ctx context.Context, c csta.Command) error {
	if f.backend == nil {
		return errNoBackend
	}
	if c.Service != csta.MakeCall {
		return f.backend.Do(ctx, c)
	}
	g, err := f.authorize(c.User)
	if err != nil {
		return err
	}
	f.active.Store(true)
	if err := f.backend.Do(ctx, c); err != nil {
		return err
	}
	f.placed.Add(1)
	f.mu.Lock()
	f.placing[c.Call] = placement{g, c.Line}
	f.mu.Unlock()
	row, _ := f.router.Soft().Row(c.User, callPrefix+c.Call)
	if now, ok := readCall(&row); !ok || now.State.Final() || now.State == csta.Connected || now.State == csta.Held { // already reported
		f.mu.Lock()
		delete(f.placing, c.Call)
		f.mu.Unlock()
	}
	f.review(c.User) // the right may have ended meanwhile
	return nil
}

var errNoBackend = fault.New(fault.NotAllowed, "callcontrol", "", "this node has no SIP service; set sip.listen in musterd.yaml")

// RouteCall implements csta.Switch.
func (f *Feature) RouteCall(called string) (csta.Route, error) {
	u, line, ok := f.plan().Route(called)
	if !ok {
		return csta.Route{}, fault.New(fault.NotFound, "callcontrol.route", called, "the line is not assigned to exactly one user; remote call control needs a directory number with a single owner")
	}
	route := csta.Route{User: u, Line: line, CallID: newID()}
	if _, err := f.authorize(u); err == nil && slices.Contains(f.lines(u), line) {
		settings := f.lineSettings(u, line)
		route.DoNotDisturb, route.Forward = settings.DoNotDisturb, settings.Forward
	}
	if route.Forward == "" && len(f.calls(u, line)) >= maxLineCalls {
		return route, errLineBusy
	}
	return route, nil
}

// lineSettings returns a line's settings in force. Forwarding is off while the dial plan or the number patterns reject its destination.
func (f *Feature) lineSettings(u jid.JID, line string) state.Settings {
	own := f.lineAt(u, line)
	settings := state.Of(f.router.State(), u, own.Number)
	settings.Forward, _ = f.plan().Dial(own, settings.Forward) // empty after an error
	if settings.Forward != "" && !f.permitted(settings.Forward) {
		settings.Forward = ""
	}
	return settings
}

// setForwarding forwards a line's calls; an empty destination turns that off.
func (f *Feature) setForwarding(ctx context.Context, u jid.JID, line, destination string) (err error) {
	number := ""
	if destination != "" {
		if number, err = f.admit(ctx, csta.SetForwarding, u, line, destination); err != nil {
			return err
		}
	}
	line = f.lineAt(u, line).Number
	if state.Of(f.router.State(), u, line).Forward == "" && number == "" {
		return nil
	}
	return f.router.Propose(ctx, state.ForwardingEntry(u, line, number))
}
