package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

// Bounds of a page of a search.
const (
	searchTimeout = 30 * time.Second
	searchBudget  = 2 * time.Second // after which a text search returns what it has
	firstBlocks   = 2               // that the first statement reads; enough for a common word
	maxBlocks     = 512             // that one statement reads
	scannedBlocks = 20_000          // whose filters one statement tests
	scannedRows   = 20_000          // of one index, whose text one statement tests
)

// The ends of the time axis.
var (
	beginning = time.Unix(0, 0)
	end       = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
)

// arguments collects the parameters of a statement.
type arguments []any

// add returns the placeholder for a value.
func (a *arguments) add(value any) string {
	*a = append(*a, value)
	return "$" + strconv.Itoa(len(*a))
}

func direction(reverse bool) string {
	if reverse {
		return " DESC"
	}
	return ""
}

// inOrder returns the clause that sorts rows by position, up to a limit.
func inOrder(reverse bool, limit int) string {
	return fmt.Sprintf(" ORDER BY sent_at%[1]s, number%[1]s LIMIT %d", direction(reverse), limit)
}

// Store returns the store in which compliance searches continue; nil without an external database.
func (f *Feature) Store() compliance.Store {
	if !f.configured() {
		return nil
	}
	return f
}

// Search implements compliance.Store.
func (f *Feature) Search(ctx context.Context, q compliance.Query) (page compliance.Page, err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	exported := compliance.ExportCursor(f.messages).Next
	err = f.read(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		p, err := f.checkReadable(ctx, conn, max(exported, removedBelow(f.messages)))
		if err != nil {
			return err
		}
		gaps, err := readGaps(ctx, conn, p) // first: reindexing may finish during the search
		if err != nil {
			return err
		}
		expired, err := f.unrecoveredGap(ctx, conn, p)
		if err != nil {
			return err
		}
		page, err = search(ctx, searcher{conn, p.version}, q)
		page.Gaps = append(gaps, expired...)
		return err
	})
	if err != nil {
		return page, unavailable("compliance.search", textSearchFailed.Text(err.Error()), err)
	}
	return page, nil
}

// searcher is a connection to a database with a schema version.
type searcher struct {
	*pgx.Conn
	schema int
}

// recordTable returns the FROM item that has recordColumns.
func recordTable(schema int) string {
	if schema < ownerSchema {
		return `(SELECT *, NULL::bigint AS sender_tick, NULL::bigint AS recipient_tick FROM (SELECT ` + firstColumns + ` FROM muster.messages) m) messages`
	}
	return `muster.messages`
}

// window is a stretch of time, including both ends.
type window struct{ first, last time.Time }

// windowOf returns the times at which the query can still find records.
func windowOf(q *compliance.Query) window {
	w := window{beginning, end}
	if q.Start.After(w.first) {
		w.first = q.Start
	}
	if !q.End.IsZero() && q.End.Before(w.last) {
		w.last = q.End
	}
	switch at := q.After.Time; {
	case q.After.IsZero():
	case q.Reverse && at.Before(w.last):
		w.last = at
	case !q.Reverse && at.After(w.first):
		w.first = at
	}
	return w
}

// search reads the index of the query's user or room if it has one, and otherwise the blocks that may contain its words.
func search(ctx context.Context, conn searcher, q compliance.Query) (page compliance.Page, err error) {
	q.Max = max(q.Max, 1)
	subjects, _ := q.Subjects()
	switch {
	case len(q.Words) == 0 && q.Domain == "":
		_, err := searchRows(ctx, conn, &q, nil, &page)
		return page, err
	case len(q.Words) == 0 || len(subjects)+len(q.Stays) > 0:
		return searchInSteps(ctx, conn, q)
	}
	for began, blocks := time.Now(), firstBlocks; ; blocks = min(4*blocks, maxBlocks) {
		windows, reached, err := candidates(ctx, conn.Conn, &q, blocks)
		if err != nil {
			return page, err
		}
		full := false
		if len(windows) > 0 {
			full, err = searchRows(ctx, conn, &q, windows, &page)
		}
		if err != nil || full || reached.IsZero() {
			return page, err
		}
		if q.After = reached; time.Since(began) > searchBudget {
			page.Next = reached
			return page, nil
		}
	}
}

// searchInSteps bounds each statement of a search whose conditions may reject most of the rows that it reads.
func searchInSteps(ctx context.Context, conn searcher, q compliance.Query) (page compliance.Page, err error) {
	for began := time.Now(); ; {
		var (
			args    arguments
			reached compliance.Position
		)
		source, indexes := conn.indexesFor(&q, &args)
		from := union(source, indexes, "sent_at, number", rangeCondition(&q, &args)+inOrder(q.Reverse, 1)+" OFFSET "+strconv.Itoa(scannedRows))
		err := conn.QueryRow(ctx, "SELECT sent_at, number FROM "+from+inOrder(q.Reverse, 1), args...).Scan(&reached.Time, &reached.Number)
		step := q
		switch reached.Time = reached.Time.UTC(); {
		case errors.Is(err, pgx.ErrNoRows):
		case err != nil:
			return page, err
		case q.Reverse:
			step.Start, reached.Number = reached.Time, 0
		default:
			step.End, reached.Number = reached.Time.Add(time.Microsecond), math.MaxInt64
		}
		if full, err := searchRows(ctx, conn, &step, nil, &page); err != nil || full || reached.IsZero() {
			return page, err
		}
		if q.After = reached; time.Since(began) > searchBudget {
			page.Next = reached
			return page, nil
		}
	}
}

// union returns the FROM item m with the rows that each index has for the rest of a WHERE clause.
func union(source string, indexes []string, columns, rest string) string {
	branches := make([]string, len(indexes))
	for i, by := range indexes {
		branches[i] = "(SELECT " + columns + " FROM " + by + " AND " + rest + ")"
	}
	return source + "(" + strings.Join(branches, " UNION ALL ") + ") m"
}

// candidates returns the next blocks that may contain the query's words, and the position behind the last block that it
// tested. That is zero if no block is left.
func candidates(ctx context.Context, conn *pgx.Conn, q *compliance.Query, limit int) (windows []window, reached compliance.Position, err error) {
	all := windowOf(q)
	switch { // behind a whole block
	case q.After.IsZero():
	case q.Reverse && q.After.Number == 0 && all.last.Equal(q.After.Time):
		all.last = all.last.Add(-time.Microsecond)
	case !q.Reverse && q.After.Number == math.MaxInt64 && all.first.Equal(q.After.Time):
		all.first = all.first.Add(time.Microsecond)
	}
	rows, _ := conn.Query(ctx, fmt.Sprintf(`SELECT starts_at, last_at, hit, n FROM (
			SELECT *, row_number() OVER () AS n FROM (
				SELECT starts_at, last_at, %s AS hit FROM muster.text_blocks WHERE starts_at <= $2 AND last_at >= $1
				AND starts_at >= (SELECT coalesce(max(starts_at), '-infinity') FROM muster.text_blocks WHERE starts_at <= $1)
				ORDER BY starts_at%s LIMIT $3) tested) numbered
		WHERE hit OR n = $3 LIMIT $4`, filterCondition(q.Words), direction(q.Reverse)), all.first, all.last, scannedBlocks, limit)
	var (
		w   window
		hit bool
		n   int
	)
	_, err = pgx.ForEachRow(rows, []any{&w.first, &w.last, &hit, &n}, func() error {
		if hit {
			windows = append(windows, w)
		}
		return nil
	})
	switch {
	case len(windows) < limit && n < scannedBlocks:
	case q.Reverse:
		reached = compliance.Position{Time: w.first}
	default:
		reached = compliance.Position{Time: w.last, Number: math.MaxInt64}
	}
	return windows, reached, err
}

const recordColumns = `sent_at, number, archive, preserved, type, from_jid, to_jid, room, real_from, real_to, sender_id, recipient_id, stanza, files, sender_tick, recipient_tick`

// recordValues is what scanRecord reads.
const recordValues = `sent_at, number, archive, preserved, type, from_jid, to_jid, coalesce(room, ''),
	coalesce(real_from, ''), coalesce(real_to, ''), coalesce(sender_id, ''), coalesce(recipient_id, ''), stanza, files,
	coalesce(sender_tick, 0), coalesce(recipient_tick, 0)`

// scanRecord reads further columns into more.
func scanRecord(rows pgx.Rows, more ...any) (r compliance.Record, err error) {
	var links *files
	err = rows.Scan(append([]any{&r.Time, &r.Number, &r.Archive, &r.Preserved, &r.Type, &r.From, &r.To, &r.Room, &r.RealFrom, &r.RealTo, &r.SenderID, &r.RecipientID, &r.XML, &links,
		&r.SenderTick, &r.RecipientTick}, more...)...)
	if r.Time = r.Time.UTC(); links != nil {
		links.restore(&r)
	}
	return r, err
}

// searchRows adds matching records to a page, and reports whether that is full. windows, if any, restrict a query without an index.
func searchRows(ctx context.Context, conn searcher, q *compliance.Query, windows []window, page *compliance.Page) (full bool, err error) {
	var args arguments
	order := inOrder(q.Reverse, q.Max+1-len(page.Records))
	source, indexes := conn.indexesFor(q, &args)
	condition := searchCondition(q, &args)
	if len(windows) > 0 {
		firsts, lasts := make([]time.Time, len(windows)), make([]time.Time, len(windows))
		for i, w := range windows {
			firsts[i], lasts[i] = w.first, w.last
		}
		source = fmt.Sprintf("unnest(%s::timestamptz[], %s::timestamptz[]) w(first, last), LATERAL ", args.add(firsts), args.add(lasts))
		condition += " AND sent_at BETWEEN w.first AND w.last"
	}
	rows, _ := conn.Query(ctx, `SELECT DISTINCT ON (sent_at, number) `+recordValues+`
		FROM `+union(source, indexes, recordColumns, condition+order)+order, args...)
	defer rows.Close()
	size := 0
	for i := range page.Records {
		size += len(page.Records[i].XML)
	}
	for rows.Next() {
		if n := len(page.Records); n >= q.Max || size > compliance.MaxPageBytes {
			page.Next = page.Records[n-1].Position()
			return true, nil
		}
		r, err := scanRecord(rows)
		if err != nil {
			return false, err
		}
		page.Records, size = append(page.Records, r), size+len(r.XML)
	}
	return false, rows.Err()
}

// indexesFor returns FROM and WHERE clauses that each select from one index, and what they are joined to. Together they cover the result.
func (s searcher) indexesFor(q *compliance.Query, args *arguments) (source string, all []string) {
	where := recordTable(s.schema) + " WHERE "
	subjects, prefixes := q.Subjects()
	for _, subject := range subjects {
		j := args.add(storable(subject))
		all = append(all, where+"sender = "+j, where+"recipient = "+j, where+"room = "+j+" AND room <> sender AND room <> recipient")
	}
	if len(prefixes) > 0 { // OFFSET keeps the planner from reading all rows in order of time for each prefix
		all = append(all, "unnest("+args.add(prefixes)+"::text[]) c(prefix), LATERAL (SELECT * FROM "+where+underPrefix+" AND "+rangeCondition(q, args)+" OFFSET 0) messages WHERE true")
	}
	switch {
	case len(all) > 0:
		return "", all
	case len(q.Stays) > 0:
		return staysOf(q, args) + ", LATERAL ", []string{where + inStay}
	}
	return "", []string{where + "true"}
}

// underPrefix selects the rows that name a conversation whose JID begins with c.prefix.
const underPrefix = `(sender >= c.prefix AND sender < c.prefix || '~' OR recipient >= c.prefix AND recipient < c.prefix || '~'
	OR room >= c.prefix AND room < c.prefix || '~' AND room <> sender AND room <> recipient)`

const inStay = `recipient = s.jid COLLATE "C" AND sent_at >= s.since AND sent_at < s.until`

// staysOf returns the FROM item s with a query's stays.
func staysOf(q *compliance.Query, args *arguments) string {
	var (
		rooms       []string
		from, until []time.Time
	)
	for _, s := range q.Stays {
		rooms, from, until = append(rooms, storable(s.Room)), append(from, ceilMicro(s.From)), append(until, ceilMicro(s.Until))
	}
	return fmt.Sprintf("unnest(%s::text[], %s::timestamptz[], %s::timestamptz[]) s(jid, since, until)", args.add(rooms), args.add(from), args.add(until))
}

// rangeCondition selects the positions at which a query can still find records.
func rangeCondition(q *compliance.Query, args *arguments) string {
	w := windowOf(q)
	condition := "sent_at BETWEEN " + args.add(ceilMicro(w.first)) + " AND " + args.add(w.last)
	if !q.End.IsZero() {
		condition += " AND sent_at < " + args.add(ceilMicro(q.End))
	}
	if !q.After.IsZero() {
		behind := ">"
		if q.Reverse {
			behind = "<"
		}
		condition += fmt.Sprintf(" AND (sent_at, number) %s (%s, %s)", behind, args.add(q.After.Time), args.add(min(q.After.Number, math.MaxInt64)))
	}
	return condition
}

func typeCondition(types []compliance.Type, args *arguments) string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = string(t)
	}
	return "type = ANY(" + args.add(names) + ")"
}

// partyCondition selects the records of which a party is the sender, the recipient or the room.
func partyCondition(p compliance.Party, args *arguments) string {
	name, inTime := args.add(storable(p.JID))+"::text", "true"
	if !p.Until.IsZero() {
		inTime = "sent_at < " + args.add(ceilMicro(p.Until))
	}
	if p.Tenure.Until == 0 {
		return name + " IN (sender, recipient, room) AND " + inTime
	}
	inTenure := "{side}_tick >= " + args.add(p.Tenure.From) + " AND {side}_tick < " + args.add(min(p.Tenure.Until, math.MaxInt64))
	return eitherSide("{side} = "+name+" AND coalesce("+inTenure+", "+inTime+")") + " OR room = " + name + " AND " + inTime
}

// conversationCondition selects the records that name one of the conversations among some parties.
func conversationCondition(parties []compliance.Party, args *arguments) string {
	var (
		patterns []string
		until    []time.Time
	)
	for _, p := range parties {
		if p.Below != "" {
			patterns, until = append(patterns, p.JID+"%."+p.Below), append(until, ceilMicro(cmp.Or(p.Until, end)))
		}
	}
	if patterns == nil {
		return "false"
	}

	named := func(pattern string) string {
		return fmt.Sprintf("(sender LIKE %[1]s OR recipient LIKE %[1]s OR room LIKE %[1]s)", pattern)
	}
	return fmt.Sprintf("%s AND EXISTS (SELECT FROM unnest(%s::text[], %s::timestamptz[]) p(pattern, until) WHERE sent_at < p.until AND %s)",
		named("'"+compliance.ConversationPrefix+"%'"), args.add(patterns), args.add(until), named("p.pattern"))
}

// searchCondition is compliance.Query.Matches in SQL.
func searchCondition(q *compliance.Query, args *arguments) string {
	parts := []string{"recorded", rangeCondition(q, args)}
	for _, names := range [][]compliance.Party{q.Participant, q.Others()} {
		alternatives := []string{conversationCondition(names, args)}
		for _, p := range names {
			if p.Below == "" {
				alternatives = append(alternatives, partyCondition(p, args))
			}
		}
		if len(names) > 0 {
			parts = append(parts, "("+strings.Join(alternatives, " OR ")+") IS TRUE")
		}
	}
	if q.Domain != "" {
		pattern := args.add("(^|[@.])" + regexp.QuoteMeta(storable(q.Domain)) + "$")
		parts = append(parts, fmt.Sprintf("(sender ~ %[1]s OR recipient ~ %[1]s OR room ~ %[1]s)", pattern))
	}
	if len(q.Stays) > 0 {
		parts = append(parts, `room = recipient AND to_jid COLLATE "C" = room`, typeCondition(compliance.Broadcast, args))
		if subjects, _ := q.Subjects(); len(subjects) > 0 { // else they are the index
			parts = append(parts, "EXISTS (SELECT FROM "+staysOf(q, args)+" WHERE "+inStay+" OFFSET 0)")
		}
	}
	if q.Room != "" {
		parts = append(parts, "room = "+args.add(storable(q.Room)))
	}
	if len(q.Types) > 0 {
		parts = append(parts, typeCondition(q.Types, args))
	}
	for _, word := range q.Words {
		parts = append(parts, "position("+args.add([]byte(word))+"::bytea IN coalesce(folded, convert_to(lower(body), 'UTF8'))) > 0")
	}
	return strings.Join(parts, " AND ")
}

// ceilMicro rounds up to PostgreSQL's precision.
func ceilMicro(t time.Time) time.Time { return t.Add(time.Microsecond - 1).Truncate(time.Microsecond) }
