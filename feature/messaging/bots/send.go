package bots

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"time"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/identity/bots/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/botapi"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// callSend returns the ID of the stanza that holds the idempotency key, or delayPrefix and a duration.
const callSend rpc.Actor[submission, string] = "bots.send"

const resource = "bot" // of the sender's full JID

var (
	errRevoked  = refusal(fault.Unauthorized, "the webhook URL or bot token was revoked")
	errDisabled = refusal(fault.Forbidden, "the sender's account is disabled")
)

// submission is the request of callSend.
type submission struct {
	rooms.Post
	botapi.Message
	Turn *turn
}

// sender is an authenticated bot or webhook.
type sender struct {
	account   string // bare JID
	identity  string // permanent; the scope of the rate limit and of idempotency keys
	name      string
	webhook   bool
	moderator bool // an administrator created the webhook, so it may mention everybody where moderators may
}

func (s sender) jid() jid.JID { return jid.MustParse(s.account) }

func webhookSender(c *state.Credential) sender {
	return sender{account: c.Account, identity: "webhook." + c.Id, name: c.Name, webhook: true, moderator: !c.ByOwner}
}

func (f *Feature) botSender(bot string) (sender, error) {
	id := state.BotID(f.r.State(), bot)
	if id == 0 {
		return sender{}, refusal(fault.NotFound, bot+" is not a bot; create one with muster bot create")
	}
	account, _ := user.Get(f.r.State(), bot)
	if checkName(account.DisplayName) != nil {
		account.DisplayName = jid.MustParse(bot).Local
	}
	return sender{account: bot, identity: fmt.Sprint("bot.", id), name: account.DisplayName}, nil
}

func digest(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

// send returns when the message is committed or refused. After Unavailable, the outcome is unknown. credential is the
// ID of the request's webhook or token, if it has one.
func (f *Feature) send(ctx context.Context, from sender, credential string, m botapi.Message, key string) (_ *botapi.Receipt, err error) {
	if from.webhook && key == "" {
		var done func(error)
		key, done = f.abandoned.keyFor(ctx, from.identity, m.Text)
		defer func() { done(err) }()
	}
	s, err := f.prepare(from, m, key)
	if err != nil {
		return nil, err
	}
	committed, err := f.submit(ctx, from.jid(), s, func() error { return f.stillAllowed(from, credential) })
	if err != nil {
		return nil, err
	}
	return &botapi.Receipt{ID: committed, Duplicate: committed != s.Idempotency.Id}, nil
}

// stillAllowed refuses a request whose sender has lost its rights while it waited.
func (f *Feature) stillAllowed(from sender, credential string) error {
	if credential != "" {
		c := state.Get(f.r.State(), credential)
		if c == nil {
			return errRevoked
		}
		if err := f.unusable(c); err != nil {
			return err
		}
	}
	if account, _ := user.Get(f.r.State(), from.account); !account.Active() {
		return errDisabled
	}
	return nil
}

func (f *Feature) prepare(from sender, m botapi.Message, key string) (none submission, _ error) {
	to, err := jid.Parse(m.To)
	account, _ := user.Get(f.r.State(), from.account)
	switch isolated, _ := f.r.Isolated(); {
	case err != nil || to.Local == "" || !to.IsBare():
		return none, refusal(fault.BadRequest, "the recipient must be the bare JID of a user or a room")
	case len(key) > maxKey:
		return none, refusal(fault.BadRequest, fmt.Sprintf("the idempotency key exceeds %d bytes", maxKey))
	case isolated:
		return none, refusal(fault.NoQuorum, "this node is partitioned from the cluster; try again, or use another node")
	case !account.Active():
		return none, errDisabled
	}
	if m.Text, err = plainText(m.Text); err != nil {
		return none, err
	}
	m.To = to.String()
	content := m.To + " " + m.Text
	if from.webhook { // its target is fixed, but may be renamed between two attempts
		content, m.Text = m.Text, truncate(m.Text)
	} else if len(m.Text) > MaxText {
		return none, ErrTooLong
	}
	id := rand.Text() // also the key if the client gives none, because RPCs and proposals are retried
	once := &message.Idempotency{Id: id, Key: digest(from.identity + " " + cmp.Or(key, id))[:16], Digest: digest(content)[:16]}
	post := rooms.Post{Name: from.name, Identity: from.identity, Idempotency: once, ModeratorMentions: from.moderator}
	return submission{Post: post, Message: m}, nil
}

// handleSend runs in the account's actor.
func (f *Feature) handleSend(c *router.Ctx, s submission, reply func(string, error)) {
	// A retry of a committed message succeeds even if a new message would be refused by now.
	if earlier, err := message.Earlier(c.Messages(), s.Idempotency, time.Now()); earlier != nil || err != nil {
		reply(earlier.GetId(), err)
		return
	}
	if f.postponed(s, reply) {
		return
	}
	to, kind := jid.MustParse(s.To), stanza.TypeChat
	if f.rooms.Serves(to) {
		kind = stanza.TypeGroupchat
	}
	marked := func(content []byte) *stanza.Packet {
		inner := stanza.NewBuilder("").Raw(content).Leaf("bot", stanza.NSBot).Bytes()
		return stanza.WithInner(stanza.KindMessage, kind, s.Idempotency.Id, c.User().WithResource(resource), to, inner)
	}
	p := marked(stanza.NewBuilder("").TextElement("body", "", s.Text).Bytes())
	if err := f.checkRecipient(c, p); err != nil {
		reply("", err)
		return
	}
	if err := f.r.CheckContent(p); err != nil {
		reply("", refusal(fault.Forbidden, err.Text))
		return
	}
	if !f.r.Filtering() {
		f.commit(c, p, s.Post, reply)
		return
	}
	c.Admit(router.Submission{Message: p, Key: p.ID}, func(c *router.Ctx, admitted *stanza.Packet, rejection *stanza.Error) {
		switch { // a rejection's own text may quote the message
		case rejection == nil:
			c.SetAdmissionKey(p.ID)
			defer c.SetAdmissionKey("")
			f.commit(c, marked(admitted.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSBot }).Inner), s.Post, reply)
		case rejection.Type == stanza.Wait:
			reply("", refusal(fault.Unavailable, "the compliance server or the external archive is unavailable; try again"))
		default:
			reply("", refusal(fault.Forbidden, "the message was rejected by a compliance policy"))
		}
	})
}

const textToDuty = "a bot cannot write to a duty; send the message to a room or a user"

func (f *Feature) checkRecipient(c *router.Ctx, p *stanza.Packet) error {
	switch reach.Of(c).Check(f.r, 0, p.To, blocking.Other) {
	case router.NoBarrier:
	case router.Wall:
		c.Stopped(p, router.ByWall)
		return refusal(fault.Forbidden, router.WallText)
	default:
		return refusal(fault.Forbidden, "the sender's account blocks the recipient")
	}
	recipient, isLocal := user.Get(c.State(), p.To.String())
	if recipient.Duty {
		return refusal(fault.Forbidden, textToDuty)
	}
	if isLocal && !recipient.Active() {
		return refusal(fault.Forbidden, "the recipient's account is disabled or locked")
	}
	// Another server's refusal would arrive after the response, and its rooms take messages only from occupants.
	if p.Type != stanza.TypeGroupchat && !f.r.IsMeshUser(p.To) {
		return refusal(fault.NotFound, "the recipient is not a room of this cluster, or a user of this cluster or a peer")
	}
	return nil
}

func (f *Feature) commit(c *router.Ctx, p *stanza.Packet, post rooms.Post, reply func(string, error)) {
	if p.Type == stanza.TypeGroupchat {
		f.rooms.Post(c, p, post, func(id []byte, err error) { reply(string(id), err) })
		return
	}
	f.messages.PersistOnce(c, p, post.Idempotency, func(c *router.Ctx, err error) {
		reply(message.CommittedID(c.Messages(), post.Idempotency), err)
	})
}
