package migration

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"slices"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// ciscoBatch is the messages of one request. Each row counts once in the report, although it may enter two archives.
type ciscoBatch struct {
	*imported
	ids         ciscoIDs
	owners      map[jid.JID]string  // results of whyNoOwner
	present     map[jid.JID]jid.JID // results of presentJID
	accounts    []*log.Entry        // record the accounts that get their first imported data
	renaming    string              // a user whose archive is being moved, so that imported messages would not be recognized
	oldest, now time.Time
	zoneChecked bool // on one message of the request
	recording   ciscoRecording
	recordOnly  bool               // one-to-one messages enter no archive
	handled     map[[2]string]bool // messages of this request, by archive and ID
	files       map[string]bool    // of this request, by message content and source
}

const whyRecordOnly = "they go only to the compliance record, as --history record asks"

// ciscoRow is a row of CiscoPiece.Messages.
type ciscoRow struct {
	number                                              int
	time, direction, from, to, nick, stanza, body, file string
}

// ciscoMessage is a valid row.
type ciscoMessage struct {
	ciscoArchives
	row       *ciscoRow
	packet    *stanza.Packet
	whole     bool    // the row has its stanza
	from, to  jid.JID // as in the source
	key       ciscoKey
	text, url string         // of a file transfer
	refused   migrate.Result // how a refusal is reported

	duplicate bool              // of an earlier row of this request
	stored    []message.Message // by earlier imports, with supplements
	added     []message.Past
}

func (im *imported) newCiscoBatch() *ciscoBatch {
	return &ciscoBatch{imported: im, ids: ciscoIDs{im.f.r.Messages(), map[[2]string]time.Time{}}, owners: map[jid.JID]string{}, present: map[jid.JID]jid.JID{},
		handled: map[[2]string]bool{}, files: map[string]bool{}, now: time.Now()}
}

func (im *imported) ciscoMessages(ctx context.Context, text string, recordOnly bool) (*Taken, error) {
	r := csv.NewReader(strings.NewReader(text))
	rows, err := r.ReadAll()
	if err == nil && len(rows) > 0 && len(rows[0]) != 7 && len(rows[0]) != 8 {
		err = csv.ErrFieldCount
	}
	if err != nil {
		return nil, fault.New(fault.BadRequest, "cisco.import", "", "the messages are not valid CSV with seven or eight columns: "+err.Error())
	}
	b := im.newCiscoBatch()
	if cutoff, expires := compliance.NewGuard(im.State, nil, b.now).Cutoff(); expires {
		b.oldest = cutoff
	}
	b.recordOnly = recordOnly
	b.recording = newCiscoRecording(im.State, b.ids.archives, b.now)
	for i, cells := range rows {
		cells = append(cells, "")
		if err := b.add(ctx, &ciscoRow{i, cells[0], cells[1], cells[2], cells[3], cells[4], cells[5], cells[6], cells[7]}); err != nil {
			return nil, err
		}
	}
	if b.renaming != "" {
		return nil, fault.New(fault.Unavailable, "cisco.import", b.renaming, "the messages of the renamed user "+b.renaming+" are still being moved: import again shortly")
	}
	return b.commit(ctx)
}

func (b *ciscoBatch) commit(ctx context.Context) (*Taken, error) {
	for entries := range slices.Chunk(b.accounts, historyRecord) {
		results, err := b.f.r.Proposer().Propose(ctx, entries...)
		if err != nil {
			return nil, err
		}
		for _, res := range results {
			if res.Err != nil { // deleted meanwhile; the retry skips that account
				return nil, fault.Wrap(res.Err, fault.Unavailable, "cisco.import", "")
			}
		}
	}
	return b.write(ctx)
}

func (row *ciscoRow) label() string { return row.from + " to " + row.to + " at " + row.time }

func (row *ciscoRow) kind() migrate.Kind {
	if row.nick != "" {
		return migrate.RoomMessages
	}
	return migrate.Archived
}

// add queues a row for the archives that lack it, skips it, or asks for its file.
func (b *ciscoBatch) add(ctx context.Context, row *ciscoRow) (err error) {
	m, why := b.read(row)
	if why != "" {
		b.Report.Skip(row.kind(), 1, row.label(), why)
		return nil
	}
	hasFile := m.text != "" && row.file != ""
	if hasFile {
		if m.url, err = b.f.files.ImportedURL(row.file); err != nil {
			return err
		}
	}
	b.place(m)
	if err := b.checkZone(m); err != nil {
		return err
	}
	if key := m.key.content + row.file; hasFile && (!m.duplicate || !b.files[key]) { // the first row may not have matched aft_log
		if b.files[key] = true; b.wantsFile(ctx, m) && !b.DryRun {
			return nil
		}
	}
	b.queue(m)
	return nil
}

// checkZone refuses a request that would duplicate the history. Whole seconds prove nothing: a bot may repeat a stanza every hour.
func (b *ciscoBatch) checkZone(m *ciscoMessage) error {
	if b.zoneChecked || len(m.added) == 0 || len(m.stored) > 0 || m.refusal != "" || m.packet.ID == "" {
		return nil
	}
	const why = "the archive has the same message in another time zone: use the --time-zone of the first import, or the history is duplicated"
	if b.zoneChecked = true; !b.ids.hasShifted(m.added[0].Owner, m.key) {
		return nil
	}
	if m.key.sent.Nanosecond() == 0 {
		b.Report.Warn(m.row.kind(), m.row.label(), why)
		return nil
	}
	return fault.New(fault.BadRequest, "cisco.import", "", m.row.label()+": "+why)
}

// read validates a row, or returns the reason to skip it.
func (b *ciscoBatch) read(row *ciscoRow) (_ *ciscoMessage, why string) {
	at, err := time.Parse(time.RFC3339Nano, row.time)
	from, fromErr := jid.Parse(row.from)
	to, toErr := jid.Parse(row.to)
	switch {
	case cmp.Or(err, fromErr, toErr) != nil || at.Unix() <= 0:
		return nil, "the sender, recipient or time is invalid"
	case at.After(b.now):
		return nil, "their time is in the future: check --time-zone and the clocks, and import again"
	}
	p, whole := row.packet()
	child, hasBody := p.Child(stanza.NSClient, "body")
	switch {
	case !hasBody && !whole:
		return nil, "the stanza is missing or not valid XML, and the body column is empty"
	case !hasBody:
		return nil, "they have no body, like chat states, receipts and subject changes"
	case p.IsError() || (p.Type == stanza.TypeGroupchat) != (row.nick != ""):
		return nil, "the stanza's type does not belong in this archive"
	}
	p.From, p.To = from, to
	m := &ciscoMessage{row: row, refused: migrate.Skipped, whole: whole, from: from, to: to, key: newCiscoKey(p, p.ChildBytes(child), at, row.direction == "O"), text: transferText(p)}
	if m.packet = stanza.StripForged(p, func(string) bool { return true }).Without(isDelay); row.nick != "" {
		m.ciscoArchives = b.roomArchive(from, to.Bare(), row.nick)
	} else {
		m.ciscoArchives = b.userArchives(from, to)
	}
	if m.key.sent.Before(b.oldest) { // the compliance record may have a longer retention period
		m.refusal, m.refused, m.absent = "they are older than archive.max_age: to archive them, raise it and import again", migrate.Ignored, nil
	}
	if b.recordOnly && row.nick == "" && len(m.copies) > 0 {
		m.refusal, m.refused, m.absent = whyRecordOnly, migrate.Ignored, nil
	}
	return m, ""
}

// place finds what the archives have of a message, and what they lack.
func (b *ciscoBatch) place(m *ciscoMessage) {
	for _, past := range m.copies {
		id, known := b.ids.claim(past.Owner, m.key)
		if m.duplicate = b.handled[[2]string{past.Owner, id}]; m.duplicate {
			m.stored = append(m.stored, b.storedCopies(past.Owner, id, m.text != "")...)
			continue
		}
		b.handled[[2]string{past.Owner, id}] = true
		p, suffix := m.packet, ""
		if past.Time = m.key.sent; known {
			stored := b.storedCopies(past.Owner, id, m.text != "")
			if m.stored = append(m.stored, stored...); m.text == "" || len(stored) == 0 {
				continue
			}
			if p, suffix = supplement(p, stored, m.text, m.url); p == nil {
				continue
			}
			past.Time = stored[0].Time
		} else if m.text != "" {
			p = withFile(p, m.text, m.url)
		}
		past.ID, past.XML = id+suffix, m.encode(p)
		m.added = append(m.added, past)
	}
}

func (b *ciscoBatch) storedCopies(owner, id string, supplements bool) (all []message.Message) {
	ids := []string{id}
	if supplements {
		ids = append(ids, id+nameSuffix, id+linkSuffix)
	}
	for _, id := range ids {
		if m, ok := message.ByID(b.ids.archives, owner, id); ok {
			all = append(all, m)
		}
	}
	return all
}

// queue adds the entries of a message to the request, and reports on it.
func (b *ciscoBatch) queue(m *ciscoMessage) {
	it := userdata.Item{Kind: m.row.kind(), What: m.row.label()}
	switch {
	case len(m.added) > 0 && len(m.added[0].XML) > message.MaxXML:
		b.Report.Skip(it.Kind, 1, it.What, "the message is too large")
		return
	case m.refusal != "" && m.duplicate:
		b.Report.Note(migrate.Finding{Kind: it.Kind, Result: migrate.Ignored, Item: it.What, Count: 1, Reason: "they are further rows of a skipped message"})
	case m.refusal != "":
		b.Report.Note(migrate.Finding{Kind: it.Kind, Result: m.refused, Item: it.What, Count: 1, Reason: m.refusal, Absent: m.absent})
	case len(m.added) == 0:
		b.Report.Have(it.Kind)
	default:
		for _, past := range m.added {
			it.Entries = append(it.Entries, message.PastEntry(past))
		}
	}
	if m.refusal == "" && len(m.absent) > 0 && !m.duplicate {
		b.Report.Note(migrate.Finding{Kind: it.Kind, Result: migrate.Warning, Item: it.What, Count: 1, Absent: m.absent,
			Reason: "stored only in the other user's archive, because " + m.whyAbsent})
	}
	if m.refusal == "" && !m.whole {
		b.Report.Warn(it.Kind, it.What, "the stanza is missing, truncated or not valid XML, so only the body column is used")
	}
	records := b.records(m)
	if len(it.Entries) == 0 {
		it.Kind = migrate.Records
	} else if len(records) > 0 {
		b.Report.Import(migrate.Records)
	}
	if it.Entries = append(it.Entries, records...); len(it.Entries) > 0 {
		b.history.items = append(b.history.items, it)
	}
}

// packet returns the row's stanza, or else one with its body. IM&P stores stanzas in the namespace of the stream that carried them.
func (row *ciscoRow) packet() (p *stanza.Packet, whole bool) {
	xml := []byte(strings.TrimSpace(row.stanza))
	for _, space := range []string{"jabber:server", "jabber:component:accept"} {
		if start, _, _ := strings.Cut(row.stanza, ">"); strings.Contains(start, space) {
			xml = bytes.Replace(xml, []byte(space), []byte(stanza.NSClient), 1)
		}
	}
	if p, err := stanza.ParsePacket(xml); err == nil && p.Kind == stanza.KindMessage {
		return p, true
	}
	kind, inner := stanza.TypeChat, stanza.NewBuilder(stanza.NSClient)
	if row.nick != "" {
		kind = stanza.TypeGroupchat
	}
	if row.body != "" {
		inner.TextElement("body", "", row.body)
	}
	return stanza.WithInner(stanza.KindMessage, kind, "", jid.JID{}, jid.JID{}, inner.Bytes()), false
}
