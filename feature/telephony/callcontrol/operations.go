package callcontrol

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/telephony/callcontrol/state"
	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/internal/sip/csta"
	"muster/router/presencestore"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("callcontrol.status", operation.Reader, "Show the available call control services, and each node's CSTA sessions, monitors and calls.", f.status),
		operation.New("callcontrol.test", operation.HelpDesk, "Check the call control configuration and send OPTIONS to each trunk. No call is placed.", f.test),
		operation.New("callcontrol.show", operation.HelpDesk, "Show a user's lines with their forwarding, do-not-disturb state and controlled calls.", f.show, operation.Sensitive),
		operation.New("callcontrol.dial", operation.HelpDesk, "Ring a user's desk phone and connect it to a number.", f.dialFor, operation.Changes),
		operation.New("callcontrol.hangup", operation.HelpDesk, "End a desk phone call that is under remote call control.", f.hangUp, operation.Changes),
		operation.New("callcontrol.reset", operation.HelpDesk, "Turn off forwarding and do-not-disturb on all lines of a user.", f.reset, operation.Changes),
	}
}

// Personal returns the ad-hoc commands that users run for themselves.
func (f *Feature) Personal() []operation.Operation {
	return []operation.Operation{
		operation.New("callcontrol.call", operation.Reader, "Call a number from my desk phone.", func(ctx context.Context, in *Destination) (*Dialed, error) {
			return f.dialFor(ctx, &Dial{User: operation.CallerOf(ctx).Name, Number: in.Number})
		}, operation.ChangesOften),
	}
}

// Who names a user.
type Who struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// Destination is the input of callcontrol.call.
type Destination struct {
	Number string `json:"number" label:"Phone number" arg:"" help:"Phone number to call."`
}

// Dial is the input of callcontrol.dial.
type Dial struct {
	User   string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Number string `json:"number" label:"Phone number" arg:"" audited:"" help:"Phone number to call."`
	Line   string `json:"line" label:"Line" optional:"" audited:"" help:"Line to call from. Default: the user's first line."`
}

// Dialed is a call that is being placed.
type Dialed struct {
	Call string `json:"call"`
	Line string `json:"line"`
}

func (f *Feature) dialFor(ctx context.Context, in *Dial) (*Dialed, error) {
	u, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	u = u.Bare()
	if _, err := f.authorize(u); err != nil {
		return nil, err
	}
	line, err := f.ownLine(u, in.Line)
	if err != nil {
		return nil, err
	}
	// No auto-answer: the requester may not be at the phone, whose microphone would open.
	id, err := f.makeCall(ctx, u, line, in.Number, false)
	if err != nil {
		return nil, err
	}
	return &Dialed{id, line}, nil
}

// HangUp is the input of callcontrol.hangup.
type HangUp struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Call string `json:"call" label:"Call ID" arg:"" optional:"" audited:"" help:"ID of the call. Omit it to end all of the user's controlled calls."`
}

// Ended is the output of callcontrol.hangup.
type Ended struct {
	operation.Remark
	Calls int `json:"calls"`
}

func (f *Feature) user(name string) (jid.JID, error) {
	u, err := jid.Parse(name)
	if err == nil && !f.router.IsUser(u.Bare()) {
		err = fault.New(fault.NotFound, "callcontrol", name, "user "+name+" does not exist")
	}
	return u.Bare(), err
}

func (f *Feature) hangUp(ctx context.Context, in *HangUp) (*Ended, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	out := &Ended{}
	for _, c := range f.calls(u, "") {
		if in.Call != "" && c.ID != in.Call {
			continue
		}
		if err := f.control(ctx, csta.ClearConnection, c); err == nil {
			out.Calls++
		} else if !fault.Is(err, fault.NotFound) {
			return nil, err
		}
	}
	if in.Call != "" && out.Calls == 0 {
		return nil, fault.New(fault.NotFound, "callcontrol.hangup", in.Call, "the user has no such call; see muster callcontrol show")
	}
	if out.Calls == 0 {
		out.Text = textNoCalls.Text()
	}
	return out, nil
}

// Lines is the output of callcontrol.show.
type Lines struct {
	Lines []Line `json:"lines"`
	Calls []Call `json:"calls"`
}

// Line is a line and its settings.
type Line struct {
	Line         string `json:"line"`
	Forward      string `json:"forward"`
	DoNotDisturb bool   `json:"do_not_disturb"`
}

// Call is a controlled call.
type Call struct {
	Call     string `json:"call"`
	Line     string `json:"line"`
	Number   string `json:"number"`
	Incoming bool   `json:"incoming"`
	State    string `json:"state"`
}

func (f *Feature) show(_ context.Context, in *Who) (*Lines, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	out := &Lines{Lines: []Line{}, Calls: []Call{}}
	for _, line := range f.lines(u) {
		settings := f.lineSettings(u, line)
		out.Lines = append(out.Lines, Line{line, settings.Forward, settings.DoNotDisturb})
	}
	for _, c := range f.calls(u, "") {
		out.Calls = append(out.Calls, Call{c.ID, c.Line, c.Peer, c.Incoming, string(c.State)})
	}
	return out, nil
}

func (f *Feature) reset(ctx context.Context, in *Who) (*Lines, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	for _, line := range f.controllable(u) {
		if err := f.router.Propose(ctx, state.ForwardingEntry(u, line.Number, ""), state.DoNotDisturbEntry(u, line.Number, false)); err != nil {
			return nil, err
		}
	}
	out, err := f.show(ctx, in)
	if err == nil {
		out.Calls = []Call{} // only callcontrol.show reveals them
	}
	return out, err
}

// Status is the output of callcontrol.status.
type Status struct {
	operation.Sentence
	Services []string     `json:"services"`
	Nodes    []NodeStatus `json:"nodes"`
}

// NodeStatus is the load and the failures of one node.
type NodeStatus struct {
	Node     string `json:"node"`
	Sessions int    `json:"sessions"`
	Monitors int    `json:"monitors"`
	Calls    int    `json:"calls"`
	Problem  string `json:"problem,omitempty"`
}

const (
	askStatus rpc.Node[rpc.None, NodeStatus] = "callcontrol.status"

	statusTimeout = 3 * time.Second
)

func (f *Feature) localStatus() (out NodeStatus) {
	if !f.active.Load() {
		return out
	}
	f.router.Soft().Each(f.router.Node(), func(row presencestore.Row) bool {
		if strings.HasPrefix(row.Resource, callPrefix) {
			out.Calls++
		}
		return true
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	for u, all := range f.sessions {
		out.Sessions += len(all)
		out.Monitors += len(f.monitors[u])
	}
	return out
}

func (f *Feature) answerStatus(rpc.None) NodeStatus {
	status := f.localStatus()
	if f.backend != nil {
		status.Problem = strings.Join(f.backend.Problems(), "; ")
	}
	return status
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	out := &Status{Text: textOff.Text(), Services: []string{}, Nodes: []NodeStatus{}}
	if !f.CallControlEnabled() {
		return out, nil
	}
	out.Text = textOn.Text()
	for _, s := range f.services() {
		out.Services = append(out.Services, string(s))
	}
	reports, _ := f.router.Survey(ctx, statusTimeout, askStatus, rpc.None{})
	for _, report := range reports {
		report.Value.Node = report.Node.Name
		out.Nodes = append(out.Nodes, report.Value)
	}
	slices.SortFunc(out.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Node, b.Node) })
	return out, nil
}

func (f *Feature) test(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	live := f.router.Live().With(draft.Settings(ctx))
	me, _ := cluster.NodeByID(f.router.State(), f.router.Node())
	if !live.Bool(setEnabled) {
		return &operation.TestReport{Text: textOff.Text(), Failed: true, Steps: []operation.Step{{Server: me.Name, Step: "settings", Result: "to turn it on, set callcontrol.enabled to true"}}}, nil
	}
	patterns := operation.Step{Server: me.Name, Step: "allowed numbers", OK: true, Result: live.String(setAllowed)}
	if patterns.Result == "" {
		patterns.OK, patterns.Result = false, "every destination is rejected; set callcontrol.allowed_numbers"
	}
	out := &operation.TestReport{Text: textTestPassed.Text(), Steps: []operation.Step{patterns}}
	steps, usable := []operation.Step{{Server: me.Name, Step: "SIP listener", Result: fault.Public(errNoBackend)}}, false
	if f.backend != nil {
		steps, usable = f.backend.Test(ctx)
	}
	out.Steps = append(out.Steps, steps...)
	switch {
	case !usable || !patterns.OK:
		out.Text, out.Failed = textTestFailed.Text(), true
	case slices.ContainsFunc(steps, func(s operation.Step) bool { return !s.OK }):
		out.Text, out.Failed = textTestDegraded.Text(), true
	}
	return out, nil
}
