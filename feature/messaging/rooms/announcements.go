package rooms

import (
	"context"
	"slices"

	"muster/feature/contacts/visible"
	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/mention"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/router"
	"muster/router/stanza"
)

// In a room for announcements, the owners, the admins and the named posters have voice, and everybody else is a visitor.

// featureAnnouncements marks such a room in service discovery.
const featureAnnouncements = nsRooms + "#announcements"

// The fields of the owner's form that name the posters.
const (
	fieldPosters      = "{" + nsRooms + "}posters"
	fieldPosterGroups = "{" + nsRooms + "}poster-groups"
)

const textOnlyPosters = "only the owners, admins and named posters can post in a room for announcements"

var (
	textPostersAdded    = phrase.New("room.posters-added", "The posters were added. They are members of the room.")
	textPostersInactive = phrase.New("room.posters-inactive", "The posters were added, but the room is not for announcements. Turn that on with muster room configure --announcements true.")
	textPostersRemoved  = phrase.New("room.posters-removed", "The posters were removed. They stay members of the room, except for a group that was added only as a poster.")
	textNoPosters       = phrase.New("room.no-posters", "name at least one user or a group")
	textNotPoster       = phrase.New("room.not-poster", "%s is not a poster in this room; see muster room show")
)

func (r *room) isPoster(c *router.Ctx, who jid.JID) bool {
	return r.config.Announcements && state.IsPoster(c.State(), r.jid, who)
}

// mayPost reports whether the room's purpose allows an occupant to have voice.
func (r *room) mayPost(c *router.Ctx, o *occupant) bool {
	return !r.config.Announcements || o.is >= state.Admin || r.isPoster(c, o.user)
}

// roleOf is roleFor, with the voice of a poster.
func (r *room) roleOf(is state.Affiliation, poster bool) role {
	if poster {
		return max(r.roleFor(is), participant)
	}
	return r.roleFor(is)
}

// reviewVoice gives an occupant the role that follows from the room's purpose and posters.
func (r *room) reviewVoice(c *router.Ctx, o *occupant) {
	if due := r.roleOf(o.is, r.isPoster(c, o.user)); o.role != due && r.nicks[o.nick] == o {
		r.setRole(c, o, due, "", "")
	}
}

// watchPosters follows the user groups of posters.
func (f *Feature) watchPosters(reg *router.Registry) {
	reg.Watch(groups.Members, func(ch fsm.Change) {
		_, name, changesRights := groups.DecodeMember(ch)
		if !changesRights {
			return
		}

		who := jid.MustParse(name)
		f.eachJoined(who, func(c *router.Ctx, r *room) {
			for _, o := range r.users[who] {
				if r.config.Announcements {
					r.reviewVoice(c, o)
				}
			}
		})
	})
}

// announced makes a post in a room for announcements alert everybody.
func (r *room) announced(p *stanza.Packet) *stanza.Packet {
	if r.config.Announcements && isPost(p) {
		return mention.WithEverybody(p)
	}
	return p
}

// isPost reports whether a message is one with text, or the correction of one.
func isPost(p *stanza.Packet) bool { return revision.IsOriginal(p) || revision.CorrectedID(p) != "" }

// posterGroups returns the groups that an owner can choose from, and the public IDs of the chosen ones. The form neither
// shows nor changes a group that the owner's search does not find.
func (r *room) posterGroups(c *router.Ctx, owner jid.JID) (offered []visible.Group, chosen []string) {
	if r.f.visible == nil || !r.f.r.IsUser(owner.Bare()) {
		return nil, nil
	}

	ids := state.PosterGroups(c.State(), r.jid)
	for _, g := range r.f.visible.All() {
		if g.IsWallGroup() || !visible.HasMemberFor(r.f.r, g.ID, owner) {
			continue
		}

		offered = append(offered, g)
		if slices.Contains(ids, g.ID) {
			chosen = append(chosen, g.PublicID)
		}
	}
	return offered, chosen
}

// writePosters adds the posters to the form of an owner.
func (r *room) writePosters(c *router.Ctx, b *stanza.Builder, owner jid.JID) {
	field(b, "jid-multi", fieldPosters, "Users who can post announcements, besides owners and admins", state.PosterUsers(c.State(), r.jid)...)

	offered, chosen := r.posterGroups(c, owner)
	if len(offered) == 0 {
		return
	}

	var options []string
	for _, g := range offered {
		options = append(options, g.PublicID, g.Name)
	}
	choice(b, "list-multi", fieldPosterGroups, "Groups that can post announcements, and thereby are members", options, chosen...)
}

// readPosters returns what an owner's form changes of the posters.
func (r *room) readPosters(c *router.Ctx, form stanza.Form, owner jid.JID) (changes []*state.Poster, refusal *stanza.Error) {
	if form.Has(fieldPosters) {
		before, listed := state.PosterUsers(c.State(), r.jid), map[string]bool{}
		for _, text := range form.Values(fieldPosters) {
			if text == "" {
				continue
			}
			who, err := r.f.userNamed(text, owner.Domain)
			if err != nil {
				return nil, stanza.NewError(stanza.NotAcceptable, fault.Public(err))
			}

			listed[who.String()] = true
			if !slices.Contains(before, who.String()) {
				changes = append(changes, &state.Poster{Jid: who.String()})
			}
		}
		for _, name := range before {
			if !listed[name] {
				changes = append(changes, &state.Poster{Jid: name, Remove: true})
			}
		}
	}

	if form.Has(fieldPosterGroups) {
		offered, chosen := r.posterGroups(c, owner)
		for _, g := range offered {
			if wanted := slices.Contains(form.Values(fieldPosterGroups), g.PublicID); wanted != slices.Contains(chosen, g.PublicID) {
				changes = append(changes, &state.Poster{Group: g.ID, Remove: !wanted})
			}
		}
	}
	return changes, nil
}

// posterNames returns the posters of a room for administrators.
func posterNames(r fsm.Reader, room jid.JID) []string {
	all := state.PosterUsers(r, room)
	for _, name := range groups.Names(r, state.PosterGroups(r, room)) {
		all = append(all, "group:"+name)
	}
	return all
}

func (f *Feature) opAddPoster(ctx context.Context, q *roomsapi.RoomPosters) (*roomsapi.GroupResult, error) {
	room, err := f.changePosters(ctx, "room.add-poster", q, false)
	text := textPostersInactive
	if room.Config.GetAnnouncements() {
		text = textPostersAdded
	}
	return &roomsapi.GroupResult{Text: text.Text()}, err
}

func (f *Feature) opRemovePoster(ctx context.Context, q *roomsapi.RoomPosters) (*roomsapi.GroupResult, error) {
	_, err := f.changePosters(ctx, "room.remove-poster", q, true)
	return &roomsapi.GroupResult{Text: textPostersRemoved.Text()}, err
}

func (f *Feature) changePosters(ctx context.Context, op string, q *roomsapi.RoomPosters, remove bool) (room state.Room, err error) {
	r := f.r.State()
	if room, err = f.roomForGroups(op, q.Room); err != nil {
		return room, err
	}

	change, named := state.Change{Room: room.JID}, state.PosterUsers(r, room.JID)
	for _, name := range q.Users {
		if remove && !slices.Contains(named, name) {
			return room, fault.New(fault.NotFound, op, name, textNotPoster.Text(name))
		}
		change.Posters = append(change.Posters, &state.Poster{Jid: name, Remove: remove})
	}

	if q.Group != "" {
		g, err := f.memberGroup(q.Group)
		if err != nil {
			return room, err
		}
		if remove && !slices.Contains(state.PosterGroups(r, room.JID), g.ID) {
			return room, fault.New(fault.NotFound, op, q.Group, textNotPoster.Text(g.Name))
		}
		change.Posters = append(change.Posters, &state.Poster{Group: g.ID, Remove: remove})
	}

	if len(change.Posters) == 0 {
		return room, fault.New(fault.BadRequest, op, "users", textNoPosters.Text())
	}
	return room, f.change(ctx, change)
}
