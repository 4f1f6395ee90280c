package compliance

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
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

// recipientOf returns the recipient as it is shown. A download goes from the file's owner to the downloader, who may be unknown.
func recipientOf(r *state.Record) string {
	if r.Type == state.Download && r.To == "" {
		return "unknown"
	}
	return cmp.Or(r.RealTo, r.To)
}

func lineOf(control fsm.Reader, r *state.Record) complianceapi.Line {
	l := complianceapi.Line{ID: r.Position().ID(), Time: r.Time, Type: string(r.Type), From: cmp.Or(r.RealFrom, r.From), To: recipientOf(r), Room: r.Room, Body: r.Text()}
	l.Duty = state.DutyOf(control, r.Room)
	if r.Room != "" && state.Bare(r.From) == r.Room {
		l.Room = r.From
	}
	if l.To == r.Room {
		l.To = ""
	}
	return l
}

func linesOf(control fsm.Reader, records []state.Record) []complianceapi.Line {
	all := make([]complianceapi.Line, len(records))
	for i := range records {
		all[i] = lineOf(control, &records[i])
	}
	return all
}

func (f *Feature) search(ctx context.Context, in *complianceapi.Search) (*complianceapi.Found, error) {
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
	out := &complianceapi.Found{Text: page.warning, Gaps: page.gaps, Records: linesOf(f.r.State(), page.Records), More: !page.Next.IsZero()}
	out.Unreadable, out.Warning = page.unreadable, encryptionWarning(page.unreadable)
	if out.More {
		out.Next = page.Next.ID()
	}
	stranger := f.strangerAmong(in.Participant, in.With, in.Room)
	switch {
	case page.warning != "":
	case len(out.Records) == 0 && stranger != "":
		out.Text = textStranger.Text(stranger)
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
	gaps    []complianceapi.GapLine

	unreadable complianceapi.Unreadable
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
	if err == nil {
		out.unreadable = s.unreadableOn(ctx, q, out.Page)
	}
	return out, err
}

func (f *Feature) context(ctx context.Context, in *complianceapi.Around) (*complianceapi.Conversation, error) {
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
	out := &complianceapi.Conversation{Text: cmp.Or(page.warning, earlier.warning, later.warning), Stanza: string(r.XML), Records: linesOf(f.r.State(), all), Parties: r.Parties()}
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
