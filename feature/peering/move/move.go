// Package move moves users to peer clusters, and tells peers about renamed and deleted users. cmd/internal/modules lists it.
//
// The source drives a move (source.go) and the target serves its calls (target.go). The target reserves the JID and takes
// the archive. Then the source locks the account, and the target creates a locked copy. Once the target has confirmed it,
// the source removes its own account, forwards the last messages, and lets the target unlock.
//
// Invariants: a user can log in on at most one of two peered clusters; the source alone decides between completion and
// cancellation; every step can be repeated, and progress is replicated, so any node resumes a move; a target accepts data
// only for a JID that it has reserved for that peer with its administrator's consent.
package move

import (
	"context"
	"fmt"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
	"muster/router/userdata"
)

var setAcceptFrom = config.String(peering.AcceptMovesSetting, "", nil, config.Cluster,
	"Names of the peer clusters that may move their users to this cluster. Empty: none.").List(config.Spaces)

const (
	concurrentMoves = 4 // per peer, while the archive is copied
	firstRetry      = 250 * time.Millisecond
	longestRetry    = 5 * time.Second
	writeTimeout    = 30 * time.Second
)

// Accounts reads and writes the data of accounts.
type Accounts interface {
	ExportProfile(ctx context.Context, who jid.JID, after string, rewrite func(*stanza.Element)) (xml, next string, err error)
	ImportProfile(ctx context.Context, who jid.JID, xml string, rewrite func(*stanza.Element)) error
	Portable(u user.User) []byte
	Kinds() []userdata.Kind
	ReadArchive(ctx context.Context, q message.Query) (message.Page, error)
}

// Rosters is the roster feature. Contacts can change the roster of a locked user, so it moves with the account, not with the profile.
type Rosters interface {
	Snapshot(r fsm.Reader, owner jid.JID) (snapshot []byte, unchanged fsm.Condition)
	Subscribed(r fsm.Reader, owner, contact jid.JID) bool
}

// Feature implements moves on one node.
type Feature struct {
	r        *router.Router
	mesh     *peering.Feature
	accounts Accounts
	rosters  Rosters
	aliases  Aliases
	messages Messages
	renamed  jobs.Signal // wakes the job peer-renames

	arrived ArrivalHook
}

var _ router.Stateful = (*Feature)(nil)

// New returns the feature.
func New(mesh *peering.Feature, accounts Accounts, rosters Rosters, aliases Aliases, messages Messages) *Feature {
	return &Feature{mesh: mesh, accounts: accounts, rosters: rosters, aliases: aliases, messages: messages, renamed: jobs.NewSignal()}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	if f.r = reg.Router(); f.r.MessageLog() == nil {
		return nil
	}
	f.serveMoves()
	serve(f, methodRenames, f.takeRenames)
	serve(f, methodCompare, f.compare)
	reg.Schedule(f.reconcileJob())
	f.scheduleMoves(reg)
	reg.Schedule(f.mesh.PerPeer(router.Job{Name: "peer-renames", Wake: f.renamed, Tables: []fsm.AnyTable{state.JournalTable}}, f.renamesJob))
	return nil
}

// scheduleMoves registers the job that has one key for each active move. Its alarm is move-stuck.
func (f *Feature) scheduleMoves(reg *router.Registry) {
	wake := jobs.NewSignal()
	reg.Watch(state.ActiveTable, func(c fsm.Change) {
		if c.Before == nil || c.After == nil {
			wake.Send()
		}
	})
	reg.OnReload(wake.Send)
	slotsByPeer := map[string]chan struct{}{}
	reg.Schedule(router.Job{Name: "move", Wake: wake, Keys: func() map[string]router.Job {
		keys := map[string]router.Job{}
		for m := range state.ActiveTable.Values(f.r.State()) {
			if slotsByPeer[m.Peer] == nil {
				slotsByPeer[m.Peer] = make(chan struct{}, concurrentMoves)
			}
			slots := slotsByPeer[m.Peer]
			keys[fmt.Sprint(m.Id, " ", m.User)] = router.Job{Name: label(m), FirstRetry: firstRetry, MaxRetry: longestRetry,
				Event: "move_interrupted", Attrs: []any{"user", m.User, "peer", m.PeerName}, OwnAlarm: true,
				Step: func(ctx context.Context) (bool, error) { return f.advance(ctx, refOf(m), slots) }}
		}
		return keys
	}})
}

// label names a move in the audit log and the job list.
func label(m *state.Move) string { return m.User + " " + direction(m) + " " + m.PeerName }

// advance makes one attempt at a move, and records a failure in the move for muster move status.
func (f *Feature) advance(ctx context.Context, move ref, slots chan struct{}) (more bool, err error) {
	ctx = operation.As(ctx, operation.Caller{Name: "user move", Surface: "system"})
	current := func() *state.Move {
		if m := state.Active(f.r.State(), move.User); m.GetId() == move.ID && ctx.Err() == nil {
			return m
		}
		return nil
	}
	switch m := current(); {
	case m == nil:
		return false, jobs.ErrSkipped
	case m.Incoming:
		err = f.watch(ctx, m)
	default:
		err = f.push(ctx, m, slots)
	}
	if err == nil {
		return true, nil
	}
	if m := current(); m != nil && m.Phase != state.Returning && !fault.Is(err, fault.Stale) && m.Problem != fault.Public(err) {
		_ = f.update(ctx, m, func(m *state.Move) { m.Problem = fault.Public(err) }) // the next attempt repeats it
	}
	return false, err
}

// update changes the replicated record of a move, and m with it.
func (f *Feature) update(ctx context.Context, m *state.Move, change func(*state.Move)) error {
	err := f.propose(ctx, state.UpdateEntry(m, change))
	if err == nil {
		change(m)
	}
	return err
}

// enter moves on to a phase. problem says why, if that is a failure.
func (f *Feature) enter(ctx context.Context, m *state.Move, phase uint32, problem string) error {
	finish := func(outcome error) { f.r.Audit(ctx, "move.finish", label(m), outcome) }
	if phase == state.Done {
		ctx, finish = f.r.Executor().Attach(ctx, "move.finish", label(m))
	}

	if err := f.update(ctx, m, func(m *state.Move) { m.Phase, m.Problem = phase, problem }); err != nil {
		return err
	}
	if phase == state.Done || phase == state.Cancelled {
		var outcome error
		if phase == state.Cancelled {
			outcome = fault.New(fault.Gone, "move.finish", m.User, problem)
		}
		f.r.Logger().Info("move_ended", "user", m.User, "peer", m.PeerName, "incoming", m.Incoming, "phase", phaseNames[phase], "problem", problem)
		finish(outcome)
	}
	return nil
}

func (f *Feature) propose(ctx context.Context, entries ...*log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return f.r.Propose(ctx, entries...)
}

// call runs a method on a peer, and fails at once if that is not reachable.
func (f *Feature) call[In, Out any](ctx context.Context, peerID string, method rpc.Peer[In, Out], in In) (out Out, err error) {
	if peer, ok := f.mesh.PeerByID(peerID); !ok || !f.mesh.Reachable(peerID) {
		return out, fault.New(fault.Unavailable, string(method), peer.Name, "the peer "+peer.Name+" is not reachable; see muster status peer")
	}
	return method.Call(ctx, f.mesh, peerID, in)
}

// submit is call for a method without a result.
func (f *Feature) submit[In any](ctx context.Context, peerID string, method rpc.Peer[In, nothing], in In) error {
	_, err := f.call(ctx, peerID, method, in)
	return err
}

// serve registers a method. Its handler reads a state that includes everything committed before the call.
func serve[In, Out any](f *Feature, method rpc.Peer[In, Out], h func(context.Context, peering.Peer, *In) (Out, error)) {
	method.Handle(f.mesh, func(ctx context.Context, from peering.Peer, in In) (out Out, err error) {
		if barrier := f.r.Executor().Barrier; barrier != nil {
			if err := barrier(ctx); err != nil {
				return out, err
			}
		}
		return h(operation.As(ctx, operation.Caller{Name: "peer " + from.Name, Surface: "system"}), from, &in)
	})
}
