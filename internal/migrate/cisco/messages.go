package cisco

import (
	"cmp"
	"context"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
)

// JSON makes a byte six at most, so a batch and its last message fit a request of 4 MiB.
const (
	batchBytes = 256 << 10
	maxMessage = 400 << 10
)

// sampleRows is how many rows of each message table are checked before anything is written.
const sampleRows = 1000

// message is a row of jm or tc_msgarchive.
type message struct {
	at                            time.Time
	from, to                      jid.JID // zero if invalid
	direction, nick, stanza, body string
	file                          *transfer // nil: none
}

func (m *message) label() string {
	return m.from.String() + " to " + m.to.String() + " at " + m.at.UTC().Format(time.RFC3339Nano)
}

// ciphertext matches base64 and hexadecimal of at least one AES block.
var ciphertext = regexp.MustCompile(`^[\w+/=:\\\r\n-]{22,}$`)

// minCiphertext is the length of one AES block, in bytes.
const minCiphertext = 16

// longValue returns a value that IM&P stores in NAME_string or, if it is long, in NAME_text. NAME_len tells it from any spelling of NULL.
func (r *row) longValue(name string) string {
	short, long := r.text(name+"_string"), r.text(name+"_text")
	if n, err := strconv.Atoi(r.word(name + "_len")); err == nil && n > 0 {
		fits := func(text string) bool { return len(text) == n || utf8.RuneCountInString(text) == n }
		if raw := r.raw(name + "_string"); fits(raw) && (short != "" || long == "") {
			return raw
		}
	}
	if len(strings.TrimSpace(long)) < len(strings.TrimSpace(short)) || strings.TrimSpace(long) == "" {
		return short
	}
	return long
}

// minCut is below the shortest column width to which export tools cut text, 255 characters.
const minCut = 200

// cutByExport reports whether an export has shortened a message's text, so that neither the stanza nor the body has all of it.
func (r *row) cutByExport(m *message) bool {
	stored, _ := strconv.Atoi(r.word("body_len"))
	// The CSV reader drops the CR of each CRLF, and the column may count bytes or characters.
	return r.exported && len(m.body) >= minCut && len(m.body)+strings.Count(m.body, "\n") < stored && !strings.Contains(m.stanza, "</body>")
}

// readMessage fails if the whole source is unusable.
func (im *Import) readMessage(r *row) (m message, err error) {
	m.stanza, m.body = strings.TrimSpace(r.longValue("message")), r.longValue("body")
	if m.stanza != "" && m.stanza[0] != '<' && len(m.stanza) < minCiphertext {
		return m, invalid("%s: the stanza column has the text %q, which is not XML: export NULL as an empty cell", r.where(), m.stanza)
	}
	if m.stanza != "" && m.stanza[0] != '<' || m.stanza == "" && len(m.body)%4 == 0 && strings.HasSuffix(m.body, "=") && ciphertext.MatchString(m.body) {
		return m, fault.New(fault.NotSupported, operation, r.where(), r.where()+": the message is not XML, so the archive appears to be encrypted (Message Archiver encryption). "+
			"Encrypted archives cannot be imported: decrypt the table with the key from IM and Presence, or export only its unencrypted rows")
	}
	if m.at, err = im.timeOf(r, "sent_date"); err != nil {
		return m, err
	}
	m.from, m.to, m.direction = parseJID(r.word("from_jid")), parseJID(r.word("to_jid")), strings.ToUpper(r.word("direction"))
	return m, nil
}

// parseJID drops a resource that is invalid. It returns the zero JID if the rest is.
func parseJID(text string) jid.JID {
	j, err := jid.Parse(text)
	if err != nil {
		bare, _, _ := strings.Cut(text, "/")
		j, _ = jid.Parse(bare)
	}
	return j
}

// timeLayouts are ISO 8601, the English defaults of Oracle, and others whose order of day and month is certain. Each accepts a fraction of a second.
var timeLayouts = []string{time.DateTime, time.DateTime + "Z07", time.DateTime + "Z07:00", time.DateTime + " Z07:00", "2006-01-02T15:04:05", time.RFC3339,
	"2006/1/2 15:04:05", "2-Jan-06 3.04.05 PM", "2-Jan-06 15.04.05", "2-Jan-2006 3.04.05 PM", "2-Jan-2006 15.04.05", "2-Jan-2006 15:04:05",
	"2.1.2006 15:04:05", "2 Jan 2006 15:04:05"}

func (im *Import) timeOf(r *row, column string) (time.Time, error) {
	text := r.word(column)
	for _, layout := range timeLayouts {
		if at, err := time.ParseInLocation(layout, text, im.Zone); err == nil {
			return at, nil
		}
	}
	return time.Time{}, invalid("%s: %s %.40q is ambiguous or incomplete: export it as YYYY-MM-DD HH:MM:SS.FFF", r.where(), column, text)
}

func (im *Import) sampleMessages(ctx context.Context) error {
	for _, t := range []*table{tcArchive, jm} {
		err := im.Sources.scan(ctx, t, selection{limit: sampleRows}, func(r *row) error {
			_, err := im.readMessage(r)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (im *Import) scanMessages(ctx context.Context, send func(*message)) error {
	for _, source := range []struct {
		table  *table
		kind   migrate.Kind
		accept func(*row, *message) bool
	}{{tcArchive, migrate.RoomMessages, im.acceptRoomMessage}, {jm, migrate.Archived, im.acceptChat}} {
		err := im.Sources.scan(ctx, source.table, selection{since: im.Since}, func(r *row) error {
			m, err := im.readMessage(r)
			switch original := m; {
			case err != nil || m.at.Before(im.Since):
			case strings.TrimSpace(m.body) == "" && !strings.Contains(m.stanza, "</body>"):
				im.ignoreEmpty(source.kind, m.to.Bare().String(), "they have no body, like chat states, receipts and subject changes")
			case m.from.IsZero() || m.to.IsZero():
				im.skip(source.kind, r.word("from_jid")+" to "+r.word("to_jid"), "the sender or the recipient is not a valid JID")
			case r.cutByExport(&m):
				im.skip(source.kind, m.label(), "the exported text is shorter than body_len: export the table again without a limit on the column width")
			case len(m.stanza)+len(m.body) > maxMessage:
				im.skip(source.kind, m.label(), "the stanza and the body exceed 400 KiB")
			case source.accept(r, &m):
				m.file = im.locateFile(&original)
				send(&m)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (im *Import) acceptChat(r *row, m *message) bool {
	switch r.keyword("msg_type") {
	case "g":
		im.ignore(migrate.Archived, m.label(), "they are group chat messages; the history of persistent rooms comes from tc_msgarchive")
	case "e":
		im.ignore(migrate.Archived, m.label(), "they are error replies")
	default:
		im.users.add(m.from, m.to)
		return true
	}
	return false
}

// acceptRoomMessage also readdresses the message to the imported room.
func (im *Import) acceptRoomMessage(r *row, m *message) bool {
	name := m.to.Bare().String()
	switch room := im.rooms[name]; {
	case r.keyword("msg_type") != "g" || !m.to.IsBare():
		im.ignore(migrate.RoomMessages, m.label(), "they were not sent to the whole room")
	case room == nil:
		im.ignore(migrate.RoomMessages, m.label(), "tc_rooms has no persistent room with this JID")
	case room.deleted:
		im.ignore(migrate.RoomMessages, m.label(), "their room was deleted after an earlier import")
	case !room.accepted:
		im.skip(migrate.RoomMessages, m.label(), "their room was skipped")
	default:
		_, m.nick, _ = strings.Cut(r.word("nick_jid"), "/")
		if m.from.Bare() == m.to {
			m.nick, m.from = cmp.Or(m.nick, m.from.Resource), room.target
		} else {
			im.users.add(m.from)
		}
		if m.nick == "" && !room.Anonymous {
			m.nick = m.from.Local
		}
		m.nick, m.to = cmp.Or(m.nick, "occupant"), room.target
		return true
	}
	return false
}
