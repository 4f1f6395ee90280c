package imports

import (
	"testing"

	"muster/internal/admin/roomsapi"
)

func TestAuditOfImport(t *testing.T) {
	q := roomsapi.RoomImport{Rows: []string{`{"room":"lobby","password":"secret"}`, `{"room":"sales"}`}}
	if got := q.AuditSubject(); got != "lobby, sales" {
		t.Errorf("subject %q", got)
	}

	refused, present := roomsapi.RoomOutcome{Subject: "lobby", Code: "bad-request"}, roomsapi.RoomOutcome{Subject: "sales", Code: "conflict"}
	for _, outcomes := range [][]roomsapi.RoomOutcome{{refused}, {refused, present}} {
		detail, err := (&roomsapi.RoomsImported{Outcomes: outcomes}).AuditOutcome()
		if detail != " (1 refused: lobby)" || (err != nil) != (len(outcomes) == 1) {
			t.Errorf("%v: %q, %v", outcomes, detail, err)
		}
	}
}
