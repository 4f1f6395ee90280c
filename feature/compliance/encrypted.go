package compliance

import (
	"context"
	"time"

	"muster/feature/records/e2ee"
	"muster/feature/records/state"
	"muster/internal/admin/complianceapi"
	"muster/internal/phrase"
	"muster/router/stanza"
)

// No index knows which records are encrypted, so a search by text reads those that match its other criteria.
const (
	countPage       = 2000 // records
	searchCountTime = time.Second
	exportCountTime = 10 * time.Second
)

var (
	textEncrypted     = phrase.New("compliance.encrypted", "End-to-end encrypted records, whose text cannot be read or searched: %d.")
	textEncryptedMore = phrase.New("compliance.encrypted-more", "End-to-end encrypted records, whose text cannot be read or searched: at least %d. Not all records could be checked; add a participant, room or time range for an exact count.")
)

func encryptedAmong(records []state.Record) (n int) {
	for i := range records {
		if p, err := stanza.ParsePacket(records[i].XML); err == nil && e2ee.Of(p) == e2ee.Encrypted {
			n++
		}
	}
	return n
}

// unreadable counts the encrypted records that match a query apart from its words, up to and including the position
// last, or to the end if that is zero. After the time limit or a failure, the count is a lower bound.
func (s source) unreadable(ctx context.Context, q state.Query, last state.Position, limit time.Duration) (out complianceapi.Unreadable) {
	q.Words, q.Max = nil, countPage
	deadline := time.Now().Add(limit)
	sel, err := s.withRooms(ctx, q)
	for err == nil && time.Now().Before(deadline) {
		var page state.Page
		if page, err = s.step(ctx, sel); err != nil {
			break
		}

		page = merge(&q, page, state.Page{Next: last})
		out.Encrypted += encryptedAmong(page.Records)
		if page.Next.Compare(last) == 0 {
			return out
		}
		sel.moveTo(page.Next)
	}
	out.Count = complianceapi.LowerBound
	return out
}

// unreadableOn counts the encrypted records in the stretch that a page of a search covers.
func (s source) unreadableOn(ctx context.Context, q state.Query, page state.Page) complianceapi.Unreadable {
	if len(q.Words) == 0 {
		return complianceapi.Unreadable{Encrypted: encryptedAmong(page.Records)}
	}
	return s.unreadable(ctx, q, page.Next, searchCountTime)
}

// encryptionWarning returns "" if all records were readable.
func encryptionWarning(u complianceapi.Unreadable) string {
	switch {
	case u.Count == complianceapi.LowerBound:
		return textEncryptedMore.Text(u.Encrypted)
	case u.Encrypted > 0:
		return textEncrypted.Text(u.Encrypted)
	}
	return ""
}
