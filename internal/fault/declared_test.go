package fault

import (
	"strings"
	"testing"
)

var errToy = Declare("test.toy", Conflict, "%s is taken by %s")

func TestDeclaredErrorsAreStoredWithoutTheirText(t *testing.T) {
	err := errToy.New("subject", "a \"b\"\x00\xff", "")
	stored := Stored(err)
	if strings.Contains(stored, "is taken") || err.Code != Conflict || err.Text != "a \"b\"\x00\xff is taken by " {
		t.Fatalf("%q is stored as %q", err, stored)
	}
	if got := FromStored(Conflict, "op", stored); got.Text != err.Text || got.Code != Conflict {
		t.Errorf("restored as %q", got)
	}
	for stored, want := range map[string]string{
		"a text of an earlier release": "a text of an earlier release",
		"\x00test.removed \"a\"":       `test.removed "a"`,
		"\x00test.toy \"a\" \"trunc":   `test.toy "a" "trunc`,
	} {
		if got := FromStored(Conflict, "op", stored).Text; got != want {
			t.Errorf("%q is restored as %q, want %q", stored, got, want)
		}
	}
	if got := Stored(New(Conflict, "op", "", "plain")); got != "plain" {
		t.Errorf("an undeclared error is stored as %q", got)
	}
}

func TestRefusalIsStoredWithoutItsText(t *testing.T) {
	for _, tc := range []struct {
		err    error
		stored string
		reason Reason
	}{
		{New(Conflict, "op", "", "any wording"), "\x01", ""},
		{New(Conflict, "op", "", "the node has another pubsub#max_items"), "\x01precondition-not-met", PreconditionNotMet},
		{errToy.New("", "a", "b"), "\x00test.toy \"a\" \"b\"", ""},
	} {
		stored := StoredWithoutText(tc.err)
		if stored != tc.stored {
			t.Errorf("%v is stored as %q, want %q", tc.err, stored, tc.stored)
		}

		retry := Reword(FromStored(Conflict, "op", stored))
		if !Is(retry, Conflict) || ReasonOf(retry) != tc.reason || Public(retry) == "" {
			t.Errorf("the retry of %v gets %v with the reason %q", tc.err, retry, ReasonOf(retry))
		}
	}
}
