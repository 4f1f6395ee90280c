package postgres

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/compliance/state"
	messagestate "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/fsm/user"
)

// Bounds of reading an archive.
const (
	archiveTimeout = 8 * time.Second // for all statements of one query; the router allows it ten seconds
	firstFetch     = 64              // rows; a default page and one more
	maxFetch       = 256
	clockSlack     = time.Minute // by which the clocks of the two logs may differ
)

// Continues implements archive.External.
func (f *Feature) Continues(r fsm.Reader, owner string) bool {
	moved, _ := messagestate.Moved(r)
	return f.configured() && moved.Number > 0 && !moved.Time.Before(f.visibleSince(owner))
}

// visibleSince returns the time before which an owner's moved messages have expired, or belong to an earlier account.
func (f *Feature) visibleSince(owner string) time.Time {
	since := beginning
	if age := compliance.SettingLimit(f.control, compliance.MaxAge.Name(), time.Now()).InForce(); age > 0 {
		since = compliance.DeletionTime(f.control, time.Now()).Add(-time.Duration(age))
	}
	if u, ok := user.Get(f.control, owner); ok && u.Created.Add(-clockSlack).After(since) {
		since = u.Created.Add(-clockSlack)
	}
	if purging := user.MessagesSince(f.control, owner); purging.After(since) {
		since = purging
	}
	return since
}

// ReadArchive implements archive.External.
func (f *Feature) ReadArchive(ctx context.Context, r fsm.Reader, owner string, work func(context.Context, fsm.Reader) error) error {
	if !f.Continues(r, owner) {
		return work(ctx, r)
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	a := &movedArchive{f: f, ctx: ctx, cancel: cancel, local: r, owner: owner, since: f.visibleSince(owner)}
	err := work(ctx, messagestate.Extend(r, a))
	if a.err != nil {
		f.counts.failedReads.Add(1)
		return unavailable("archive.read", textArchiveFailed.Text(), a.err)
	}
	return err
}

// movedArchive reads one owner's moved messages for one query.
type movedArchive struct {
	f      *Feature
	ctx    context.Context
	cancel context.CancelFunc
	local  fsm.Reader
	owner  string
	since  time.Time

	checked     bool
	schema      int
	skipRenamed bool
	purged      uint64 // messages below it are hidden by a purge that PostgreSQL has yet to repeat
	err         error  // the first failure
}

var errRenaming = errors.New("the owner's rename has not reached PostgreSQL yet")

// query runs work unless an earlier statement has failed, and reports success.
func (a *movedArchive) query(work func(ctx context.Context, conn *pgx.Conn) error) bool {
	if a.err != nil {
		return false
	}
	_, renaming := user.PendingRename(a.f.control, a.owner)
	a.err = a.f.read(a.ctx, func(ctx context.Context, conn *pgx.Conn) error {
		if !a.checked {
			moved, _ := messagestate.Moved(a.local)
			p, err := a.f.checkReadable(ctx, conn, moved.Number)
			if err != nil {
				return err
			}
			messagestate.EachEdit(a.local, p.nextEdit, func(e messagestate.Edit) bool {
				renaming = renaming || e.RenamedTo != "" && (e.Owner == a.owner || e.RenamedTo == a.owner)
				if e.Owner == a.owner {
					a.purged = max(a.purged, e.Before)
				}
				return true
			})
			if p.owner.id != identityOf(a.f.control).id { // the takeover has yet to disown rows
				d := divergenceOf(a.f.control, a.local, p)
				established, unknown, err := d.readable(ctx, conn, p, a.owner)
				if err != nil {
					return err
				}
				if a.skipRenamed = unknown; !established {
					a.purged = math.MaxInt64
				}
				if until, ok := d.vacated(a.owner); ok && unknown {
					a.since = latest(a.since, until)
				}
			}
			a.checked, a.schema = true, p.version
		}
		return work(ctx, conn)
	})
	if a.err == nil && renaming {
		a.err = errRenaming
	}
	if a.err != nil {
		a.cancel()
	}
	return a.err == nil
}

// inSequence selects the rows whose times never fall as their numbers rise.
const inSequence = `archive = number AND NOT superseded`

// selection returns a statement for the first rows of a selection. The indexes are by time, so it converts the numbers.
func (a *movedArchive) selection(s messagestate.Selection, columns string, limit int) (string, arguments) {
	args := arguments{a.owner, max(s.Lo, a.purged), min(s.Hi, math.MaxInt64), a.since}
	common := ` AND NOT superseded AND number >= $2 AND number < $3 AND sent_at >= $4
		AND sent_at >= (SELECT first FROM bounds) AND sent_at <= (SELECT last FROM bounds)`
	if a.skipRenamed {
		common += " AND archive_from IS NULL AND archive_to IS NULL"
	}
	if s.Retractions {
		common += " AND retraction"
	}
	withTo, withFrom := "", ""
	if s.With != "" {
		with := args.add(s.With)
		withTo, withFrom = " AND coalesce(archive_to, recipient) = "+with, " AND coalesce(archive_from, sender) = "+with
	}
	var branches []string
	for _, owned := range []string{
		"in_sender_archive AND sender = $1 AND archive_from IS NULL" + withTo, "in_sender_archive AND archive_from = $1" + withTo,
		"in_recipient_archive AND recipient = $1 AND archive_to IS NULL" + withFrom, "in_recipient_archive AND archive_to = $1" + withFrom,
	} {
		branches = append(branches, "(SELECT "+columns+" FROM muster.messages WHERE "+owned+common+inOrder(s.Reverse, limit)+")")
	}
	return `WITH bounds AS (SELECT
			coalesce((SELECT sent_at FROM muster.messages WHERE number <= $2 AND ` + inSequence + ` ORDER BY number DESC LIMIT 1), '-infinity') AS first,
			coalesce((SELECT sent_at FROM muster.messages WHERE number >= $3 AND ` + inSequence + ` ORDER BY number LIMIT 1), 'infinity') AS last)
		SELECT DISTINCT ON (sent_at, number) * FROM (` + strings.Join(branches, " UNION ALL ") + ") m" + inOrder(s.Reverse, limit), args
}

const archiveColumns = `sent_at, number, sender, recipient, coalesce(room, '') AS room, coalesce(archive_from, sender) AS owner_from,
	coalesce(archive_to, recipient) AS owner_to, CASE WHEN in_sender_archive THEN sender_id ELSE '' END AS sender_id,
	CASE WHEN in_recipient_archive THEN recipient_id ELSE '' END AS recipient_id, stanza`

// columns returns what scanArchived reads.
func (a *movedArchive) columns() string {
	if a.schema < tagSchema {
		return archiveColumns + `, ''::text AS tag`
	}
	return archiveColumns + `, coalesce(archive_tag, '') AS tag`
}

func scanArchived(r pgx.CollectableRow) (messagestate.Message, error) {
	var (
		a                            messagestate.Archival
		sender, recipient, room, tag string
	)
	if err := r.Scan(&a.Time, &a.Number, &sender, &recipient, &room, &a.From, &a.To, &a.SenderID, &a.RecipientID, &a.XML, &tag); err != nil {
		return messagestate.Message{}, err
	}
	a.Time, a.XML = a.Time.UTC(), messagestate.WithTag(a.XML, tag)
	if fromRenamed, toRenamed := a.From != sender && sender != room, a.To != recipient && recipient != room; fromRenamed && toRenamed && sender != recipient {
		const between = "\x01" // no JID, in case the sender now has the recipient's former JID
		a.XML = user.RenameInStanza(user.RenameInStanza(user.RenameInStanza(a.XML, sender, between), recipient, a.To), between, a.From)
	} else if fromRenamed {
		a.XML = user.RenameInStanza(a.XML, sender, a.From)
	} else if toRenamed {
		a.XML = user.RenameInStanza(a.XML, recipient, a.To)
	}
	return a.Restore(), nil
}

// Walk implements messagestate.Older. It holds no connection while fn runs.
func (a *movedArchive) Walk(s messagestate.Selection, fn func(*messagestate.Message) bool) {
	for limit := firstFetch; ; limit = maxFetch {
		var page []messagestate.Message
		ok := a.query(func(ctx context.Context, conn *pgx.Conn) (err error) {
			sql, args := a.selection(s, a.columns(), limit)
			rows, _ := conn.Query(ctx, sql, args...)
			page, err = pgx.CollectRows(rows, scanArchived)
			return err
		})
		for i := range page {
			if !ok || !fn(&page[i]) {
				return
			}
		}
		if len(page) < limit {
			return
		}
		if last := page[len(page)-1].Number; s.Reverse {
			s.Hi = last
		} else {
			s.Lo = last + 1
		}
	}
}

// Count implements messagestate.Older.
func (a *movedArchive) Count(s messagestate.Selection, most int) (n int) {
	a.query(func(ctx context.Context, conn *pgx.Conn) error {
		sql, args := a.selection(s, "sent_at, number", most)
		return conn.QueryRow(ctx, "SELECT count(*) FROM ("+sql+") counted", args...).Scan(&n)
	})
	return n
}

// FirstSince implements messagestate.Older.
func (a *movedArchive) FirstSince(t time.Time) (n uint64, ok bool) {
	moved, _ := messagestate.Moved(a.local)
	a.query(func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT coalesce((SELECT number FROM muster.messages WHERE sent_at >= $1 AND `+inSequence+inOrder(false, 1)+`), 0)`, ceilMicro(t)).Scan(&n)
	})
	return n, n != 0 && n < moved.Number
}

// maxCounted bounds the rows that CountMoved reads.
const maxCounted = 1_000_000

// CountMoved implements compliance.ArchiveCounter.
func (f *Feature) CountMoved(ctx context.Context, start, end time.Time) (count int64, oldest, newest time.Time, complete bool, err error) {
	moved, _ := messagestate.Moved(f.messages)
	below := max(moved.Number, messagestate.Floor(f.messages))
	if restore.Pending(f.control) { // the database may have more than the nodes know
		below = math.MaxInt64
	} else if below == 0 {
		return 0, oldest, newest, true, nil
	}
	err = f.read(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT count(*), coalesce(min(sent_at), 'epoch'), coalesce(max(sent_at), 'epoch') FROM (SELECT sent_at FROM muster.messages
			WHERE sent_at >= $1 AND sent_at < $2 AND (number < $3 OR superseded) AND (in_sender_archive OR in_recipient_archive) ORDER BY sent_at LIMIT $4) m`,
			start, end, below, maxCounted).Scan(&count, &oldest, &newest)
	})
	return count, oldest, newest, count < maxCounted, err
}
