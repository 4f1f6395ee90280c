package postgres

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/router"
	"muster/router/stanza"
)

// Bounds of blocking mode on one node.
const (
	groupRows     = 1000    // in one commit
	groupBytes    = 4 << 20 // of stanzas in one commit
	queueRows     = 20_000  // that wait for a commit: more than one for each user
	commitTimeout = router.AdmissionTimeout - 500*time.Millisecond

	slowFailure = time.Second // a commit that takes longer to fail stalls the gate
	probePause  = 500 * time.Millisecond

	// pendingGrace is how long an admitted message may take to reach the message log.
	pendingGrace = time.Minute
)

// gate is the admission filter of blocking mode. Messages that arrive during a commit share the next one.
//
// After a failed commit it probes the database until one succeeds. While commits are slow to fail, messages are
// rejected at once: a sender's messages are admitted one by one, so their timeouts would add up.
type gate struct {
	f *Feature

	mu         sync.Mutex
	queue      []*waiter
	committing bool
	probing    bool
	stalled    error // the slow failure
}

type waiter struct {
	ctx  context.Context
	row  row
	done chan error
}

// Active implements router.Filter.
func (g *gate) Active() bool { return g.f.live.Bool(setBlocking) && g.f.configured() }

// Admit implements router.Filter.
func (g *gate) Admit(ctx context.Context, s router.Submission) (*stanza.Packet, error) {
	if !capture.HasContent(s.Message) {
		return s.Message, nil
	}
	w := &waiter{ctx: ctx, row: row{Record: recordOfStanza(s.Message, s.Message.AppendTo(nil))}, done: make(chan error, 1)}
	w.row.Key, w.row.Time = s.Key, time.Now()
	w.row.prepare()
	err := g.enqueue(w)
	if err == nil {
		select {
		case err = <-w.done:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if g.f.noteWrite(err); err != nil {
		g.f.counts.refused.Add(1)
		return nil, unavailable("message.admit", textBlocked.Text(), err)
	}
	return s.Message, nil
}

func (g *gate) enqueue(w *waiter) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stalled != nil {
		return g.stalled
	}
	if len(g.queue) >= queueRows {
		return fault.New(fault.Overloaded, "message.admit", "", "too many messages are queued for PostgreSQL; check the database's availability and load")
	}
	if g.queue = append(g.queue, w); !g.committing {
		g.committing = true
		go g.commitAll()
	}
	return nil
}

// nextGroup takes the next messages whose senders still wait. Without any, the committing goroutine must end.
func (g *gate) nextGroup() (group []*waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for size := 0; len(g.queue) > 0 && len(group) < groupRows && size < groupBytes; g.queue = g.queue[1:] {
		if w := g.queue[0]; w.ctx.Err() == nil {
			group, size = append(group, w), size+len(w.row.XML)
		}
		g.queue[0] = nil
	}
	g.committing = len(group) > 0
	return group
}

func (g *gate) commitAll() {
	for group := g.nextGroup(); len(group) > 0; group = g.nextGroup() {
		err := g.attempt(func(ctx context.Context, conn *pgx.Conn) error { return g.commit(ctx, conn, group) })
		for _, w := range group {
			w.done <- err
		}
	}
}

// attempt runs a commit, and stalls or reopens the gate.
func (g *gate) attempt(commit func(context.Context, *pgx.Conn) error) error {
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	var err error = errUnconfirmed
	if !restore.Pending(g.f.control) {
		err = g.f.client.do(ctx, writeLane, commit)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stalled = nil; err != nil && time.Since(start) > slowFailure {
		for _, w := range g.queue {
			w.done <- err
		}
		g.stalled, g.queue = err, nil
	}
	if err != nil && !g.probing {
		g.probing = true
		go g.probeUntilCommitted()
	}
	return err
}

// probeUntilCommitted also keeps the alarm current on a node through which nobody sends.
func (g *gate) probeUntilCommitted() {
	for failing := true; g.keepProbing(failing); {
		err := g.attempt(g.probe)
		if failing = err != nil && !rejectsData(err); !failing {
			err = nil
		}
		if g.f.noteWrite(err); failing {
			time.Sleep(probePause)
		}
	}
}

func (g *gate) keepProbing(failing bool) bool {
	wanted := !g.f.stopped.Load() && g.Active()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.probing = wanted && (failing || g.stalled != nil); !g.probing {
		g.stalled = nil
	}
	return g.probing
}

// probe inserts and deletes a row in one transaction, which waits for the same locks, disks and standbys as a message.
func (g *gate) probe(ctx context.Context, conn *pgx.Conn) error {
	w := &waiter{row: row{Record: compliance.Record{Type: compliance.Chat, Key: "probe." + rand.Text(), Time: time.Now(), XML: []byte("<message/>")}, rawOnly: true}}
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if err := g.commit(ctx, conn, []*waiter{w}); err != nil {
			return err
		}
		return settle(ctx, tx, []string{w.row.Key})
	})
}

// commit inserts the group's rows with one statement. A repeated key is the same message.
func (g *gate) commit(ctx context.Context, conn *pgx.Conn, group []*waiter) error {
	var (
		times   []time.Time
		texts   [10][]string
		raw     []bool
		stanzas [][]byte
	)
	for _, w := range group {
		r, content := &w.row, w.row.texts()
		for i, s := range [...]string{r.Key, string(r.Type), r.Sender(), r.Recipient(), r.From, r.To, content[0], content[1], content[2], content[3]} {
			texts[i] = append(texts[i], storable(s))
		}
		times, raw, stanzas = append(times, r.Time), append(raw, r.rawOnly), append(stanzas, r.XML)
	}
	var ours bool
	err := conn.QueryRow(ctx, `WITH ours AS (SELECT FROM muster.export WHERE cluster_id = $1 AND muster.schema_version() <= $2),
		inserted AS (INSERT INTO muster.pending (key, type, sender, recipient, from_jid, to_jid, message_id, subject, thread, body, sent_at, raw_only, stanza)
			SELECT key, type, sender, recipient, from_jid, to_jid, nullif(id, ''), nullif(subject, ''), nullif(thread, ''), nullif(body, ''), at, raw, stanza
			FROM ours, unnest($3::text[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::text[], $10::text[], $11::text[], $12::text[],
				$13::timestamptz[], $14::boolean[], $15::bytea[]) m(key, type, sender, recipient, from_jid, to_jid, id, subject, thread, body, at, raw, stanza)
			ON CONFLICT DO NOTHING)
		SELECT EXISTS (SELECT FROM ours)`, identityOf(g.f.control).id, len(migrations),
		texts[0], texts[1], texts[2], texts[3], texts[4], texts[5], texts[6], texts[7], texts[8], texts[9], times, raw, stanzas).Scan(&ours)
	switch {
	case lacksSchema(err):
		return errUninitialized
	case err == nil && !ours:
		return unusable(textNotOurs.Text())
	case !rejectsData(err), len(group) == 1 && group[0].row.rawOnly:
		return err
	case len(group) == 1:
		group[0].row.rawOnly = true
		return g.commit(ctx, conn, group)
	}
	if err := g.commit(ctx, conn, group[:len(group)/2]); err != nil {
		return err
	}
	return g.commit(ctx, conn, group[len(group)/2:])
}

// settle deletes the pending rows of messages that the transaction exports.
func settle(ctx context.Context, tx pgx.Tx, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	_, err := tx.Exec(ctx, `DELETE FROM muster.pending WHERE key = ANY($1)`, pgx.QueryExecModeCacheDescribe, keys)
	return err
}

// expirePending deletes the pending rows that no export will settle: the message bounced, was retransmitted, or is not recorded.
func (e *exporter) expirePending(ctx context.Context) error {
	var due bool
	before := compliance.DeletionTime(e.control, time.Now()).Add(-pendingGrace)
	err := e.client.do(ctx, writeLane, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM muster.pending WHERE sent_at < $1)`, before).Scan(&due)
	})
	if err != nil || !due {
		return err
	}
	// Once an entry of its own is applied, this node has every message that was admitted before.
	if err := e.propose(ctx, compliance.CursorEntry(target, 0)); err != nil {
		return err
	}
	return e.write(ctx, func(ctx context.Context, tx pgx.Tx, p *progress) error {
		if oldest, ok := oldestUnexported(e.messages, p.next); ok && oldest.Add(-pendingGrace).Before(before) {
			before = oldest.Add(-pendingGrace)
		}
		_, err := tx.Exec(ctx, `DELETE FROM muster.pending WHERE sent_at < $1`, before)
		return err
	})
}
