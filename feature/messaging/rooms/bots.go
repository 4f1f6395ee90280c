package rooms

import (
	"strings"

	bots "muster/feature/identity/bots/state"
	"muster/feature/messaging/mention"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// botSuffix ends the nickname of every bot.
const botSuffix = "[bot]"

// Post is a message that a bot or webhook sends to a room without joining it.
type Post struct {
	Name        string // shown as the nickname
	Identity    string // from which the occupant ID is derived
	Idempotency *message.Idempotency
	// ModeratorMentions applies the moderators' permission for @all and @here, instead of the account's.
	ModeratorMentions bool
}

// ModeratorsMentionAll reports whether a room lets its moderators mention everybody.
func ModeratorsMentionAll(cfg *state.Config) bool { return Moderator.granted(cfg.GetMentionAll()) }

// WhyNoPosts returns why a local bot cannot post in a room; "" if its affiliation allows it.
func WhyNoPosts(r fsm.Reader, room state.Room, bot jid.JID) string {
	switch is := state.PersonOf(r, room.JID, bot).Affiliation; {
	case room.OwningGroup.GetClosed() && is < state.Admin:
		return textClosedToPosts.Text(room.JID)
	case is >= state.Member:
		return ""
	case is == state.Outcast, room.Config.MembersOnly, room.Config.Moderated, room.Config.Password != "":
		return textNoPosts.Text(bot, room.JID, room.JID, bot)
	}
	return ""
}

var (
	textClosedToPosts = phrase.New("room.closed-to-posts", "%s is closed, because its user group no longer has a room, so every request would be refused")
	textNoPosts       = phrase.New("room.no-posts", "%s may not post in %s, so every request would be refused. Make the bot a member: muster room affiliation %s %s member")
)

type postRequest struct {
	Post
	Question []byte
}

// Post submits a message with the rights of c's user. done runs when the message is committed or refused.
func (f *Feature) Post(c *router.Ctx, p *stanza.Packet, post Post, done func(stanzaID []byte, err error)) {
	request := postRequest{post, f.keyed(c, &question{packet: p}).EncodeRPC()}
	c.Call(p.To, askPost, request, func(_ *router.Ctx, id []byte, err error) { done(id, err) })
}

func (f *Feature) takePost(c *router.Ctx, request postRequest, reply func([]byte, error)) {
	q, err := rpc.Decode[question](request.Question)
	if err != nil {
		reply(nil, err)
		return
	}
	f.dispatch(c, &q, reply, func(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
		r.post(c, q, request.Post, func(err error) { reply([]byte(message.CommittedID(c.Messages(), request.Idempotency)), err) })
	})
}

func (r *room) post(c *router.Ctx, q *question, post Post, done func(error)) {
	refuse := func(code fault.Code, text string) { done(fault.New(code, string(askPost), r.jid.String(), text)) }
	if !r.exists() {
		refuse(fault.NotFound, "there is no such room")
		return
	}
	p := q.packet
	a := r.access(c, p.From)
	a.role = r.roleOf(a.affiliation, a.speaker)
	if a.affiliation >= state.Member {
		a.password = r.config.Password // a bot has no way to supply it
	}
	if a.walled {
		c.Stopped(p, router.ByWall)
	}
	for _, needed := range []Right{ToJoin, ToSpeak} {
		if refusal := a.decide(needed); refusal != nil {
			refuse(fault.Forbidden, refusal.Text)
			return
		}
	}
	from, err := jid.Parse(r.jid.String() + "/" + post.Name + " " + botSuffix)
	if err != nil || badNick(from.Resource) || r.taken(from.Resource, jid.JID{}) {
		refuse(fault.Conflict, "the bot's name is not a valid nickname, or an occupant is using it")
		return
	}
	// An ID of its own keeps the creator's clients from correcting the message or taking it for theirs.
	id := r.occupantID(c, jid.JID{Local: post.Identity, Domain: r.jid.Domain})
	content := mention.Enforce(r.sanitize(p), a.role.granted(r.config.MentionAll) || post.ModeratorMentions && ModeratorsMentionAll(r.config))
	inner := stanza.NewBuilder("").Raw(r.rewritten(content).Inner).Leaf("bot", stanza.NSBot).Leaf("occupant-id", nsOccupantID, "id", id).Bytes()
	out := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, p.ID, from, r.jid, inner)
	r.recordOccupants(c)
	r.commit(c, out, message.Put{From: p.From.Bare().String(), Idempotency: post.Idempotency, Record: r.attachment(out, p.From, q.key)}, done)
}

// reservedForBots reports whether a nickname would pass for a bot's. Clusters without bots allow it, as earlier releases did.
func reservedForBots(c *router.Ctx, nick string) bool {
	return strings.Contains(alike(nick), botSuffix) && bots.InUse(c.State())
}
