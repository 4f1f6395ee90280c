package router

import (
	"encoding/binary"
	"sort"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/hot"
	"muster/router/link"
	"muster/router/stanza"
	"muster/router/wire"
)

// The frames between routers. Numbers are for ever.
const (
	kindHot         = link.FirstKind + iota // hot store: operations of the sender's rows
	kindRoute                               // a stanza for a user of the receiver: epoch, hops, dependency, packet
	kindAttach                              // session → home: take this session
	kindInput                               // session → home: id, number, packet
	kindUndelivered                         // session → home: id, packet that the client did not get
	kindUnbind                              // session → home: id, clean; if another home took leave of it: input finished there
	kindReturn                              // session's node → home: user, packet for a session that is no more
	kindAttached                            // home → session: id, attempt, fault code, done, resource or text
	kindDeliver                             // home → session: id, packet
	kindCredit                              // home → session: id, input finished
	kindPublish                             // home → session: id, count, packet or nothing
	kindMark                                // home → session: id, key, value
	kindEnd                                 // home → session: id, condition, text
	kindRelease                             // home → session: id: the home is done with it
	kindEndUser                             // anybody → home: user, resource, condition, text
	kindPublished                           // session → home: id, count, position of the row
	kindResumed                             // home → session: id, attempt, what a resumed session is made of
	kindToken                               // home → home: session and input of a kept message that follows what was sent before
	kindMore                                // session → home: id: its client has confirmed kept messages
	kindHeard                               // session → home: id, packet: its client has that error
	kindAsk                                 // anybody → home: epoch, number, address, question, body
	kindAnswer                              // home → who asked: number, how, body or fault
	kindBack                                // anybody → session: id, stanzas handled, key: its client is here
	kindBackKnown                           // session → who said so: id: what the client has is on record
	kindMany                                // place → home: epoch, number of recipients, their full addresses, packet
	kindSoft                                // soft state: operations of the sender's rows
	kindAll                                 // place → home: epoch, full address of one client, packets with their lengths
	kindPromote                             // session → home: user whose pending attach request is now urgent
)

// scanner takes a payload apart.
type scanner struct{ wire.Reader }

func scan(b []byte) *scanner { return &scanner{wire.Reader{B: b}} }

// refusals reads the errors that a session's client is not known to have.
func (s *scanner) refusals() (ps []*stanza.Packet, err error) {
	n := s.Uvarint()
	if n > maxRefusals {
		s.Bad = true
	}
	for ; n > 0 && !s.Bad; n-- {
		p, err := stanza.DecodeBinary([]byte(s.Text()))
		if err != nil {
			return nil, err
		}
		ps = append(ps, p)
	}
	return ps, s.err()
}

// packet reads the rest as a packet.
func (s *scanner) packet() (*stanza.Packet, error) {
	if s.Bad {
		return nil, s.err()
	}
	return stanza.DecodeBinary(s.B)
}

func (s *scanner) user() jid.JID {
	j, err := jid.Parse(s.Text())
	if err != nil || !j.IsBare() || j.Local == "" {
		s.Bad = true
	}
	return j
}

func (s *scanner) err() error {
	if s.Bad {
		return fault.New(fault.BadRequest, "router.frame", "", "malformed frame")
	}
	return nil
}

// dependency is what a stanza must not overtake: the last presence and the last
// kept message of the session that sent it, and a change that it tells of.
type dependency struct {
	node uint32 // the row's origin; 0: none
	row  hot.Position

	stored uint64 // number of a kept message that it must not overtake either; 0: none
	change uint64 // index in the control log, which on a link is part of the epoch; 0: none
}

func appendRoute(epoch uint64, hops uint8, after dependency, p *stanza.Packet) []byte {
	b := wire.AppendUint64(make([]byte, 0, 41+p.Size()), epoch)
	b = binary.BigEndian.AppendUint32(wire.AppendUint64(append(b, hops), after.stored), after.node)
	if after.node != 0 {
		b = wire.AppendUint64(wire.AppendUint64(b, after.row.Incarnation), after.row.Sequence)
	}
	return stanza.AppendBinary(b, p)
}

func parseRoute(b []byte) (epoch uint64, hops uint8, after dependency, p *stanza.Packet, err error) {
	s := scan(b)
	epoch, hops, after.stored = s.Uint64(), s.Byte(), s.Uint64()
	if node := s.Next(4); node != nil {
		after.node = binary.BigEndian.Uint32(node)
	}
	if after.node != 0 {
		after.row = hot.Position{Incarnation: s.Uint64(), Sequence: s.Uint64()}
	}
	p, err = s.packet()
	return epoch, hops, after, p, err
}

// The flags of an attachment.
const (
	flagReattached = 1 << iota
	flagResume
)

func appendAttachment(b []byte, epoch uint64, a *attachment) []byte {
	b = wire.AppendUint64(wire.AppendUint64(b, epoch), a.id)
	b = wire.AppendUint64(wire.AppendUint64(b, uint64(a.attempt)), a.incarnation)
	b = wire.AppendText(wire.AppendText(b, a.user.String()), a.resource)
	b = wire.AppendText(wire.AppendText(b, a.transport), a.remote)
	flags := byte(0)
	if a.reattached {
		flags |= flagReattached
	}
	if a.resume != nil {
		flags |= flagResume
	}
	b = wire.AppendUint64(wire.AppendUint64(wire.AppendUint64(append(b, flags), a.claims), a.done), a.sent)
	b = wire.AppendUint64(wire.AppendUint64(wire.AppendUint64(b, a.published), a.offered), uint64(a.age))
	b = wire.AppendUint64(wire.AppendUint64(b, a.row.Incarnation), a.row.Sequence)
	var presence []byte
	if a.presence != nil {
		presence = stanza.AppendBinary(nil, a.presence)
	}
	b = wire.AppendText(b, string(presence))
	b = binary.AppendUvarint(b, uint64(len(a.refusals)))
	for _, p := range a.refusals {
		b = wire.AppendText(b, string(stanza.AppendBinary(nil, p)))
	}
	if a.resume != nil {
		b = wire.AppendText(b, string(a.resume))
	}
	keys := make([]string, 0, len(a.marks))
	for k := range a.marks {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	for _, k := range keys {
		b = wire.AppendText(wire.AppendText(b, k), a.marks[k])
	}
	return b
}

func parseAttachment(b []byte) (epoch uint64, a *attachment, err error) {
	s := scan(b)
	epoch = s.Uint64()
	a = &attachment{id: s.Uint64(), attempt: uint32(s.Uint64()), incarnation: s.Uint64(), user: s.user()}
	a.resource, a.transport, a.remote = s.Text(), s.Text(), s.Text()
	flags := s.Byte()
	a.reattached = flags&flagReattached != 0
	a.claims, a.done, a.sent = s.Uint64(), s.Uint64(), s.Uint64()
	a.published, a.offered, a.age = s.Uint64(), s.Uint64(), time.Duration(s.Uint64())
	a.row = hot.Position{Incarnation: s.Uint64(), Sequence: s.Uint64()}
	presence := s.Text()
	if a.refusals, err = s.refusals(); err != nil {
		return 0, nil, err
	}
	if flags&flagResume != 0 {
		a.resume = []byte(s.Text())
	}
	var m marks
	for len(s.B) > 0 && !s.Bad {
		k, v := s.Text(), s.Text()
		if err := m.set(k, v); err != nil {
			return 0, nil, err
		}
	}
	a.marks = m.m
	if err := s.err(); err != nil {
		return 0, nil, err
	}
	if _, err := jid.New(a.user.Local, a.user.Domain, a.resource); err != nil || (a.resource == "") != (a.resume != nil) {
		return 0, nil, fault.New(fault.BadRequest, "router.frame", "", "malformed resource")
	}
	if presence != "" {
		a.presence, err = stanza.DecodeBinary([]byte(presence))
	}
	return epoch, a, err
}

// appendGreeting is what a node tells at the start of a connection: what it has of the peer's rows.
func appendGreeting(b []byte, incarnation uint64, have hot.Position) []byte {
	return wire.AppendUint64(wire.AppendUint64(wire.AppendUint64(b, incarnation), have.Incarnation), have.Sequence)
}

func parseGreeting(b []byte) (incarnation uint64, have hot.Position, err error) {
	s := scan(b)
	incarnation = s.Uint64()
	have = hot.Position{Incarnation: s.Uint64(), Sequence: s.Uint64()}
	return incarnation, have, s.err()
}
