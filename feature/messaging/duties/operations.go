package duties

import (
	"cmp"
	"context"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

// The operations that change the holders. The audit log has members' own changes under the same names.
const (
	opTake     = "duty.take"
	opHandOver = "duty.hand-over"
	opRelease  = "duty.release"
)

const (
	defaultAnswerTime = 5 * time.Minute
	minAnswerTime     = time.Second
	maxAnswerTime     = 7 * 24 * time.Hour
	maxName           = 60 // characters; with four bytes each, it fits a display name
)

var (
	textBadName       = phrase.New("duty.bad-name", "a duty needs a name of one line, with at most %d characters")
	textBadAnswerTime = phrase.New("duty.bad-answer-time", "%q is not a duration from 1s to 7d, such as 5m")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	const admin, helpDesk = operation.Administrator, operation.HelpDesk
	return []operation.Operation{
		operation.New("duty.list", operation.Reader, "List the duties with their holders and open conversations.", f.list),
		operation.New("duty.show", operation.Reader, "Show a duty with its holders and the ends of their shifts.", f.show),
		operation.New("duty.create", admin, "Create a duty: a JID that reaches whichever members of a user group are on call.", f.create, operation.Commits),
		operation.Editing(operation.New("duty.set", admin, "Change a duty's name, user group or answer time.", f.set, operation.Commits, operation.Patches), f.current),
		operation.New("duty.delete", admin, "Delete a duty that has no open conversation.", f.delete, operation.Commits, operation.Confirms("The duty {duty} was deleted."),
			operation.Destroys("This permanently deletes the duty. Askers keep their conversations, but no later duty can read them, and no user can get the JID.")),
		operation.New(opTake, helpDesk, "Put members on duty in place of the present holders.", f.take, operation.Commits),
		operation.New(opHandOver, helpDesk, "Hand one holder's duty over to another member.", f.handOver, operation.Commits),
		operation.New(opRelease, helpDesk, "Take holders off duty.", f.release, operation.Commits),
	}
}

// Named is the input of duty.show and duty.delete.
type Named struct {
	Duty string `json:"duty" label:"Duty" arg:"" account:"any" help:"JID of the duty."`
}

// NewDuty is the input of duty.create.
type NewDuty struct {
	Duty       string `json:"duty" label:"Duty" arg:"" account:"any" also:"new" help:"JID of the duty, such as servicedesk@example.com. No user can ever have it."`
	Name       string `json:"name" label:"Name" required:"" audited:"" help:"Name under which users find the duty."`
	Group      string `json:"group" label:"Group" required:"" group:"" help:"Name or ID of the user group whose members may hold the duty."`
	AnswerTime string `json:"answer_time" label:"Answer time" audited:"" help:"Time after which an unanswered question alerts the whole group (default: 5m)."`
}

// Edit is the input of duty.set.
type Edit struct {
	Duty       string `json:"duty" label:"Duty" arg:"" account:"any" help:"JID of the duty."`
	Name       string `json:"name" label:"Name" audited:"" help:"Name under which users find the duty."`
	Group      string `json:"group" label:"Group" group:"" help:"Name or ID of the user group whose members may hold the duty."`
	AnswerTime string `json:"answer_time" label:"Answer time" audited:"" help:"Time after which an unanswered question alerts the whole group."`
}

// Takeover is the input of duty.take.
type Takeover struct {
	Duty  string   `json:"duty" label:"Duty" arg:"" account:"any" help:"JID of the duty."`
	Users []string `json:"users" label:"Users" arg:"" account:"any" help:"Members who hold the duty from now on."`
	Until string   `json:"until" label:"Until" audited:"" help:"End of the shift: 18:00 or 2027-01-18 18:00 in the node's time zone, an RFC 3339 time, or a duration such as 8h (default: none)."`
	Join  bool     `json:"join" label:"Keep the present holders" help:"Add the users to the present holders instead of replacing them."`
}

// Handover is the input of duty.hand-over.
type Handover struct {
	Duty  string `json:"duty" label:"Duty" arg:"" account:"any" help:"JID of the duty."`
	From  string `json:"from" label:"Present holder" arg:"" account:"any" help:"Holder who goes off duty."`
	To    string `json:"to" label:"Next holder" arg:"" account:"any" help:"Member who takes that holder's place."`
	Until string `json:"until" label:"Until" audited:"" help:"End of the shift: 18:00 or 2027-01-18 18:00 in the node's time zone, an RFC 3339 time, or a duration such as 8h (default: none)."`
}

// Release is the input of duty.release.
type Release struct {
	Duty  string   `json:"duty" label:"Duty" arg:"" account:"any" help:"JID of the duty."`
	Users []string `json:"users" label:"Users" arg:"" optional:"" account:"any" help:"Holders who go off duty (default: all)."`
}

// List is the result of duty.list.
type List struct {
	Duties []Line `json:"duties" label:"Duties"`
}

// Line is a duty in that list.
type Line struct {
	Duty    string `json:"duty" label:"Duty"`
	Name    string `json:"name"`
	Group   string `json:"group"`
	OnDuty  string `json:"on_duty" label:"On duty"`
	Open    int    `json:"open" label:"Open conversations"`
	Waiting int    `json:"waiting" label:"Unanswered"`
}

// Details describes a duty.
type Details struct {
	Duty         string    `json:"duty" label:"Duty"`
	Name         string    `json:"name"`
	Group        string    `json:"group"`
	Members      int       `json:"members"` // who may hold it
	AnswerTime   string    `json:"answer_time" label:"Answer time"`
	Open         int       `json:"open" label:"Open conversations"`
	Waiting      int       `json:"waiting" label:"Unanswered"`
	WaitingSince time.Time `json:"waiting_since,omitzero" label:"Oldest unanswered question"`
	Holders      []Shift   `json:"holders" label:"On duty"`
}

// Shift is a holder of a duty.
type Shift struct {
	User  string    `json:"user"`
	Until time.Time `json:"until,omitzero" label:"Until"`
}

func (f *Feature) describe(d state.Duty) *Details {
	out := &Details{Duty: d.JID.String(), Name: d.Name, Group: groups.Names(f.r.State(), []string{d.Group})[0],
		AnswerTime: formatAnswerTime(d.AnswerTime), Holders: []Shift{}}
	for _, h := range d.Holders(f.r.State()) {
		out.Holders = append(out.Holders, Shift{h.JID.String(), h.Until})
	}

	for _, w := range f.byWait(d) {
		out.Open++
		if w.First != 0 {
			out.Waiting++
			out.WaitingSince = cmp.Or(out.WaitingSince, w.Since)
		}
	}
	return out
}

// formatAnswerTime leaves out trailing zeros: 5m instead of 5m0s.
func formatAnswerTime(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}

func (f *Feature) list(context.Context, *operation.None) (*List, error) {
	out := &List{Duties: []Line{}}
	for _, d := range state.All(f.r.State()) {
		details := f.describe(d)
		var holders []string
		for _, h := range details.Holders {
			holders = append(holders, h.User)
		}
		out.Duties = append(out.Duties, Line{details.Duty, d.Name, details.Group, strings.Join(holders, ", "), details.Open, details.Waiting})
	}
	return out, nil
}

func (f *Feature) show(_ context.Context, in *Named) (*Details, error) {
	d, err := state.Find(f.r.State(), in.Duty)
	if err != nil {
		return nil, err
	}

	out := f.describe(d)
	out.Members = len(d.Members(f.r.State()))
	return out, nil
}

// showAfter returns a duty after a change.
func (f *Feature) showAfter(ctx context.Context, duty string, changed error) (*Details, error) {
	if changed != nil {
		return nil, changed
	}
	return f.show(ctx, &Named{duty})
}

// readEdit validates the fields that are not empty.
func (f *Feature) readEdit(in Edit) (d state.Duty, err error) {
	if d.JID, err = jid.Parse(in.Duty); err != nil || d.JID.Local == "" {
		return d, fault.New(fault.BadRequest, "duty", "duty", jid.ExplainUser(in.Duty))
	}

	d.Name = strings.TrimSpace(in.Name)
	if utf8.RuneCountInString(d.Name) > maxName || strings.ContainsFunc(d.Name, unicode.IsControl) || d.Name == "" && in.Name != "" {
		return d, fault.New(fault.BadRequest, "duty", "name", textBadName.Text(maxName))
	}

	if in.AnswerTime != "" {
		d.AnswerTime, err = config.ParseDuration(strings.TrimSpace(in.AnswerTime))
		if err != nil || d.AnswerTime < minAnswerTime || d.AnswerTime > maxAnswerTime {
			return d, fault.New(fault.BadRequest, "duty", "answer_time", textBadAnswerTime.Text(in.AnswerTime))
		}
	}

	if in.Group != "" {
		g, err := groups.One(in.Group, groups.Named(f.r.State(), in.Group))
		if err != nil {
			return d, operation.AtField("group", err)
		}
		d.Group = g.ID
	}
	return d, nil
}

func (f *Feature) create(ctx context.Context, in *NewDuty) (*Details, error) {
	d, err := f.readEdit(Edit(*in))
	if err != nil {
		return nil, err
	}

	d.AnswerTime = cmp.Or(d.AnswerTime, defaultAnswerTime)
	return f.showAfter(ctx, in.Duty, f.r.Propose(ctx, state.CreateEntry(d)))
}

func (f *Feature) set(ctx context.Context, in *Edit) (*Details, error) {
	d, err := f.readEdit(*in)
	if err != nil {
		return nil, err
	}
	return f.showAfter(ctx, in.Duty, f.r.Propose(ctx, state.EditEntry(d)))
}

func (f *Feature) current(_ context.Context, in *Edit) error {
	d, err := state.Find(f.r.State(), in.Duty)
	if err == nil {
		in.Name, in.Group, in.AnswerTime = d.Name, groups.Names(f.r.State(), []string{d.Group})[0], formatAnswerTime(d.AnswerTime)
	}
	return err
}

func (f *Feature) delete(ctx context.Context, in *Named) (*operation.None, error) {
	d, err := state.Find(f.r.State(), in.Duty)
	if err != nil {
		return nil, err
	}
	if compliance.LosesConversations(f.r.State()) {
		return nil, fault.New(fault.NotAllowed, "duty.delete", in.Duty, "at cluster version 10, the compliance record would lose the link between the duty and its conversations; run muster cluster version raise first")
	}
	return &operation.None{}, f.r.Propose(ctx, state.DeleteEntry(d.JID))
}

// changeNamed is change for an operation.
func (f *Feature) changeNamed(ctx context.Context, duty, until string, s state.Shift) (*Details, error) {
	d, err := state.Find(f.r.State(), duty)
	if err != nil {
		return nil, err
	}
	if s.Until, err = parseEnd(until, time.Now()); err != nil {
		return nil, err
	}
	return f.showAfter(ctx, duty, f.change(ctx, d, s))
}

func (f *Feature) take(ctx context.Context, in *Takeover) (*Details, error) {
	return f.changeNamed(ctx, in.Duty, in.Until, state.Shift{Begin: in.Users, Replace: !in.Join})
}

func (f *Feature) handOver(ctx context.Context, in *Handover) (*Details, error) {
	return f.changeNamed(ctx, in.Duty, in.Until, state.Shift{End: []string{in.From}, Begin: []string{in.To}})
}

func (f *Feature) release(ctx context.Context, in *Release) (*Details, error) {
	return f.changeNamed(ctx, in.Duty, "", state.Shift{End: in.Users, Replace: len(in.Users) == 0})
}
