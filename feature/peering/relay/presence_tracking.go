package relay

import (
	"hash/crc32"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
	"muster/router/wire"
)

// The actor of a peer's user records which of its resources each local user was shown, and the actor of a peer's room
// which local clients are occupants. That is what must be withdrawn when the peer fails. A copy in the soft state
// outlives the actor and its node.

const (
	shownResource = "peer-shown" // of the soft state's row
	saveAfter     = 100 * time.Millisecond
	maxResources  = 64 // per subject and recipient; beyond it the oldest is forgotten
)

type shown struct {
	to     map[jid.JID][]resource // by recipient
	saving bool
}

// resource is a client of a peer's user, or the recipient's nickname in a room.
type resource struct {
	name    string
	version uint32 // of the presence last delivered; 0: unknown
	heard   uint64 // in a room: the number of the last message delivered
}

type shownKey struct{}

func (f *Feature) shownBy(c *router.Ctx) *shown {
	return router.Value(c.Actor, shownKey{}, func() *shown { return f.loadShown(c.User()) })
}

func (f *Feature) loadShown(subject jid.JID) *shown {
	s := &shown{to: map[jid.JID][]resource{}}
	row, _ := f.r.Soft().Row(subject, shownResource)
	for r := (wire.Reader{B: row.Presence}); len(r.B) > 0 && !r.Bad; {
		text, name := r.Text(), r.Text()
		if to, err := jid.Parse(text); err == nil && !r.Bad {
			s.to[to] = append(s.to[to], resource{name: name})
		}
	}
	return s
}

func (f *Feature) saveShown(subject jid.JID, s *shown) {
	var b []byte
	for to, all := range s.to {
		for _, res := range all {
			if next := wire.AppendText(wire.AppendText(b, to.String()), res.name); len(next) <= presencestore.MaxPresence {
				b = next
			}
		}
	}
	soft := f.r.Soft()
	if old, ok := soft.Row(subject, shownResource); len(b) > 0 || ok && old.Node != f.r.Node() { // a node deletes only its own rows
		_, _ = soft.Put(presencestore.Row{User: subject, Resource: shownResource, Session: 1, Since: time.Unix(0, 0), Lingers: true, Presence: b}) // within the size limit
	}
	if len(b) == 0 {
		soft.Delete(subject, shownResource, 1, nil, "")
	}
}

func (f *Feature) saveSoon(c *router.Ctx, s *shown) {
	if s.saving {
		return
	}
	s.saving = true
	c.After(saveAfter, func(c *router.Ctx) {
		s.saving = false
		f.saveShown(c.User(), s)
	})
}

func (s *shown) find(to jid.JID, name string) *resource {
	all := s.to[to]
	if i := slices.IndexFunc(all, func(res resource) bool { return res.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// note records available or unavailable presence, and reports whether the recipient has this very presence already.
func (f *Feature) note(c *router.Ctx, p *stanza.Packet) (known bool) {
	s, name := f.shownBy(c), p.From.Resource
	res := s.find(p.To, name)
	switch {
	case p.Type == "" && res != nil:
		now := versionOf(p)
		known, res.version, res.heard = res.version == now, now, 0
		return known
	case p.Type == "":
		all := s.to[p.To]
		s.to[p.To] = append(all[max(0, len(all)+1-maxResources):], resource{name: name, version: versionOf(p)})
	case res == nil && name != "":
		return false
	default: // a bare JID stands for all resources
		s.to[p.To] = slices.DeleteFunc(s.to[p.To], func(res resource) bool { return name == "" || res.name == name })
		if len(s.to[p.To]) == 0 {
			delete(s.to, p.To)
		}
	}
	f.saveSoon(c, s)
	return false
}

// versionOf ignores the delay stamp, which only answers to probes have. It is never 0.
func versionOf(p *stanza.Packet) (sum uint32) {
	for _, c := range p.Children {
		if c.Space != stanza.NSDelay {
			sum = crc32.Update(sum, crc32.IEEETable, p.ChildBytes(c))
		}
	}
	return sum | 1
}

// farewell is the presence that withdraws a resource, or tells an occupant that a technical problem ended its stay in a room.
func farewell(subject jid.JID, name string, to jid.JID, room bool) *stanza.Packet {
	var inner []byte
	if room {
		inner = stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Leaf("item", "", "affiliation", "none", "role", "none").
			Leaf("status", "", "code", "110").Leaf("status", "", "code", "333").Bytes()
	}
	return stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", subject.WithResource(name), to, inner)
}

// hide withdraws the resources that a recipient was shown, except those to keep.
func (f *Feature) hide(c *router.Ctx, to jid.JID, keep []string) {
	if !f.r.IsLocal(to) { // it has moved to a peer, and its sessions here have ended
		delete(f.shownBy(c).to, to)
		return
	}
	for _, res := range slices.Clone(f.shownBy(c).to[to]) {
		if !slices.Contains(keep, res.name) {
			room := f.r.IsPeerService(c.User())
			if room {
				f.markLeft(c, to)
			}
			f.queue.Inject(c, farewell(c.User(), res.name, to, room))
		}
	}
}

// withdraw shows a peer's user as unavailable to everybody here, or has everybody leave a peer's room.
func (f *Feature) withdraw(subject jid.JID) {
	if _, ok := f.r.Soft().Row(subject, shownResource); !ok {
		return
	}
	if f.r.IsPeer(subject) {
		_ = f.r.RunInActor(subject, func(c *router.Ctx) { // else the next pass does it
			s := f.shownBy(c)
			for to := range s.to {
				f.hide(c, to, nil)
			}
			f.saveSoon(c, s)
		})
		return
	}
	for to, all := range f.loadShown(subject).to { // it has no actor any more
		for _, res := range all {
			if _, online := f.r.PresenceStore().Row(subject, res.name); !online && f.r.IsLocal(to) {
				f.r.RoutePacket(farewell(subject, res.name, to, to.Resource != "" && !f.r.IsLocalDomain(subject.Domain))) // only rooms write to full JIDs
			}
		}
	}
	f.saveShown(subject, &shown{})
}

// subjects returns the JIDs of peers that local users were shown, and whose actors are on this node.
func (f *Feature) subjects() (all []jid.JID) {
	for _, n := range cluster.Nodes(f.r.State()) {
		f.r.Soft().Each(n.ID, func(row presencestore.Row) bool {
			if row.Resource == shownResource && f.isHere(row.User) {
				all = append(all, row.User)
			}
			return true
		})
	}
	return all
}

// withdrawAll withdraws the subjects that are lost or no longer routed to a peer, at a pace that leaves room for local traffic.
func (f *Feature) withdrawAll(lost func(jid.JID) bool) {
	var pace pacer
	for _, subject := range f.subjects() {
		if _, routed := f.route(subject); routed && !lost(subject) {
			continue
		}
		if f.withdraw(subject); !pace.step(f.ctx) {
			return
		}
	}
}
