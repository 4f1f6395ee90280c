package logs

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"muster/internal/admin/logsapi"
)

func TestSearch(t *testing.T) {
	var text, json strings.Builder
	handlers := []slog.Handler{slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&json, nil)}
	for i, event := range []string{"a", "b", `c "x"`, "d"} {
		r := slog.NewRecord(time.Date(2027, 1, 4, 9, 0, i, 0, time.UTC), slog.Level(i/2*4), event, 0)
		r.Add("user", []string{"Alice", "张伟\nlevel=ERROR"}[i%2])
		if err := handlers[i%2].Handle(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	for q, want := range map[logsapi.Query]string{
		{Limit: 9}:                                     `d,c "x",b,a,`,
		{Limit: 1}:                                     "d,more",
		{Limit: 9, Level: "warn"}:                      `d,c "x",`,
		{Limit: 9, Level: "error"}:                     "",
		{Limit: 9, Search: "ALICE info"}:               "a,",
		{Limit: 9, Search: "张伟"}:                       "d,b,",
		{Limit: 9, Until: "2027-01-04T10:00:01+01:00"}: "b,a,",
	} {
		one, two := scan(text.String(), q), scan(json.String(), q)
		one.answered, two.answered = true, true
		result, got := merge([]excerpt{one, two, {node: "n3"}}, 9), ""
		for _, e := range result.Entries {
			got += e.Event + ","
		}
		if result.More {
			got += "more"
		}
		if got != want || !strings.Contains(result.Text, "n3") || result.Nodes[1].Since.Second() != 1 {
			t.Errorf("%+v: got %q in %+v, want %q", q, got, result, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`time=2027-01-04T09:00:00.000Z level=INFO msg="a b" c=d`)
	f.Add(`{"time":"2027-01-04T09:00:00Z","level":"WARN","msg":"a"}`)
	f.Fuzz(func(t *testing.T, line string) {
		if e, _, ok := parse(line); ok && len(line) <= maxDetails && !strings.Contains(line, e.Details) {
			t.Errorf("details %q are not in the line", e.Details)
		}
	})
}
