// Package conversations extends MUC rooms with the conversations between a duty's holders and one asker. Package
// duties calls it. Their rows are in rooms/state, because the same log entries change the room.
//
// Each message of the asker is a question. The room announces it in the control log before it stores it. That entry
// opens the conversation, fails a concurrent Done, and makes this node apply every earlier handover, so a question
// neither stays in a closed conversation nor reaches a former holder.
package conversations

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

const (
	askStart     rpc.Actor[string, rpc.None]     = "rooms.duty-start"    // create the conversation of this asker
	askQuestion  rooms.Submission                = "rooms.duty-question" // a message that was addressed to the duty
	askDone      rpc.Actor[string, rpc.None]     = "rooms.duty-done"     // the holder, a space, and the ID of the last message seen
	askEscalated rpc.Actor[Escalation, rpc.None] = "rooms.duty-escalated"
)

// conversation is what the actor of a conversation with a duty keeps.
type conversation struct {
	asking  int              // questions that are announced and not stored yet
	invited map[jid.JID]bool // absent users who have had an invitation
}

func (f *Feature) conversation(c *router.Ctx) *conversation {
	return router.Value(c.Actor, f, func() *conversation { return &conversation{invited: map[jid.JID]bool{}} })
}

// Feature extends rooms with conversations.
type Feature struct {
	r     *router.Router
	rooms *rooms.Feature
}

// New returns the feature.
func New(muc *rooms.Feature) *Feature { return &Feature{rooms: muc} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	if f.r.MessageLog() == nil {
		return nil // no message log: there are no rooms
	}

	f.rooms.Extend(rooms.Extension{
		RefuseMessage:    refuseUnreadAnswer,
		Take:             f.takeQuestion,
		Delivered:        f.follow,
		RefuseCreation:   refuseCreation,
		RefuseInvitation: refuseDuty,
		Added:            func(c *router.Ctx, _ rooms.Room, o rooms.Occupant) { delete(f.conversation(c).invited, o.User) },
		Confidential:     duties.IsConversation,
	})
	reg.OnCall(askStart, f.takeStart)
	reg.OnCall(askQuestion, f.rooms.Submitted(duties.NameOf, f.storeQuestion))
	reg.OnCall(askDone, f.takeDone)
	reg.OnCall(askEscalated, f.takeEscalated)
	reg.Watch(groups.Members, f.holderChanged)
	return nil
}

func refuseUnreadAnswer(c *router.Ctx, r rooms.Room, _ rooms.Occupant, p *stanza.Packet) *stanza.Error {
	if duties.IsConversation(r.JID) && rooms.IsPost(p) && state.AskerOf(c.State(), r.JID).IsZero() {
		return stanza.NewError(stanza.NotAllowed, "the asker's account was deleted, so nobody would read this answer; mark the conversation as done")
	}
	return nil
}

func refuseCreation(r rooms.Room, _ jid.JID) *stanza.Error {
	if strings.HasPrefix(r.JID.Local, duties.RoomPrefix) {
		return stanza.NewError(stanza.NotAllowed, "there is no such conversation; write to the duty's JID to start one")
	}
	return nil
}

func refuseDuty(c *router.Ctx, _ rooms.Room, invitee jid.JID) *stanza.Error {
	if user.IsDuty(c.State(), invitee.Bare().String()) {
		return stanza.NewError(stanza.NotAcceptable, state.DutyJoinsNoRoom)
	}
	return nil
}

// ConversationOf returns the room of a local user's conversation with a duty, and whether it exists.
func (f *Feature) ConversationOf(d duties.Duty, asker jid.JID) (room jid.JID, exists bool) {
	account, _ := user.Get(f.r.State(), asker.String())
	local := d.RoomName(f.r.State(), account.ID())
	for _, subdomain := range slices.Backward(f.rooms.Subdomains()) { // a new one gets the first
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
	_, err := f.r.Call(ctx, room, askStart, asker.String())
	return room, err
}

func (f *Feature) takeStart(c *router.Ctx, name string, reply func(rpc.None, error)) {
	asker, _ := jid.Parse(name) // the log refuses the zero JID
	f.rooms.In(c, func(c *router.Ctx, r rooms.Room) {
		r.WhenClean(c, func(c *router.Ctx, err error) {
			if err != nil {
				reply(rpc.None{}, err)
				return
			}
			r.Propose(c, state.AskEntry(r.JID, asker, false), func(_ *router.Ctx, err error) { reply(rpc.None{}, err) })
		})
	})
}

// Ask puts a message that c's client has addressed to a duty into its user's conversation, or bounces it.
func (f *Feature) Ask(c *router.Ctx, p *stanza.Packet, d duties.Duty) {
	inRoom := p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSHints }).Clone()
	inRoom.Type = stanza.TypeGroupchat
	inRoom.To, _ = f.ConversationOf(d, c.User())

	f.rooms.Submit(c, askQuestion, inRoom, func(c *router.Ctx, refused *stanza.Packet, err error) {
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

// takeQuestion takes an occupant's message if it is a new or corrected one of a conversation's asker.
func (f *Feature) takeQuestion(c *router.Ctx, r rooms.Room, m *rooms.Message, done func(error)) bool {
	if !duties.IsConversation(r.JID) || !rooms.IsPost(m.Out) || r.Access(c, m.Author.User).Personal != state.Member {
		return false
	}
	f.storeQuestion(c, r, m, done)
	return true
}

// storeQuestion opens the conversation, and then stores m. A new message gets a mark that no client can set, and so
// begins a wait. A correction only makes the holders readers again.
func (f *Feature) storeQuestion(c *router.Ctx, r rooms.Room, m *rooms.Message, done func(error)) {
	asker := m.Sent.From.Bare()
	if r.IsCommitted(m) { // a retry must not open the conversation again
		done(nil)
		return
	}
	if d, ok := duties.OfRoom(c.State(), r.JID); ok && !f.r.May(asker, router.Route, d.JID) {
		c.Stopped(m.Sent, router.ByWall)
		done(stanza.NewError(stanza.Forbidden, router.WallText))
		return
	}

	talk := f.conversation(c)
	talk.asking++
	finish := func(err error) {
		talk.asking--
		done(err)
	}
	r.Propose(c, state.AskEntry(r.JID, asker, true), func(c *router.Ctx, err error) {
		if err != nil {
			finish(err)
			return
		}

		if refusal := r.Complete(c, m); refusal != nil { // now the holders are members
			finish(refusal)
			return
		}
		if revision.IsOriginal(m.Out) {
			m.Out = m.Out.With(stanza.NewBuilder("").Leaf(questionMark, rooms.Namespace).Bytes())
		}

		r.Commit(c, m, finish)
		if _, joined := r.Occupant(m.Sent.From); !joined {
			f.invite(c, r, m.Sent.From)
		}
	})
}

// follow invites the absent parties after a stored message.
func (f *Feature) follow(c *router.Ctx, r rooms.Room, p *stanza.Packet) {
	if !duties.IsConversation(r.JID) || !rooms.IsPost(p) {
		return
	}

	// The room's previous node can have proposed a question that committed after this one closed the conversation.
	have, _ := state.ConversationOf(c.State(), r.JID)
	if p.Has(rooms.Namespace, questionMark) && p.Number > have.DoneUpTo && !state.IsOpen(c.State(), r.JID) {
		r.Propose(c, state.AskEntry(r.JID, state.AskerOf(c.State(), r.JID), true), func(_ *router.Ctx, err error) {
			if err != nil {
				f.r.Logger().Warn("duty_conversation_not_reopened", "room", r.JID, "error", err)
			}
		})
	}

	f.inviteHolders(c, r)
	if revision.IsOriginal(p) && !p.Has(rooms.Namespace, questionMark) {
		f.inviteIfAbsent(c, r, state.AskerOf(c.State(), r.JID))
	}
}

func (f *Feature) inviteHolders(c *router.Ctx, r rooms.Room) {
	d, ok := duties.OfRoom(c.State(), r.JID)
	if !ok {
		return
	}
	for _, h := range d.Holders(c.State()) {
		f.inviteIfAbsent(c, r, h.JID)
	}
}

// inviteIfAbsent invites a party once for each absence. That is for clients that ignore bookmarks.
func (f *Feature) inviteIfAbsent(c *router.Ctx, r rooms.Room, who jid.JID) {
	talk := f.conversation(c)
	if who.IsZero() || len(r.OccupantsOf(who)) > 0 || talk.invited[who] || r.Access(c, who).Check(rooms.ToStay) != nil {
		return
	}

	talk.invited[who] = true
	f.invite(c, r, who)
}

// invite queues the invitation of an offline user. That one does not name the asker, because the shift
// may have ended when it arrives.
func (f *Feature) invite(c *router.Ctx, r rooms.Room, to jid.JID) {
	d, ok := duties.OfRoom(c.State(), r.JID)
	if !ok {
		return
	}

	name, hint := r.Config().Name, "no-store"
	if !f.r.PresenceStore().Online(to.Bare()) {
		name, hint = d.Name, "no-permanent-store"
	}

	reason := name + ". " + state.PrivacyNotice(d.Name)
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Open("invite", "", "from", d.JID.String())
	b.TextElement("reason", "", reason).Close().Close()
	b.Leaf("x", "jabber:x:conference", "jid", r.JID.String(), "reason", reason).Leaf(hint, stanza.NSHints)
	c.Route(stanza.WithInner(stanza.KindMessage, "", rand.Text(), r.JID, to, b.Bytes()))
}

// holderChanged has a new holder invited to the open conversations on this node.
func (f *Feature) holderChanged(ch fsm.Change) {
	id, name, changesRights := groups.DecodeMember(ch)
	if !changesRights || ch.After == nil || !groups.IsHolders(id) {
		return
	}

	for _, where := range state.WithGroup(f.r.State(), id) {
		_ = f.r.RunInActor(jid.MustParse(where), func(c *router.Ctx) { // it fails for the rooms of other nodes
			f.rooms.In(c, func(c *router.Ctx, r rooms.Room) {
				holder := jid.MustParse(name)
				delete(f.conversation(c).invited, holder)
				f.inviteIfAbsent(c, r, holder)
			})
		})
	}
}

// CloseConversation marks a conversation as done for a holder. seen is the archive ID of the last message that the
// holder has; without one, the holder must have answered the last question.
func (f *Feature) CloseConversation(ctx context.Context, room, holder jid.JID, seen string) error {
	_, err := f.r.Call(ctx, room, askDone, holder.String()+" "+seen)
	return err
}

func (f *Feature) takeDone(c *router.Ctx, request string, reply func(rpc.None, error)) {
	name, seen, _ := strings.Cut(request, " ")
	holder, _ := jid.Parse(name) // the log refuses the zero JID
	f.rooms.In(c, func(c *router.Ctx, r rooms.Room) {
		have, _ := state.ConversationOf(c.State(), r.JID)
		read, _ := message.ByID(c.Messages(), r.JID.String(), seen)
		switch {
		case r.Access(c, holder).Walled:
			reply(rpc.None{}, fault.New(fault.Forbidden, string(askDone), r.JID.String(), router.WallText))
		case f.conversation(c).asking > 0 || f.WaitIn(r.JID).last > read.Number:
			reply(rpc.None{}, state.ErrNewQuestion.New(r.JID.String()))
		default:
			clear(f.conversation(c).invited)
			last := message.Last(c.Messages())
			c.Propose(func(_ *router.Ctx, res fsm.Result) { reply(rpc.None{}, res.Err) }, state.DoneEntry(r.JID, holder, have.Revision, last))
		}
	})
}
