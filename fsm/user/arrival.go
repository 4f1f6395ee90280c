package user

import "muster/fsm"

// Arrival is the stage of an account that is moving here from a peer cluster. The source still forwards earlier
// messages, so new ones are held to keep each sender's order.
type Arrival byte

// The stages. The values are stored.
const (
	NotArriving Arrival = iota
	Holding             // all new messages are held
	Releasing           // the source has forwarded everything; a message is held only behind a held one of its sender
)

var arriving = fsm.NewTable[string, Arrival]("user.arriving", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceHandover)

// ArrivalOf returns an account's stage.
func ArrivalOf(r fsm.Reader, name string) Arrival { return arriving.Value(r, name) }

// SetArrival sets an account's stage. It does nothing before cluster version SinceHandover.
func SetArrival(tx *fsm.Tx, name string, stage Arrival) {
	if tx.Version() >= SinceHandover {
		arriving.PutOrDelete(tx, name, stage, stage != NotArriving)
	}
}
