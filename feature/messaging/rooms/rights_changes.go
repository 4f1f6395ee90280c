package rooms

import (
	"maps"
	"slices"

	rolestate "muster/feature/identity/roles/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// Occupants hold their affiliation and role in memory. This file updates both when the rights behind them change.

// eachOpen runs fn in every room on this node that has occupants.
func (f *Feature) eachOpen(fn func(c *router.Ctx, r *room)) {
	f.mu.Lock()
	rooms := slices.Collect(maps.Keys(f.open))
	f.mu.Unlock()
	for _, where := range rooms {
		f.r.Active(where, func(c *router.Ctx) { f.in(c, fn) })
	}
}

// track records that a user became an occupant of a room on this node, or ceased to be one.
func (f *Feature) track(who, room jid.JID, joined bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	rooms := f.joined[who]
	if joined {
		rooms = append(rooms, room)
	} else if i := slices.Index(rooms, room); i >= 0 {
		rooms = slices.Delete(rooms, i, i+1)
	}
	if f.joined[who] = rooms; len(rooms) == 0 {
		delete(f.joined, who)
	}
}

// totpChanged demotes an administrator who enrolls a second factor while in rooms.
func (f *Feature) totpChanged(change fsm.Change) {
	if !rolestate.Enrolls(change) {
		return
	}
	name := rolestate.TOTPTable.KeyOf(change)
	f.eachOpen(func(c *router.Ctx, r *room) {
		for _, o := range slices.Clone(r.occupants) {
			if o.user.String() == name {
				r.review(c, o, "")
			}
		}
	})
}

// totpRequirementChanged demotes the administrators who are in rooms when a second factor becomes required.
func (f *Feature) totpRequirementChanged(change fsm.Change) {
	if config.SettingTable.KeyOf(change).Name != rolestate.RequireTOTP.Name() {
		return
	}
	f.eachOpen(func(c *router.Ctx, r *room) {
		for _, o := range slices.Clone(r.occupants) {
			if o.borrowed {
				r.review(c, o, "")
			}
		}
	})
}

// revoked ends what users held in rooms through an account, a role or a setting that is gone.
func (f *Feature) revoked(rev router.Revocation) {
	apply := func(c *router.Ctx, r *room) {
		for _, o := range slices.Clone(r.occupants) {
			switch {
			case rev.Affects(o.user, user.RightLogin) && r.deleted(c, o):
				r.expel(c, o, event{})
			case rev.Affects(o.user, user.RightRole) || rev.Trust && (o.borrowed || o.seats[0].isRemote()):
				r.review(c, o, "")
			}
		}
	}
	if rev.Trust {
		f.eachOpen(apply)
		return
	}
	rooms := map[jid.JID]bool{}
	f.mu.Lock()
	for who := range rev.Accounts {
		for _, where := range f.joined[who] {
			rooms[where] = true
		}
	}
	f.mu.Unlock()
	for where := range rooms {
		f.r.Active(where, func(c *router.Ctx) { f.in(c, apply) })
	}
}

// deleted reports whether an occupant's account no longer exists, even if a new one has its JID.
func (r *room) deleted(c *router.Ctx, o *occupant) bool {
	return c.Router().IsLocal(o.user) && (!user.Exists(c.State(), o.user.String()) || o.id != r.occupantID(c, o.user))
}

// review applies a user's current rights to their occupant, and removes one who may not stay (XEP-0045 sections 9.1 and 9.4).
func (r *room) review(c *router.Ctx, o *occupant, reason string) {
	a, was, borrowed := r.access(c, o.address()), o.is, o.borrowed
	o.is, o.borrowed = a.affiliation, a.affiliation == state.Owner && a.personal != state.Owner
	switch {
	case o.is == state.Outcast:
		r.expel(c, o, event{codes: []int{isBanned}, reason: reason})
	case !a.may(ToStay), borrowed && !a.may(ToJoin): // a service administrator was not asked for the password
		r.expel(c, o, event{codes: []int{lostRight}})
	case o.is != was:
		if o.is >= state.Admin || was >= state.Admin || o.role == Visitor && o.is > was {
			o.role = r.roleFor(o.is)
		}
		if r.voiceRule() != nil {
			o.role = r.roleOf(o.is, a.speaker)
		}
		r.show(c, o, event{reason: reason}, nil)
	case r.voiceRule() != nil:
		r.reviewVoice(c, o)
	}
}

// lostInvitation reports whether a federated occupant may not stay because the invitation or the room's opening was withdrawn.
// Bans and lost memberships are announced with their own status codes.
func (r *room) lostInvitation(c *router.Ctx, o *occupant) bool {
	a := r.access(c, o.address())
	return a.affiliation == state.None && !r.config.MembersOnly && !a.may(ToStay)
}
