// Package posters provides MUC rooms for announcements. Their owners, admins and named posters have voice, everybody
// else is a visitor, and each post alerts everybody. The posters are stored with the room, in rooms/state.
package posters

import (
	"context"
	"slices"

	"muster/feature/contacts/visible"
	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/mention"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/router"
	"muster/router/stanza"
)

// featureAnnouncements marks such a room in service discovery.
const featureAnnouncements = rooms.Namespace + "#announcements"

// The fields of the owner's form that name the posters.
const (
	fieldPosters      = "{" + rooms.Namespace + "}posters"
	fieldPosterGroups = "{" + rooms.Namespace + "}poster-groups"
)

var (
	textPostersAdded    = phrase.New("room.posters-added", "The posters were added. They are members of the room.")
	textPostersInactive = phrase.New("room.posters-inactive", "The posters were added, but the room is not for announcements. Turn that on with muster room configure --announcements true.")
	textPostersRemoved  = phrase.New("room.posters-removed", "The posters were removed. They stay members of the room, except for a group that was added only as a poster.")
	textNoPosters       = phrase.New("room.no-posters", "name at least one user or a group")
	textNotPoster       = phrase.New("room.not-poster", "%s is not a poster in this room; see muster room show")
	textBotNoPoster     = phrase.New("room.bot-no-poster", "%s may not post in %s, which is for announcements. Name the bot as a poster: muster room add-poster %s %s")
)

// Feature extends rooms with announcements.
type Feature struct {
	r       *router.Router
	rooms   *rooms.Feature
	visible *visible.Groups
}

// New returns the feature.
func New(muc *rooms.Feature, visible *visible.Groups) *Feature {
	return &Feature{rooms: muc, visible: visible}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.rooms.Extend(rooms.Extension{
		Features:  features,
		Rewrite:   alertEverybody,
		WriteForm: f.writePosters,
		ReadForm:  f.readPosters,
		Show:      f.showPosters,
		Voice: &rooms.Voice{
			Applies:   (*state.Config).GetAnnouncements,
			IsSpeaker: state.IsPoster,
			Refusal:   "only the owners, admins and named posters can post in a room for announcements",
		},
	})
	reg.Watch(groups.Members, f.groupMemberChanged)
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{roomsapi.OpAddPoster.Handle(f.opAddPoster), roomsapi.OpRemovePoster.Handle(f.opRemovePoster)}
}

func features(_ *router.Ctx, r rooms.Room, _ jid.JID) []string {
	if r.Config().Announcements {
		return []string{featureAnnouncements}
	}
	return nil
}

// groupMemberChanged follows the user groups of posters.
func (f *Feature) groupMemberChanged(ch fsm.Change) {
	if _, name, changesRights := groups.DecodeMember(ch); changesRights {
		f.rooms.ReviewVoice(jid.MustParse(name))
	}
}

func alertEverybody(r rooms.Room, p *stanza.Packet) *stanza.Packet {
	if r.Config().Announcements && rooms.IsPost(p) {
		return mention.WithEverybody(p)
	}
	return p
}

// WhyNoPosts returns why a bot cannot post in a room for announcements; "" if it can, and for any other room.
func WhyNoPosts(r fsm.Reader, room state.Room, bot jid.JID) string {
	isAdmin := state.PersonOf(r, room.JID, bot).Affiliation >= state.Admin
	if !room.Config.Announcements || isAdmin || state.IsPoster(r, room.JID, bot) {
		return ""
	}
	return textBotNoPoster.Text(bot, room.JID, room.JID, bot)
}

// posterGroups returns the groups that an owner can choose from, and the public IDs of the chosen ones. The form neither
// shows nor changes a group that the owner's search does not find.
func (f *Feature) posterGroups(c *router.Ctx, r rooms.Room, owner jid.JID) (offered []visible.Group, chosen []string) {
	if !f.r.IsUser(owner.Bare()) {
		return nil, nil
	}

	ids := state.PosterGroups(c.State(), r.JID)
	for _, g := range f.visible.All() {
		if g.IsWallGroup() || !visible.HasMemberFor(f.r, g.ID, owner) {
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
func (f *Feature) writePosters(c *router.Ctx, r rooms.Room, owner jid.JID, b *stanza.Builder) {
	rooms.FormField(b, "jid-multi", fieldPosters, "Users who can post announcements, besides owners and admins", nil, state.PosterUsers(c.State(), r.JID)...)

	offered, chosen := f.posterGroups(c, r, owner)
	if len(offered) == 0 {
		return
	}

	var options []string
	for _, g := range offered {
		options = append(options, g.PublicID, g.Name)
	}
	rooms.FormField(b, "list-multi", fieldPosterGroups, "Groups that can post announcements, and thereby are members", options, chosen...)
}

// readPosters adds what an owner's form changes of the posters.
func (f *Feature) readPosters(c *router.Ctx, r rooms.Room, owner jid.JID, form stanza.Form, ch *state.Change) *stanza.Error {
	if form.Has(fieldPosters) {
		before, listed := state.PosterUsers(c.State(), r.JID), map[string]bool{}
		for _, text := range form.Values(fieldPosters) {
			if text == "" {
				continue
			}
			who, err := f.rooms.ParseUser(text, owner.Domain)
			if err != nil {
				return stanza.NewError(stanza.NotAcceptable, fault.Public(err))
			}

			listed[who.String()] = true
			if !slices.Contains(before, who.String()) {
				ch.Posters = append(ch.Posters, &state.Poster{Jid: who.String()})
			}
		}
		for _, name := range before {
			if !listed[name] {
				ch.Posters = append(ch.Posters, &state.Poster{Jid: name, Remove: true})
			}
		}
	}

	if form.Has(fieldPosterGroups) {
		offered, chosen := f.posterGroups(c, r, owner)
		for _, g := range offered {
			if wanted := slices.Contains(form.Values(fieldPosterGroups), g.PublicID); wanted != slices.Contains(chosen, g.PublicID) {
				ch.Posters = append(ch.Posters, &state.Poster{Group: g.ID, Remove: !wanted})
			}
		}
	}
	return nil
}

func (f *Feature) showPosters(room jid.JID, out *roomsapi.RoomDetails) {
	r := f.r.State()
	out.Posters = state.PosterUsers(r, room)
	for _, name := range groups.Names(r, state.PosterGroups(r, room)) {
		out.Posters = append(out.Posters, "group:"+name)
	}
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
	room, err = f.rooms.FindRoom(op, q.Room)
	if err != nil {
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
		g, err := f.rooms.MemberGroup(q.Group)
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
	return room, f.rooms.Change(ctx, change)
}
