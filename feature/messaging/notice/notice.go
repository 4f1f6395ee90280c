// Package notice builds the chat messages that the server itself sends to its users.
//
// Callers: webhooks and the reminders of MUC rooms.
package notice

import (
	"crypto/sha256"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Entry stores a message with some children from a local user's domain. It is nil if the user got one on this topic within
// message.KeyRetention.
func Entry(r *router.Router, to jid.JID, topic string, children []byte) (*log.Entry, error) {
	sum := sha256.Sum256([]byte("notice " + topic + " " + to.String()))
	once := &message.Idempotency{Id: fmt.Sprintf("notice-%x", rand.Uint64()), Key: sum[:16], Digest: sum[:16]}
	if earlier, err := message.Earlier(r.Messages(), once, time.Now()); earlier != nil || err != nil {
		return nil, err
	}

	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, once.Id, jid.JID{Domain: to.Domain}, to, children)
	return message.PutEntry(message.Put{
		From: to.Domain, To: to.String(), XML: p.AppendTo(nil), SenderID: rand.Uint64(), RecipientID: rand.Uint64(),
		KeepReceived: archive.Keeps(r.Live(), r.State(), to, p.From), Limit: math.MaxInt32, Idempotency: once,
	}), nil
}
