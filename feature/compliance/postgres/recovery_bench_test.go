//go:build crash && linux

package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/feature/compliance/postgres/postgrestest"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/internal/testutil/freeport"
	"muster/log"
)

// BenchmarkRecovery times the migration of 100,000 moved records of 2,000 users, their expiry, its reversal by a
// restore, and their removal at the end of the restore window.
func BenchmarkRecovery(b *testing.B) {
	const users, each = 2000, 50
	r := rigOver(b, postgrestest.Start(b, freeport.Address(b)), fsmtest.NewStore(), fsmtest.NewStore(), time.Now().Add(-100*day))
	r.installAt("c-1", 6)
	r.configure()
	name := func(i int) string { return fmt.Sprintf("user%d@example.com", i%users) }
	for i := range users {
		r.change(hire(name(i)))
	}
	for i := range users {
		r.now = r.now.Add(60 * day / users)
		r.put(chat(name(i), name(i+1), "see you at the meeting", true))
	}
	r.moveAll()
	r.exec(fmt.Sprintf(`INSERT INTO muster.messages (%s) SELECT sent_at + n * interval '1 us'%s FROM muster.messages, generate_series(1, %d) n; ANALYZE muster.messages`,
		firstColumns, strings.TrimPrefix(firstColumns, "sent_at"), each-1))
	measure := func(what string, work func()) {
		began := time.Now()
		work()
		b.ReportMetric(time.Since(began).Seconds(), what+"-s")
	}
	r.change(cluster.VersionEntry(log.NewestVersion))
	r.apply(cluster.MessageVersionEntry(log.NewestVersion))
	measure("migrate", r.drain)
	next := r.backup("c-2")
	measure("expire", r.expireAll)
	measure("recover", next.confirm)
	r.wantSQL(`SELECT count(*) FROM muster.messages WHERE recorded AND in_sender_archive AND in_recipient_archive`, fmt.Sprint(users*each+1))
	next.now = r.now.Add(-day)
	next.exec(`DELETE FROM muster.messages WHERE body = 'recent'; UPDATE muster.export SET newest_row = NULL`)
	next.expireAll()
	next.age(15)
	measure("remove", next.drain)
	next.wantSQL(`SELECT count(*) FROM muster.deleted_messages`, "0")
}
