package bulkimport

import (
	"context"
	"encoding/json"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/admin/roomsapi"
	"muster/internal/format/sheet"
)

// Rooms creates MUC rooms with their owners and members. Its batches are small because each room is a log record.
var Rooms = &Kind{batch: 50, serial: true, parser: roomParser, send: sendRooms,
	columns: []sheet.Column{sheet.Room, sheet.Owner, sheet.Members, sheet.DisplayName, sheet.Description, sheet.MembersOnly, sheet.Moderated, sheet.Hidden}}

// room is a row of the operation room.import.
type room struct {
	Room        string `json:"room"`
	Name        string `json:"name,omitempty"`
	Description string `json:"description,omitempty"`
	Owners      string `json:"owners,omitempty"`
	Members     string `json:"members,omitempty"`
	MembersOnly *bool  `json:"members_only,omitempty"`
	Moderated   *bool  `json:"moderated,omitempty"`
	Hidden      *bool  `json:"hidden,omitempty"`
}

// roomParser repeats a room's configuration and first owners in its later rows. Each row is then valid in a dry
// run, and an unknown member rejects only that row.
func roomParser(*Options) parser {
	first := map[string]*room{}
	return func(v map[string]string) (any, bool, error) {
		r := &room{Room: v[sheet.Room.Name], Name: v[sheet.DisplayName.Name], Description: v[sheet.Description.Name], Owners: v[sheet.Owner.Name], Members: v[sheet.Members.Name]}
		for _, f := range []struct {
			column string
			to     **bool
		}{{sheet.MembersOnly.Name, &r.MembersOnly}, {sheet.Moderated.Name, &r.Moderated}, {sheet.Hidden.Name, &r.Hidden}} {
			yes, ok := sheet.YesOrNo(v[f.column])
			if !ok {
				return nil, false, invalid(r.Room, textYesOrNo.Text(f.column, v[f.column]))
			}
			if v[f.column] != "" {
				*f.to = &yes
			}
		}
		key := strings.ToLower(r.Room)
		if earlier := first[key]; earlier != nil {
			later := *earlier
			later.Owners, later.Members = earlier.Owners+" "+r.Owners, r.Members
			if earlier.Owners != "" || strings.Contains(strings.ToLower(earlier.Members), "group:") {
				return &later, false, nil
			}
			earlier.Owners, earlier.Members = r.Owners, earlier.Members+" "+r.Members
			return earlier, true, nil
		}
		first[key] = r
		return r, false, nil
	}
}

func sendRooms(ctx context.Context, o *Options, items []any, check bool) ([]adminapi.Outcome, error) {
	rows := make([]string, len(items))
	for i, item := range items {
		row, _ := json.Marshal(item) // strings and booleans
		rows[i] = string(row)
	}

	imported, err := roomsapi.OpImport.Do(ctx, o.Target, roomsapi.RoomImport{Rows: rows, Domain: o.Domain, Check: check})
	outcomes := make([]adminapi.Outcome, len(imported.Outcomes))
	for i, one := range imported.Outcomes {
		outcomes[i] = adminapi.Outcome{Subject: one.Subject, Code: one.Code, Text: one.Text}
	}
	return outcomes, err
}
