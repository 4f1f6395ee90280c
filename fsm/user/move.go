package user

import (
	"google.golang.org/protobuf/proto"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// An account can move to a peer cluster and keep its JID (see feature/peering/move). Each cluster reserves the JID in
// BeginMove and releases it in EndMove. For part of that time, the account exists on both clusters. Both copies are
// then locked: messages still arrive, but the user cannot log in.

// Tables that track accounts moving between clusters.
var (
	MoveTable = fsm.NewTable[string, *userpb.Move]("user.moves", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceRename)
	departed  = fsm.NewTable[string, string]("user.departed", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(SinceRename) // bare JID → name of the cluster that the account moved to
)

// Moving reports whether a JID is reserved because its account is being moved between clusters.
func Moving(r fsm.Reader, name string) bool { return MoveTable.Has(r, name) }

// Departing reports whether an account has left for a peer cluster but the move is not finished. The user's stored
// messages must be forwarded to that cluster first. Until then, the outbound queue must not send anything to the JID.
func Departing(r fsm.Reader, name string) bool { return MoveTable.Value(r, name).Departed }

// MovedTo returns the name of the peer cluster to which a former local account was moved. It returns "" if the account
// was not moved or no longer exists on any peer.
func MovedTo(r fsm.Reader, name string) string {
	peer, ok := departed.Get(r, name)
	if !ok || RemoteTransport(r, jid.MustParse(name)) == "" {
		return ""
	}
	return peer
}

// EndReason returns the message that explains to a user why their sessions are being closed.
func EndReason(r fsm.Reader, name string, cause Cause) string {
	if p, ok := PendingRename(r, name); ok && p.From == name && !p.SetsAside() {
		return "the account was renamed to " + p.To
	}

	u, exists := Get(r, name)
	if move, moving := MoveTable.Get(r, name); moving && (u.Locked || !exists) {
		return "the account is being moved to the cluster " + move.Target + "; log in there in a moment"
	}
	return cause.String()
}

func checkNotMoving(r fsm.Reader, op, name string) error {
	if Moving(r, name) {
		return errMoving(op, name)
	}
	return nil
}

func errMoving(op, name string) error {
	return fault.New(fault.Unavailable, op, name, name+" is being moved between clusters; wait for the move to end, or cancel it with muster move cancel")
}

// BeginMove reserves a JID for moving its account to the target cluster. It fails with fault.Unavailable if a move,
// rename or message purge is in progress for the JID.
func BeginMove(tx *fsm.Tx, name, target string) error {
	if err := checkNotMoving(tx, "move.start", name); err != nil {
		return err
	}
	if !MessagesSettled(tx, name) || VacatedBy(tx, name) != "" { // the directory has yet to list the account, which evicts the deleted one
		return fault.New(fault.Unavailable, "move.start", name, "the messages under "+name+" are still being renamed or purged; try again shortly")
	}
	MoveTable.Put(tx, name, &userpb.Move{Target: target})
	return nil
}

// EndMove ends an account's move between clusters, and releases the JID that BeginMove reserved.
//
// If the account exists here, EndMove unlocks it. Otherwise it schedules deletion of the message archive and keeps the
// outbound queue.
//
// If the account left this cluster, pass the name of its new cluster as the last argument. Otherwise pass "".
func EndMove(tx *fsm.Tx, name, movedTo string) {
	MoveTable.Delete(tx, name)
	SetArrival(tx, name, NotArriving)
	if row, ok := Table.Get(tx, name); ok {
		if row.Locked {
			row.Locked = false
			Hooks{}.save(tx, name, row, 0, "")
		}
		return
	}
	if !TombstoneTable.Has(tx, name) {
		putTombstone(tx, name, keepQueueTombstone)
	}
	if movedTo != "" {
		departed.Put(tx, name, movedTo)
	}
}

// Lock ends an account's sessions and rejects its logins until EndMove is called. It fails with NotFound for an unknown
// user, and with NotAllowed for the last administrator.
func Lock(tx *fsm.Tx, e *log.Entry, name string) error {
	row, err := load(tx, e, name)
	if err != nil {
		return err
	}
	if err := checkNotLastAdmin(tx, e, name); err != nil {
		return err
	}
	row.Locked = true
	Hooks{}.save(tx, name, row, 0, "")
	return nil
}

// Portable returns the account data for AdmitEntry.
func Portable(u User, id ID) []byte {
	body := createBody(u)
	body.Id = []byte(id)
	return fsm.Encode(body)
}

// AdmitEntry returns the log entry that creates or updates the account of a user who is moving here from a peer
// cluster. The account is locked, so the user cannot log in yet. It never gets an administrative role.
//
// BeginMove must have reserved the JID. The portable argument is the result of Portable.
// The entry can fail with BadRequest, NotAcceptable, NotFound or Conflict.
func AdmitEntry(name string, portable []byte) *log.Entry {
	return log.New(log.UserAdmit, &userpb.Admit{Name: name, Account: portable})
}

func (h Hooks) admit(tx *fsm.Tx, admit *userpb.Admit) error {
	name := admit.Name
	if !Moving(tx, name) || Departing(tx, name) {
		return fault.New(fault.Conflict, "move.account", name, "the JID is not reserved for a move")
	}
	var in userpb.Create
	if err := proto.Unmarshal(admit.Account, &in); err != nil {
		return fault.New(fault.BadRequest, "move.account", name, "malformed account")
	}
	body := &userpb.Create{Name: name, Im: in.Im, Presence: in.Presence, DisplayName: in.DisplayName, Email: in.Email,
		Sha256: decodeVerifier(in.Sha256).encode(), Sha1: decodeVerifier(in.Sha1).encode()}
	row := Table.Value(tx, name)
	if !row.Locked {
		if err := h.insert(tx, body); err != nil {
			return err
		}
		row = Table.Value(tx, name)
		SetArrival(tx, name, Holding)
		at, _ := handoverOf(tx, name)
		putHandover(tx, name, at, false) // the outbound queue is this account's
	}
	row.Im, row.Presence, row.DisplayName, row.Email, row.Sha256, row.Sha1 = body.Im, body.Presence, body.DisplayName, body.Email, body.Sha256, body.Sha1
	setEmailOrigin(tx, row, in.EmailOrigin)
	if tx.Version() >= SinceAccountIDs && len(in.Id) == idSize {
		row.Id = in.Id
	}
	if err := checkTexts("move.account", row, name); err != nil {
		return err
	}
	if err := checkVerifiers("move.account", name, row.Sha256, row.Sha1); err != nil {
		return err
	}
	row.Locked = true
	Hooks{}.save(tx, name, row, 0, "")
	return nil
}

// DepartEntry returns the log entry that removes the local copy of an account that has moved to a peer cluster. The
// account must be locked (see Lock). Unlike a deletion, the entry leaves the JID in this cluster's rosters and MUC
// rooms, and retains the messages until EndMove. It fails with fault.Stale if the account changed after u was read.
func DepartEntry(u User) *log.Entry {
	e := log.New(log.UserDepart, &userpb.Delete{Name: u.Name})
	e.Expect = u.Revision
	return e
}

func (h Hooks) depart(tx *fsm.Tx, e *log.Entry, body *userpb.Delete) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	move, ok := MoveTable.Get(tx, body.Name)
	if !row.Locked || !ok {
		return fault.New(fault.Stale, "user.depart", body.Name, "the account is not locked for a move")
	}
	if err := run(tx, body.Name, h.Depart); err != nil {
		return err
	}
	Table.Delete(tx, body.Name)
	addCount(tx, jid.MustParse(body.Name).Domain, -1)
	cluster.Unassign(tx, body.Name)
	config.RemoveUser(tx, body.Name)
	if tx.Version() >= SinceHandover && shelved.Has(tx, body.Name) { // the JID stays with this account, so the other one's rights cannot return
		shelved.Delete(tx, body.Name)
		if err := h.deleteShelved(tx, body.Name, nil); err != nil {
			return err
		}
	}
	move.Departed = true
	MoveTable.Put(tx, body.Name, move)
	return nil
}
