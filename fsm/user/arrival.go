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

var arriving = fsm.NewTable[[]byte, []byte]("user.arriving", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceHandover) // bare JID → Arrival

// ArrivalOf returns an account's stage.
func ArrivalOf(r fsm.Reader, name string) Arrival {
	if v, ok := r.Get(arriving, []byte(name)); ok {
		return Arrival(v[0])
	}
	return NotArriving
}

// SetArrival sets an account's stage. It does nothing before cluster version SinceHandover.
func SetArrival(tx *fsm.Tx, name string, stage Arrival) {
	switch {
	case tx.Version() < SinceHandover:
	case stage == NotArriving:
		tx.Delete(arriving, []byte(name))
	default:
		tx.Put(arriving, []byte(name), []byte{byte(stage)})
	}
}
