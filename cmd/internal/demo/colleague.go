package demo

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"mellium.im/xmpp/stanza"

	"muster/internal/network/xmppclient"
	"muster/internal/process/pause"
)

// The pace of a colleague.
const (
	readingTime   = 600 * time.Millisecond
	keystrokeTime = 25 * time.Millisecond
	reconnectTime = 500 * time.Millisecond // before the next node is tried
)

// maxRefusals ends the attempts to send an answer. The second follows a new login, which also joins the rooms again.
const maxRefusals = 2

var errLeftRoom = errors.New("removed from a room")

// colleague is a simulated user: an XMPP client that stays online and answers each of the visitor's messages once.
type colleague struct {
	person
	cluster *Cluster
	script  *script
	rooms   *roomList
	since   time.Time // older messages belong to an earlier run, and are not answered
	online  func()    // called whenever the colleague is in all rooms and waits for messages

	joined map[string]bool // localparts of the rooms that this session has entered

	// These outlast a session.
	seen       map[string]bool // the visitor's messages, by the ID of their answer
	sent       map[string]bool // IDs of own messages that are known to be committed
	unanswered []*question     // oldest first
}

// question is a message of the visitor that awaits its answer.
type question struct {
	message
	room     string // localpart; "" in a one-to-one chat
	answerID string
	answer   string // chosen once, so that a retransmission is identical
	refusals int
}

// run keeps the colleague logged in until ctx ends: at a node, and after a failure at the next.
func (c *colleague) run(ctx context.Context, node int) {
	c.seen, c.sent = map[string]bool{}, map[string]bool{}
	for ; ctx.Err() == nil; node++ {
		_ = c.attend(ctx, node%len(c.cluster.Nodes)) // the remedy is always a new login
		_ = pause.For(ctx, reconnectTime)
	}
}

// attend runs one session until it fails.
func (c *colleague) attend(ctx context.Context, node int) error {
	s, err := c.cluster.login(ctx, c.person, node)
	if err != nil {
		return err
	}
	defer s.logout(ctx)

	if err := s.client.Send(ctx, xmppclient.Stanza{Kind: "presence", Show: c.show, Status: c.status}); err != nil {
		return err
	}
	if err := c.catchUp(ctx, s, func() ([]message, error) { return s.archive(ctx, s.user) }); err != nil {
		return err
	}

	for c.joined = map[string]bool{}; err == nil; {
		switch r, found := c.rooms.next(c.person, c.joined); {
		case found:
			c.joined[r.local] = true
			err = c.catchUp(ctx, s, func() ([]message, error) { return c.enter(ctx, s, r) })
		case len(c.unanswered) > 0:
			err = c.answerOldest(ctx, s)
		default:
			c.online()
			_, err = s.receive(ctx, ctx)
		}
	}
	return err
}

// catchUp takes in the messages of an archive. Live messages are held until then, so that the questions stay in order.
func (c *colleague) catchUp(ctx context.Context, s *session, read func() ([]message, error)) error {
	var held []message
	s.observe = func(_ context.Context, in xmppclient.Stanza) error {
		if in.Kind == "message" {
			held = append(held, liveMessage(in, s.user))
		}
		return c.checkStillIn(in)
	}

	archived, err := read()
	if err != nil && !isRefusal(err) { // the visitor may have deleted a room or banned the colleague
		return err
	}

	for _, m := range append(archived, held...) {
		if err := c.note(ctx, s, m); err != nil {
			return err
		}
	}
	s.observe = func(ctx context.Context, in xmppclient.Stanza) error {
		if in.Kind == "message" {
			return c.note(ctx, s, liveMessage(in, s.user))
		}
		return c.checkStillIn(in)
	}
	return nil
}

// enter joins a room and returns its archive. It first asks whether the room exists, because joining would create it.
func (c *colleague) enter(ctx context.Context, s *session, r room) ([]message, error) {
	jid := r.jid(c.cluster.Domain)
	if _, _, err := s.request(ctx, "get", jid, markup("<query xmlns='%s'/>", nsDiscoInfo)); err != nil {
		return nil, err
	}

	if err := s.join(ctx, jid, c.name); err != nil {
		return nil, err
	}
	return s.archive(ctx, jid)
}

// isRefusal reports whether an error is a stanza error that waiting does not cure.
func isRefusal(err error) bool {
	refusal, ok := errors.AsType[stanza.Error](err)
	return ok && refusal.Type != stanza.Wait
}

// checkStillIn fails if a stanza removes the colleague from a room.
func (c *colleague) checkStillIn(in xmppclient.Stanza) error {
	if in.Type == "unavailable" && resourceOf(in.From) == c.name {
		return errLeftRoom
	}
	return nil
}

// note takes in a message, however often it arrives. A new one from the visitor is queued and gets its receipt,
// and her call (XEP-0353) is rejected.
func (c *colleague) note(ctx context.Context, s *session, m message) error {
	if local, found := strings.CutSuffix(m.invitesTo(), room{}.jid(c.cluster.Domain)); found && m.Type != "error" {
		c.rooms.invite(local, c.person)
		delete(c.joined, local) // the room may have refused the colleague before
		return nil
	}
	call := m.Children.Find(nsCalls, "propose")
	empty := m.Body == "" && !call.Exists()
	if empty || m.Type == "error" {
		return nil
	}
	if m.bareFrom() == s.user || resourceOf(m.From) == c.name {
		c.sent[m.ID] = true
		c.script.remember(c.person, m.Body)
		return nil
	}

	if err := c.acknowledge(ctx, s, m); err != nil {
		return err
	}

	c.skipAnswered(m)
	q := c.questionIn(m)
	if q == nil || c.seen[q.answerID] {
		return nil
	}
	c.seen[q.answerID] = true
	c.unanswered = append(c.unanswered, q)

	if call.Exists() {
		q.answer = declinedCall
		return q.signal(ctx, s, markup("<reject xmlns='%s' id='%s'/><store xmlns='urn:xmpp:hints'/>", nsCalls, call.Attr("id")))
	}
	if q.room != "" || !m.has(nsReceipts, "request") {
		return nil
	}
	return q.signal(ctx, s, markup("<received xmlns='%s' id='%s'/>", nsReceipts, m.ID))
}

// questionIn returns a message as a question if this colleague is to answer it, or else nil.
func (c *colleague) questionIn(m message) *question {
	old := !m.sent.IsZero() && m.sent.Before(c.since)
	if old || m.has(nsCorrection, "replace") || m.has(nsRetract, "retract") {
		return nil
	}

	q := &question{message: m, answerID: strings.Join([]string{"answer", c.local(), cmp.Or(m.archiveID, m.ID)}, "-")}
	if m.Type != "groupchat" {
		if m.bareFrom() != visitor.jid(c.cluster.Domain) {
			return nil
		}
		return q
	}

	in, known := c.rooms.named(localOf(m.From))
	nick := resourceOf(m.From)
	_, simulated := colleagueNamed(nick)
	if !known || nick == "" || simulated {
		return nil
	}
	if !answersInRoom(c.person, in, m.ownWords(), resourceOf(m.Children.Find(nsReply, "reply").Attr("to"))) {
		return nil
	}
	q.room = in.local
	return q
}

// answerOldest answers the oldest question. After an error the question stays queued, and the next session tries again.
func (c *colleague) answerOldest(ctx context.Context, s *session) error {
	q := c.unanswered[0]
	if c.sent[q.answerID] || q.refusals == maxRefusals {
		c.unanswered = c.unanswered[1:]
		return nil
	}

	if q.answer == "" {
		q.answer = c.script.answer(c.person, q.room, q.ownWords())
	}
	if err := q.readAndType(ctx, s); err != nil {
		return err
	}

	_, err := s.post(ctx, textMessage(q.answerID, q.kind(), q.bareFrom(), q.answer))
	if err == nil || errors.Is(err, errNotArchived) {
		c.sent[q.answerID] = true
		return nil
	}
	if isRefusal(err) {
		q.refusals++
	}
	return err
}

// readAndType sends the read marker (XEP-0333) and the typing notification (XEP-0085), and takes a user's time for both.
func (q *question) readAndType(ctx context.Context, s *session) error {
	if err := s.idle(ctx, readingTime); err != nil {
		return err
	}

	if q.has(nsMarkers, "markable") {
		id := q.ID
		if q.room != "" {
			id = q.archiveID
		}
		if err := q.signal(ctx, s, markup("<displayed xmlns='%s' id='%s'/>", nsMarkers, id)); err != nil {
			return err
		}
	}

	if err := q.signal(ctx, s, markup("<composing xmlns='%s'/>", nsStates)); err != nil {
		return err
	}
	return s.idle(ctx, time.Duration(len(q.answer))*keystrokeTime)
}

func (q *question) kind() string {
	if q.room != "" {
		return "groupchat"
	}
	return "chat"
}

// signal sends a message without a body to the question's conversation.
func (q *question) signal(ctx context.Context, s *session, payload string) error {
	return s.client.Send(ctx, xmppclient.Stanza{Kind: "message", Type: q.kind(), To: q.bareFrom(), Extra: payload})
}
