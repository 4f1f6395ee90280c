//go:build crash && linux

package postgres

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/feature/compliance/postgres/postgrestest"
	compliance "muster/feature/records/state"
	"muster/internal/testutil/freeport"
)

// BenchmarkSearch measures the first page of searches in 1,000,000 messages of 5,000 users over 90 days. Words and Chinese
// characters follow Zipf's law. A page counts when it is full or the search is complete.
func BenchmarkSearch(b *testing.B) {
	const messages, pageSize = 1_000_000, 50
	r := newRig(b, postgrestest.Start(b, freeport.Address(b)))
	r.drain()
	random := rand.New(rand.NewPCG(1, 1))
	words := make([]string, 50_000)
	for i := range words {
		for range 3 + random.IntN(7) {
			words[i] += string("eeetttaaooiinnsshhrrdlcumwfgypbvk"[random.IntN(33)])
		}
	}
	word, character := rand.NewZipf(random, 1.05, 2, uint64(len(words)-1)), rand.NewZipf(random, 1.05, 5, 3000)
	began := time.Now()
	for n := 0; n < messages; {
		rows := make([]row, batchRows)
		for i := range rows {
			var body strings.Builder
			for range 3 + random.IntN(15) {
				if n%4 == 0 {
					body.WriteString(string([]rune{0x4e00 + rune(character.Uint64()), 0x4e00 + rune(character.Uint64())}))
				} else {
					body.WriteString(words[word.Uint64()] + " ")
				}
			}
			if n++; n%200_000 == 1 {
				body.WriteString(" nightingale 收购合同")
			}
			from, to := fmt.Sprintf("user%d@example.com", random.IntN(5000)), fmt.Sprintf("user%d@example.com", random.IntN(5000))
			rows[i] = row{recorded: true, Record: compliance.Record{Number: uint64(n), Time: r.now.Add(90 * day / messages * time.Duration(n)),
				Type: compliance.Chat, From: from + "/desk", To: to, XML: chatXML(from, to, body.String())}}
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
	for _, c := range []struct {
		name, words, participant string
		want                     int
	}{
		{"common word", words[0], "", pageSize},
		{"rare word", "nightingale", "", 5},
		{"no match", "xylophone", "", 0},
		{"two common letters and no match", "e1", "", 0},
		{"Chinese, common", "\u4e00\u4e01", "", pageSize},
		{"Chinese, rare", "收购", "", 5},
		{"participant and common word", words[0], "user7@example.com", pageSize},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				q, found := compliance.Query{Words: strings.Fields(c.words), Reverse: true, Max: pageSize}, 0
				if c.participant != "" {
					q.Participant = []compliance.Party{{JID: c.participant}}
				}
				for more := true; more && found < pageSize; {
					page, err := r.Search(b.Context(), q)
					if err != nil {
						b.Fatal(err)
					}
					found, q.After, more = found+len(page.Records), page.Next, !page.Next.IsZero()
				}
				if min(found, pageSize) != c.want {
					b.Fatalf("found %d records, want %d", found, c.want)
				}
			}
		})
	}
}
