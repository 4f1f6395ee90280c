package calendar

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/presence/calendar/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/freebusy"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/internal/rpc"
	"muster/monitor/health"
	"muster/router/secret"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](accountPassword, f.secretOwner),
		operation.New("calendar.status", operation.Reader, "Show the status of the calendar integration.", f.status),
		operation.New("calendar.test", operation.HelpDesk, "Test the calendar server connection and show each step's result and duration.", f.test),
		operation.Editing(operation.New("calendar.person", operation.HelpDesk, "Turn a user's calendar presence on or off, or set the user's mailbox.", f.person, operation.Commits, operation.Patches), f.currentChoice),
	)
}

// On reports whether calendars are read.
func (f *Feature) On() bool { return f.server != nil && f.server.Settings() != "" }

// Personal returns what people choose for themselves from their clients.
func (f *Feature) Personal() []operation.Operation {
	choose := func(off bool) func(context.Context, *operation.None) (*Done, error) {
		return func(ctx context.Context, _ *operation.None) (*Done, error) { return f.choose(ctx, off) }
	}
	return []operation.Operation{
		operation.New("calendar.hide", operation.Reader, "Stop showing my contacts when I am in a meeting.", choose(true), operation.ChangesOften),
		operation.New("calendar.show", operation.Reader, "Show my contacts when I am in a meeting, without its details.", choose(false), operation.ChangesOften),
	}
}

// choose does what the user wants who asks. Which mailbox is the user's stays as it is.
func (f *Feature) choose(ctx context.Context, off bool) (*Done, error) {
	who, err := jid.Parse(operation.CallerOf(ctx).Name)
	if err != nil {
		return nil, err
	}
	p := state.Of(f.router.State(), who.Bare().String())
	p.Off = off
	if err := f.router.Propose(ctx, state.PersonEntry(who, p)); err != nil {
		return nil, err
	}
	if off {
		return &Done{operation.Sentence{Text: textCalendarOwnOff.Text()}}, nil
	}
	return &Done{operation.Sentence{Text: textCalendarOwnOn.Text()}}, nil
}

const askWatch rpc.Node[rpc.None, *Status] = "calendar.watch"

const (
	askTime  = 3 * time.Second // for nodes to say which of them reads
	examples = 20              // mailboxes with problems that a status lists
)

// noServer is what to do where there is none.
var noServer = textCalendarOff.Text()

// Status is how reading calendars goes.
type Status struct {
	operation.Sentence
	Node        string    `json:"node"` // that reads
	People      int       `json:"people"`
	Read        int       `json:"read"` // of them, whose calendar is known
	InMeeting   int       `json:"in_meeting"`
	OutOfOffice int       `json:"out_of_office"`
	Overdue     int       `json:"overdue"` // calendars that were not read within calendar.interval
	Last        time.Time `json:"last"`    // success
	Next        time.Time `json:"next"`    // question, where the server is left alone
	Since       time.Time `json:"since"`   // of the problem
	Problem     string    `json:"problem"`
	Unknown     int       `json:"unknown"` // mailboxes that cannot be read
	Mailboxes   []Mailbox `json:"mailboxes"`
}

// known is a status with what only figures are made of.
type known struct {
	Status
	asked map[string]float64
	off   bool
}

// Mailbox is one that cannot be read.
type Mailbox struct {
	User    string `json:"user"`
	Mailbox string `json:"mailbox"`
	Problem string `json:"problem"`
}

// report is what the node that reads knows.
func (w *watch) report(now time.Time) *known {
	out := &known{Mailboxes: []Mailbox{}, asked: map[string]float64{}}
	node, _ := cluster.NodeByID(w.f.router.State(), w.f.router.Node())
	out.Node = node.Name
	w.mu.Lock()
	defer w.mu.Unlock()
	out.off = w.settings == ""
	for _, p := range w.people { // order: counted, and sorted below
		if p.mailbox == "" {
			continue
		}
		out.People++
		if !p.read.IsZero() && p.problem == nil {
			out.Read++
		}
		switch {
		case !p.shown.End.After(now):
		case p.shown.Status == freebusy.Away:
			out.OutOfOffice++
		default:
			out.InMeeting++
		}
		if p.problem != nil {
			out.Mailboxes = append(out.Mailboxes, Mailbox{p.user.String(), p.mailbox, sentence(p.problem)})
		}
	}
	slices.SortFunc(out.Mailboxes, func(a, b Mailbox) int { return strings.Compare(a.User, b.User) })
	out.Unknown = len(out.Mailboxes)
	out.Mailboxes = out.Mailboxes[:min(len(out.Mailboxes), examples)]
	since, trouble := w.problem()
	behind := w.lag(now)
	out.Last, out.Since, out.Overdue = w.last, since, behind.calendars
	if trouble != nil {
		out.Problem, out.Next = sentence(trouble), now.Add(w.f.server.System().Delay())
	}
	// order: copied
	maps.Copy(out.asked, w.asked)
	switch {
	case out.off:
		out.Text = noServer
	case trouble != nil && (w.last.IsZero() || w.denied):
		out.Text = textCalendarFailing.Text()
	case trouble != nil:
		out.Text = textCalendarStale.Text(now.Sub(w.last).Round(time.Second).String())
	case behind.calendars > 0:
		out.Text, out.Problem = textCalendarBehind.Text(), behind.text()
	case w.last.IsZero(), out.Read+out.Unknown < out.People:
		out.Text = textCalendarStarting.Text()
	default:
		out.Text = textCalendarWorking.Text(out.InMeeting, out.People)
		if w.deaf != nil {
			out.Text = textCalendarPolled.Text(out.Text, sentence(w.deaf))
		}
	}
	return out
}

// sentence is an error as administrators read it.
func sentence(err error) string {
	if fault.CodeOf(err) == fault.Internal {
		return err.Error() // one of the server's
	}
	return fault.Public(err)
}

func (f *Feature) now() *known {
	f.mu.Lock()
	w := f.watch
	f.mu.Unlock()
	if w == nil {
		return nil
	}
	return w.report(time.Now())
}

// answerWatch tells another node, if this one reads.
func (f *Feature) answerWatch(rpc.None) *Status {
	s := f.now()
	if s == nil {
		return nil
	}
	return &s.Status
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	if !f.On() {
		return &Status{Text: noServer, Mailboxes: []Mailbox{}}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, s := range f.router.CallNodes(ctx, askWatch, rpc.None{}) { // order: one of them reads
		if s != nil {
			return s, nil
		}
	}
	return &Status{Text: textCalendarNoNode.Text(), Mailboxes: []Mailbox{}}, nil
}

// Query says how far to go.
type Query struct {
	User string `json:"user" label:"User" arg:"" optional:"" account:"" help:"User whose calendar to read. If omitted, only the connection is tested."`
}

// account returns a user, whose domain may be left out where there is one.
func (f *Feature) account(name string) (user.User, error) {
	name = operation.CompleteUser(name, config.Domains(f.router.State()))
	who, err := jid.Parse(name)
	if err != nil {
		return user.User{}, err
	}
	u, ok := user.Get(f.router.State(), who.Bare().String())
	if !ok {
		return u, fault.New(fault.NotFound, "calendar", name, "there is no user "+name)
	}
	return u, nil
}

func (f *Feature) test(ctx context.Context, q *Query) (*operation.TestReport, error) {
	mailbox := ""
	if q.User != "" {
		u, err := f.account(q.User)
		if err != nil {
			return nil, err
		}
		if mailbox = f.mailboxWith(f.router.Live().With(draft.Settings(ctx)), u); mailbox == "" {
			return &operation.TestReport{Text: "The calendar of " + u.Name + " is not read: the user has no presence, or calendar presence is off for the user (muster calendar person).", Steps: []operation.Step{}}, nil
		}
		if !state.ValidMailbox(mailbox) {
			return &operation.TestReport{Text: "The calendar of " + u.Name + " cannot be read: " + mailbox + " is not a valid mailbox address.", Failed: true, Steps: []operation.Step{}}, nil
		}
	}
	if f.server == nil || !f.On() && !draft.In(ctx) {
		return &operation.TestReport{Text: noServer, Failed: true, Steps: []operation.Step{}}, nil
	}
	out := &operation.TestReport{Text: textCalendarTestPassed.Text(), Steps: []operation.Step{}}
	if mailbox == "" {
		out.Text = textCalendarTestUnread.Text()
	}
	for _, s := range f.server.Examine(ctx, mailbox) {
		out.Steps = append(out.Steps, s)
		if !s.OK && !out.Failed {
			out.Failed = true
			out.Text = textCalendarTestFailed.Text(s.Server, s.Step)
			if s.Server == "" {
				out.Text = textCalendarTestIncomplete.Text()
			}
		}
	}
	return out, nil
}

// Choice is what is wanted for somebody.
type Choice struct {
	User     string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Calendar string `json:"calendar" label:"Show calendar presence" arg:"" enum:"on,off" help:"Whether the user's calendar affects the user's presence."`
	Mailbox  string `json:"mailbox" label:"Mailbox address" clear:"none" help:"Email address of the user's mailbox, or none for the cluster-wide pattern. If omitted, it stays unchanged."`
}

func (f *Feature) currentChoice(_ context.Context, in *Choice) error {
	u, err := f.account(in.User)
	p := state.Of(f.router.State(), u.Name)

	in.Calendar, in.Mailbox = "on", p.Mailbox
	if p.Off {
		in.Calendar = "off"
	}
	return err
}

func (f *Feature) person(ctx context.Context, in *Choice) (*Choice, error) {
	u, err := f.account(in.User)
	if err != nil {
		return nil, err
	}
	who, err := jid.Parse(u.Name)
	if err != nil {
		return nil, err
	}

	out := *in
	out.Mailbox = operation.Patched(in.Mailbox, state.Of(f.router.State(), u.Name).Mailbox)
	return &out, f.router.Propose(ctx, state.PersonEntry(who, state.Person{Off: in.Calendar == "off", Mailbox: out.Mailbox}))
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

var accountPassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "calendar", Name: SecretName, About: "password or client secret of the account that reads calendars"}},
	Field:   "password", FieldLabel: "Password", FieldHelp: "Password or client secret.",
	Set: secret.Action{Operation: "calendar.password", Help: "Set the password or client secret of the account that reads calendars.",
		Done: textCalendarPasswordSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner {
	owner := secret.Owner{Router: f.router}
	if f.server != nil {
		owner.System = f.server.System()
	}
	return owner
}

// quiet is how long a server may be silent before an alarm tells it: a restart is none.
const quiet = 2 * time.Minute

// Alarms implements health.Reporter. The node that reads has them.
func (f *Feature) Alarms() []health.Alarm {
	f.mu.Lock()
	w := f.watch
	f.mu.Unlock()
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, keep := time.Now(), f.router.Live().Duration(setKeep)
	since, trouble := w.problem()
	if trouble == nil || now.Sub(since) < quiet && !fault.Is(trouble, fault.Unauthorized) && !fault.Is(trouble, fault.Forbidden) {
		if behind := w.lag(now); behind.oldest > behind.interval+quiet {
			return []health.Alarm{alarmLag.Alarm(behind.text())}
		}
		return nil
	}
	reason := textCalendarFailedCached.Text(sentence(trouble))
	if known := w.last; known.IsZero() || w.denied || now.Sub(known) > keep {
		reason = textCalendarFailed.Text(sentence(trouble))
	}
	return []health.Alarm{alarmFailed.AlarmSince(since, reason)}
}

// Metrics implements metric.Source. The node that reads has them.
func (f *Feature) Metrics() []metric.Sample {
	s := f.now()
	if s == nil || s.off {
		return nil
	}
	out := []metric.Sample{
		metric.Gauge("muster_calendar_people", "Users with calendar presence enabled.", float64(s.People)),
		metric.Gauge("muster_calendar_read", "Users whose calendar has been read.", float64(s.Read)),
		metric.Gauge("muster_calendar_in_meeting", "Users shown as in a meeting.", float64(s.InMeeting)),
		metric.Gauge("muster_calendar_overdue", "Calendars that were not read within calendar.interval.", float64(s.Overdue)),
	}
	if !s.Last.IsZero() {
		out = append(out, metric.Gauge("muster_calendar_age_seconds", "Time since the calendar server last answered.", time.Since(s.Last).Seconds()))
	}
	for _, outcome := range []string{"answered", "put_off", "refused", "failed"} {
		out = append(out, metric.Counter("muster_calendar_requests_total", "Requests to the calendar server, by outcome.", s.asked[outcome], metric.Label{Name: "outcome", Value: outcome}))
	}
	return out
}
