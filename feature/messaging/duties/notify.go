package duties

import (
	"context"
	"crypto/rand"
	"crypto/sha256"

	"muster/feature/messaging/duties/state"
	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A duty tells its members of shifts and escalations in ordinary chat messages, which reach offline users, push
// notifications and email like any other.

const callNotify rpc.Actor[notification, rpc.None] = "duties.notify"

// event is what such a message says. The web chat translates it by this name.
type event string

const (
	eventOnDuty     event = "on"
	eventOffDuty    event = "off"
	eventUnanswered event = "unanswered"
	eventVacant     event = "vacant"
)

var eventTexts = map[event]string{
	eventOnDuty:     "You are on duty now.",
	eventOffDuty:    "You are off duty now.",
	eventUnanswered: "A question has not been answered in time. Whoever holds this duty can read it.",
	eventVacant:     "A question is waiting, and nobody is on duty. Take the duty over to read it.",
}

// notification is the body of callNotify.
type notification struct {
	To    string
	Event event
	Key   string // a second notification with the same key and recipient is dropped
}

// notify returns once the message is committed or refused.
func (f *Feature) notify(ctx context.Context, d state.Duty, n notification) error {
	_, err := f.r.Call(ctx, d.JID, callNotify, n)
	return err
}

// takeNotification runs in the duty's actor.
func (f *Feature) takeNotification(c *router.Ctx, n notification, reply func(rpc.None, error)) {
	occasion := "duty\x00" + n.Key + "\x00" + n.To
	key := sha256.Sum256([]byte(occasion))
	once := &message.Idempotency{Id: rand.Text(), Key: key[:16], Digest: key[16:]}
	inner := stanza.NewBuilder("").TextElement("body", "", eventTexts[n.Event]).Leaf("bot", stanza.NSBot, "duty", string(n.Event)).Bytes()
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, once.Id, c.User(), jid.MustParse(n.To), inner)
	f.messages.PersistOnce(c, p, once, func(_ *router.Ctx, err error) { reply(rpc.None{}, err) })
}
