package directory

import (
	"strings"
	"testing"

	"muster/internal/admin/directoryapi"
)

func TestRuleNamesItsMisses(t *testing.T) {
	effects := []directoryapi.RuleEffect{{Group: "Ward 1"}, {Group: "Sales, EMEA"}}
	for _, c := range []struct{ name, contacts, rooms, want string }{
		{"all match", "ward *", "Sales* EMEA", ""},
		{"a typo is named once", "Ward *, Farmacy", "Farmacy, Ward 1", "Farmacy"},
		{"a comma in a name", "Ward *", "Sales, EMEA", "Sales, EMEA"},
		{"a filter and none", "(cn=a,b)", foldNoGroups("None"), ""},
	} {
		got := withMisses("Saved.", &directoryapi.Rule{Contacts: c.contacts, Rooms: c.rooms}, effects)
		_, misses, _ := strings.Cut(got, "No group matches: ")
		misses, _, _ = strings.Cut(misses, ". Check")
		if misses != c.want || !strings.HasPrefix(got, "Saved.") {
			t.Errorf("%s: %s", c.name, got)
		}
	}
}
