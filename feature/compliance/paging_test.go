package compliance

import (
	"slices"
	"testing"

	"muster/internal/admin/complianceapi"
)

func TestSearchAllFollowsPages(t *testing.T) {
	page := func(text string, records int, next string, gaps ...complianceapi.GapLine) *complianceapi.Found {
		found := &complianceapi.Found{Records: make([]complianceapi.Line, records), Next: next, Gaps: gaps}
		found.Text, found.More = text, next != ""
		return found
	}
	cut, none, down := textCutShort.Text("noon"), textNoRecords.Text(), textStoreDown.Text("timeout")
	gap := complianceapi.GapLine{Kind: "recording-off"}

	for _, c := range []struct {
		name   string
		pages  []*complianceapi.Found
		limits []int // that are asked for
		want   *complianceapi.Found
	}{
		{"full page", []*complianceapi.Found{page("", 5, "a")}, []int{5}, page("", 5, "a")},
		{"no match", []*complianceapi.Found{page(cut, 0, "a"), page(none, 0, "")}, []int{5, 5}, page(none, 0, "")},
		{"early match", []*complianceapi.Found{page(cut, 2, "a"), page(none, 0, "")}, []int{5, 3}, page("", 2, "")},
		{"up to the limit", []*complianceapi.Found{page(cut, 2, "a"), page("", 3, "b")}, []int{5, 3}, page("", 5, "b")},
		{"a warning stays", []*complianceapi.Found{page(down, 0, "a"), page(none, 0, "")}, []int{5, 5}, page(down, 0, "")},
		{"a gap stays, once", []*complianceapi.Found{page(cut, 0, "a", gap), page(cut, 0, "b", gap), page(none, 0, "")},
			[]int{5, 5, 5}, page(textGaps.Text(), 0, "", gap)},
	} {
		t.Run(c.name, func(t *testing.T) {
			var limits []int
			after := ""
			got, err := SearchAll(complianceapi.Search{Limit: 5}, func(in *complianceapi.Search) (*complianceapi.Found, error) {
				if in.After != after {
					t.Errorf("continued after %q, want %q", in.After, after)
				}
				next := c.pages[len(limits)]
				limits, after = append(limits, in.Limit), next.Next
				return next, nil
			})
			if err != nil || !slices.Equal(limits, c.limits) {
				t.Fatal(limits, err)
			}

			if got.Text != c.want.Text || len(got.Records) != len(c.want.Records) || got.Next != c.want.Next ||
				got.More != c.want.More || !slices.Equal(got.Gaps, c.want.Gaps) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}
