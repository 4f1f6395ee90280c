package absence

import "testing"

func TestAuditEntryOmitsTheMessage(t *testing.T) {
	in := &Change{User: "alice@example.com", Message: "In hospital", Until: "2027-01-18", Deputy: "carol"}
	for _, op := range (&Feature{}).Operations() {
		if op.Name != "absence.set" {
			continue
		}
		if got, want := op.Subject(in), "alice@example.com until=2027-01-18 deputy=carol"; got != want {
			t.Errorf("the subject is %q, want %q", got, want)
		}
		return
	}
	t.Fatal("absence.set is missing")
}
