package compliance

import (
	"cmp"
	"slices"

	"muster/internal/admin/complianceapi"
)

// SearchAll asks for the pages of a search until it has the requested number of records or the search is complete, and
// returns them as one page. It is for clients of complianceapi.OpSearch.
func SearchAll(in complianceapi.Search, ask func(*complianceapi.Search) (*complianceapi.Found, error)) (*complianceapi.Found, error) {
	all, err := ask(&in)
	if err != nil {
		return nil, err
	}

	limit := cmp.Or(in.Limit, defaultLimit)
	for all.More && len(all.Records) < limit {
		in.After, in.Limit = all.Next, limit-len(all.Records)
		page, err := ask(&in)
		if err != nil {
			return nil, err
		}
		appendPage(all, page)
	}
	return all, nil
}

// appendPage keeps every warning and gap, and drops the sentences that are true of one page only.
func appendPage(all, page *complianceapi.Found) {
	all.Records = append(all.Records, page.Records...)
	all.Next, all.More = page.Next, page.More
	all.Encrypted += page.Encrypted
	all.Count = cmp.Or(all.Count, page.Count)
	all.Warning = encryptionWarning(all.Unreadable)
	for _, gap := range page.Gaps {
		if !slices.Contains(all.Gaps, gap) {
			all.Gaps = append(all.Gaps, gap)
		}
	}

	switch {
	case warnsOfStore(all.Text):
	case warnsOfStore(page.Text):
		all.Text = page.Text
	case len(all.Gaps) > 0:
		all.Text = textGaps.Text()
	case len(all.Records) == 0:
		all.Text = page.Text
	default:
		all.Text = ""
	}
}

func warnsOfStore(text string) bool {
	_, down := textStoreDown.Match(text)
	return down || text == textNoStore.Text()
}
