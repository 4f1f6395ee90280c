package compliance

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/compliance/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
)

// maxText is the length of a search text in bytes; an audit entry holds it in full.
const maxText = 300

// criteria select records for a search or an export.
type criteria struct {
	Participant string   `json:"participant,omitempty"`
	With        string   `json:"with,omitempty"`
	Room        string   `json:"room,omitempty"`
	Since       string   `json:"since,omitempty"`
	Until       string   `json:"until,omitempty"`
	Text        string   `json:"text,omitempty"`
	Types       []string `json:"types,omitempty"`
	Files       bool     `json:"files,omitempty"` // of an export
}

func (c criteria) String() string {
	var parts []string
	for _, f := range [][2]string{{"participant", c.Participant}, {"with", c.With}, {"room", c.Room}, {"since", c.Since}, {"until", c.Until},
		{"types", strings.Join(c.Types, ",")}, {"text", c.Text}} {
		if f[1] != "" {
			parts = append(parts, f[0]+"="+f[1])
		}
	}
	if c.Files {
		parts = append(parts, "files=true")
	}
	return strings.Join(parts, " ")
}

func invalid(field, text string) error {
	return fault.New(fault.BadRequest, "compliance.search", field, field+": "+text)
}

// query validates the criteria.
func (c criteria) query(control fsm.Reader) (q state.Query, err error) {
	var participant string
	for _, f := range []struct {
		name, text string
		to         *string
	}{{"participant", c.Participant, &participant}, {"with", c.With, &q.With}, {"room", c.Room, &q.Room}} {
		if *f.to, err = parseJID(control, f.name, f.text); err != nil {
			return q, err
		}
	}
	if participant != "" {
		q.Participant = state.Names(control, participant)
	}
	if q.Start, err = parseTime("since", c.Since, 0); err != nil {
		return q, err
	}
	if q.End, err = parseTime("until", c.Until, 1); err != nil {
		return q, err
	}
	if !q.End.IsZero() && !q.Start.Before(q.End) {
		return q, invalid("until", "must be later than since")
	}
	if len(c.Text) > maxText {
		return q, invalid("text", "must be at most "+strconv.Itoa(maxText)+" bytes")
	}
	q.Words = words(c.Text)
	q.Types, err = parseTypes(c.Types)
	return q, err
}

// parseJID returns a bare JID. A user's domain may be omitted if the cluster has only one.
func parseJID(control fsm.Reader, field, text string) (string, error) {
	if text = strings.TrimSpace(text); text == "" {
		return "", nil
	}
	if domains := config.Domains(control); !strings.ContainsAny(text, "@.") && len(domains) == 1 && field != "room" {
		text += "@" + domains[0]
	}
	j, err := jid.Parse(text)
	if err != nil || j.Local == "" && (field == "room" || !strings.Contains(text, ".")) {
		return "", invalid(field, strconv.Quote(text)+" is not a JID such as name@example.com")
	}
	return j.Bare().String(), nil
}

// parseTime reads a time, in UTC unless it has an offset. days is added to a date without a time of day.
func parseTime(field, text string, days int) (time.Time, error) {
	if text = strings.TrimSpace(text); text == "" {
		return time.Time{}, nil
	}
	for i, layout := range []string{time.DateOnly, time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
		if i == 0 {
			t = t.AddDate(0, 0, days)
		}
		if err == nil && t.Year() >= 1970 {
			return t.UTC(), nil
		}
	}
	return time.Time{}, invalid(field, "must be a date such as 2026-03-31, or a time such as 2026-03-31T14:00:00+08:00")
}

// words splits a search text at white space, except within quotation marks.
func words(text string) (all []string) {
	for i, part := range strings.Split(strings.NewReplacer("“", `"`, "”", `"`).Replace(state.Fold(fsm.Text(text))), `"`) {
		if i%2 == 0 {
			all = append(all, strings.Fields(part)...)
		} else if part != "" {
			all = append(all, part)
		}
	}
	return all
}

// parseTypes returns the types that are asked for; by default, all but receipts.
func parseTypes(names []string) (all []state.Type, err error) {
	for _, name := range strings.FieldsFunc(strings.ToLower(strings.Join(names, ",")), func(r rune) bool { return r == ',' || r == ' ' }) {
		switch {
		case name == "all":
			return nil, nil
		case !slices.Contains(state.Types, state.Type(name)):
			return nil, invalid("types", "unknown type "+strconv.Quote(name)+"; use "+typeNames)
		}
		all = append(all, state.Type(name))
	}
	if all == nil {
		all = slices.DeleteFunc(slices.Clone(state.Types), func(t state.Type) bool { return t == state.Receipt })
	}
	return all, nil
}

const typeNames = "chat, groupchat, private, correction, retraction, moderation, receipt, join, leave, upload, download or all"

// idOf names a record by its position, by which every store can find it.
func idOf(p state.Position) string {
	return strconv.FormatInt(p.Time.UnixMicro(), 36) + "-" + strconv.FormatUint(p.Number, 36)
}

func parseID(field, id string) (state.Position, error) {
	a, b, _ := strings.Cut(id, "-")
	micros, err := strconv.ParseUint(a, 36, 56)
	number, err2 := strconv.ParseUint(b, 36, 62)
	if err != nil || err2 != nil || micros == 0 || number == 0 {
		return state.Position{}, invalid(field, "must be a record ID from a search result")
	}
	return state.Position{Time: time.UnixMicro(int64(micros)).UTC(), Number: number}, nil
}
