package rooms

import (
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/router"
	"muster/router/stanza"
)

// Broadcasting every occupant costs the square of a room's size, so a large room broadcasts only its moderators.
// occupant.broadcast records what the others were told, and every change of it reaches them as presence.

const defaultThreshold = 1000

var broadcastThreshold = config.Int("rooms.presence_threshold", defaultThreshold, 0, 10_000, config.Cluster,
	"Number of occupants above which a MUC room broadcasts only the presence of moderators. 0: no threshold.")

// shrinkDelay is how long a large room waits before it broadcasts everybody again. After a meeting it is empty by then.
const shrinkDelay = 5 * time.Second

// resizeDelay is how long after crossing the threshold a room begins to update its clients.
const resizeDelay = 400 * time.Millisecond

// Namespace is the namespace of Muster's MUC extensions.
const Namespace = "urn:muster:rooms"

// largeElement in a self-presence tells the client that its occupant list is incomplete.
var largeElement = stanza.NewBuilder("").Leaf("large", Namespace).Bytes()

// discloses reports whether the room's configuration shows an occupant to others (muc#roomconfig_presencebroadcast).
func (r *room) discloses(o *occupant) bool { return r.config.Broadcast&o.role.bit() == 0 }

// broadcasts reports whether an occupant's presence should be broadcast.
func (r *room) broadcasts(o *occupant) bool {
	return r.discloses(o) && (!r.large || o.role == Moderator || o.activeSeat() != nil)
}

func (r *room) setBroadcast(o *occupant, on bool) {
	if o.broadcast, o.shown = on, [2]*stanza.Packet{}; on {
		r.visible[o] = struct{}{}
	} else {
		delete(r.visible, o)
	}
}

// exceedsThreshold counts queued joins too, so that a crowd is not announced only to be withdrawn. A large room stays
// large until it is a tenth below the threshold.
func (r *room) exceedsThreshold(c *router.Ctx, joining int) bool {
	threshold, size := int(broadcastThreshold.Get(c.State(), 0)), len(r.occupants)+joining
	if r.large {
		threshold -= threshold / 10
	}
	return threshold > 0 && max(size, min(size+len(r.pacer.newcomers), r.capacityFor(r.config.MembersOnly))) > threshold
}

// resize applies the threshold. joining is the number of occupants about to be added.
func (r *room) resize(c *router.Ctx, joining int) {
	switch large := r.exceedsThreshold(c, joining); {
	case large == r.large:
	case large || len(r.occupants) == 0:
		r.setLarge(c, large)
	case !r.shrinking:
		r.shrinking = true
		r.after(c, shrinkDelay, func(c *router.Ctx) {
			if r.shrinking = false; r.large && !r.exceedsThreshold(c, 0) {
				r.setLarge(c, false)
			}
		})
	}
}

func (r *room) setLarge(c *router.Ctx, large bool) {
	r.large = large
	r.serial++ // copies made from now on are newer
	for _, s := range r.seats {
		s.resized = true
	}
	before := r.position
	r.applyBroadcast(c)
	r.fallBehind(c, before)
	r.after(c, resizeDelay, r.updateClients) // the backup node learns it first, so that a failover completes the change
}

// broadcastChanged applies a new configuration.
func (r *room) broadcastChanged(c *router.Ctx) {
	before := r.position
	if r.applyBroadcast(c); r.position != before {
		r.fallBehind(c, before)
	}
	r.updateClients(c)
}

// applyBroadcast records a change for each occupant who starts or stops being broadcast. It sends nothing.
func (r *room) applyBroadcast(c *router.Ctx) {
	for _, o := range r.occupants {
		if o.broadcast != r.broadcasts(o) {
			r.recordChange(c, o)
		}
	}
}

// recordChange numbers an occupant's new presence. The step is zero if the others are not told of it.
func (r *room) recordChange(c *router.Ctx, o *occupant) (step stanza.Step) {
	was := o.broadcast
	r.setBroadcast(o, r.broadcasts(o))
	o.changed, o.delayed = r.nextChange(), false
	switch {
	case o.broadcast:
		return r.advance(o.changed)
	case was:
		return r.noteDeparture(c, o)
	}
	return step
}

// fallBehind records that no client was sent the changes after a position.
func (r *room) fallBehind(c *router.Ctx, position uint64) {
	for _, s := range r.everybody() {
		if s.behind == 0 {
			s.behind = position
		}
		r.note(c, s.jid, s.who.nick)
	}
}

// updateClients sends each client that is behind its changes in one batch, at the room's pace.
func (r *room) updateClients(c *router.Ctx) {
	for _, s := range r.everybody() {
		if s.behind != 0 {
			r.updateClient(c, s)
		}
	}
}

func (r *room) updateClient(c *router.Ctx, s *seat) {
	r.paced(c, func(c *router.Ctx) {
		switch {
		case s.behind == 0 || s.away || r.seats[s.jid] != s:
		case r.f.r.LinkFull(s.jid):
			r.after(c, paceEvery, func(c *router.Ctx) { r.updateClient(c, s) })
		default:
			changes := r.changesFor(c, s, func(ch change) bool { return ch.Serial > s.behind }, false)
			var self *stanza.Packet
			if s.resized || s.who.broadcast && s.who.changed.Serial > s.behind {
				self, s.resized = r.selfView(s.who, s, event{}), false
			}
			r.sendBatch(c, s, r.chain(s, stanza.Step{From: s.behind, To: r.position}, changes, self))
		}
	})
}

func (f *Feature) watchThreshold(reg *router.Registry) {
	resize := func() { f.eachOpen(func(c *router.Ctx, r *room) { r.resize(c, 0) }) }
	reg.OnReload(resize)
	reg.Watch(config.SettingTable, func(ch fsm.Change) {
		if config.SettingTable.KeyOf(ch) == config.SettingKey(broadcastThreshold.Name(), 0) {
			resize()
		}
	})
}

// attributed adds the author's real JID to a message, as the archive does, if the threshold withholds the presence that
// would show it.
func (r *room) attributed(p *stanza.Packet) *stanza.Packet {
	o := r.nicks[p.From.Resource]
	if o == nil || o.broadcast || r.config.Anonymous || !r.discloses(o) {
		return p
	}
	if id, _ := p.Child(nsOccupantID, "occupant-id"); p.Element(id).Attr("id") != o.id { // the nickname has a new holder
		return p
	}
	return p.With(stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Leaf("item", "", "jid", o.user.String()).Bytes())
}
