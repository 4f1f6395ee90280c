package migration

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	muc "muster/feature/messaging/rooms"
	rooms "muster/feature/messaging/rooms/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/router/stanza"
	"muster/router/userdata"
)

// maxJoinHistory is the largest history limit that a room's configuration form accepts, in messages.
const maxJoinHistory = 500

const updateRemedy = "before the cutover, import again with --update-rooms, which discards the changes made in Muster"

// Rooms is what an import needs of the MUC service.
type Rooms interface {
	// Serves reports whether a JID names a room of this cluster.
	Serves(room jid.JID) bool
	// Create creates a persistent room.
	Create(ctx context.Context, ch rooms.Change) error
	// Sanitize removes the elements that only the room may send.
	Sanitize(room jid.JID, p *stanza.Packet) *stanza.Packet
}

// asArchived returns a message as the room would have archived it. author is zero if it is unknown.
func (f *Feature) asArchived(room, author jid.JID, p *stanza.Packet) *stanza.Packet {
	p = f.rooms.Sanitize(room, p)
	if !author.IsZero() {
		p = p.With(stanza.NewBuilder("").Leaf("occupant-id", stanza.NSOccupantID, "id", muc.OccupantID(f.r.State(), room, author)).Bytes())
	}
	p.To = room
	return p
}

// RoomPiece is a part of a room that comes from another server.
type RoomPiece struct {
	Room       string `json:"room" label:"Room JID" arg:"" help:"JID of the room."`
	Definition string `json:"definition" label:"Room configuration, subject and affiliations (JSON)" secret:"" help:"The room's configuration, subject and affiliations as a JSON object. Empty: only add history to an existing room."`
	XML        string `json:"xml" label:"Room's message history (XEP-0227 XML)" secret:"" help:"The room's message history to import: one XEP-0227 <archive> element, on one line."`
	Recreate   bool   `json:"recreate" label:"Re-create a destroyed room" help:"Create the room even if it was destroyed after an earlier import."`
}

func (f *Feature) takeRoom(ctx context.Context, in *RoomPiece, dryRun bool) (*Taken, error) {
	room, err := jid.Parse(in.Room)
	if err != nil || !room.IsBare() || f.r.MessageLog() == nil || !f.rooms.Serves(room) {
		return nil, fault.New(fault.BadRequest, "room.migrate", in.Room, "the room's JID is not in a MUC domain of this cluster: add the service's name to rooms.names and import again")
	}
	im, err := f.newImport(room, in.XML, dryRun)
	if err != nil {
		return nil, err
	}
	if in.Definition != "" {
		var definition migrate.Room
		if err := json.Unmarshal([]byte(in.Definition), &definition); err != nil {
			return nil, fault.New(fault.BadRequest, "room.migrate", in.Room, "the definition is not a valid JSON object for a room")
		}
		if err := im.room(ctx, &definition, in.Recreate); err != nil {
			return nil, err
		}
	} else if _, exists := rooms.Get(im.State, room); !exists && !dryRun {
		return nil, fault.New(fault.BadRequest, "room.migrate", in.Room, "there is no such room")
	}
	for _, result := range im.el.Find(nsArchive, "archive").Elements() {
		im.said(result)
	}
	return im.write(ctx)
}

// room creates a room with all its affiliations in one entry. An existing room stays as it is, unless it is to be updated.
func (im *imported) room(ctx context.Context, d *migrate.Room, recreate bool) error {
	if im.itemized = d.Live; d.Live {
		if err := im.recordBanned(ctx, d); err != nil {
			return err
		}
	}
	people := im.affiliations(d)
	ch := rooms.Change{Room: im.User, People: people, Config: &rooms.Config{Persistent: true, Name: cut(d.Name, rooms.MaxName), Description: cut(d.Description, rooms.MaxText),
		Lang: d.Lang, Password: d.Password, Hidden: d.Hidden, MembersOnly: d.MembersOnly, Moderated: d.Moderated, Anonymous: d.Anonymous,
		OpenSubject: d.OpenSubject, OpenInvites: d.OpenInvites, Unlogged: d.NoArchive, MaxOccupants: d.MaxOccupants,
		PrivateMessages: uint32(max(0, slices.Index([]string{"anyone", "participants", "moderators", "none"}, d.PrivateMessages)))}}
	if d.History != nil {
		ch.Config.History = min(*d.History, maxJoinHistory) + 1
	}
	if d.Subject != "" {
		if ch.Subject = (&rooms.Subject{Text: cut(d.Subject, rooms.MaxText), Nick: cut(d.SubjectNick, rooms.MaxName), Time: d.SubjectTime}); d.SubjectTime.IsZero() {
			ch.Subject.Time = time.Now()
		}
	}
	have, exists := rooms.Get(im.State, im.User)
	if d.RandomPassword {
		ch.Config.Password = cmp.Or(have.Config.GetPassword(), rand.Text())
	}

	var err error
	switch {
	case exists:
		err = im.compareRoom(ctx, have, ch, d)
	case !recreate && im.roomWasImported(people):
		err = fault.New(fault.Gone, "room.migrate", im.User.String(), "the room was deleted after an earlier import")
	default:
		err = im.createRoom(ctx, ch, d)
	}
	if err != nil {
		return err
	}
	return im.rememberRoom(ctx, people)
}

func (im *imported) createRoom(ctx context.Context, ch rooms.Change, d *migrate.Room) error {
	people := ch.People
	if d.Live && !slices.ContainsFunc(people, func(p rooms.Person) bool { return p.Affiliation == rooms.Owner }) {
		im.Report.Warn(migrate.Rooms, im.User.String(), "no owner of the room has an account: assign an owner after the last import")
	}
	if card, err := stanza.ParseElement([]byte(d.VCard)); err == nil && card.Space == stanza.NSVCard && len(card.Append(nil)) <= rooms.MaxAvatar {
		ch.Avatar = card.Append(nil)
	} else if d.VCard != "" {
		im.Skip(userdata.Item{Kind: migrate.VCards, What: "room avatar"}, "it is invalid or larger than 256 KiB")
	}
	if !im.DryRun {
		if err := im.f.rooms.Create(ctx, ch); err != nil {
			return err
		}
	}
	im.out.Created = true
	im.Report.Import(migrate.Rooms)
	im.noteMissing(migrate.Rooms, im.User.String())
	im.Report.Add(migrate.Tally{Kind: migrate.Affiliations, Imported: len(people)})
	return nil
}

// compareRoom counts an existing room as present if it is the exported one. Another room must not get its history.
func (im *imported) compareRoom(ctx context.Context, have rooms.Room, ch rooms.Change, d *migrate.Room) error {
	people, exported := ch.People, d.Affiliations
	same := func(p rooms.Person) bool {
		return rooms.PersonOf(im.State, im.User, jid.MustParse(p.JID)).Affiliation == p.Affiliation
	}
	owners := slices.DeleteFunc(slices.Clone(people), func(p rooms.Person) bool { return p.Affiliation != rooms.Owner })
	if !slices.ContainsFunc(owners, same) && len(owners)+have.Owners > 0 && (!d.Update || have.Owners > 0) {
		if slices.ContainsFunc(exported, func(a migrate.Affiliation) bool {
			who, err := jid.Parse(a.JID)
			return err == nil && a.Affiliation == "owner" && im.departed(who.Bare()) && (!d.Live || im.presentJID(who.Bare()) == who.Bare())
		}) {
			return fault.New(fault.Conflict, "room.migrate", im.User.String(), "the room exists and is left unchanged: its owner in the export was deleted or renamed after an earlier import")
		}
		return fault.New(fault.Conflict, "room.migrate", im.User.String(), "a room with this JID and other owners exists: destroy it and import again")
	}
	if d.Update {
		return im.updateRoom(ctx, have, ch)
	}
	if d.Live && im.isMoreOpen(have, ch) {
		return fault.New(fault.Conflict, "room.migrate", im.User.String(), "the room exists and is more open than in the source, so it gets no history: "+updateRemedy)
	}
	retained := "the room exists, and its affiliations are retained"
	if d.Live {
		retained += ": " + updateRemedy
		im.noteAccessDifference(have.Config, ch.Config)
	}
	im.Report.Have(migrate.Rooms)
	for _, p := range people {
		if same(p) {
			im.Report.Have(migrate.Affiliations)
		} else if d.Live && im.isLateAccount(have, jid.MustParse(p.JID)) {
			im.Add(userdata.Item{Kind: migrate.Affiliations, What: p.JID}, rooms.SetEntry(rooms.Change{Room: im.User, People: []rooms.Person{p}}))
		} else {
			im.Skip(userdata.Item{Kind: migrate.Affiliations, What: p.JID}, retained)
		}
	}
	return nil
}

// affiliations returns the valid ones. A JID without an account gets no rights, which a later account of that name would inherit.
func (im *imported) affiliations(d *migrate.Room) (people []rooms.Person) {
	reserved, listed := map[string]bool{"": true}, map[jid.JID]bool{}
	for _, a := range d.Affiliations {
		it := userdata.Item{Kind: migrate.Affiliations, What: a.JID}
		who, err := jid.Parse(a.JID)
		is, known := rooms.ParseAffiliation(a.Affiliation)
		if err != nil || !known || is == rooms.None || who.Local == "" && is > rooms.Member {
			im.Skip(it, "invalid JID or affiliation")
			continue
		}
		holders := []jid.JID{who.Bare()}
		if d.Live {
			holders = im.affiliates(who.Bare(), is)
		}
		if len(holders) == 0 {
			im.Left = append(im.Left, a.JID+": "+userdata.NoAccount)
			im.Report.Note(migrate.Finding{Kind: it.Kind, Result: migrate.Skipped, Item: im.User.String() + " (" + a.JID + ")", Count: 1,
				Reason: userdata.NoAccount, Absent: []string{who.Bare().String()}})
			continue
		}
		if !d.Live && is != rooms.Outcast && im.Absent(who.Bare()) {
			im.Skip(it, userdata.NoAccount)
			continue
		}
		for _, holder := range holders {
			switch {
			case d.Live && listed[holder]: // under both the old and the new JID; bans come first
				im.Report.Have(migrate.Affiliations)
			case len(people) == rooms.MaxAffiliations:
				im.Skip(it, "the room has too many affiliations")
			default:
				p := rooms.Person{JID: holder.String(), Affiliation: is, Reason: cut(a.Reason, rooms.MaxText)}
				if nick, err := jid.New(im.User.Local, im.User.Domain, a.Nick); err == nil && !reserved[nick.Resource] {
					p.Nick, reserved[nick.Resource] = nick.Resource, true
				}
				people, listed[holder] = append(people, p), true
			}
		}
	}
	return people
}

// recordBanned records the accounts of banned users, who may have no other imported data, so that their bans follow a rename.
func (im *imported) recordBanned(ctx context.Context, d *migrate.Room) error {
	for _, a := range d.Affiliations {
		if who, err := jid.Parse(a.JID); err == nil && a.Affiliation == "outcast" && !im.importedAs(who) && im.whyNoOwner(who) == "" {
			if err := im.recordAccount(ctx, who); err != nil {
				return err
			}
		}
	}
	return nil
}

// cut shortens a text to a number of bytes.
func cut(text string, limit int) string { return strings.ToValidUTF8(text[:min(len(text), limit)], "") }

// said imports a message of a room's history. Its author's real JID is in a muc#user element, as in XEP-0313 section 6.1.2.
func (im *imported) said(result *stanza.Element) {
	it := userdata.Item{Kind: migrate.RoomMessages, What: "a room message"}
	if !im.hasArchives(it) {
		return
	}
	p, at, why := readForwarded(result.Find(stanza.NSForward, "forwarded"))
	if why == "" && (p.From.Bare() != im.User || p.Type != stanza.TypeGroupchat) {
		why = "it is not a groupchat message of this room"
	}
	if why != "" {
		im.Skip(it, why)
		return
	}
	past := message.Past{Owner: im.User.String(), Other: im.User.String(), Time: at}
	var author jid.JID
	for _, ch := range p.Children { // the last one is the server's; an earlier one may be forged
		if ch.Space != stanza.NSMUCUser {
			continue
		}
		if el := p.Element(ch).Find(stanza.NSMUCUser, "item"); el != nil {
			if j, err := jid.Parse(el.Attr("jid")); err == nil {
				author, past.Other = j.Bare(), j.Bare().String()
			}
		}
	}
	past.XML = im.f.asArchived(im.User, author, p).AppendTo(nil)
	if past.ID = result.Attr("id"); message.NumberOf(past.ID) != 0 { // sessions would order live messages by it
		past.ID = another(past)
	}
	im.keep(it, past)
}
