package compliance

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/format/email"
	"muster/internal/format/sheet"
	"muster/internal/storage/fileid"
)

// format writes records into a bundle.
type format struct {
	write func(*state.Record) error
	end   func() error
}

var formats = map[string]func(*bundle, fsm.Reader) (format, error){"csv": csvFormat, "json": jsonFormat, "eml": emlFormat}

const stampFormat = "2006-01-02T15:04:05.000000Z"

// exportedRecord is a record as all formats have it.
type exportedRecord struct {
	ID       string   `json:"id"`
	Time     string   `json:"time"`
	Type     string   `json:"type"`
	From     string   `json:"from"` // real JIDs
	To       string   `json:"to"`
	Room     string   `json:"room,omitempty"`
	Duty     string   `json:"duty,omitempty"`
	Nickname string   `json:"nickname,omitempty"`
	Text     string   `json:"text"`
	Files    []string `json:"files,omitempty"` // public IDs
	Size     int64    `json:"file_size,omitempty"`
	SHA256   string   `json:"file_sha256,omitempty"`
	IP       string   `json:"ip,omitempty"`
	Stanza   string   `json:"stanza,omitempty"`
}

// Describe returns a record as a JSON export has it.
func Describe(control fsm.Reader, r *state.Record) any { return exported(control, r) }

func exported(control fsm.Reader, r *state.Record) exportedRecord {
	x := exportedRecord{ID: r.Position().ID(), Time: r.Time.Format(stampFormat), Type: string(r.Type), From: cmp.Or(r.RealFrom, r.From), To: recipientOf(r),
		Room: r.Room, Duty: state.DutyOf(control, r.Room), Text: r.Text(), Stanza: string(r.XML)}
	if bare, nickname, _ := strings.Cut(r.From, "/"); bare == r.Room {
		x.Nickname = nickname
	}
	for _, key := range r.Files {
		x.Files = append(x.Files, fileid.Public(key))
	}
	if t := r.Transfer; t != nil {
		x.Size, x.SHA256, x.IP = t.Size, hex.EncodeToString(t.Digest), t.IP
	}
	return x
}

func jsonFormat(b *bundle, control fsm.Reader) (format, error) {
	w, err := b.add("records.json")
	if err != nil {
		return format{}, err
	}
	enc, separator := json.NewEncoder(w), ""
	enc.SetEscapeHTML(false)
	_, err = io.WriteString(w, "[\n")
	return format{
		write: func(r *state.Record) error {
			if _, err := io.WriteString(w, separator); err != nil {
				return err
			}
			separator = ","
			return enc.Encode(exported(control, r))
		},
		end: func() error { _, err := io.WriteString(w, "]\n"); return err },
	}, err
}

func csvFormat(b *bundle, control fsm.Reader) (format, error) {
	w, err := b.add("records.csv")
	if err != nil {
		return format{}, err
	}
	out := sheet.NewWriter(w)
	err = out.Write([]string{"id", "time", "type", "from", "to", "room", "nickname", "text", "files", "file_size", "file_sha256", "ip", "stanza", "duty"})
	return format{
		write: func(r *state.Record) error {
			x, size := exported(control, r), ""
			if r.Transfer != nil {
				size = strconv.FormatInt(x.Size, 10)
			}
			row := []string{x.ID, x.Time, x.Type, x.From, x.To, x.Room, x.Nickname, x.Text, strings.Join(x.Files, " "), size, x.SHA256, x.IP, x.Stanza, x.Duty}
			return out.Write(row)
		},
		end: out.Flush,
	}, err
}

// emlFormat writes each record as an RFC 5322 message with the stanza attached.
func emlFormat(b *bundle, control fsm.Reader) (format, error) {
	var buf bytes.Buffer
	return format{
		write: func(r *state.Record) error {
			w, err := b.add("messages/" + r.Time.Format("20060102-150405") + "-" + r.Position().ID() + ".eml")
			if err != nil {
				return err
			}
			buf.Reset()
			writeEML(&buf, control, r)
			_, err = w.Write(buf.Bytes())
			return err
		},
		end: func() error { return nil },
	}, nil
}

func writeEML(w *bytes.Buffer, control fsm.Reader, r *state.Record) {
	x := exported(control, r)
	email.Header(w, "From", email.Mailbox(r.Sender(), x.Nickname))
	email.Header(w, "To", email.Mailbox(r.Recipient(), ""))
	email.Header(w, "Date", r.Time.Format(time.RFC1123Z))
	email.TextHeader(w, "Subject", fmt.Sprintf("[%s] %s", x.Type, cmp.Or(x.Duty, x.Room, strings.Join(r.Parties(), ", "))))
	email.Header(w, "Message-ID", "<"+x.ID+"@compliance.invalid>")
	for _, h := range [][2]string{{"Type", x.Type}, {"Time", x.Time}, {"From", x.From}, {"To", x.To}, {"Room", x.Room}, {"Duty", x.Duty}, {"File-SHA256", x.SHA256}, {"IP", x.IP}} {
		email.TextHeader(w, "X-Muster-"+h[0], h[1])
	}
	email.Header(w, "X-Muster-Files", strings.Join(x.Files, "\r\n "))
	email.BeginParts(w)
	email.Part(w, "Content-Type: text/plain; charset=utf-8", []byte(x.Text))
	if len(r.XML) > 0 { // as text, so that no mail client renders markup in it
		email.Part(w, "Content-Type: text/plain; charset=utf-8\r\nContent-Disposition: attachment; filename=stanza.txt", r.XML)
	}
	email.EndParts(w)
}
