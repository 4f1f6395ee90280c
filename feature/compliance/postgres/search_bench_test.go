//go:build crash && linux

package postgres

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/feature/compliance/postgres/postgrestest"
	compliance "muster/feature/records/state"
	"muster/internal/testutil/corpus"
	"muster/internal/testutil/freeport"
)

// BenchmarkSearch measures the first page of searches in the corpus, spread over 90 days.
// A page counts when it is full or the search is complete.
func BenchmarkSearch(b *testing.B) {
	const messages, pageSize = corpus.Messages, corpus.PageSize
	r := newRig(b, postgrestest.Start(b, freeport.Address(b)))
	r.drain()
	texts := corpus.New()
	began := time.Now()
	for n := 0; n < messages; {
		rows := make([]row, batchRows)
		for i := range rows {
			from, to, body := texts.Next()
			n++
			rows[i] = row{recorded: true, Number: uint64(n), Time: r.now.Add(90 * day / messages * time.Duration(n)),
				Type: compliance.Chat, From: from + "/desk", To: to, XML: chatXML(from, to, body)}
		}
		err := r.exporter.write(b.Context(), func(ctx context.Context, tx pgx.Tx, _ *progress) error {
			return r.exporter.inserter.insert(ctx, tx, rows)
		})
		if err != nil {
			b.Fatal(err)
		}
	}
	var rowBytes, indexBytes int
	err := r.db.QueryRow(b.Context(), `SELECT (SELECT sum(pg_total_relation_size(relid))::bigint FROM pg_partition_tree('muster.messages')),
		pg_total_relation_size('muster.text_blocks')`).Scan(&rowBytes, &indexBytes)
	if err != nil {
		b.Fatal(err)
	}
	fmt.Printf("loaded in %v: %d bytes per message, and %d for the text index\n", time.Since(began).Round(time.Second), rowBytes/messages, indexBytes/messages)
	for _, c := range texts.Searches(messages) {
		b.Run(c.Name, func(b *testing.B) {
			for b.Loop() {
				q, found := compliance.Query{Words: strings.Fields(c.Words), Reverse: true, Max: pageSize}, 0
				if c.Participant != "" {
					q.Participant = []compliance.Party{{JID: c.Participant}}
				}
				for more := true; more && found < pageSize; {
					page, err := r.Search(b.Context(), q)
					if err != nil {
						b.Fatal(err)
					}
					found, q.After, more = found+len(page.Records), page.Next, !page.Next.IsZero()
				}
				if min(found, pageSize) != c.Want {
					b.Fatalf("found %d records, want %d", found, c.Want)
				}
			}
		})
	}
}
