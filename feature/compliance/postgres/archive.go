package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	messagestate "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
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
	return f.configured() && moved.Number > 0 && !moved.Time.Before(latest(f.visibleSince(owner), ownerOf(f.control, owner).since()))
}

// visibleSince returns the time before which an owner's moved messages have expired, or await a purge.
func (f *Feature) visibleSince(owner string) time.Time {
	since := beginning
	if age := compliance.SettingLimit(f.control, compliance.MaxAge.Name(), time.Now()).InForce(); age > 0 {
		since = compliance.DeletionTime(f.control, time.Now()).Add(-time.Duration(age))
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
	a := &movedArchive{f: f, ctx: ctx, cancel: cancel, local: r, owner: owner, holder: ownerOf(f.control, owner), since: f.visibleSince(owner)}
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
	holder owner
	since  time.Time

	checked     bool
	schema      int
	skipRenamed bool
	disputed    bool   // rows without an ID may be another owner's
	byID        bool   // rows with another ID are hidden
	purged      uint64 // messages below it are hidden by a purge that PostgreSQL has yet to repeat
	err         error  // the first failure
}

var (
	errRenaming   = errors.New("the owner's rename has not reached PostgreSQL yet")
	errRecovering = errors.New("the archive is still being recovered after a restore")
)

// restrict decides which of the rows under the owner's JID are the owner's.
func (a *movedArchive) restrict(ctx context.Context, q querier, p *progress) error {
	ours := p.owner.id == identityOf(a.f.control).id
	settled := ours && p.recovery.stage != refiling && p.recovery.stage != undeleting
	a.byID = p.identified && (!settled || a.holder.id != "" && !a.holder.room) // a room may outlive its row, and with it its ID
	if settled {
		return nil
	} else if !p.identified {
		return a.restrictToUndisputed(ctx, q, p)
	}
	var incomplete bool
	err := q.QueryRow(ctx, `SELECT EXISTS (SELECT FROM muster.owners WHERE jid = $1 AND id <> $2 AND (ended_at IS NULL OR moves_to IS NOT NULL)),
		EXISTS (SELECT FROM muster.owners WHERE id = $2 AND moves_to IS NOT NULL) OR EXISTS (SELECT FROM muster.deletions WHERE owner = $2 AND at >= $3)`,
		a.owner, []byte(a.holder.id), p.recovery.since).Scan(&a.disputed, &incomplete)
	if a.disputed = a.disputed || !ours && a.holder.id == ""; ours && incomplete {
		return errRecovering
	}
	return err
}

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
			if err := a.restrict(ctx, conn, p); err != nil {
				return err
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
	owned := fmt.Sprintf("%t AND sent_at >= %s", !a.disputed, args.add(a.holder.since()))
	if a.byID {
		owned = "coalesce({side}_owner = " + args.add([]byte(a.holder.id)) + ", " + owned + ")"
	}
	var with string
	if s.With != "" {
		with = " AND {jid} = " + args.add(s.With)
	}
	var branches []string
	for i, own := range sides {
		for _, index := range []string{"{side} = $1 AND {renamed} IS NULL", "{renamed} = $1"} {
			condition := own.sql("{archived} AND "+index+" AND "+owned) + sides[1-i].sql(with)
			branches = append(branches, "(SELECT "+columns+" FROM muster.messages WHERE "+condition+common+inOrder(s.Reverse, limit)+")")
		}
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
