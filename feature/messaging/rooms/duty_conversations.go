package rooms

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	duties "muster/feature/identity/duties/state"
	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// In a conversation with a duty, each message of the asker is a question. The room announces it in the control log
// before it stores it. That entry opens the conversation, fails a concurrent Done, and makes this node apply every
// earlier handover, so a question neither stays in a closed conversation nor reaches a former holder.

const (
	askStart    = "rooms.duty-start"    // create the conversation of the asker in the body
	askQuestion = "rooms.duty-question" // a message that was addressed to the duty
	askDone     = "rooms.duty-done"     // body: the holder, a space, and the ID of the last message that the holder has seen
)

// conversation is what the actor of a conversation with a duty keeps.
type conversation struct {
	asking  int              // questions that are announced and not stored yet
	invited map[jid.JID]bool // absent users who have had an invitation
}

func (f *Feature) setupConversations(reg *router.Registry) {
	reg.OldOnCall(askStart, f.takeStart)
	reg.OldOnCall(askQuestion, f.asked(f.takeQuestion))
	reg.OldOnCall(askDone, f.takeDone)
	reg.OldOnCall(askEscalated, f.takeEscalated)
	reg.Watch(groups.Members, f.holderChanged)
}

func (r *room) isConversation() bool { return duties.IsConversation(r.jid) }

// ConversationOf returns the room of a local user's conversation with a duty, and whether it exists.
func (f *Feature) ConversationOf(d duties.Duty, asker jid.JID) (room jid.JID, exists bool) {
	account, _ := user.Get(f.r.State(), asker.String())
	local := d.RoomName(f.r.State(), account.ID())
	for _, subdomain := range slices.Backward(strings.Fields(f.names())) { // a new one gets the first
		room = jid.JID{Local: local, Domain: subdomain + "." + d.JID.Domain}
		if _, exists = state.ConversationOf(f.r.State(), room); exists {
			break
		}
	}
	return room, exists
}

// StartConversation returns the room of a local user's conversation with a duty, which the user can then join.
func (f *Feature) StartConversation(ctx context.Context, d duties.Duty, asker jid.JID) (jid.JID, error) {
	room, exists := f.ConversationOf(d, asker)
	if exists {
		return room, nil
	}
	_, err := f.r.OldCall(ctx, room, askStart, []byte(asker.String()))
	return room, err
}

func (f *Feature) takeStart(c *router.Ctx, body []byte, reply func([]byte, error)) {
	asker, _ := jid.Parse(string(body)) // the log refuses the zero JID
	f.in(c, func(c *router.Ctx, r *room) {
		r.whenClean(c, func(c *router.Ctx, err error) {
			if err != nil {
				reply(nil, err)
				return
			}
			r.announceQuestion(c, asker, false, func(_ *router.Ctx, err error) { reply(nil, err) })
		})
	})
}

// announceQuestion creates the room if necessary. With open, it also opens the conversation.
func (r *room) announceQuestion(c *router.Ctx, asker jid.JID, open bool, done func(*router.Ctx, error)) {
	r.writing++
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		r.writing--
		defer r.written(c)
		if res.Err == nil && !r.row {
			r.load(c)
		}
		done(c, res.Err)
	}, state.AskEntry(r.jid, asker, open))
}

// Ask puts a message that c's client has addressed to a duty into its user's conversation, or bounces it.
func (f *Feature) Ask(c *router.Ctx, p *stanza.Packet, d duties.Duty) {
	inRoom := p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSHints }).Clone()
	inRoom.Type = stanza.TypeGroupchat
	inRoom.To, _ = f.ConversationOf(d, c.User())

	q := f.keyed(c, named(c, questionOf(c, inRoom)))
	call := router.RemoteWrite{To: inRoom.To, Method: askQuestion, Body: q.encode(), Stored: func() bool { return f.committed(q) }}
	c.CallWrite(call, func(c *router.Ctx, refusal []byte, err error) {
		var refused *stanza.Packet
		if len(refusal) > 0 {
			refused, err = stanza.ParsePacket(refusal)
		}

		switch {
		case err != nil:
			c.ReplyFault(p, err)
		case refused != nil:
			refused.From = p.To // the client expects it from there
			c.Reply(refused)
		default:
			c.Sent(inRoom) // for the file transfer log
		}
	})
}

// takeQuestion answers askQuestion. The asker need not be an occupant.
func (f *Feature) takeQuestion(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	p, done := q.packet, r.respond(c, q, reply)
	if refusal := r.refuseForward(c, p); refusal != nil {
		done(refusal)
		return
	}

	r.recordOccupants(c)
	asker := r.asOccupant(c, p.From.Bare())
	r.storeQuestion(c, q, asker, r.said(asker, p), done)
}

// asOccupant returns a user's occupant, or else one that is not in the room.
func (r *room) asOccupant(c *router.Ctx, who jid.JID) *occupant {
	if own := r.users[who]; len(own) > 0 {
		return own[0]
	}

	nick, err := jid.New("", "x", duties.NameOf(c.State(), who))
	if err != nil || badNick(nick.Resource) || r.taken(nick.Resource, who) {
		nick.Resource = who.Local
	}
	return &occupant{nick: nick.Resource, user: who, is: state.Member, role: participant, id: r.occupantID(c, who)}
}

// isQuestion reports whether an occupant's message is a new or corrected one of a conversation's asker.
func (r *room) isQuestion(c *router.Ctx, o *occupant, p *stanza.Packet) bool {
	return r.isConversation() && isPost(p) && r.personal(c, o.user) == state.Member
}

// storeQuestion opens the conversation, and then stores out. A new message gets a mark that no client can set, and so
// begins a wait. A correction only makes the holders readers again.
func (r *room) storeQuestion(c *router.Ctx, q *question, o *occupant, out *stanza.Packet, done func(error)) {
	asker := q.packet.From.Bare()
	if r.f.committed(q) { // a retry must not open the conversation again
		done(nil)
		return
	}
	if d, ok := duties.OfRoom(c.State(), r.jid); ok && !r.f.r.May(asker, router.Route, d.JID) {
		c.Stopped(q.packet, router.ByWall)
		done(stanza.NewError(stanza.Forbidden, router.WallText))
		return
	}

	r.conversation.asking++
	finish := func(err error) {
		r.conversation.asking--
		done(err)
	}
	r.announceQuestion(c, asker, true, func(c *router.Ctx, err error) {
		if err != nil {
			finish(err)
			return
		}

		out, request, refusal := r.withRequest(c, o, out, q.packet.Has(nsAcknowledge, "request")) // now the holders are members
		if refusal != nil {
			finish(refusal)
			return
		}
		if revision.IsOriginal(out) {
			out = out.With(stanza.NewBuilder("").Leaf(questionMark, nsRooms).Bytes())
		}

		put := message.Put{From: asker.String(), Origin: originOf(r.jid, q), Record: r.attachment(out, q.packet.From, q.key), Acknowledgement: request}
		r.commit(c, out, put, finish)
		if r.seats[q.packet.From] == nil {
			r.inviteToConversation(c, q.packet.From)
		}
	})
}

// followConversation follows a stored message.
func (r *room) followConversation(c *router.Ctx, p *stanza.Packet) {
	if !r.isConversation() || !isPost(p) {
		return
	}

	// The room's previous node can have proposed a question that committed after this one closed the conversation.
	have, _ := state.ConversationOf(c.State(), r.jid)
	if p.Has(nsRooms, questionMark) && p.Number > have.DoneUpTo && !state.IsOpen(c.State(), r.jid) {
		r.announceQuestion(c, state.AskerOf(c.State(), r.jid), true, func(_ *router.Ctx, err error) {
			if err != nil {
				r.f.r.Logger().Warn("duty_conversation_not_reopened", "room", r.jid, "error", err)
			}
		})
	}

	r.inviteHolders(c)
	if revision.IsOriginal(p) && !p.Has(nsRooms, questionMark) {
		r.inviteIfAbsent(c, state.AskerOf(c.State(), r.jid))
	}
}

func (r *room) inviteHolders(c *router.Ctx) {
	d, ok := duties.OfRoom(c.State(), r.jid)
	if !ok {
		return
	}
	for _, h := range d.Holders(c.State()) {
		r.inviteIfAbsent(c, h.JID)
	}
}

// inviteIfAbsent invites a party once for each absence. That is for clients that ignore bookmarks.
func (r *room) inviteIfAbsent(c *router.Ctx, who jid.JID) {
	if who.IsZero() || len(r.users[who]) > 0 || r.conversation.invited[who] || !r.access(c, who).may(toStay) {
		return
	}

	if r.conversation.invited == nil {
		r.conversation.invited = map[jid.JID]bool{}
	}
	r.conversation.invited[who] = true
	r.inviteToConversation(c, who)
}

// inviteToConversation queues the invitation of an offline user. That one does not name the asker, because the shift
// may have ended when it arrives.
func (r *room) inviteToConversation(c *router.Ctx, to jid.JID) {
	d, ok := duties.OfRoom(c.State(), r.jid)
	if !ok {
		return
	}

	name, hint := r.config.Name, "no-store"
	if !r.f.r.PresenceStore().Online(to.Bare()) {
		name, hint = d.Name, "no-permanent-store"
	}

	reason := name + ". " + state.PrivacyNotice(d.Name)
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Open("invite", "", "from", d.JID.String())
	b.TextElement("reason", "", reason).Close().Close()
	b.Leaf("x", nsConference, "jid", r.jid.String(), "reason", reason).Leaf(hint, stanza.NSHints)
	c.Route(stanza.WithInner(stanza.KindMessage, "", rand.Text(), r.jid, to, b.Bytes()))
}

// holderChanged has a new holder invited to the open conversations on this node.
func (f *Feature) holderChanged(ch fsm.Change) {
	id, name, changesRights := groups.DecodeMember(ch)
	if !changesRights || ch.After == nil || !groups.IsHolders(id) {
		return
	}

	for _, where := range state.WithGroup(f.r.State(), id) {
		_ = f.r.RunInActor(jid.MustParse(where), func(c *router.Ctx) { // it fails for the rooms of other nodes
			f.in(c, func(c *router.Ctx, r *room) {
				holder := jid.MustParse(name)
				delete(r.conversation.invited, holder)
				r.inviteIfAbsent(c, holder)
			})
		})
	}
}

// CloseConversation marks a conversation as done for a holder. seen is the archive ID of the last message that the
// holder has; without one, the holder must have answered the last question.
func (f *Feature) CloseConversation(ctx context.Context, room, holder jid.JID, seen string) error {
	_, err := f.r.OldCall(ctx, room, askDone, []byte(holder.String()+" "+seen))
	return err
}

func (f *Feature) takeDone(c *router.Ctx, body []byte, reply func([]byte, error)) {
	name, seen, _ := strings.Cut(string(body), " ")
	holder, _ := jid.Parse(name) // the log refuses the zero JID
	f.in(c, func(c *router.Ctx, r *room) {
		have, _ := state.ConversationOf(c.State(), r.jid)
		read, _ := message.ByID(c.Messages(), r.jid.String(), seen)
		switch {
		case r.keptOut(c, holder):
			reply(nil, fault.New(fault.Forbidden, askDone, r.jid.String(), router.WallText))
		case r.conversation.asking > 0 || f.WaitIn(r.jid).last > read.Number:
			reply(nil, state.ErrNewQuestion.New(r.jid.String()))
		default:
			r.conversation.invited = nil
			last := message.Last(c.Messages())
			c.Propose(func(_ *router.Ctx, res fsm.Result) { reply(nil, res.Err) }, state.DoneEntry(r.jid, holder, have.Revision, last))
		}
	})
}
