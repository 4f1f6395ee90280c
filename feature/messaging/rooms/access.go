package rooms

import (
	"cmp"
	"crypto/subtle"
	"slices"
	"strings"

	rolestate "muster/feature/identity/roles/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

var _ = config.Retire(config.Enum("rooms.remote_join", "anyone", []string{"anyone", "invited"}, config.Cluster,
	"Federated users need an invitation or a membership, unless the room is opened with muster room federation."))

// Right is something that a user may be allowed to do with a room.
type Right uint8

// The rights.
const (
	ToList        Right = iota // find it in disco#items and in searches
	ToDescribe                 // get its name, description and avatar
	ToStay                     // be an occupant, leaving the password aside
	ToJoin                     // become an occupant
	ToRegister                 // reserve a nickname, which grants membership
	ToRead                     // get its subject, occupants and join history
	ToReadArchive              // query and search its archive (MAM)
	ToSpeak                    // send a message to all occupants
	ToSetSubject
	ToWhisper // send private messages and IQs to occupants
	ToInvite
	ToPin
)

// access holds the facts about one user and one room that rights depend on.
type access struct {
	config      *state.Config
	affiliation state.Affiliation // effective: includes the domain's, and ownership as a service administrator
	personal    state.Affiliation // granted to this JID itself
	role        Role              // NoRole: not an occupant
	password    string            // supplied with the request
	locked      bool              // another user is still creating the room
	closed      bool              // the user group that the room belongs to is gone
	walled      bool              // an ethical wall separates the user from an owner or occupant
	invited     bool              // a federated user with a stored invitation
	speaker     bool              // named as one in a room with a Voice
	outsider    bool              // a federated user, and the room is not opened to federation
	secret      bool              // see Extension.Confidential
}

func (a access) may(do Right) bool { return a.decide(do) == nil }

// decide is the only place that grants access to a room. It returns the error for the user, or nil.
func (a access) decide(do Right) *stanza.Error {
	cfg := a.config
	member, admin, present := a.affiliation >= state.Member, a.affiliation >= state.Admin, a.role != NoRole
	known := a.affiliation != state.Outcast && (member || present || a.invited)
	require := func(ok bool, condition stanza.Condition, text string) *stanza.Error {
		if ok {
			return nil
		}
		return stanza.NewError(condition, text)
	}
	switch do {
	case ToList:
		return require(!cfg.Hidden && a.may(ToDescribe), stanza.ItemNotFound, "there is no such room")
	case ToDescribe:
		return require(!a.outsider && !a.secret || known, stanza.ItemNotFound, "there is no such room")
	case ToStay:
		switch {
		case a.locked:
			return stanza.NewError(stanza.ItemNotFound, "the room is locked until its owner configures it")
		case a.affiliation == state.Outcast:
			return stanza.NewError(stanza.Forbidden, "you are banned from this room")
		case a.closed && !admin:
			return stanza.NewError(stanza.RegistrationRequired, "this room is closed, because its user group no longer has a room")
		case a.walled:
			return stanza.NewError(stanza.Forbidden, router.WallText)
		case cfg.MembersOnly && !member:
			return stanza.NewError(stanza.RegistrationRequired, "this room is members-only")
		}
		return require(!a.outsider || member || a.invited, stanza.RegistrationRequired, "federated users need an invitation to join this room")
	case ToJoin:
		if refusal := a.decide(ToStay); refusal != nil {
			return refusal
		}
		return require(cfg.Password == "" || admin || subtle.ConstantTimeCompare([]byte(a.password), []byte(cfg.Password)) == 1,
			stanza.NotAuthorized, "this room requires a password")
	case ToRegister:
		// Membership is permanent and includes voice, so it must not be derived from a right that can be taken away.
		gains := cfg.MembersOnly || cfg.Moderated || a.role == Visitor
		return require(a.personal >= state.Member || a.personal == state.None && !gains && a.admitted(), stanza.NotAllowed, "ask an owner of the room to make you a member")
	case ToRead:
		return require(a.admitted() && (known || !cfg.Hidden), stanza.Forbidden, "join the room first")
	case ToReadArchive:
		return require(a.may(ToRead) && (!cfg.Unlogged || a.affiliation == state.Owner), stanza.Forbidden, "you may not read this room's archive")
	case ToSpeak:
		return require(a.role >= Participant, stanza.Forbidden, "you have no voice in this room")
	case ToSetSubject:
		return require(a.role == Moderator || cfg.OpenSubject && a.role == Participant, stanza.Forbidden, "only moderators may change the subject")
	case ToWhisper:
		pm := cfg.PrivateMessages
		return require(pm == pmAnyone && present || pm == pmVoice && a.role >= Participant || pm == pmModerators && a.role == Moderator,
			stanza.Forbidden, "you may not send private messages in this room")
	case ToPin:
		return require(a.role.granted(cfg.Pin), stanza.Forbidden, "you may not pin or unpin messages in this room")
	case ToInvite:
		return require(present && (!cfg.MembersOnly || admin || cfg.OpenInvites && member), stanza.Forbidden, "you may not invite to this room")
	}
	return stanza.NewError(stanza.Forbidden, "")
}

// admitted reports whether the user is rightfully in the room, or can see it and could join without further proof.
func (a access) admitted() bool {
	if a.role != NoRole {
		return a.may(ToStay)
	}
	return a.may(ToJoin) && a.may(ToDescribe)
}

// access collects the facts about a user. Any joined client of the account counts as presence in the room.
func (r *room) access(c *router.Ctx, who jid.JID) access {
	bare := who.Bare()
	a := access{config: r.config, affiliation: r.person(c, who).Affiliation, personal: r.personal(c, who),
		locked: r.locked && bare != r.founder, closed: r.closed, secret: r.f.isConfidential(r.jid)}
	a.walled, a.speaker = r.walled(c, who, a.personal), r.isSpeaker(c, who)
	if s := r.seats[who]; s != nil {
		a.role = s.who.role
	} else if own := r.users[bare]; len(own) > 0 {
		a.role = own[0].role
	}
	if r.f.IsFederated(who) {
		stored, _ := state.Get(c.State(), r.jid)
		a.outsider = !stored.Federated
		a.invited = slices.Contains(stored.Invited, bare.String())
	}
	return a
}

// readsMembers reports whether a user, joined or not, may read the member list.
func (r *room) readsMembers(a access) bool {
	return r.mayRead(&occupant{is: a.affiliation, role: cmp.Or(a.role, r.roleFor(a.affiliation))}, state.Member)
}

// isConfidential asks the extensions.
func (f *Feature) isConfidential(room jid.JID) bool {
	return slices.ContainsFunc(f.extensions, func(x *Extension) bool { return x.Confidential != nil && x.Confidential(room) })
}

// occupantAccess is access for the rights that follow from an occupant's role. It reads no state: it runs for every message.
func (r *room) occupantAccess(o *occupant) access {
	return access{config: r.config, affiliation: o.is, role: o.role}
}

// lister returns the filter for the rooms that a user finds in lists and searches.
func (f *Feature) lister(r fsm.Reader, who jid.JID) func(*state.Room) bool {
	remote := f.IsFederated(who)
	return func(room *state.Room) bool {
		a := access{config: room.Config, affiliation: state.None, outsider: remote && !room.Federated}
		if a.outsider {
			a.affiliation = state.PersonOf(r, room.JID, who).Affiliation
			a.invited = slices.Contains(room.Invited, who.Bare().String())
		}
		return a.may(ToList)
	}
}

// IsFederated reports whether a JID belongs to a federated domain. External components and peer clusters count as local.
func (f *Feature) IsFederated(who jid.JID) bool {
	to := f.r.Resolve(who)
	return to.Class != router.LocalJID && to.Class != router.ServiceJID && to.Transport != router.PeerTransport && f.components.Component(who.Domain) == ""
}

// groupCache holds a room's groups as of one index of the control log.
type groupCache struct {
	index uint64
	ids   []string
}

// storedPerson is state.PersonOf. It reads the room's groups once for all occupants, as when the room begins on a node.
func (r *room) storedPerson(c *router.Ctx, who jid.JID) state.Person {
	control := c.State()
	return state.PersonWith(control, r.jid, who, func() []string {
		if index := control.Index(); index != r.groups.index { // before the scan, so that the groups are never older
			r.groups = groupCache{index, state.GroupsOf(control, r.jid)}
		}
		return r.groups.ids
	})
}

// person returns a user's effective affiliation.
func (r *room) person(c *router.Ctx, who jid.JID) state.Person {
	p := r.storedPerson(c, who)
	if who.Bare() == r.founder && !r.row || p.Affiliation != state.Owner && !r.f.isConfidential(r.jid) && isAdmin(c, who) {
		p.JID, p.Affiliation = who.Bare().String(), state.Owner
	}
	return p
}

// personal returns the affiliation granted to the JID itself. Changes to the affiliation lists start from this one.
func (r *room) personal(c *router.Ctx, who jid.JID) state.Affiliation {
	if who.Bare() == r.founder && !r.row {
		return state.Owner
	}
	if p := r.storedPerson(c, who); p.JID == who.Bare().String() {
		return p.Affiliation
	}
	return state.None
}

// isAdmin reports whether a user is a service administrator, who acts as owner of every room.
func isAdmin(c *router.Ctx, who jid.JID) bool {
	if slices.Contains(strings.Fields(c.Router().Live().String(admins)), who.Bare().String()) {
		return true
	}
	u, ok := user.Get(c.State(), who.Bare().String())
	return ok && rolestate.IsClientAdmin(c.State(), u)
}

// joinRole returns the role of a joining user. A muted occupant gets no voice by joining under a second nickname.
func (r *room) joinRole(a access) Role {
	if a.role == Visitor && a.affiliation < state.Admin {
		return Visitor
	}
	return r.roleOf(a.affiliation, a.speaker)
}

// historyLimit returns the maximum number of history messages on join. A client may exceed
// the server's default only if the owner set no limit and the archive is readable anyway.
func (r *room) historyLimit(a access) int {
	switch {
	case !a.may(ToRead):
		return 0
	case r.config.History > 0 || !a.may(ToReadArchive):
		return r.historySize()
	}
	return maxHistory
}
