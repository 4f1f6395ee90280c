package move

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/log"
	"muster/monitor/health"
)

const (
	maxUsers    = 1000 // in one command, and in one listing
	consentWait = 3 * time.Second
	stuckAfter  = 10 * time.Minute
)

var (
	alarmStuck = health.DeclareAlarm(health.Condition{Name: "move-stuck", Scope: health.Cluster, Severity: health.Warning,
		Title: "A user's move between clusters is stuck", Page: "features/move", Action: "move.status",
		Effect: "A user's move between clusters has made no progress for 10 minutes. If the move is in the `switching`, `forwarding` or `receiving` phase, the user may be unable to log in.",
		Remedy: "Read the cause in the move's status. The move resumes automatically. To cancel it, run `muster move cancel` on the source cluster."})

	textStuck     = phrase.New("alarm.move-stuck", "user moves are not progressing (stuck: %d, such as %s: %s); see muster move status")
	textStarted   = phrase.New("move.started", "Users being moved to %s: %d. Follow the progress with muster move status.")
	textCancelled = phrase.New("move.cancelled", "Moves cancelled: %d.")
	textStatus    = phrase.New("move.status", "Moves in progress: %d. Done: %d. Cancelled: %d.")
)

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

var phaseNames = map[uint32]string{state.Queued: "queued", state.Copying: "copying", state.Switching: "switching",
	state.Receiving: "receiving", state.Releasing: "receiving", state.Returning: "returning", state.Done: "done", state.Cancelled: "cancelled"}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("user.move", operation.Administrator, "Move users to a peer cluster, with their passwords, rosters, message archives and other data.", f.start, operation.Changes),
		operation.New("move.status", operation.HelpDesk, "List the moves of users to and from peer clusters, with their progress.", f.status),
		operation.New("move.cancel", operation.Administrator, "Cancel unfinished moves. The users stay on the source cluster.", f.cancel, operation.Changes),
	}
}

// Request is the input of user.move.
type Request struct {
	Users []string `json:"users" label:"Users" arg:"" account:"" also:"unknown" help:"JIDs of the users, at most 1000."`
	To    string   `json:"to" label:"Target cluster" required:"" audited:"" help:"Name of the target cluster. Its peering.accept_moves_from must list this cluster."`
	Force bool     `json:"force" label:"Move despite legal holds and ethical walls" help:"Also move users under a legal hold or behind an ethical wall. First place the hold on the target, and check that the wall applies there."`
}

// AuditSubject implements operation.Described.
func (in *Request) AuditSubject() string {
	subject := strings.Join(slices.Compact(slices.Sorted(slices.Values(in.Users))), " ") + " to=" + in.To
	if in.Force {
		subject += " force=true"
	}
	return subject
}

// Result is the result of user.move and move.cancel.
type Result struct {
	operation.Sentence
	Users []string `json:"users"`
}

func parseUsers(op string, given []string) (names []string, err error) {
	if len(given) > maxUsers {
		return nil, fault.New(fault.TooLarge, op, "", "one command takes at most 1000 users; split the list")
	}
	for _, text := range given {
		j, err := jid.Parse(text)
		if err != nil || j.Local == "" || !j.IsBare() {
			return nil, fault.New(fault.BadRequest, op, text, jid.ExplainUser(text))
		}
		names = append(names, j.String())
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// start checks all users before it moves any. A user who is already being moved to that cluster is accepted, so that the command can be repeated.
func (f *Feature) start(ctx context.Context, in *Request) (*Result, error) {
	names, err := parseUsers("user.move", in.Users)
	if err != nil {
		return nil, err
	}
	peer, ok := f.mesh.PeerByName(strings.ToLower(strings.TrimSpace(in.To)))
	if !ok {
		return nil, fault.New(fault.NotFound, "user.move", in.To, "there is no peer named "+in.To+"; muster status peer shows the peers")
	}
	r := f.r.State()
	var entries []*log.Entry
	for _, name := range names {
		refuse := func(code fault.Code, text string) (*Result, error) {
			return nil, fault.New(code, "user.move", name, text+"; no move was started")
		}
		protected := f.checkProtection(name, peer.Name, in.Force)
		switch u, exists := user.Get(r, name); {
		case state.Active(r, name).GetPeer() == peer.ID && !state.Active(r, name).Incoming:
		case user.Moving(r, name):
			return refuse(fault.Conflict, name+" is already being moved")
		case !exists:
			return refuse(fault.NotFound, "this cluster has no user "+name)
		case ldapRefusal(u) != "":
			return refuse(fault.NotAllowed, ldapRefusal(u))
		case user.IsLastAdmin(r, u):
			return refuse(fault.NotAllowed, name+" is the last administrator of this cluster")
		case !user.MessagesSettled(r, name):
			return refuse(fault.Unavailable, "the messages of "+name+" are still being renamed or purged")
		case protected != nil:
			return refuse(fault.CodeOf(protected), fault.Public(protected))
		case in.Force:
			entries = append(entries, state.StartEntry(rand.Uint64()|1, name, peer.ID, peer.Name, false))
		default:
			entries = append(entries, state.RecheckedStartEntry(rand.Uint64()|1, name, peer.ID, peer.Name))
		}
	}
	if err := f.askConsent(ctx, peer.ID); err != nil && len(entries) > 0 {
		return nil, err
	}
	if err := f.proposeAll(ctx, entries); err != nil {
		return nil, err
	}
	return &Result{operation.Sentence{Text: textStarted.Text(peer.Name, len(names))}, names}, nil
}

// askConsent returns the refusal of a target that does not accept this cluster's users. If it does not answer, the moves wait for it.
func (f *Feature) askConsent(ctx context.Context, peerID string) error {
	ctx, cancel := context.WithTimeout(ctx, consentWait)
	defer cancel()
	if err := f.submit(ctx, peerID, methodConsent, nothing{}); fault.Is(err, fault.Forbidden) {
		return fault.New(fault.NotAllowed, "user.move", "", fault.Public(err)+"; no move was started")
	}
	return nil
}

// Cancellation is the input of move.cancel.
type Cancellation struct {
	Users []string `json:"users" label:"Users" arg:"" optional:"" account:"" also:"unknown" help:"JIDs of the users."`
	All   bool     `json:"all" label:"All moves" help:"Cancel every move that can still be cancelled."`
}

func (f *Feature) cancel(ctx context.Context, in *Cancellation) (*Result, error) {
	names, err := parseUsers("move.cancel", in.Users)
	if err != nil {
		return nil, err
	}
	if in.All == (len(names) > 0) {
		return nil, fault.New(fault.BadRequest, "move.cancel", "", "name the users, or use --all")
	}
	if in.All {
		names = slices.AppendSeq(names, state.ActiveTable.Keys(f.r.State()))
		operation.NameTargets(ctx, names)
	}
	out := &Result{Users: []string{}}
	for _, name := range names {
		err := f.cancelOne(ctx, name)
		for tries := len(phaseNames); fault.Is(err, fault.Stale) && tries > 0; tries-- {
			err = f.cancelOne(ctx, name)
		}
		if err == nil {
			out.Users = append(out.Users, name)
		} else if !in.All || !permanent(err) {
			return nil, err
		}
	}
	out.Text = textCancelled.Text(len(out.Users))
	return out, nil
}

func (f *Feature) cancelOne(ctx context.Context, name string) error {
	const reason = "cancelled by an administrator"
	switch m := state.Active(f.r.State(), name); {
	case m == nil:
		return fault.New(fault.NotFound, "move.cancel", name, name+" is not being moved; check the user name")
	case !m.Incoming:
		return f.enter(ctx, m, state.Cancelled, reason)
	case m.Phase == state.Returning:
		return nil
	case m.Complete:
		return fault.New(fault.Conflict, "move.cancel", name, "the move of "+name+" cannot be cancelled here, because the source cluster "+m.PeerName+" may already have deleted the account; cancel the move on that cluster")
	default:
		return f.enter(ctx, m, state.Returning, reason)
	}
}

// Filter is the input of move.status.
type Filter struct {
	User   string `json:"user" label:"User" arg:"" optional:"" account:"" also:"former" help:"JID of one user. Empty: all moves of the last 30 days."`
	Search string `json:"search" label:"Search text" help:"List only moves whose user, peer cluster, phase or problem contains these words."`
}

// Status is the result of move.status.
type Status struct {
	operation.Sentence
	Moves []Progress `json:"moves"` // unfinished ones first, then the newest
	operation.Cutoff
}

// Progress describes one move.
type Progress struct {
	User      string    `json:"user"`
	Direction string    `json:"direction"` // "to" or "from"
	Peer      string    `json:"peer"`
	Phase     string    `json:"phase"`
	Messages  int       `json:"messages"` // copied so far
	Updated   time.Time `json:"updated"`
	Problem   string    `json:"problem"`
}

func direction(m *state.Move) string {
	if m.Incoming {
		return "from"
	}
	return "to"
}

func (f *Feature) status(_ context.Context, in *Filter) (*Status, error) {
	r, all := f.r.State(), []*state.Move(nil)
	count := map[uint32]int{}
	add := func(m *state.Move) {
		wanted := (in.User == "" || in.User == m.User) && operation.Matches(in.Search, m.User, m.PeerName, phaseNames[m.Phase], m.Problem)
		if wanted && (m.Phase < state.Done || time.Since(time.Unix(0, m.Advanced)) < state.Retention) {
			all = append(all, m)
			count[m.Phase]++
		}
	}
	for m := range state.ActiveTable.Values(r) {
		add(m)
	}
	active := len(all)
	for m := range state.FinishedTable.Values(r) {
		add(m)
	}
	slices.SortStableFunc(all[active:], func(a, b *state.Move) int { return cmp.Compare(b.Advanced, a.Advanced) })
	out := &Status{Text: textStatus.Text(active, count[state.Done], count[state.Cancelled]), Moves: []Progress{}, More: len(all) > maxUsers}
	for _, m := range all[:min(len(all), maxUsers)] {
		phase := phaseNames[m.Phase]
		if m.Phase == state.Switching && user.Departing(r, m.User) {
			phase = "forwarding"
		}
		out.Moves = append(out.Moves, Progress{m.User, direction(m), m.PeerName, phase, int(m.Messages), time.Unix(0, m.Advanced).UTC(), m.Problem})
	}
	return out, nil
}

// census counts the active moves and returns the stuck ones. One that only waits for its turn has no problem.
func census(r fsm.Reader, now time.Time) (active int, stuck []*state.Move) {
	for m := range state.ActiveTable.Values(r) {
		active++
		if m.Problem != "" && now.Sub(time.Unix(0, m.Advanced)) > stuckAfter {
			stuck = append(stuck, m)
		}
	}
	return active, stuck
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	if _, stuck := census(f.r.State(), time.Now()); len(stuck) > 0 {
		return []health.Alarm{alarmStuck.Alarm(textStuck.Text(len(stuck), stuck[0].User, stuck[0].Problem))}
	}
	return nil
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	active, stuck := census(f.r.State(), time.Now())
	return []metric.Sample{
		metric.Gauge("muster_user_moves_active", "Unfinished moves of users to and from peer clusters.", float64(active)),
		metric.Gauge("muster_user_moves_stuck", "Moves of users that have made no progress for 10 minutes.", float64(len(stuck))),
	}
}
