package router

import (
	"strings"

	"muster/internal/fault"
	"muster/router/hot"
	"muster/router/stanza"
	"muster/router/wire"
)

// Incarnation implements link.Handler.
func (r *Router) Incarnation() uint64 { return r.incarnation.Load() }

// Hello implements link.Handler.
func (r *Router) Hello(peer uint32) []byte {
	return appendGreeting(nil, r.incarnation.Load(), r.hot.Position(peer))
}

// Admit implements link.Handler: a node that the log knows as down, or in a later incarnation, must start anew first.
func (r *Router) Admit(peer uint32, incarnation uint64) bool {
	n, ok := r.homes.Node(peer)
	return ok && (incarnation > n.Incarnation || incarnation == n.Incarnation && n.Up)
}

// Up implements link.Handler: a connection stands. On a new channel the peer needs this node's rows.
func (r *Router) Up(peer uint32, extra []byte, fresh bool) {
	incarnation, have, err := parseGreeting(extra)
	if err != nil {
		return
	}
	r.greeted.set(peer, incarnation)
	if n, _ := r.homes.Node(peer); !fresh || n.Witness { // a witness has no use for presence
		return
	}
	if stream := r.links.Stream(peer, kindHot); stream != nil {
		r.hot.Subscribe(peer, have, stream)
	}
	r.shareSoft(peer)
}

// Frame implements link.Handler. A frame that makes no sense is counted and
// dropped: it can only come from a node of another release, and must not stop the others.
func (r *Router) Frame(peer uint32, kind byte, payload []byte) {
	var err error
	switch kind {
	case kindHot:
		err = r.hot.Apply(peer, payload)
		r.order.rowsReached(r, peer)
	case kindSoft:
		err = r.soft.Apply(peer, payload)
	case kindRoute:
		err = r.takeRoute(payload)
	case kindAttach:
		err = r.takeAttach(peer, payload)
	case kindPromote:
		err = r.takePromote(payload)
	case kindEndUser:
		r.endUser(payload)
	case kindReturn:
		s := scan(payload)
		if user := s.user(); s.err() == nil {
			r.returned(user, s.B)
		}
	case kindPublished:
		err = r.takePublished(peer, payload)
	case kindResumed:
		err = r.takeResumed(payload)
	case kindToken:
		err = r.takeToken(payload)
	case kindMore:
		err = r.takeMore(payload)
	case kindHeard:
		err = r.takeHeard(peer, payload)
	case kindMany:
		err = r.takeMany(payload)
	case kindAll:
		err = r.takeAll(payload)
	case kindAsk:
		err = r.answerPeer(peer, payload)
	case kindAnswer:
		err = r.takeAnswer(peer, payload)
	case kindBack:
		err = r.takeBack(peer, payload)
	case kindBackKnown:
		err = r.takeBackKnown(payload)
	case kindInput, kindUndelivered, kindUnbind:
		err = r.fromSession(peer, kind, payload)
	case kindAttached, kindDeliver, kindCredit, kindPublish, kindMark, kindEnd, kindRelease:
		err = r.fromHome(peer, kind, payload)
	default:
		err = fault.New(fault.NotSupported, "router.frame", "", "unknown frame")
	}
	if err != nil {
		r.count.badFrames.Add(1)
		r.logger.Warn("frame_refused", "peer", peer, "kind", kind, "error", err)
	}
}

func (r *Router) takeRoute(b []byte) error {
	epoch, hops, after, p, err := parseRoute(b)
	if err != nil {
		return err
	}
	r.order.runAfter(r, after, func() { r.takeStanza(p, hops, epoch, after.stored) })
	return nil
}

func (r *Router) takeStanza(p *stanza.Packet, hops uint8, epoch, stored uint64) {
	if !r.hasActor(p.To) {
		r.forward(p, hops, stored)
		return
	}
	if epoch <= r.applied.Load() {
		if _, where := r.locate(p.To.Bare()); where != here {
			r.count.stale.Add(1)
			r.forward(p, hops, stored)
			return
		}
	}
	r.arrive(p.To.Bare(), p, hops, epoch, stored, nil)
}

func (r *Router) takeAttach(peer uint32, b []byte) error {
	epoch, req, err := parseAttachment(b)
	if err != nil {
		return err
	}
	req.node = peer
	r.attachHere(req, epoch)
	return nil
}

// fromSession takes what another node sends for a session of its own that is
// attached here. A node from which the session was resumed elsewhere may not know
// that yet, or its frames come late: they must not touch the session as it is now,
// which has its client's word for all that was not finished with.
func (r *Router) fromSession(peer uint32, kind byte, b []byte) error {
	s := scan(b)
	id := s.Uint64()
	at := r.remote.get(id)
	moved := at != nil && at.Node != peer
	if moved {
		at = nil
	}
	e := event{kind: eventInput, at: at}
	switch kind {
	case kindUnbind:
		e.end = &unbinding{clean: s.Byte() == 1}
		e.background = !e.end.clean
		if len(s.B) > 0 {
			e.end.elsewhere, e.end.done = true, s.Uint64()
		}
		if err := s.err(); err != nil {
			return err
		}
	case kindInput:
		if e.seq = s.Uint64(); len(s.B) == 0 && !s.Bad {
			break // answered by the edge
		}
		fallthrough
	default:
		p, err := s.packet()
		if err != nil {
			return err
		}
		e.p = p
	}
	switch {
	case kind == kindUnbind && moved:
		_ = r.hand(peer, kindRelease, wire.AppendUint64(nil, id), true)
	case kind == kindUndelivered && moved && e.p.Number != 0: // it was offered where the session is now
	case kind == kindUndelivered && at == nil:
		r.giveBack(e.p.To.Bare(), e.p)
	case kind == kindUndelivered:
		at.actor.finish(func(a *Actor) { a.later(at, e.p) })
	case at != nil:
		at.actor.post(e)
	}
	return nil
}

// later takes up an undelivered stanza when the session's input before it is handled.
func (a *Actor) later(at *Attached, p *stanza.Packet) {
	at.missed = append(at.missed, p)
}

// fromHome takes what the home of a session of this node sends.
func (r *Router) fromHome(peer uint32, kind byte, b []byte) error {
	sc := scan(b)
	id := sc.Uint64()
	s := r.sessions.get(id)
	if kind == kindDeliver {
		p, err := sc.packet()
		switch {
		case err != nil:
			return err
		case s != nil && p.Kind == stanza.KindMessage && p.Type == stanza.TypeError && s.isAttachedElsewhere(peer):
			// what that home refused, the present one was given as well
		case s != nil && p.Kind == stanza.KindPresence && s.isAttachedElsewhere(peer) && r.retold(s.user, p):
			// it would undo what the present home has told since
		case s != nil:
			s.noteOldNews(p)
			s.deliver(p, nil)
		case p.To.Local != "":
			r.giveBack(p.To.Bare(), p)
		}
		return nil
	}
	if s == nil {
		return sc.err()
	}
	switch kind {
	case kindAttached:
		return s.takeAnswer(peer, sc)
	case kindCredit:
		if n, lasting := sc.Uint64(), sc.Uint64(); !sc.Bad && s.heedsCredit(peer) {
			s.credit(n, lasting)
		}
	case kindPublish:
		return s.takePublish(peer, sc)
	case kindMark:
		if key, value := sc.Text(), sc.Text(); !sc.Bad && s.heedsMark(peer, key, value) {
			s.mark(key, value)
		}
	case kindEnd:
		switch cond, text := sc.Text(), sc.Text(); {
		case sc.Bad:
		case cond == "":
			s.resumedElsewhere()
		default:
			s.terminate(stanza.StreamCondition(cond), text)
		}
	case kindRelease:
		if s.isHome(peer) {
			s.finish()
		}
	}
	return sc.err()
}

// isHome reports whether the session is attached to that node.
func (s *Session) isHome(node uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.home == node
}

// isAttachedElsewhere reports whether another home than that node has the
// session and all its input that was not finished with.
func (s *Session) isAttachedElsewhere(node uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == attached && s.home != node
}

// heedsMark reports whether a node may set a mark of the session: its next home was told the marks as they are.
// On an isolated node that is still to come, and the client is about to hear that a place has put it out.
func (s *Session) heedsMark(node uint32, key, value string) bool {
	if value == "" && strings.HasPrefix(key, PlaceMark) && s.r.isolated.Load() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.home != node {
		s.unheeded = node
	}
	return s.home == node
}

// heedsCredit reports whether a node may say that input is finished with. Input whose mark came too late is not.
func (s *Session) heedsCredit(node uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.home == node || s.state != attached && s.unheeded != node
}

func (s *Session) takeAnswer(peer uint32, sc *scanner) error {
	attempt, code := uint32(sc.Uint64()), fault.Code(sc.Byte())
	done, text := sc.Uint64(), sc.Text()
	if err := sc.err(); err != nil {
		return err
	}
	if attempt == 0 {
		s.letGo(peer, fault.New(code, "session.attach", s.user.String(), text))
	} else if code != 0 {
		var err error = fault.New(code, "session.attach", s.user.String(), text)
		if done > 0 {
			err = lapsed{err, done - 1}
		}
		s.notAttached(attempt, err)
	} else {
		s.attachedTo(attempt, nil, text, done)
	}
	return nil
}

// takePublish writes the row and confirms it to the home.
func (s *Session) takePublish(home uint32, sc *scanner) error {
	n := sc.Uint64()
	if sc.Bad {
		return sc.err()
	}
	var p *stanza.Packet
	if len(sc.B) > 0 {
		var err error
		if p, err = sc.packet(); err != nil {
			return err
		}
	}
	if !s.isHome(home) {
		return nil // the next home has the input that this came from
	}
	row, late := s.outdated(n)
	if !late {
		row = s.publish(n, p)
	}
	b := wire.AppendUint64(wire.AppendUint64(nil, s.id), n)
	_ = s.r.links.Send(home, kindPublished, wire.AppendUint64(wire.AppendUint64(b, row.Incarnation), row.Sequence), true)
	return nil
}

func (r *Router) takePublished(peer uint32, b []byte) error {
	s := scan(b)
	at, n := r.remote.get(s.Uint64()), s.Uint64()
	row := hot.Position{Incarnation: s.Uint64(), Sequence: s.Uint64()}
	if at != nil && at.Node == peer && !s.Bad {
		at.actor.finish(func(a *Actor) {
			if !a.moved {
				a.confirm(at, n, row)
			}
		})
	}
	return s.err()
}
