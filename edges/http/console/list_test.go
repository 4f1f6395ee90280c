package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"muster/internal/operation"
)

func TestListSearchesAllPages(t *testing.T) {
	var rows []operationRow
	for i := range 250 {
		rows = append(rows, operationRow{Cells: []cell{{Text: fmt.Sprint("row", i), URL: "link"}, {Text: []string{"Even", "Odd"}[i%2]}}})
	}
	for query, want := range map[string]string{
		"":                      "100 /console/x?offset=100",
		"offset=-1":             "100 /console/x?offset=100",
		"search=odd":            "100 /console/x?offset=100&search=odd",
		"search=odd&offset=100": "25 ",
		"search=ODD+row249":     "1 ",
		"search=link":           "0 ",
	} {
		q := &request{Request: httptest.NewRequest("GET", "/?"+query, nil), texts: languages()["en"], c: &Console{o: Options{Executor: &operation.Executor{}}}}
		l := (&view{q: q}).list("x", listSpec{path: "x"}, rows)
		if got := fmt.Sprint(len(l.Rows.([]operationRow)), " ", l.Next); got != want {
			t.Errorf("%q: got %q, want %q", query, got, want)
		}
	}
}

func TestListsHaveTexts(t *testing.T) {
	names, keys := slices.Collect(maps.Keys(lists)), []string{}
	for _, l := range lists {
		keys = append(keys, l.hint, l.create.label)
	}
	for _, l := range operationLists {
		names = append(names, l.name)
		for _, a := range l.actions {
			keys = append(keys, "action."+a.label)
		}
	}
	for _, name := range names {
		keys = append(keys, "empty."+name, "emptytext."+name)
	}
	for _, key := range keys {
		if key != "" && languages()["en"].lines[key] == "" {
			t.Errorf("there is no text %s", key)
		}
	}
}

func TestWallPartiesKeepTheirSpaces(t *testing.T) {
	if got := splitList("ldap:Sales, EMEA\r\ngroup:a, domain:b.test\n"); !slices.Equal(got, []string{"ldap:Sales, EMEA", "group:a", "domain:b.test"}) {
		t.Errorf("got %q", got)
	}
}

func TestClockTimeNamesZone(t *testing.T) {
	for name, want := range map[string]string{"CET": "01:00 CET", "+01": "01:00 UTC+01"} {
		if got := clockTime(time.Unix(0, 0).In(time.FixedZone(name, 3600))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOperationListIsCutToItsPage(t *testing.T) {
	var rows []json.RawMessage
	for i := range 250 {
		rows = append(rows, fmt.Append(nil, i))
	}

	for query, want := range map[string]string{
		"":           "0 to 99, next /console/x?offset=100",
		"offset=100": "100 to 199, next /console/x?offset=200",
		"offset=200": "200 to 249, next ",
		"offset=999": "0 to 99, next /console/x?offset=100",
	} {
		q := &request{Request: httptest.NewRequest("GET", "/?"+query, nil), texts: languages()["en"], c: &Console{o: Options{Executor: &operation.Executor{}}}}
		page := &operationListPage{list: operationList{path: "x", field: "rows"}}
		page.cut = page.pageOfRows(q.URL.Query())

		shown := page.cut("rows", rows)
		if got := fmt.Sprintf("%s to %s, next %s", shown[0], shown[len(shown)-1], page.List(&view{q: q}).Next); got != want {
			t.Errorf("%q: got %s, want %s", query, got, want)
		}
	}
}
