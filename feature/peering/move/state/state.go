// Package state stores the moves of users between clusters, and the journal of renames and deletions that peers must learn.
//
// Callers: feature/peering/move proposes and reads.
//
// Invariants: a JID is reserved (user.Moving) exactly while it has an active move; a move changes phase only from the
// phase that the proposer read; a move whose account has left the source cannot be cancelled.
package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/feature/peering/move/state/movepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits.
const (
	Retention = 30 * 24 * time.Hour // of finished moves and of renames
	sweep     = 8                   // rows that one entry examines for expiry
)

// Tables of this module.
var (
	ActiveTable   = fsm.NewTable[string, *Move]("move.active", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(peering.Since)   // by user
	FinishedTable = fsm.NewTable[string, *Move]("move.finished", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(peering.Since)  // each user's latest
	rosters       = fsm.NewTable[string, []byte]("move.rosters", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(peering.Since) // user → the roster snapshot that an incoming move applied last
)

// Module returns the module of moves and renames.
func Module() fsm.Module {
	return fsm.Module{
		Name:         "feature/peering/move/state",
		Tables:       []fsm.AnyTable{ActiveTable, FinishedTable, rosters, JournalTable, successors, releases, acquisitions},
		Handlers:     map[log.Kind]fsm.Handler{log.MoveStart: fsm.Handle(start), log.MoveUpdate: fsm.HandleEntry(update), log.MoveRoster: fsm.Handle(adoptRoster), log.MoveConfirm: fsm.Handle(confirm)},
		UserDeleting: journalDeletion,
		UserRenamed:  journalRename,
		UserRetained: fsm.LeaveRows,
		Redate:       refuseRedate,
	}
}

// Move is a cluster's record of a move; move.proto describes it.
type Move = movepb.Move

// The phases. The values are stored.
const (
	Queued    uint32 = iota + 1 // source: the target has not consented yet
	Copying                     // source: the archive is copied while the user stays online
	Switching                   // source: the account is locked and copied, then removed (user.Departing)
	Receiving                   // target
	Returning                   // target: cancelled; messages that arrived here go to the source
	Done
	Cancelled
	Releasing // target: the source has forwarded everything; held messages are stored behind that (user.Releasing)
)

// next lists the phases that may follow each active one.
var next = map[uint32][]uint32{
	Queued: {Copying, Cancelled}, Copying: {Switching, Cancelled}, Switching: {Done, Cancelled},
	Receiving: {Done, Returning, Releasing}, Releasing: {Done}, Returning: {Cancelled},
}

// StartEntry records a move and reserves its JID. Faults: NotFound, Conflict, Unavailable.
func StartEntry(id uint64, name, peerID, peerName string, incoming bool) *log.Entry {
	return log.New(log.MoveStart, &Move{Id: id, User: fsm.Text(name), Peer: peerID, PeerName: peerName, Incoming: incoming})
}

// RecheckedStartEntry is StartEntry for an outgoing move that a later legal hold or ethical wall cancels. Below
// log.MoveRecheck, it has the effect of StartEntry.
func RecheckedStartEntry(id uint64, name, peerID, peerName string) *log.Entry {
	return log.New(log.MoveStart, &Move{Id: id, User: fsm.Text(name), Peer: peerID, PeerName: peerName, Recheck: true})
}

// UpdateEntry applies change to the phase, progress or problem of m. Fault: Stale if the move is no longer in m's phase.
func UpdateEntry(m *Move, change func(*Move)) *log.Entry {
	body := &movepb.Update{Phase: m.Phase, Next: proto.CloneOf(m)}
	change(body.Next)
	body.Next.Problem = fsm.Text(body.Next.Problem)
	return log.New(log.MoveUpdate, body)
}

// RosterEntry gives the locked account of an incoming move its identity and its roster, or the changes since the last snapshot.
func RosterEntry(name string, snapshot []byte, identity uint64) *log.Entry {
	return log.New(log.MoveRoster, &movepb.Roster{User: name, Snapshot: snapshot, Identity: identity})
}

// Active returns a user's unfinished move, or nil.
func Active(r fsm.Reader, name string) *Move { return get(r, ActiveTable, name) }

// Finished returns a user's latest finished move, or nil.
func Finished(r fsm.Reader, name string) *Move { return get(r, FinishedTable, name) }

// Copied returns the message number up to which a user's latest finished move has copied offline messages, or 0.
func Copied(r fsm.Reader, name string) uint64 { return Finished(r, name).GetForwarded() }

func get(r fsm.Reader, t *fsm.Table[string, *Move], name string) *Move {
	if m, ok := t.Get(r, name); ok {
		return m
	}
	return nil
}

func start(tx *fsm.Tx, body *Move) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "move.start", body.User, text) }
	exists := user.Exists(tx, body.User)
	switch {
	case !user.IsAccountJID(body.User):
		return refuse(fault.BadRequest, "a user is a normalized name@domain")
	case body.Incoming && exists:
		return refuse(fault.Conflict, "the cluster "+peering.LocalName(tx)+" already has an account "+body.User+"; delete or rename it there first")
	case !body.Incoming && !exists:
		return refuse(fault.NotFound, "there is no user "+body.User)
	}
	now := tx.Time().UnixNano()
	m := &Move{Id: body.Id, User: body.User, Peer: body.Peer, PeerName: body.PeerName, Incoming: body.Incoming, Phase: Queued, Started: now, Advanced: now}
	m.Recheck = body.Recheck && tx.Version() >= log.MoveRecheck
	target := body.PeerName
	if m.Incoming {
		m.Phase, target = Receiving, peering.LocalName(tx)
	}
	ActiveTable.Put(tx, m.User, m)
	return user.BeginMove(tx, m.User, target)
}

func update(tx *fsm.Tx, e *log.Entry, body *movepb.Update) error {
	to, name := body.GetNext(), body.GetNext().GetUser()
	m := Active(tx, name)
	if m == nil || m.Id != to.Id || m.Phase != body.Phase || to.Phase != m.Phase && !slices.Contains(next[m.Phase], to.Phase) ||
		to.Phase == Returning && m.Complete && !to.Complete || to.Phase == Releasing && tx.Version() < user.SinceHandover {
		return fault.New(fault.Stale, "move.update", name, "the move of "+name+" has changed meanwhile; see muster move status")
	}
	if left := user.Departing(tx, name); !m.Incoming && (to.Phase == Cancelled && left || to.Phase == Done && !left) {
		return fault.New(fault.Conflict, "move.update", name, "the account "+name+" is already on the cluster "+m.PeerName+"; move it back from there")
	}
	if to.Phase == Switching && m.Phase != Switching {
		if err := user.Lock(tx, e, name); err != nil {
			return err
		}
	}
	if to.Phase == Releasing {
		user.SetArrival(tx, name, user.Releasing)
	}
	if to.Phase != m.Phase || to.Messages > m.Messages || to.Complete && !m.Complete {
		m.Advanced = tx.Time().UnixNano()
	}
	if to.Phase != Cancelled && to.Messages >= m.Messages { // a cancellation may have read older progress
		m.Archived, m.Forwarded, m.Messages = to.Archived, to.Forwarded, to.Messages
	}
	m.Phase, m.Complete, m.Problem = to.Phase, m.Complete || to.Complete, to.Problem
	if m.Phase == Done || m.Phase == Cancelled {
		finish(tx, m)
	} else {
		ActiveTable.Put(tx, name, m)
	}
	return nil
}

func finish(tx *fsm.Tx, m *Move) {
	movedTo := ""
	if m.Phase == Done && !m.Incoming {
		movedTo = m.PeerName
	}
	user.EndMove(tx, m.User, movedTo)
	ActiveTable.Delete(tx, m.User)
	rosters.Delete(tx, m.User)
	for _, from := range []string{"", m.User} {
		for name, old := range FinishedTable.Range(tx).From(from).Limit(sweep).All() {
			if tx.Time().Sub(time.Unix(0, old.Advanced)) > Retention {
				FinishedTable.Delete(tx, name)
			}
		}
	}
	FinishedTable.Put(tx, m.User, m)
}

func adoptRoster(tx *fsm.Tx, body *movepb.Roster) error {
	if m := Active(tx, body.User); m == nil || m.Phase != Receiving || !user.Exists(tx, body.User) {
		return fault.New(fault.Stale, "move.roster", body.User, "the account is not being received")
	}
	peering.SetIdentity(tx, body.User, body.Identity)
	earlier := rosters.Value(tx, body.User)
	if err := roster.Adopt(tx, jid.MustParse(body.User), earlier, body.Snapshot); err != nil {
		return err
	}
	rosters.Put(tx, body.User, append([]byte{}, body.Snapshot...))
	return nil
}
