package rooms

import (
	"bytes"
	"cmp"
	"slices"

	"muster/internal/jid"
)

// Several devices of a user can share a nickname (XEP-0045 section 7.2.8). Each seat has its own status, and what the
// room shows of the occupant is derived from its seats.

// appearance is the part of an occupant's presence that depends on its seats.
type appearance struct {
	address jid.JID
	status  []byte
}

func (a appearance) equal(b appearance) bool {
	return a.address == b.address && bytes.Equal(a.status, b.status)
}

// appearance is that of the device in the Activity, or else the most recent status with the address of the device
// that joined first.
func (o *occupant) appearance() appearance {
	if len(o.seats) == 0 {
		return appearance{address: o.user}
	}
	if s := o.activeSeat(); s != nil {
		return appearance{address: s.jid, status: s.status}
	}

	latest := slices.MaxFunc(o.seats, func(a, b *seat) int { return cmp.Compare(a.updated, b.updated) })
	return appearance{address: o.seats[0].jid, status: latest.status}
}

// address is an occupant's real JID, for those who may see it.
func (o *occupant) address() jid.JID { return o.appearance().address }

// setStatus records a device's status, and reports whether that changes its occupant's appearance.
func (r *room) setStatus(s *seat, status []byte) (changed bool) {
	before := s.who.appearance()

	s.status = status
	s.updated = r.nextChange().Serial
	s.takeActivityOver()

	return !before.equal(s.who.appearance())
}

// activeSeat returns the device with which an occupant takes part in the Activity, or nil.
func (o *occupant) activeSeat() *seat {
	if i := slices.IndexFunc(o.seats, o.isActive); i >= 0 {
		return o.seats[i]
	}
	return nil
}

func (o *occupant) isActive(s *seat) bool { return o.activity != nil && o.activity.In(s.status) }

// takeActivityOver takes an occupant's other devices out of the Activity when one joins: the room shows only one.
func (s *seat) takeActivityOver() {
	o := s.who
	if !o.isActive(s) {
		return
	}

	for _, other := range o.seats {
		if other != s && o.isActive(other) {
			other.status = o.activity.Without(other.status)
		}
	}
}
