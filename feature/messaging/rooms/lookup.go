package rooms

import (
	"fmt"
	"strings"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/internal/fault"
	"muster/internal/jid"
)

// What operations, also those of extensions, make of the names that an administrator enters.

// Subdomains returns the labels under which each IM domain hosts rooms. New rooms get the first.
func (f *Feature) Subdomains() []string { return strings.Fields(f.names()) }

// ParseRoom reads the JID of a room of this cluster, which need not exist. op names the operation in the error.
func (f *Feature) ParseRoom(op, name string) (jid.JID, error) {
	room, err := jid.Parse(name)
	if err != nil {
		return jid.JID{}, fault.New(fault.BadRequest, op, name, `invalid room JID: use a form such as lobby@conference.example.com, without spaces or any of " & ' / : < >`)
	}
	if !room.IsBare() || f.r.MessageLog() == nil || !f.Serves(room) {
		return jid.JID{}, fault.New(fault.BadRequest, op, name, "a room JID must be in a MUC domain of this cluster, such as lobby@conference.example.com")
	}
	return room, nil
}

// FindRoom is ParseRoom for a room that must be stored.
func (f *Feature) FindRoom(op, name string) (state.Room, error) {
	where, err := f.ParseRoom(op, name)
	if err != nil {
		return state.Room{}, err
	}
	room, ok := state.Get(f.r.State(), where)
	if !ok {
		return room, fault.New(fault.NotFound, op, name, "there is no such room")
	}
	return room, nil
}

// DeriveRoom makes a room's JID of a name: "Sales Team" is sales-team at the first subdomain of the IM domain. name is
// empty unless it differs from the local part.
func (f *Feature) DeriveRoom(text, domain string) (room jid.JID, name string, err error) {
	local, service, full := strings.Cut(strings.TrimSpace(text), "@")
	if plain := strings.Join(strings.Fields(local), "-"); plain != local {
		local, name = plain, local
	}
	if !full {
		if domain == "" {
			return room, "", fault.New(fault.BadRequest, "room.import", text, "the room has no domain, and the cluster has several: use the full JID or specify a default domain")
		}
		label, _, _ := strings.Cut(f.names(), " ")
		service = label + "." + domain
	}
	room, err = f.ParseRoom("room.import", local+"@"+service)
	return room, name, err
}

// ParseUser reads the JID of a user who can be a member. domain completes a name without one.
func (f *Feature) ParseUser(text, domain string) (jid.JID, error) {
	if !strings.Contains(text, "@") {
		text += "@" + domain
	}
	j, err := jid.Parse(text)
	switch {
	case err != nil || j.Local == "":
		return j, fault.New(fault.BadRequest, "room.import", text, fmt.Sprintf("%q is not a user's JID", text))
	case f.Serves(j):
		return j, fault.New(fault.BadRequest, "room.import", text, text+" is a room and cannot be a member of a room")
	case f.r.IsLocal(j) && !f.r.IsUser(j.Bare()):
		return j, fault.New(fault.NotFound, "room.import", text, "there is no user "+text)
	}
	return j.Bare(), nil
}

// MemberGroup finds a group whose members may be made members of a room.
func (f *Feature) MemberGroup(name string) (groups.Group, error) {
	g, err := groups.One(name, groups.Named(f.r.State(), name))
	if err == nil && g.IsWallGroup() {
		err = fault.New(fault.NotAllowed, "room.add-group", g.Name, "an ethical wall group cannot grant rights, because compliance officers can change its members; create a group with muster usergroup add")
	}
	return g, err
}
