package migration

import (
	"slices"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/migrate"
	"muster/log"
)

// ciscoRecording adds imported messages to the compliance record.
type ciscoRecording struct {
	on       bool
	exported bool // records have moved from the nodes to PostgreSQL
	guard    *compliance.Guard
}

func newCiscoRecording(control, messages fsm.Reader, now time.Time) ciscoRecording {
	return ciscoRecording{compliance.Enabled.Get(control, 0), compliance.ExportCursor(messages).Dropped > 0, compliance.NewGuard(control, nil, now)}
}

// expired reports whether a message's record would be deleted at once.
func (r ciscoRecording) expired(m *message.Message) bool {
	return r.guard.Keeps(compliance.Item{Kind: compliance.Recorded, Parties: []string{m.From, m.To}, Time: m.Time}, compliance.Age) == compliance.Deletable
}

// records returns the entries that record a row and its supplements once. They are committed together with the archive copies.
// A message that an earlier import may have seen is recorded only if the nodes prove that it has no record.
func (b *ciscoBatch) records(m *ciscoMessage) (entries []*log.Entry) {
	if !b.recording.on || m.duplicate {
		return nil
	}
	candidates := slices.Clone(m.stored)
	for _, past := range m.added {
		added, _ := message.PastOf(message.PastEntry(past))
		candidates = append(candidates, added)
	}
	seen := map[string]bool{}
	for i, c := range candidates {
		suffix := supplementSuffix(c.ID(c.To))
		switch {
		case seen[suffix], b.recording.expired(&c), b.hasRecord(m, suffix), i < len(m.stored) && preserve.HasImportedRecord(b.ids.archives, &c):
		case !b.recording.exported || i >= len(m.stored) && m.refusal == "":
			if e, ok := preserve.ImportedEntry(&c); ok {
				entries = append(entries, e)
			}
		case i < len(m.stored):
			b.Report.Warn(migrate.Records, m.row.label(), "the record cannot be verified, because records have moved to PostgreSQL; it is missing if the message was imported by release 1.6 or while compliance.enabled was off")
		default:
			b.Report.Skip(migrate.Records, 1, m.row.label(), "no archive takes the message, and an earlier record cannot be ruled out, because records have moved to PostgreSQL: "+
				"retain the source unless an earlier import recorded it")
		}
		seen[suffix] = true
	}
	return entries
}

func supplementSuffix(id string) string {
	for _, suffix := range []string{nameSuffix, linkSuffix} {
		if strings.HasSuffix(id, suffix) {
			return suffix
		}
	}
	return ""
}

// hasRecord also finds the record of another row of the message, whose time differs slightly.
func (b *ciscoBatch) hasRecord(m *ciscoMessage, suffix string) bool {
	margin := m.key.tolerance - time.Microsecond
	q := compliance.Query{With: m.to.Bare().String(), Start: m.key.sent.Add(-margin), End: m.key.sent.Add(margin)}
	return preserve.HasPreserved(b.ids.archives, q, func(r compliance.Record) bool {
		return strings.Contains(r.RecipientID, m.key.content) && supplementSuffix(r.RecipientID) == suffix
	})
}
