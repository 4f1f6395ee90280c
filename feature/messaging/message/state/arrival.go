package state

import (
	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// A node decides from the control log whether to hold a message for an account that is moving here. That log may lag, so
// this log records the end of the hold. A message held after it would never reach the recipient's archive.
var endedHolds = fsm.NewTable[uint64, fsm.None]("message.ended-holds", fsm.Impersonal).Since(user.SinceHandover) // by Put.Hold

// EndHoldEntry makes later messages with this Put.Hold ordinary ones. It is idempotent.
func EndHoldEntry(id uint64) *log.Entry {
	e := log.New(log.MessageEndHold, &messagepb.Hold{Id: id})
	e.Idempotent = true
	return e
}

func endHold(tx *fsm.Tx, body *messagepb.Hold) error {
	endedHolds.Add(tx, body.Id)
	return nil
}

func skipEndedHold(tx *fsm.Tx, body *messagepb.Put) {
	if body.Hold != nil && endedHolds.Has(tx, body.Hold.Id) {
		body.ForPeer, body.KeepReceived = false, body.Hold.KeepReceived
	}
}
