// Package imports creates MUC rooms from the rows of a CSV or Excel file, which muster room import reads and sends.
// A room that exists keeps its configuration, and gets the users and groups of the file that it lacks.
package imports

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	usernames "muster/auth/names"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
	"muster/router"
)

// Feature imports rooms.
type Feature struct {
	r       *router.Router
	rooms   *rooms.Feature
	aliases usernames.Index
}

// New returns the feature.
func New(muc *rooms.Feature) *Feature { return &Feature{rooms: muc} }

// UseAliases lets the feature find users by names other than their JIDs. Call it before the router starts.
func (f *Feature) UseAliases(index usernames.Index) { f.aliases = index }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{roomsapi.OpImport.Handle(f.opImport)}
}

// configOfRow is that of a new room.
func configOfRow(row *roomsapi.RoomRow, live *config.Live) *state.Config {
	cfg := rooms.NewConfig(live)
	cfg.Description, cfg.Persistent = row.Description, true
	for to, given := range map[*bool]*bool{&cfg.MembersOnly: row.MembersOnly, &cfg.Moderated: row.Moderated, &cfg.Hidden: row.Hidden} {
		if given != nil {
			*to = *given
		}
	}
	return cfg
}

func (f *Feature) opImport(ctx context.Context, q *roomsapi.RoomImport) (*roomsapi.RoomsImported, error) {
	domain := q.Domain
	if all := f.r.IMDomains(); domain == "" && len(all) == 1 {
		domain = all[0]
	}

	batch := &importBatch{r: f.r}
	out := &roomsapi.RoomsImported{Outcomes: make([]roomsapi.RoomOutcome, len(q.Rows))}
	for i, text := range q.Rows {
		if err := batch.reserve(ctx, len(text)); err != nil {
			return nil, err
		}

		var row roomsapi.RoomRow
		err := json.Unmarshal([]byte(text), &row)
		outcome := &out.Outcomes[i]
		outcome.Subject = row.Room
		if err != nil {
			err = fault.New(fault.BadRequest, "room.import", "", "the row is not a valid JSON object for a room")
		} else {
			err = f.importRow(ctx, &row, domain, q.Check, batch, outcome)
		}
		if err := noteOutcome(outcome, err); err != nil {
			return nil, err
		}
	}

	if err := batch.write(ctx); err != nil {
		return nil, err
	}
	return out, nil
}

// importRow writes a row, or leaves it to the batch, which then fills in the outcome.
func (f *Feature) importRow(ctx context.Context, row *roomsapi.RoomRow, domain string, check bool, batch *importBatch, outcome *roomsapi.RoomOutcome) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "room.import", row.Room, text) }
	room, name, err := f.rooms.DeriveRoom(row.Room, domain)
	if err != nil {
		return err
	}
	if row.Name != "" {
		name = row.Name
	}
	limit := int(f.r.Live().Int(rooms.MaxPersistent))
	if err := batch.settle(ctx, room, limit); err != nil {
		return err
	}

	have, exists := state.Get(f.r.State(), room)
	members, groupIDs, err := f.importedGroups(room, row)
	if err != nil {
		return err
	}
	var people []state.Person
	for _, list := range []struct {
		text string
		is   state.Affiliation
	}{{row.Owners, state.Owner}, {members, state.Member}} {
		for _, who := range splitList(list.text) {
			j, err := f.importedUser(who, domain)
			if err != nil {
				return err
			}
			lacks := !exists || state.PersonOf(f.r.State(), room, j).Affiliation < list.is
			listed := slices.ContainsFunc(people, func(p state.Person) bool { return p.JID == j.String() })
			if lacks && !listed {
				people = append(people, state.Person{JID: j.String(), Affiliation: list.is})
			}
		}
	}
	change := state.Change{Room: room, People: people, Limit: limit}
	switch {
	case exists && len(people)+len(groupIDs) == 0:
		return refuse(fault.Conflict, "the room exists already")
	case !exists && len(groupIDs) == 0 && (len(people) == 0 || people[0].Affiliation != state.Owner):
		return refuse(fault.BadRequest, "the room needs an owner")
	case !exists && state.Persistent(f.r.State()) >= change.Limit || exists && have.Affiliations+len(people) > state.MaxAffiliations:
		return refuse(fault.TooLarge, "the limit of persistent rooms, or of affiliations in this room, is reached")
	case !exists:
		change.Create = true
		change.Config = configOfRow(row, f.r.Live())
		change.Config.Name = name
	}
	if check {
		return nil
	}

	if change.Create && len(groupIDs) == 0 && !message.MayHaveMessages(f.r.Messages(), room.String()) {
		batch.add(outcome, change)
		return nil
	}

	var further []*log.Entry
	for _, id := range groupIDs {
		further = append(further, state.SetEntry(state.Change{Room: room, AddGroup: id}))
	}
	if !change.Create {
		return f.r.Propose(ctx, append(further, state.SetEntry(change))...)
	}
	if err := f.rooms.Create(ctx, change); err != nil || further == nil {
		return err
	}
	return f.r.Propose(ctx, further...)
}

// groupItem matches a user group in a cell. Its name may contain spaces, so it ends only at another separator.
var groupItem = regexp.MustCompile(`(?i)(?:^|[\s,;|])group:([^,;|\r\n\t]*)`)

// importedGroups returns a row's members other than groups, and the IDs of the groups that the room still lacks.
func (f *Feature) importedGroups(room jid.JID, row *roomsapi.RoomRow) (users string, ids []string, err error) {
	if groupItem.MatchString(row.Owners) {
		return "", nil, fault.New(fault.BadRequest, "room.import", row.Room, "a user group cannot be an owner; list it as a member, and the room needs no owner")
	}

	have := state.GroupsOf(f.r.State(), room)
	for _, item := range groupItem.FindAllStringSubmatch(row.Members, -1) {
		g, err := f.rooms.MemberGroup(item[1])
		if err != nil {
			return "", nil, err
		}
		if !slices.Contains(have, g.ID) && !slices.Contains(ids, g.ID) {
			ids = append(ids, g.ID)
		}
	}

	if len(have)+len(ids) > state.MaxGroups {
		return "", nil, fault.New(fault.TooLarge, "room.import", row.Room, fmt.Sprintf("a room is limited to %d groups", state.MaxGroups))
	}
	return groupItem.ReplaceAllString(row.Members, " "), ids, nil
}

// importedUser is ParseUser for any of a user's names.
func (f *Feature) importedUser(text, domain string) (jid.JID, error) {
	j, found, err := usernames.Resolver{State: f.r.State(), Index: f.aliases}.Resolve(context.Background(), usernames.Query{Name: text, Kind: usernames.Contact, Domain: domain, Only: true})
	switch {
	case err != nil:
		return j, fault.New(fault.BadRequest, "room.import", text, fault.Public(err))
	case found:
		return j, nil
	}
	return f.rooms.ParseUser(text, domain)
}

// splitList takes a cell apart that names several.
func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(",;|\n\r\t ", r) })
}
