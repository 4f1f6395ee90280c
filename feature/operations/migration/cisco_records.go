package migration

import (
	"slices"
	"strings"
	"time"

	"muster/feature/compliance/capture"
	compliance "muster/feature/compliance/state"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/internal/migrate"
	"muster/log"
)

// ciscoRecording adds imported messages to the compliance record.
type ciscoRecording struct {
	on       bool
	exported bool      // records have moved from the nodes to PostgreSQL
	expiry   time.Time // earlier records may have expired
	warned   bool
}

func newCiscoRecording(control, messages fsm.Reader, now time.Time) ciscoRecording {
	r := ciscoRecording{on: compliance.Enabled.Get(control, 0), exported: compliance.ExportCursor(messages).Dropped > 0}
	if age, expires := compliance.NewGuard(control, nil, now).Shortest(); expires {
		r.expiry = now.Add(-age)
	}
	return r
}

// records returns the entries that record a row and its supplements once. They are committed together with the archive copies.
// A message that an earlier import may have seen is recorded only if the nodes prove that it has no record.
func (b *ciscoBatch) records(m *ciscoMessage) (entries []*log.Entry) {
	if !b.recording.on || m.duplicate {
		return nil
	}
	provable := !b.recording.exported && m.key.sent.After(b.recording.expiry)
	candidates := slices.Clone(m.stored)
	for _, past := range m.added {
		added, _ := message.PastOf(message.PastEntry(past))
		candidates = append(candidates, added)
	}
	seen := map[string]bool{}
	for i, c := range candidates {
		suffix := supplementSuffix(c.ID(c.To))
		switch {
		case seen[suffix], b.hasRecord(m, suffix), i < len(m.stored) && capture.HasImportedRecord(b.ids.archives, &c):
		case provable || i >= len(m.stored) && m.refusal == "":
			if e, ok := capture.ImportedEntry(&c); ok {
				entries = append(entries, e)
			}
		case !b.recording.warned:
			b.recording.warned = true
			b.Report.Warn(migrate.Records, "the batch with "+m.row.label(), "records have expired or moved to PostgreSQL, so only newly archived messages are recorded; "+
				"messages that were imported while compliance.enabled was off, or whose parties have no account, may have no record")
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
	return capture.HasPreserved(b.ids.archives, q, func(r compliance.Record) bool {
		return strings.Contains(r.RecipientID, m.key.content) && supplementSuffix(r.RecipientID) == suffix
	})
}
