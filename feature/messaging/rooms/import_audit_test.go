package rooms

import "testing"

func TestAuditOfImport(t *testing.T) {
	q := RoomImport{Rows: []string{`{"room":"lobby","password":"secret"}`, `{"room":"sales"}`}}
	if got := q.AuditSubject(); got != "lobby, sales" {
		t.Errorf("subject %q", got)
	}

	refused, present := RoomOutcome{Subject: "lobby", Code: "bad-request"}, RoomOutcome{Subject: "sales", Code: "conflict"}
	for _, outcomes := range [][]RoomOutcome{{refused}, {refused, present}} {
		detail, err := (&RoomsImported{outcomes}).AuditOutcome()
		if detail != " (1 refused: lobby)" || (err != nil) != (len(outcomes) == 1) {
			t.Errorf("%v: %q, %v", outcomes, detail, err)
		}
	}
}
