//go:build crash && linux

package postgres

import (
	"fmt"
	"testing"
	"time"

	"muster/feature/compliance/postgres/postgrestest"
	message "muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/internal/testutil/freeport"
	"muster/log"
)

// BenchmarkRecovery times the migration of 100,000 recorded messages of 2,000 users, their expiry, its reversal by a
// restore, and a second restore, which only compares them.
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
		var entries []*log.Entry
		for j := range each {
			entries = append(entries, message.PutEntry(chat(name(i), name(i+j+1), "see you at the meeting", true)))
		}
		r.now = r.now.Add(60 * day / users)
		r.apply(entries...)
	}
	measure := func(what string, work func()) {
		began := time.Now()
		work()
		b.ReportMetric(time.Since(began).Seconds(), what+"-s")
	}
	measure("export", r.drain)
	r.change(cluster.VersionEntry(log.NewestVersion))
	r.apply(cluster.MessageVersionEntry(log.NewestVersion))
	measure("migrate", r.drain)
	first, second := r.backup("c-2"), r.backup("c-3")
	measure("expire", r.expireAll)
	measure("recover", first.confirm)
	measure("compare", second.confirm)
	r.wantSQL(`SELECT count(*) FROM muster.messages WHERE recorded AND in_sender_archive AND in_recipient_archive`, fmt.Sprint(users*each+1))
}
