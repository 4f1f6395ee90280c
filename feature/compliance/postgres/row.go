package postgres

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/router/stanza"
)

// row is a row of muster.messages: a compliance record, an archived message, or both.
type row struct {
	compliance.Record
	recorded                    bool
	inSender, inRecipient       bool
	archiveFrom, archiveTo      string  // "": as in the record
	archiveTag                  string  // likewise
	senderOwner, recipientOwner user.ID // of the JIDs in MAM; "": none
	superseded                  bool
	rawOnly                     bool

	body, folded string // set by prepare
}

// recordOfStanza describes a message that has no compliance record.
func recordOfStanza(p *stanza.Packet, xml []byte) compliance.Record {
	r := capture.Describe(p)
	r.XML = xml
	return r
}

// rowOfArchived returns the row of an archived message without a record.
func rowOfArchived(a *message.Archival) row {
	r := row{Type: compliance.Chat, From: a.From, To: a.To, XML: a.XML}
	if p, err := stanza.ParsePacket(a.XML); err == nil {
		switch r.Record = recordOfStanza(p, a.XML); {
		case p.MessageType() == stanza.TypeGroupchat:
			r.Room, r.To = a.To, a.To
			if a.From != a.To {
				r.RealFrom = a.From
			}
			if p.Has(stanza.NSAttendance, "entered") {
				r.Type = compliance.Join
			} else if p.Has(stanza.NSAttendance, "left") {
				r.Type = compliance.Leave
			}
		case !p.Has(stanza.NSMUCUser, "x"):
		case a.RecipientID == "":
			r.Type, r.Room = compliance.Private, a.To
		case a.SenderID == "":
			r.Type, r.Room = compliance.Private, a.From
		}
	}
	r.Number, r.Archive, r.Time = a.Number, a.Number, a.Time.Truncate(time.Microsecond)
	r.archive(a)
	return r
}

// archive notes the message's place in its owners' archives.
func (r *row) archive(a *message.Archival) {
	if r.inSender = a.SenderID != ""; r.inSender {
		r.SenderID = a.SenderID
	}
	if r.inRecipient = a.RecipientID != ""; r.inRecipient {
		r.RecipientID = a.RecipientID
	}
	if a.From != r.Sender() {
		r.archiveFrom = a.From
	}
	if a.To != r.Recipient() {
		r.archiveTo = a.To
	}
	if r.Room == "" && !bytes.Equal(a.XML, r.XML) && message.TagOf(r.XML) == "" {
		r.archiveTag = message.TagOf(a.XML)
	}
}

// archiveJIDs returns the JIDs of the sender and the recipient in MAM.
func (r *row) archiveJIDs() (from, to string) {
	return cmp.Or(r.archiveFrom, r.Sender()), cmp.Or(r.archiveTo, r.Recipient())
}

// prepare extracts the text.
func (r *row) prepare() {
	r.body, r.folded = r.Body(), r.SearchText()
	r.rawOnly = !utf8.Valid(r.XML) || bytes.IndexByte(r.XML, 0) >= 0
}

// texts returns the text columns of a message: message_id, subject, thread and body.
func (r *row) texts() (all [4]string) {
	if r.rawOnly {
		return all
	}
	all[0], all[3] = messageID(r.XML), storable(r.body)
	if bytes.Contains(r.XML, []byte("<subject")) {
		all[1] = storable(r.Subject())
	}
	if bytes.Contains(r.XML, []byte("<thread")) {
		all[2] = storable(r.Thread())
	}
	return all
}

// messageID returns the id attribute of a canonical stanza, still escaped.
func messageID(xml []byte) string {
	for len(xml) > 0 {
		open := bytes.IndexAny(xml, `"'>`)
		if open < 0 || xml[open] == '>' {
			break
		}
		value, rest, _ := bytes.Cut(xml[open+1:], xml[open:open+1])
		if bytes.HasSuffix(xml[:open], []byte(" id=")) {
			return string(value)
		}
		xml = rest
	}
	return ""
}

// storable replaces what a text column cannot hold.
func storable(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// isLowerOf reports whether folded is text with its ASCII letters in lower case, as lower() returns it in the C collation.
func isLowerOf(folded, text string) bool {
	if len(folded) != len(text) {
		return false
	}
	for i := range len(text) {
		c := text[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if folded[i] != c {
			return false
		}
	}
	return true
}

// files is the column of that name.
type files struct {
	IDs      []string  `json:"ids,omitempty"`
	Transfer *transfer `json:"transfer,omitempty"`
}

type transfer struct {
	Name    string `json:"name"`
	RawName []byte `json:"raw_name,omitempty"` // if Name is not exact
	Size    int64  `json:"size"`
	SHA256  string `json:"sha256"`
	IP      string `json:"ip"`
}

// filesJSON returns nil for a message without files.
func (r *row) filesJSON() []byte {
	if len(r.Files) == 0 && r.Transfer == nil {
		return nil
	}
	var all files
	for _, id := range r.Files {
		all.IDs = append(all.IDs, storable(id))
	}
	if t := r.Transfer; t != nil {
		all.Transfer = &transfer{Size: t.Size, SHA256: hex.EncodeToString(t.Digest), IP: storable(t.IP)}
		if !r.rawOnly {
			all.Transfer.Name = storable(t.Name)
		}
		if all.Transfer.Name != t.Name {
			all.Transfer.RawName = []byte(t.Name)
		}
	}
	b, _ := json.Marshal(all) // strings and numbers
	return b
}

func (f *files) restore(r *compliance.Record) {
	r.Files = f.IDs
	if t := f.Transfer; t != nil {
		digest, _ := hex.DecodeString(t.SHA256)
		r.Transfer = &compliance.Transfer{Name: t.Name, Size: t.Size, Digest: digest, IP: t.IP}
		if t.RawName != nil {
			r.Transfer.Name = string(t.RawName)
		}
	}
}

const (
	firstColumns = `sent_at, number, archive, recorded, preserved, in_sender_archive, in_recipient_archive, retraction,
		superseded, raw_only, type, sender, recipient, from_jid, to_jid, room, archive_from, archive_to, real_from, real_to, sender_id, recipient_id,
		message_id, subject, thread, body, folded, stanza, files`
	ownerColumns           = `sender_owner, recipient_owner, sender_tick, recipient_tick` // from ownerSchema on
	firstCount, ownerCount = 29, 4

	copyHeader  = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	copyTrailer = "\xff\xff"
	copyNull    = "\xff\xff\xff\xff"
	copyEpoch   = 946_684_800_000_000 // 2000-01-01 in Unix microseconds
)

func copyMessages(schema int) string {
	columns := firstColumns
	if schema >= ownerSchema {
		columns += ", " + ownerColumns
	}
	return `COPY muster.messages (` + columns + `) FROM STDIN (FORMAT binary)`
}

// appendCopy appends the row in COPY's binary format. This takes a fraction of the time of pgx's generic encoders.
func (r *row) appendCopy(b []byte, schema int) []byte {
	if schema < ownerSchema {
		return r.appendFirstColumns(binary.BigEndian.AppendUint16(b, firstCount))
	}
	b = r.appendFirstColumns(binary.BigEndian.AppendUint16(b, firstCount+ownerCount))
	for _, id := range [...]user.ID{r.senderOwner, r.recipientOwner} {
		if id == "" {
			b = append(b, copyNull...)
		} else {
			b = appendField(b, string(id))
		}
	}
	for _, tick := range [...]uint64{r.SenderTick, r.RecipientTick} {
		if tick == 0 {
			b = append(b, copyNull...)
		} else {
			b = binary.BigEndian.AppendUint64(append(b, 0, 0, 0, 8), tick)
		}
	}
	return b
}

func (r *row) appendFirstColumns(b []byte) []byte {
	for _, n := range [...]uint64{uint64(r.Time.UnixMicro() - copyEpoch), r.Number, r.Archive} {
		b = binary.BigEndian.AppendUint64(append(b, 0, 0, 0, 8), n)
	}
	retraction := message.MayAmend(r.XML) // the column also marks corrections
	for _, flag := range [...]bool{r.recorded, r.Preserved, r.inSender, r.inRecipient, retraction, r.superseded, r.rawOnly} {
		if b = append(b, 0, 0, 0, 1, 0); flag {
			b[len(b)-1] = 1
		}
	}
	for _, s := range [...]string{string(r.Type), r.Sender(), r.Recipient(), r.From, r.To} {
		b = appendField(b, storable(s))
	}
	texts := r.texts()
	for _, s := range [...]string{r.Room, r.archiveFrom, r.archiveTo, r.RealFrom, r.RealTo, r.SenderID, r.RecipientID, texts[0], texts[1], texts[2], texts[3]} {
		if s == "" {
			b = append(b, copyNull...)
		} else {
			b = appendField(b, storable(s))
		}
	}
	if isLowerOf(r.folded, texts[3]) {
		b = append(b, copyNull...)
	} else {
		b = appendField(b, r.folded)
	}
	b = appendField(b, r.XML)
	if j := r.filesJSON(); j != nil {
		return appendField(b, append([]byte{1}, j...)) // the version of jsonb's format
	}
	return append(b, copyNull...)
}

func appendField[T string | []byte](b []byte, value T) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(value))), value...)
}
