package migration

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/operations/migration/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
)

// differences returns what must change for an existing room to equal an exported one. It retains the options that exports lack.
func (im *imported) differences(have rooms.Room, exported rooms.Change) (ch rooms.Change, sameAffiliations int) {
	ch.Room = im.User
	c, old := exported.Config, have.Config
	c.Broadcast, c.MemberList, c.Hats, c.Pubsub = old.Broadcast, old.MemberList, old.Hats, old.Pubsub
	c.History, c.MentionAll, c.Pin = cmp.Or(c.History, old.History), old.MentionAll, old.Pin
	if !proto.Equal(c, old) {
		ch.Config = c
	}
	if exported.Subject != nil && exported.Subject.Text != have.Subject.Text {
		ch.Subject = exported.Subject
	}
	wanted := map[string]rooms.Affiliation{}
	for _, p := range exported.People {
		wanted[p.JID] = p.Affiliation
	}
	for _, p := range rooms.People(im.State, im.User) {
		switch is, listed := wanted[p.JID]; {
		case is == p.Affiliation:
			delete(wanted, p.JID)
			sameAffiliations++
		case !listed:
			ch.People = append(ch.People, rooms.Person{JID: p.JID, Affiliation: rooms.None})
		}
	}
	for _, p := range exported.People {
		if _, differs := wanted[p.JID]; differs {
			ch.People = append(ch.People, p)
		}
	}
	return ch, sameAffiliations
}

// isMoreOpen reports whether an existing room shows its history, or its authors, to a user whom the exported room excludes.
func (im *imported) isMoreOpen(have rooms.Room, exported rooms.Change) bool {
	c, old := exported.Config, have.Config
	if c.MembersOnly && !old.MembersOnly || c.Password != "" && c.Password != old.Password || c.Anonymous && !old.Anonymous || c.Unlogged && !old.Unlogged {
		return true
	}
	ch, _ := im.differences(have, exported)
	return slices.ContainsFunc(ch.People, func(p rooms.Person) bool {
		return p.Affiliation == rooms.Outcast ||
			p.Affiliation == rooms.None && c.MembersOnly && rooms.PersonOf(im.State, im.User, jid.MustParse(p.JID)).Affiliation > rooms.None
	})
}

// updateRoom makes an existing room equal the exported one, in one entry.
func (im *imported) updateRoom(ctx context.Context, have rooms.Room, exported rooms.Change) error {
	ch, same := im.differences(have, exported)
	im.Report.Add(migrate.Tally{Kind: migrate.Affiliations, Imported: len(exported.People) - same, Present: same})
	if ch.Config == nil && ch.Subject == nil && len(ch.People) == 0 {
		im.Report.Have(migrate.Rooms)
		return nil
	}
	im.Report.Import(migrate.Rooms)
	if have.Config.MembersOnly && !exported.Config.MembersOnly {
		im.Report.Warn(migrate.Rooms, im.User.String(), "the room is members-only here and public in the source, so --update-rooms opens it")
	}
	for _, p := range ch.People {
		if p.Affiliation == rooms.None {
			im.Report.Warn(migrate.Affiliations, im.User.String()+" ("+p.JID+")", "the affiliation is removed, because the source does not have it")
		}
	}
	if im.DryRun {
		return nil
	}
	return im.f.r.Propose(ctx, rooms.SetEntry(ch))
}

// noteAccessDifference reports the access options of an existing room that differ from the source.
func (im *imported) noteAccessDifference(have, source *rooms.Config) {
	var names []string
	for name, differs := range map[string]bool{"members-only": have.MembersOnly != source.MembersOnly, "public": have.Hidden != source.Hidden,
		"password": have.Password != source.Password, "moderated": have.Moderated != source.Moderated} {
		if differs {
			names = append(names, name)
		}
	}
	if slices.Sort(names); len(names) > 0 {
		im.Report.Note(migrate.Finding{Kind: migrate.Rooms, Result: migrate.Different, Item: im.User.String() + " (" + strings.Join(names, ", ") + ")", Count: 1,
			Reason: "these options differ from the source and are retained: change them with `muster room configure`. To open a room and all its history: `muster room configure ROOM --members-only false --public true`"})
	}
}

// isLateAccount reports whether a user lacks an affiliation only because the account is newer than the room. An account
// with imported data, such as bookmarks, has had its affiliations, and may have lost this one on purpose.
func (im *imported) isLateAccount(room rooms.Room, who jid.JID) bool {
	u, exists := user.Get(im.State, who.String())
	return exists && u.ExistsSince().After(room.Created) && len(state.Imported(im.State, who)) <= 1 &&
		rooms.PersonOf(im.State, im.User, who).Affiliation == rooms.None && im.f.roomAudit.lastAccessChange(im.State, room).Before(room.Created)
}
