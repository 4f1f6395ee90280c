package compliance

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/jid"
)

// maxText is the length of a search text in bytes; an audit entry holds it in full.
const maxText = 300

// criteria select records for a search or an export.
type criteria struct {
	Participant string   `json:"participant,omitempty"`
	With        string   `json:"with,omitempty"`
	Domain      string   `json:"domain,omitempty"`
	Room        string   `json:"room,omitempty"`
	Since       string   `json:"since,omitempty"`
	Until       string   `json:"until,omitempty"`
	Text        string   `json:"text,omitempty"`
	Types       []string `json:"types,omitempty"`
	Files       bool     `json:"files,omitempty"` // of an export
}

func (c criteria) String() string {
	var parts []string
	for _, f := range [][2]string{{"participant", c.Participant}, {"with", c.With}, {"domain", c.Domain}, {"room", c.Room}, {"since", c.Since}, {"until", c.Until},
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

// resolved returns the criteria with full JIDs, which keep their meaning when users are created or deleted.
func (c criteria) resolved(control fsm.Reader) (_ criteria, err error) {
	if c.Participant, err = parseUser(control, "participant", c.Participant); err != nil {
		return c, err
	}
	if c.With, err = parseUser(control, "with", c.With); err != nil {
		return c, err
	}
	if c.Room, err = parseJID(control, "room", c.Room); err != nil {
		return c, err
	}
	if c.Domain = strings.TrimSpace(c.Domain); c.Domain != "" {
		j, err := jid.Parse(strings.TrimPrefix(c.Domain, "@"))
		if err != nil || !j.IsDomain() {
			return c, invalid("domain", strconv.Quote(c.Domain)+" is not a domain such as example.com")
		}
		c.Domain = j.Domain
	}
	return c, nil
}

// query validates the criteria.
func (c criteria) query(control fsm.Reader) (q state.Query, err error) {
	if c, err = c.resolved(control); err != nil {
		return q, err
	}
	q.Participant, q.Domain, q.Room = namesOf(control, c.Participant), c.Domain, c.Room
	if others := namesOf(control, c.With); len(q.Participant) == 0 {
		q.Participant = others
	} else if len(others) > 0 {
		q.With, q.WithNames = c.With, others[1:]
	}
	if q.Start, err = parseTime("since", c.Since, false); err != nil {
		return q, err
	}
	if q.End, err = parseTime("until", c.Until, true); err != nil {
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

func namesOf(control fsm.Reader, j string) []state.Party {
	if j == "" {
		return nil
	}
	return state.Participant(control, j)
}

// parseUser is parseJID for a criterion that names one party. It refuses a name that could be a mistyped user ID or
// stand for a whole domain, because the empty result would look complete.
func parseUser(control fsm.Reader, field, text string) (string, error) {
	j, err := parseJID(control, field, text)
	if err == nil && j != "" && !strings.Contains(j, "@") && !isService(control, j) {
		return "", invalid(field, "no user has the ID "+strconv.Quote(j)+"; give the full JID of a deleted or federated user, or search by domain")
	}
	return j, err
}

// isService reports whether a domain is the JID of an external component, or of another service below an IM domain.
func isService(control fsm.Reader, domain string) bool {
	components, _, _ := config.Effective(control, "components.domains", 0)
	for entry := range strings.FieldsSeq(components) {
		if name, _, _ := strings.Cut(entry, "#"); name == domain {
			return true
		}
	}
	return !config.IsDomain(control, domain) &&
		slices.ContainsFunc(config.Domains(control), func(parent string) bool { return strings.HasSuffix(domain, "."+parent) })
}

// parseJID returns a bare JID. The domain may be omitted from the ID of a present or renamed user, and from any ID
// without a dot if the cluster has only one domain.
func parseJID(control fsm.Reader, field, text string) (string, error) {
	if text = strings.TrimSpace(text); text == "" {
		return "", nil
	}
	if !strings.Contains(text, "@") && field != "room" {
		var found []string
		domains := config.Domains(control)
		for _, domain := range domains {
			j, err := jid.Parse(text + "@" + domain)
			if err == nil && (user.Exists(control, j.String()) || len(state.PresentNames(control, j.String())) > 0 || len(domains) == 1 && !strings.Contains(text, ".")) {
				found = append(found, j.String())
			}
		}
		if len(found) > 1 {
			return "", invalid(field, strconv.Quote(text)+" is a user in several domains; give one of "+strings.Join(found, ", "))
		} else if len(found) == 1 {
			text = found[0]
		}
	}
	j, err := jid.Parse(text)
	if err != nil || j.Local == "" && (field == "room" || !strings.Contains(text, ".")) {
		return "", invalid(field, strconv.Quote(text)+" is not a JID such as name@example.com")
	}
	return j.Bare().String(), nil
}

// parseTime reads a time, in UTC unless it has an offset. With end, a date stands for the end of that day.
func parseTime(field, text string, end bool) (time.Time, error) {
	if strings.TrimSpace(text) == "" {
		return time.Time{}, nil
	}
	if t, ok := timetext.Parse(text, time.UTC, end); ok && t.Year() >= 1970 {
		return t.UTC(), nil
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

// parseTypes returns the types that are asked for; by default, all but receipts and retrievals of history.
func parseTypes(names []string) (all []state.Type, err error) {
	for _, name := range strings.FieldsFunc(strings.ToLower(strings.Join(names, ",")), func(r rune) bool { return r == ',' || r == ' ' }) {
		switch {
		case name == "all":
			return nil, nil
		case name == "stopped":
			all = append(all, state.StoppedByWall, state.StoppedByPolicy)
			continue
		case !slices.Contains(state.Types, state.Type(name)):
			return nil, invalid("types", "unknown type "+strconv.Quote(name)+"; use "+typeNames)
		}
		all = append(all, state.Type(name))
	}
	if all == nil {
		all = slices.DeleteFunc(slices.Clone(state.Types), func(t state.Type) bool { return t == state.Receipt || t == state.History })
	}
	return all, nil
}

const typeNames = "chat, groupchat, private, correction, retraction, moderation, receipt, acknowledgement, join, leave, history, upload, download, publish, call, stopped, stopped-wall, stopped-policy or all"

func parseID(field, id string) (state.Position, error) {
	a, b, _ := strings.Cut(id, "-")
	micros, err := strconv.ParseUint(a, 36, 56)
	number, err2 := strconv.ParseUint(b, 36, 63)
	if err != nil || err2 != nil || micros == 0 {
		return state.Position{}, invalid(field, "must be a record ID from a search result")
	}
	return state.Position{Time: time.UnixMicro(int64(micros)).UTC(), Number: number}, nil
}
