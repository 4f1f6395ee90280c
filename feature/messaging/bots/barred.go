package bots

import (
	"cmp"

	"muster/feature/identity/bots/state"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/posters"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
)

// whyBarred returns why a webhook's room refuses all of its posts, or "". c may be nil.
func whyBarred(r fsm.Reader, c *state.Credential) string {
	if c.GetTarget() == "" || c.Ended != "" {
		return ""
	}

	to, _ := jid.Parse(c.Target) // the zero JID is no room
	room, ok := roomstate.Get(r, to)
	if !ok {
		return ""
	}

	account, _ := jid.Parse(c.Account)
	return cmp.Or(posters.WhyNoPosts(r, room, account), rooms.WhyNoPosts(r, room, account))
}

// refused is a webhook or bot whose messages are not delivered.
type refused struct{ id, name, why string }

// barredWebhooks finds the webhooks that their rooms refuse, whether or not they have posted.
var barredWebhooks = fsm.NewMemo(func(r fsm.Reader) (all []refused) {
	for _, c := range state.All(r) {
		if why := whyBarred(r, c); why != "" {
			all = append(all, refused{c.Id, c.Name, why})
		}
	}
	return all
})
