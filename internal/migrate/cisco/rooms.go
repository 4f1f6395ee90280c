package cisco

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/migrate"
)

// room is a persistent room of IM&P.
type room struct {
	migrate.Room
	target, creator jid.JID
	users           map[string]migrate.Affiliation // by bare JID
	refusal         string
	accepted        bool // by the cluster
	deleted         bool // in the cluster, after an earlier import
}

// precedence decides between several rows of one user: the first wins.
var precedence = []string{"outcast", "member", "admin", "owner", "none"}

func (im *Import) readRooms(ctx context.Context) error {
	im.rooms = map[string]*room{}
	byTarget := map[jid.JID]*room{}
	err := im.Sources.scan(ctx, tcRooms, selection{}, func(r *row) error {
		old := parseJID(r.word("room_jid")).Bare()
		switch name := old.String(); {
		case r.keyword("type") == "ad-hoc":
			im.ignore(migrate.Rooms, name, "they are ad hoc rooms")
		case r.keyword("type") != "persistent" || old.Local == "":
			im.skip(migrate.Rooms, r.word("room_jid"), "the room's JID or type is invalid")
		case im.rooms[name] != nil:
			im.rooms[name].refusal = "the sources define this room more than once: leave out the outdated source"
		default:
			room := im.newRoom(old, r)
			if other := byTarget[room.target]; other != nil {
				room.refusal = "rooms of several conference domains would get the same JID: map them to different MUC domains with --conference OLD=NEW"
				other.refusal = room.refusal
			}
			im.rooms[name], byTarget[room.target] = room, room
			im.users.add(room.creator)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return im.Sources.scan(ctx, tcUsers, selection{}, im.readAffiliation)
}

func (im *Import) newRoom(old jid.JID, r *row) *room {
	definition, warnings := readConfig(r.word("config"))
	for _, w := range warnings {
		im.warn(migrate.Rooms, old.String(), w)
	}
	if name := jid.Unescape(old.Local); definition.Name == "" && name != old.Local {
		definition.Name = name
	}
	definition.Live, definition.Update, definition.Subject = true, im.UpdateRooms, r.word("subject")
	if packet, err := xmltree.Parse([]byte(r.word("spacket")), packetLimits); err == nil {
		definition.Subject = cmp.Or(packet.Value("subject"), definition.Subject) // the column holds only 255 characters
		if from := parseJID(packet.Attr("from")); from.Bare() == old {
			definition.SubjectNick = from.Resource
		}
	}
	return &room{Room: definition, creator: parseJID(r.word("creator_jid")).Bare(), users: map[string]migrate.Affiliation{},
		target: jid.JID{Local: old.Local, Domain: cmp.Or(im.Conferences[old.Domain], im.Conferences[""], old.Domain)}}
}

func (im *Import) readAffiliation(r *row) error {
	name, who := parseJID(r.word("room_jid")).Bare().String(), parseJID(r.word("real_jid")).Bare()
	a := migrate.Affiliation{JID: who.String(), Affiliation: r.keyword("affiliation"), Reason: r.word("reason")}
	switch room, rank := im.rooms[name], slices.Index(precedence, a.Affiliation); {
	case room == nil:
		im.ignore(migrate.Affiliations, name+" ("+r.word("real_jid")+")", "tc_rooms has no persistent room with this JID")
	case rank < 0 || who.IsZero():
		im.skip(migrate.Affiliations, name+" ("+r.word("real_jid")+")", "invalid JID or affiliation: if the row is a ban, set it with `muster room affiliation`")
	default:
		if a.Affiliation != "outcast" {
			im.users.add(who)
		}
		if have, ok := room.users[a.JID]; !ok || rank < slices.Index(precedence, have.Affiliation) {
			room.users[a.JID] = a
		}
	}
	return nil
}

// affiliations lists bans first, so that a limit never drops them. The creator owns a room that tc_users does not mention.
func (r *room) affiliations() []migrate.Affiliation {
	if len(r.users) == 0 && r.creator.Local != "" {
		return []migrate.Affiliation{{JID: r.creator.String(), Affiliation: "owner"}}
	}
	order := []string{"outcast", "owner", "admin", "member"}
	all := slices.SortedFunc(maps.Values(r.users), func(a, b migrate.Affiliation) int {
		return cmp.Or(slices.Index(order, a.Affiliation)-slices.Index(order, b.Affiliation), cmp.Compare(a.JID, b.JID))
	})
	return slices.DeleteFunc(all, func(a migrate.Affiliation) bool { return a.Affiliation == "none" })
}

func (im *Import) createRooms(ctx context.Context) error {
	return each(ctx, im.rooms, func(ctx context.Context, name string, r *room) error {
		if len(r.users) == 0 {
			im.warn(migrate.Rooms, name, "tc_users has no row for the room, so it gets no members or bans, and its creator owns it: check that the export is complete")
		}
		if r.Affiliations = r.affiliations(); r.refusal == "" {
			definition, _ := json.Marshal(r.Room) // has no value that can fail
			out, err := im.call(ctx, "room.migrate", map[string]string{"room": r.target.String(), "definition": string(definition)})
			if fault.Is(err, fault.Gone) {
				r.deleted = true
				im.ignore(migrate.Rooms, name, fault.Public(err))
				return nil
			}
			if r.accepted = err == nil; r.accepted || !migrate.IsRefusal(err) {
				im.add(out)
				return err
			}
			if r.refusal = fault.Public(err); fault.Is(err, fault.BadRequest) {
				r.refusal += ", or map it to a MUC domain with --conference"
			}
		}
		im.skip(migrate.Rooms, name, r.refusal)
		for _, a := range r.Affiliations {
			im.skip(migrate.Affiliations, name+" ("+a.JID+")", "their room was skipped")
		}
		return nil
	})
}

// each visits a map's entries concurrently, until the first error.
func each[V any](parent context.Context, all map[string]V, visit func(context.Context, string, V) error) error {
	g, ctx := errgroup.WithContext(parent)
	g.SetLimit(lanes)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if ctx.Err() == nil {
			g.Go(guarded(func() error { return visit(ctx, key, all[key]) }))
		}
	}
	return cmp.Or(g.Wait(), parent.Err())
}
