package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	usernames "muster/auth/names"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Rooms come in from tables: muster room import reads them and sends rows. A room
// that is there keeps its settings, and gets the people of the table that it lacks.

// configOfRow is that of a new room.
func configOfRow(row *roomsapi.RoomRow, live *config.Live) *state.Config {
	cfg := newConfig(live)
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
	room, name, err := f.roomNamed(row.Room, domain)
	if err != nil {
		return err
	}
	if row.Name != "" {
		name = row.Name
	}
	limit := int(f.r.Live().Int(maxPersistent))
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
			if lacks && !contains(people, j.String()) {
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
	if err := f.create(ctx, change); err != nil || further == nil {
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
		g, err := f.memberGroup(item[1])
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

// roomNamed makes an address of what stands in a table: "Sales Team" is sales-team at the first name of the domain.
func (f *Feature) roomNamed(text, domain string) (room jid.JID, name string, err error) {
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
	room, err = f.named("room.import", local+"@"+service)
	return room, name, err
}

// importedUser is userNamed for any of a user's names.
func (f *Feature) importedUser(text, domain string) (jid.JID, error) {
	j, found, err := usernames.Resolver{State: f.r.State(), Index: f.aliases}.Resolve(context.Background(), usernames.Query{Name: text, Kind: usernames.Contact, Domain: domain, Only: true})
	switch {
	case err != nil:
		return j, fault.New(fault.BadRequest, "room.import", text, fault.Public(err))
	case found:
		return j, nil
	}
	return f.userNamed(text, domain)
}

func (f *Feature) userNamed(text, domain string) (jid.JID, error) {
	if !strings.Contains(text, "@") {
		text += "@" + domain
	}
	j, err := jid.Parse(text)
	switch {
	case err != nil || j.Local == "":
		return j, fault.New(fault.BadRequest, "room.import", text, fmt.Sprintf("%q is not a user's JID", text))
	case f.isRoom(j):
		return j, fault.New(fault.BadRequest, "room.import", text, text+" is a room and cannot be a member of a room")
	case f.r.IsLocal(j) && !f.r.IsUser(j.Bare()):
		return j, fault.New(fault.NotFound, "room.import", text, "there is no user "+text)
	}
	return j.Bare(), nil
}

// splitList takes a cell apart that names several.
func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(",;|\n\r\t ", r) })
}
