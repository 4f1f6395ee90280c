package router

import (
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/wire"
)

// maxTogether is how many recipients one frame names.
const maxTogether = 512

// together are recipients of one stanza whose home is another node.
type together struct {
	epoch uint64
	to    []jid.JID
}

// RouteMany is Route of one stanza to many users' clients. It is written once for
// each node and not for each of them: a large room would fill the links otherwise.
func (a *Actor) RouteMany(p *stanza.Packet, to []jid.JID) {
	r := a.r
	far := map[uint32]*together{}
	var woken []*Actor
	defer func() { r.startTogether(woken, p.Kind == stanza.KindPresence) }()
	for _, j := range to {
		if !r.IsLocal(j) {
			a.Route(addressed(p, j))
			continue
		}
		user := j.Bare()
		if at := r.actors.get(user); at != nil {
			done, start := at.enqueue(event{kind: eventRouted, p: addressed(p, j)})
			if start {
				woken = append(woken, at)
			}
			if done == posted {
				r.count.routed[p.Kind&3].Add(1)
				continue
			}
		}
		home, where := r.locate(user)
		if where != elsewhere {
			a.Route(addressed(p, j))
			continue
		}
		r.count.routed[p.Kind&3].Add(1)
		t := far[home.Node]
		if t == nil {
			t = &together{}
			far[home.Node] = t
		}
		t.epoch, t.to = max(t.epoch, home.Epoch), append(t.to, j)
		if len(t.to) == maxTogether {
			r.handMany(home.Node, t, p)
			delete(far, home.Node)
		}
	}
	for node, t := range far {
		r.handMany(node, t, p)
	}
}

func addressed(p *stanza.Packet, to jid.JID) *stanza.Packet {
	q := p.Clone()
	q.To = to
	return q
}

func (r *Router) handMany(node uint32, t *together, p *stanza.Packet) {
	b := wire.AppendUint64(wire.AppendUint64(make([]byte, 0, 16+len(t.to)*40+p.Size()), t.epoch), uint64(len(t.to)))
	for _, j := range t.to {
		b = wire.AppendText(b, j.String())
	}
	if err := r.hand(node, kindMany, stanza.AppendBinary(b, p), false); err != nil {
		for _, j := range t.to {
			r.congested(addressed(p, j), err)
		}
	}
}

// eachOfMany calls fn for each recipient of a frame that handMany made.
func eachOfMany(b []byte, fn func(p *stanza.Packet, epoch uint64)) error {
	s := scan(b)
	epoch, n := s.Uint64(), s.Uint64()
	var to []jid.JID
	for range min(n, maxTogether) {
		if j, err := jid.Parse(s.Text()); err == nil {
			to = append(to, j)
		}
	}
	p, err := s.packet()
	if err != nil {
		return err
	}
	for _, j := range to {
		fn(addressed(p, j), epoch)
	}
	return nil
}

func (r *Router) takeMany(b []byte) error {
	return eachOfMany(b, func(p *stanza.Packet, epoch uint64) { r.takeStanza(p, 0, epoch, 0) })
}
