package state

import (
	"crypto/subtle"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// A session's claim number says which connection owns it (router/DESIGN.md, Resumption). From claimsSince on, a repeated
// request is the same claim, an earlier request never displaces a later one, and a deleted record is not created again.
const claimsSince log.ClusterVersion = 7

// forgotten holds the sessions that have ended within the last remember records. endedTable expires its rows.
var forgotten = fsm.NewTable[uint64, fsm.None]("message.forgotten", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Unwatched().Since(claimsSince)

// Claim is a node's request to own a session that a client resumes there.
type Claim = messagepb.Claim

var errOvertaken = fault.Declare("session.overtaken", fault.Gone, "the client has resumed the session on a later connection")

// ClaimEntry moves a session to a node. Its input is numbered on from the recorded count, and the log rejects the later
// writes of earlier claims. Faults: NotFound if the user has no such session with that key; Gone if a later request has it.
func ClaimEntry(c *Claim) *log.Entry { return log.New(log.SessionClaim, c) }

// Claims returns a session's claim number. It is known for a while after the session has ended.
func Claims(r fsm.Reader, session uint64) uint64 { return progressOf(r, session).claims }

// ErrOvertaken returns the fault of a Claim that has lost to a later one.
func ErrOvertaken(user string) error {
	return errOvertaken.New(user)
}

func claim(tx *fsm.Tx, e *log.Entry) error {
	var body messagepb.Claim
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	row, ok := Sessions.Get(tx, body.Session)
	if !ok || row.User != body.User || subtle.ConstantTimeCompare(row.Key, body.Key) != 1 {
		return fault.New(fault.NotFound, "session.claim", body.User, "there is no such session")
	}
	switch {
	case tx.Version() < claimsSince && body.Local: // for a moment after the control log's version is raised
		return nil
	case tx.Version() < claimsSince || body.Requested == 0:
		body.Requested = 0
	case row.Requested == body.Requested && row.Node == body.Node && row.Incarnation == body.Incarnation:
		return nil
	case body.After < 0, body.Local && body.Claims != row.Claims:
		return ErrOvertaken(body.User)
	case row.Requested != body.After && row.Requested > body.Requested: // clocks decide only between concurrent requests
		return ErrOvertaken(body.User)
	case body.Local:
		row.Requested = body.Requested
		Sessions.Put(tx, body.Session, row)
		return nil
	}
	row.Node, row.Incarnation, row.Requested, row.Time = body.Node, body.Incarnation, body.Requested, tx.Time().UnixNano()
	row.Claims++
	Sessions.Put(tx, body.Session, row)
	p := progressOf(tx, body.Session)
	p.claims = row.Claims
	p.save(tx, body.Session)
	return nil
}

// mayBeForgotten reports whether a session without a record may have had one. Its row in forgotten may have expired if
// it began long ago.
func mayBeForgotten(tx *fsm.Tx, s *messagepb.Session) bool {
	expired := s.Began != 0 && tx.Index() > remember && s.Began < numberAt(tx.Index()-remember, 0)
	return tx.Version() >= claimsSince && (s.Claims > 0 || expired || forgotten.Has(tx, s.Id))
}
