package compliance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
)

// Bounds of a search.
const (
	defaultLimit  = 50
	maxLimit      = 1000
	defaultAround = 10
	maxAround     = 100
	searchTime    = 5 * time.Second // then a search returns what it has, and where to continue
)

var (
	textNoRecords = phrase.New("compliance.no-records", "No records match.")
	textOff       = phrase.New("compliance.off", "Recording is off (compliance.enabled): only users and rooms under a legal hold are recorded.")
	textCutShort  = phrase.New("compliance.cut-short", "The search has reached %s and stopped at its time limit. Continue with the next page, or add a participant, room or time range.")
	textStoreDown = phrase.New("compliance.store-down", "Incomplete: the external database failed (%s). Only records on the nodes are shown.")
	textNoStore   = phrase.New("compliance.no-store", "Incomplete: older records were moved to an external database that is no longer configured.")
)

// Search is the input of compliance.search.
type Search struct {
	Participant string   `json:"participant" label:"Participant" help:"User ID or JID of a sender or recipient, also of a deleted or federated user. Includes received room messages and every JID of a renamed user."`
	With        string   `json:"with" label:"Other party" help:"User ID or JID of the other party."`
	Domain      string   `json:"domain" label:"Domain of a sender or recipient" help:"Domain of a sender, recipient or room, including its subdomains."`
	Room        string   `json:"room" label:"Room" help:"JID of a MUC room."`
	Since       string   `json:"since" label:"From date" time:"start" help:"First day or time, such as 2026-03-01 or 2026-03-01T14:00+08:00. Without an offset: local time in the CLI and on the search page, otherwise UTC."`
	Until       string   `json:"until" label:"To date" time:"end" help:"End of the time range: a day (included) or a time (excluded)."`
	Text        string   `json:"text" label:"Text" help:"Words that must all occur, in any letter case. Put a phrase in double quotes."`
	Types       []string `json:"types" label:"Record type" help:"Record types: chat, groupchat, private, correction, retraction, moderation, receipt, join, leave, history, upload, download, publish, call, stopped or all (default: all except receipt and history)."`
	Limit       int      `json:"limit" label:"Maximum number" help:"Maximum number of records, up to 1000 (default: 50)."`
	After       string   `json:"after" label:"Continue after" help:"Paging token for more results: the field next of the previous result."`
}

// Line is a record as searches show it.
type Line struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Type string    `json:"type"`
	From string    `json:"from"` // real JIDs
	To   string    `json:"to"`
	Room string    `json:"room"` // with the sender's nickname as resource
	Body string    `json:"body"`
}

// recipientOf returns the recipient as it is shown. A download goes from the file's owner to the downloader, who may be unknown.
func recipientOf(r *state.Record) string {
	if r.Type == state.Download && r.To == "" {
		return "unknown"
	}
	return cmp.Or(r.RealTo, r.To)
}

func lineOf(r *state.Record) Line {
	l := Line{r.Position().ID(), r.Time, string(r.Type), cmp.Or(r.RealFrom, r.From), recipientOf(r), r.Room, r.Text()}
	if r.Room != "" && state.Bare(r.From) == r.Room {
		l.Room = r.From
	}
	if l.To == r.Room {
		l.To = ""
	}
	return l
}

func linesOf(records []state.Record) []Line {
	all := make([]Line, len(records))
	for i := range records {
		all[i] = lineOf(&records[i])
	}
	return all
}

// Found is a page of a search.
type Found struct {
	operation.Sentence
	Gaps    []GapLine `json:"gaps,omitzero"`
	Records []Line    `json:"records"`
	Next    string    `json:"next,omitempty"`
	operation.Overflow
}

// AuditOutcome implements operation.Batch.
func (f *Found) AuditOutcome() (string, error) {
	return fmt.Sprintf(" (%d found)", len(f.Records)), nil
}

func (f *Feature) search(ctx context.Context, in *Search) (*Found, error) {
	q, err := criteria{in.Participant, in.With, in.Domain, in.Room, in.Since, in.Until, in.Text, in.Types, false}.query(f.r.State())
	if err == nil && in.After != "" {
		q.After, err = parseID("after", in.After)
	}
	if err != nil {
		return nil, err
	}
	if in.Limit < 0 || in.Limit > maxLimit {
		return nil, invalid("limit", "must be from 1 to 1000")
	}
	q.Max, q.Reverse = cmp.Or(in.Limit, defaultLimit), true
	f.searches.Add(1)
	page, err := f.read(ctx, q, true)
	if err != nil {
		return nil, err
	}
	out := &Found{Sentence: operation.Sentence{Text: page.warning}, Gaps: page.gaps, Records: linesOf(page.Records), Overflow: operation.Overflow{More: !page.Next.IsZero()}}
	if out.More {
		out.Next = page.Next.ID()
	}
	switch {
	case page.warning != "":
	case len(out.Records) == 0 && !f.r.Live().Bool(state.Enabled):
		out.Text = textOff.Text()
	case len(page.gaps) > 0:
		out.Text = textGaps.Text()
	case len(out.Records) == 0:
		out.Text = textNoRecords.Text()
	}
	return out, nil
}

// result is a page, and what it lacks.
type result struct {
	state.Page
	warning string
	gaps    []GapLine
}

// read returns a page within searchTime. Without the external store it uses the node's records. With rooms, participants
// also match the room messages that they received.
func (f *Feature) read(ctx context.Context, q state.Query, rooms bool) (out result, err error) {
	s, late := f.source(), false
	var unknown state.Gap
	attempt := func() (err error) {
		end := time.Now().Add(searchTime)
		out.Page, unknown, err = s.find(ctx, q, rooms, func() bool { late = time.Now().After(end); return late })
		return err
	}
	var unreachable state.Gap
	switch err = attempt(); {
	case err != nil && s.external != nil && ctx.Err() == nil:
		out.warning, s.external, unreachable = textStoreDown.Text(fault.Public(err)), nil, s.movedGap(state.DatabaseUnreachable)
		if !s.partial() {
			unreachable.End = time.Time{} // after a restore, the store may have records of any time that the nodes lack
		}
		err = attempt()
	case s.partial():
		out.warning = textNoStore.Text()
	case late:
		out.warning = textCutShort.Text(out.Next.Time.Format(time.RFC3339))
	}
	out.gaps = gapsOf(f.r.State(), s, append(out.Gaps, unreachable, unknown)...).within(&q)
	return out, err
}

// Around is the input of compliance.context.
type Around struct {
	ID    string `json:"id" label:"ID" arg:"" help:"ID of a record from a search result."`
	Count int    `json:"count" label:"Number of surrounding records to show" help:"Number of records to show before and after the selected record, up to 100 (default: 10)."`
}

// Conversation is a record in its context, oldest first.
type Conversation struct {
	operation.Sentence
	Stanza  string    `json:"stanza"`
	Gaps    []GapLine `json:"gaps,omitzero"`
	Records []Line    `json:"records"`

	parties []string
}

// AuditOutcome implements operation.Batch.
func (c *Conversation) AuditOutcome() (string, error) { return fmt.Sprint(" ", c.parties), nil }

func (f *Feature) context(ctx context.Context, in *Around) (*Conversation, error) {
	at, err := parseID("id", in.ID)
	if err != nil {
		return nil, err
	}
	if in.Count < 0 || in.Count > maxAround {
		return nil, invalid("count", "must be from 1 to 100")
	}
	page, err := f.read(ctx, state.Query{After: state.Position{Time: at.Time, Number: max(at.Number, 1) - 1}, Start: at.Time, End: at.Time.Add(time.Microsecond), Max: 1}, false)
	if err != nil {
		return nil, err
	}
	if len(page.Records) == 0 || page.Records[0].Number != at.Number {
		return nil, fault.New(fault.NotFound, "compliance.context", in.ID, cmp.Or(page.warning, "there is no record with this ID; it may have expired"))
	}
	r := page.Records[0]
	q := conversationOf(&r)
	q.After, q.Max = at, cmp.Or(in.Count, defaultAround)
	later, err := f.read(ctx, q, false)
	if err != nil {
		return nil, err
	}
	q.Reverse = true
	earlier, err := f.read(ctx, q, false)
	if err != nil {
		return nil, err
	}
	slices.Reverse(earlier.Records)
	all := slices.Concat(earlier.Records, page.Records, later.Records)
	out := &Conversation{Sentence: operation.Sentence{Text: cmp.Or(page.warning, earlier.warning, later.warning)}, Stanza: string(r.XML), Records: linesOf(all), parties: r.Parties()}
	out.Gaps = gapsOf(f.r.State(), f.source(), page.Gaps...).within(&state.Query{Start: all[0].Time, End: all[len(all)-1].Time.Add(time.Microsecond)})
	if out.Text == "" && len(out.Gaps) > 0 {
		out.Text = textGaps.Text()
	}
	return out, nil
}

// conversationOf selects the records of the same room, or between the same two parties.
func conversationOf(r *state.Record) state.Query {
	q := state.Query{Room: r.Room}
	q.Types, _ = parseTypes(nil)
	if r.Room == "" || r.RealTo != "" {
		q.Participant, q.With = []state.Party{{JID: r.Sender()}}, r.Recipient()
	}
	return q
}
