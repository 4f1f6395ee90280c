package roomsapi

import (
	"encoding/json"
	"fmt"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
)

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
	Rows   []string `json:"rows" label:"Rows" help:"One JSON object per room: {\"room\": \"lobby\", \"owners\": \"alice\", \"members\": \"bob, carol\"}."`
	Domain string   `json:"domain" label:"Domain" help:"Domain for user and room names that have none (default: the cluster's only domain)."`
	Check  bool     `json:"check" label:"Validate without importing" help:"Validate the rows without importing them."`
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
