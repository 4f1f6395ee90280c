package journal

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"slices"
	"strconv"
	"strings"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/format/email"
	"muster/internal/storage/fileid"
)

const (
	maxRecipients = 200       // in the To field; servers limit the size of the header
	headerRoom    = 128 << 10 // bytes of an email that are reserved for its header
	partOverhead  = 2 << 10   // bytes for the header and the transcript line of an attachment
	maxSubject    = 200       // characters
	maxFileName   = 70        // characters; encoded, they must fit on a line
)

// message is an email.
type message struct {
	id      string // Message-ID, without angle brackets
	content []byte
	omitted int // files that are listed but not attached
}

// composer turns one conversation into emails of a bounded size.
type composer struct {
	*Feature
	room  int    // bytes of an email's content before base64
	omit  string // why no file is attached; "": they are
	yield func(message) error

	linked map[string]bool // that an earlier record has linked to
	part   int
	unsent
}

// unsent is the email that is being filled.
type unsent struct {
	first       *compliance.Record
	identity    []byte // what the Message-ID is derived from
	count       int
	parties     map[string]bool
	transcript  bytes.Buffer
	records     bytes.Buffer
	attachments []attachment
	size        int
	unattached  int
}

type attachment struct {
	name    string
	content []byte
}

// compose calls yield with each email of a conversation, and ends at its first error.
func (f *Feature) compose(ctx context.Context, c conversation, maxSize int, omit string, yield func(message) error) error {
	w := &composer{Feature: f, room: max(maxSize-headerRoom, maxSize/2) / 78 * 57, omit: omit, yield: yield, linked: map[string]bool{}}
	for _, n := range c.numbers {
		r, ok := compliance.Get(f.messages, n)
		if !ok { // another node has journaled it meanwhile, or journaling was turned off
			return errGone
		}
		if err := w.add(ctx, &r); err != nil {
			return err
		}
	}
	return w.flush(true)
}

func (w *composer) add(ctx context.Context, r *compliance.Record) error {
	described, err := json.Marshal(w.describe(w.control, r))
	if err != nil {
		return err
	}
	line := transcriptLine(r)
	if err := w.reserve(r, len(line)+len(described)+2); err != nil {
		return err
	}
	if w.count++; w.count > 1 {
		w.records.WriteString(",\n")
	}
	w.records.Write(described)
	w.transcript.WriteString(line)
	w.identity = fmt.Appendf(w.identity, " %d.%d", r.Time.UnixMicro(), r.Number) // a restored cluster gives out numbers again
	for _, id := range r.Files {
		if r.Transfer != nil || w.linked[id] {
			continue
		}
		w.linked[id] = true
		if err := w.attach(ctx, r, id); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// reserve makes room for a record's content, in the next email if this one is full.
func (w *composer) reserve(r *compliance.Record, size int) error {
	if w.first != nil && w.size+size > w.room {
		if err := w.flush(false); err != nil {
			return err
		}
	}
	if w.first == nil {
		w.first, w.parties = r, map[string]bool{}
	}
	for _, j := range compliance.PartiesOf(w.control, r.Time, r.Parties()...) {
		w.parties[j] = true
	}
	w.size += size
	return nil
}

func (w *composer) attach(ctx context.Context, r *compliance.Record, id string) error {
	file, reason, err := w.read(ctx, id)
	if err != nil {
		return &refusal{reason: textFileUnreadable.Text(fileid.Public(id), fileid.Redact(fault.Public(err)))}
	}
	if err := w.reserve(r, len(file.content)+partOverhead); err != nil {
		return err
	}
	if reason != "" {
		w.unattached++
		fmt.Fprintf(&w.transcript, "    [file %s is not attached: %s]\r\n", fileid.Public(id), reason)
		w.identity = append(w.identity, " -"+id...)
		return nil
	}
	fmt.Fprintf(&w.transcript, "    [file %s is attached as %q]\r\n", fileid.Public(id), file.name)
	w.attachments, w.identity = append(w.attachments, file), append(w.identity, " +"+id...)
	return nil
}

// read returns a file, or the reason for which it can never be attached.
func (w *composer) read(ctx context.Context, id string) (file attachment, reason string, err error) {
	if w.omit != "" {
		return file, w.omit, nil
	}
	ctx, cancel := context.WithTimeout(ctx, emailTimeout)
	defer cancel()
	name, content, err := w.files.Evidence(ctx, id)
	if fault.CodeOf(err) == fault.NotFound {
		return file, "it is no longer stored", nil
	}
	if err != nil {
		return file, "", err
	}
	defer content.Close()
	most := w.room - partOverhead
	all, err := io.ReadAll(io.LimitReader(content, int64(most)+1))
	if len(all) > most {
		return file, "it exceeds the size limit of emails", nil
	}
	return attachment{fmt.Sprintf("%.*s", maxFileName, name), all}, "", err
}

// transcriptLine indents further lines of a text, so that it cannot pass for another user's message.
func transcriptLine(r *compliance.Record) string {
	who := cmp.Or(r.Sender(), r.Recipient())
	if bare, nickname, _ := strings.Cut(r.From, "/"); bare == r.Room && nickname != "" {
		who += " " + strconv.Quote(nickname)
	}
	if r.Type != compliance.Chat && r.Type != compliance.Groupchat {
		who += " [" + string(r.Type) + "]"
	}
	lines := strings.FieldsFunc(r.Text(), func(c rune) bool { return strings.ContainsRune("\r\n\v\f\u0085\u2028\u2029", c) })
	return r.Time.Format(time.DateTime) + " UTC " + who + ": " + strings.Join(lines, "\r\n    | ") + "\r\n"
}

func (w *composer) flush(last bool) error {
	w.part++
	sum := sha256.Sum256(append([]byte(restore.OriginID(w.control)), w.identity...))
	m := message{id: fmt.Sprintf("%s.%x@journal.muster.invalid", dayOf(w.first).Format("20060102"), sum[:16]), omitted: w.unattached}

	from := cmp.Or(w.first.Sender(), w.first.Recipient())
	var to []string
	for _, j := range slices.Sorted(maps.Keys(w.parties)) {
		if j != from && len(to) < maxRecipients || len(w.parties) == 1 {
			to = append(to, email.Mailbox(j, ""))
		}
	}
	subject := fmt.Sprintf("Chat on %s: %.*s", dayOf(w.first).Format(time.DateOnly), maxSubject, strings.Join(partiesOf(w.first), ", "))
	if w.part > 1 || !last {
		subject += fmt.Sprintf(" (part %d)", w.part)
	}
	info, _ := cluster.Get(w.control)

	var b bytes.Buffer
	b.Grow(w.size/57*78 + partOverhead)
	email.Header(&b, "From", email.Mailbox(from, ""))
	email.Header(&b, "To", strings.Join(to, ",\r\n "))
	email.Header(&b, "Date", w.first.Time.Format(time.RFC1123Z))
	email.TextHeader(&b, "Subject", subject)
	email.Header(&b, "Message-ID", "<"+m.id+">")
	email.Header(&b, "Auto-Submitted", "auto-generated")
	email.TextHeader(&b, "X-Muster-Cluster", info.Name)
	email.TextHeader(&b, "X-Muster-Room", w.first.Room)
	email.Header(&b, "X-Muster-Records", strconv.Itoa(w.count))
	email.BeginParts(&b)
	email.Part(&b, "Content-Type: text/plain; charset=utf-8", w.transcript.Bytes())
	email.Part(&b, "Content-Type: application/json\r\nContent-Disposition: attachment; filename=records.json", slices.Concat([]byte("[\n"), w.records.Bytes(), []byte("\n]\n")))
	for _, a := range w.attachments {
		disposition := mime.FormatMediaType("attachment", map[string]string{"filename": a.name})
		email.Part(&b, "Content-Type: application/octet-stream\r\nContent-Disposition: "+disposition, a.content)
	}
	email.EndParts(&b)
	m.content, w.unsent = b.Bytes(), unsent{}
	return w.yield(m)
}
