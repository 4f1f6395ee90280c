//go:build crash && linux

package postgres

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
	"muster/fsm/user"
)

// testSearchReadsPart counts what PostgreSQL reads for a text that the Bloom filters cannot rule out.
func testSearchReadsPart(t *testing.T, r *rig) {
	const messages = scannedRows + 5000
	r.drain()
	at := func(n int) time.Time { return r.now.Add(time.Duration(n) * time.Second) }
	rows := make([]row, messages)
	for n := range rows {
		from, body := fmt.Sprintf("user%d@example.com", n%250), "the budget"
		if n == 7 || n == scannedRows || n == messages-7 {
			body = "budget the"
		}
		rows[n] = row{recorded: true, Number: uint64(n + 1), Time: at(n), Type: compliance.Chat, From: from, To: bob, XML: chatXML(from, bob, body)}
	}
	if err := r.exporter.write(t.Context(), func(ctx context.Context, tx pgx.Tx, _ *progress) error {
		return r.exporter.inserter.insert(ctx, tx, rows)
	}); err != nil {
		t.Fatal(err)
	}
	r.exec(`ANALYZE muster.messages, muster.text_blocks`)
	for name, c := range map[string]struct {
		q           compliance.Query
		found, most int
	}{
		"participant":      {compliance.Query{Participant: []compliance.Party{{JID: "user7@example.com"}}}, 1, 250},
		"date range":       {compliance.Query{Start: at(scannedRows - 50), End: at(scannedRows + 50)}, 1, 250},
		"busy participant": {compliance.Query{With: bob}, 3, 3 * messages},
	} {
		for _, c.q.Reverse = range []bool{false, true} {
			c.q.Words, c.q.Max = []string{"budget the"}, 50
			err := pgx.BeginFunc(t.Context(), r.db, func(tx pgx.Tx) error {
				const counted = `SELECT sum(seq_tup_read + idx_tup_fetch)::bigint FROM pg_stat_xact_user_tables WHERE schemaname = 'muster'`
				var before, after, found int
				if err := tx.QueryRow(t.Context(), counted).Scan(&before); err != nil {
					return err
				}
				for q, more := c.q, true; more; {
					page, err := search(t.Context(), searcher{r.db, len(migrations)}, q)
					if err != nil {
						return err
					}
					found, q.After, more = found+len(page.Records), page.Next, !page.Next.IsZero()
				}
				err := tx.QueryRow(t.Context(), counted).Scan(&after)
				if t.Logf("%s: read %d rows", name, after-before); found != c.found || after-before > c.most {
					t.Errorf("%s: found %d records in %d rows, want %d in at most %d", name, found, after-before, c.found, c.most)
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func testStoppedAttempts(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "delivered", true))
	r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.StoppedByWall, From: alice, To: bob, XML: chatXML(alice, bob, "stopped")}, nil))
	r.drain()
	r.wantRows("delivered")
	r.wantFound(compliance.Query{With: alice}, "delivered stopped")
}

func testSearchByTenure(t *testing.T, r *rig) {
	var middle time.Time
	for i, tick := range []uint64{0, 4, 5, 9, 0, 8, 9} {
		r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Chat, From: bob, To: alice, SenderTick: tick, RecipientTick: 5, XML: chatXML(bob, alice, "x")}, []byte{byte(i)}),
			compliance.RecordEntry(compliance.Record{Type: compliance.Chat, From: alice, To: bob, RecipientTick: tick, XML: chatXML(alice, bob, "y")}, []byte{byte(i), 1}))
		if i == 4 {
			middle = r.now
		}
	}
	r.drain()
	q := compliance.Query{Participant: []compliance.Party{{JID: bob, Until: middle, Tenure: user.Tenure{From: 5, Until: 9}}}, Max: 100}
	got, err := r.Search(t.Context(), q)
	if want := compliance.Search(r.messages, q, 100).Records; err != nil || len(want) != 6 || !reflect.DeepEqual(got.Records, want) {
		t.Errorf("found %+v, %v; want %+v", got.Records, err, want)
	}
}
