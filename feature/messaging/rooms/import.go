package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	usernames "muster/auth/names"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Rooms come in from tables: muster room import reads them and sends rows. A room
// that is there keeps its settings, and gets the people of the table that it lacks.

// RoomRow is a row of the table. Addresses may lack their domain; lists have commas, semicolons or lines between.
type RoomRow struct {
	Room        string `json:"room"` // an address, or what people call it: "Sales Team"
	Name        string `json:"name,omitempty"`
	Description string `json:"description,omitempty"`
	Owners      string `json:"owners,omitempty"`
	Members     string `json:"members,omitempty"`
	MembersOnly *bool  `json:"members_only,omitempty"` // this and the next two: nil is as the settings have it for new rooms
	Moderated   *bool  `json:"moderated,omitempty"`
	Hidden      *bool  `json:"hidden,omitempty"`
}

// RoomImport brings rooms in.
type RoomImport struct {
	Rows   []string `json:"rows" help:"One JSON object per room: {\"room\": \"lobby\", \"owners\": \"alice\", \"members\": \"bob, carol\"}."`
	Domain string   `json:"domain" help:"Domain for user and room names that have none (default: the cluster's only domain)."`
	Check  bool     `json:"check" help:"Validate the rows without importing them."`
}

// AuditSubject implements operation.Described. The rows can hold long texts and unknown fields, so it names only the rooms.
func (q *RoomImport) AuditSubject() string {
	if q.Check {
		return fmt.Sprintf("%d rows check=true", len(q.Rows))
	}

	var names []string
	for _, text := range q.Rows {
		var row RoomRow
		if json.Unmarshal([]byte(text), &row) == nil {
			names = append(names, row.Room)
		}
	}

	subject := strings.Join(names, ", ")
	if q.Domain != "" {
		subject += " domain=" + q.Domain
	}
	return subject
}

// ListsTargets implements operation.Bulk.
func (q *RoomImport) ListsTargets() bool { return !q.Check }

// RoomsImported says what became of each row.
type RoomsImported struct {
	Outcomes []RoomOutcome `json:"outcomes"`
}

// AuditOutcome implements operation.Batch.
func (r *RoomsImported) AuditOutcome() (detail string, err error) {
	var refused []string
	for _, o := range r.Outcomes {
		if o.Code != "" && o.Code != fault.Conflict.String() {
			refused = append(refused, o.Subject)
		}
	}
	if len(refused) == 0 {
		return "", nil
	}

	if len(refused) == len(r.Outcomes) {
		err = fault.New(operation.FaultCode(r.Outcomes[0].Code), "room.import", "", r.Outcomes[0].Text)
	}
	return fmt.Sprintf(" (%d refused: %s)", len(refused), strings.Join(refused, ", ")), err
}

// RoomOutcome is what became of a row: "" is done, "conflict" that all of it was there.
type RoomOutcome struct {
	Subject string `json:"subject"`
	Code    string `json:"code,omitempty"`
	Text    string `json:"text,omitempty"`
}

// config is that of a new room.
func (row *RoomRow) config(live *config.Live) *state.Config {
	cfg := newConfig(live)
	cfg.Description, cfg.Persistent = row.Description, true
	for to, given := range map[*bool]*bool{&cfg.MembersOnly: row.MembersOnly, &cfg.Moderated: row.Moderated, &cfg.Hidden: row.Hidden} {
		if given != nil {
			*to = *given
		}
	}
	return cfg
}

func (f *Feature) importing() operation.Operation {
	return operation.Change("room.import", operation.Administrator, "Import MUC rooms with their owners and members. Existing data is retained.", f.opImport)
}

func (f *Feature) opImport(ctx context.Context, q *RoomImport) (*RoomsImported, error) {
	domain := q.Domain
	if all := f.r.IMDomains(); domain == "" && len(all) == 1 {
		domain = all[0]
	}
	out := &RoomsImported{Outcomes: []RoomOutcome{}}
	for _, text := range q.Rows {
		var row RoomRow
		err := json.Unmarshal([]byte(text), &row)
		if err != nil {
			err = fault.New(fault.BadRequest, "room.import", "", "the row is not a valid JSON object for a room")
		} else {
			err = f.importRow(ctx, &row, domain, q.Check)
		}
		o := RoomOutcome{Subject: row.Room}
		if err != nil {
			if code := fault.CodeOf(err); code == fault.NoQuorum || code == fault.Timeout || code == fault.Unavailable {
				return nil, err // the same for all: the caller tries again
			}
			o.Code, o.Text = fault.CodeOf(err).String(), fault.Public(err)
		}
		out.Outcomes = append(out.Outcomes, o)
	}
	return out, nil
}

func (f *Feature) importRow(ctx context.Context, row *RoomRow, domain string, check bool) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "room.import", row.Room, text) }
	room, name, err := f.roomNamed(row.Room, domain)
	if err != nil {
		return err
	}
	if row.Name != "" {
		name = row.Name
	}
	have, exists := state.Get(f.r.State(), room)
	var people []state.Person
	for _, list := range []struct {
		text string
		is   state.Affiliation
	}{{row.Owners, state.Owner}, {row.Members, state.Member}} {
		for _, who := range splitList(list.text) {
			j, err := f.importedUser(who, domain)
			if err != nil {
				return err
			}
			if is := state.PersonOf(f.r.State(), room, j).Affiliation; !contains(people, j.String()) && (!exists || is < list.is) {
				people = append(people, state.Person{JID: j.String(), Affiliation: list.is})
			}
		}
	}
	change := state.Change{Room: room, People: people, Limit: int(f.r.Live().Int(maxPersistent))}
	switch {
	case exists && len(people) == 0:
		return refuse(fault.Conflict, "the room exists already")
	case !exists && (len(people) == 0 || people[0].Affiliation != state.Owner):
		return refuse(fault.BadRequest, "the room needs an owner")
	case !exists && state.Persistent(f.r.State()) >= change.Limit || exists && have.Affiliations+len(people) > state.MaxAffiliations:
		return refuse(fault.TooLarge, "the limit of persistent rooms, or of affiliations in this room, is reached")
	case !exists:
		change.Create = true
		change.Config = row.config(f.r.Live())
		change.Config.Name = name
	}
	if check {
		return nil
	}
	if change.Create {
		return f.create(ctx, change)
	}
	return f.r.Propose(ctx, state.SetEntry(change))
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
