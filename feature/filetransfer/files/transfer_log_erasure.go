package files

import (
	"context"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	duties "muster/feature/messaging/duties/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/ownerless"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// Ownerless implements ownerless.Source. It finds the entries of the transfer log that have an erased account's IP
// address, or the name and recipient of such an account's file that no longer downloads, or the users of
// an erased conversation's file.
func (f *Feature) Ownerless(earlier bool) (ownerless.Content, error) {
	r := f.r.State()
	finds, toDuties := ownerless.Accounts(r, earlier), f.sentToDuties()

	wasLeft := map[string]bool{} // by JID; it spares most events the search for their accounts
	var cleared []state.Event
	state.Trail(r, func(e state.Event) bool {
		isErased := func(name string) bool {
			if _, known := wasLeft[name]; !known {
				wasLeft[name] = user.IsAlias(name) || !user.LastLeft(r, name, time.Time{}).IsZero()
			}
			if !wasLeft[name] {
				return false
			}

			alias, erased := user.Erased(r, name, e.Time)
			return erased && finds(alias)
		}

		before := e
		if e.From != "" && isErased(e.Who) {
			e.From = ""
		}
		switch to := toDuties[e.File]; {
		case to != "" && (isErased(e.Owner) || !earlier && isErasedConversation(r, to)) && hasEnded(r, e.File):
			e.Name, e.Owner, e.Who, e.To, e.From = "", "", "", "", "" // together, its users would tell who consulted the duty
		case e.Name != "" && isErased(e.Owner) && hasEnded(r, e.File):
			e.Name, e.To = "", ""
			if e.Who == "" { // the owner may have downloaded it
				e.From = ""
			}
		}

		if e != before {
			cleared = append(cleared, e)
		}
		return true
	})

	erase := func(ctx context.Context) error {
		for some := range slices.Chunk(cleared, state.MaxEvents) {
			if err := f.r.Propose(ctx, state.TrailEntry(some...)); err != nil { // it replaces the events
				return err
			}
		}
		return nil
	}
	return ownerless.Content{Count: len(cleared), Erase: erase}, nil
}

func hasEnded(r fsm.Reader, id string) bool {
	file, exists := state.Get(r, id)
	return !exists || file.Orphan
}

func isErasedConversation(r fsm.Reader, name string) bool {
	room := jid.MustParse(name)
	_, exists := rooms.ConversationOf(r, room)
	return duties.IsConversation(room) && !exists
}
