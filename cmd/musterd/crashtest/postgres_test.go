//go:build crash && linux

package crashtest

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/wire"
	"muster/feature/compliance/postgres"
	"muster/feature/compliance/postgres/postgrestest"
	"muster/internal/admin/complianceapi"
	"muster/internal/testutil/freeport"
)

const exportTime = 2 * time.Minute // limit for anything that the export does

// databaseStage is a cluster under load that archives to PostgreSQL.
type databaseStage struct {
	*stage
	db   *postgrestest.Server
	chat *chat
}

// TestPostgreSQL kills PostgreSQL and the exporting node under load, in both modes.
func TestPostgreSQL(t *testing.T) {
	s := &databaseStage{stage: newStage(t, newCluster(t, "one", "two", "three"), 6), db: postgrestest.Start(t, freeport.Address(t))}
	s.chat = newChat(s.people)
	s.enter()
	admin := s.nodes[0]
	s.underLoad(func() { s.awaitDeliveries(50) }) // history to backfill
	admin.set("compliance.enabled", "true")
	admin.must(http.MethodPost, "/operations/postgresql.password", map[string]string{"password": postgrestest.Name}, nil)
	admin.set("postgresql.authorities", s.db.Certificate())
	admin.set("postgresql.servers", freeport.Address(t)+" "+s.db.Address)
	s.checkRows()

	rounds := 5
	if testing.Short() {
		rounds = 1
	}
	for _, blocking := range []bool{false, true} {
		admin.set("postgresql.blocking", fmt.Sprint(blocking))
		s.underLoad(func() {
			for range rounds {
				s.awaitDeliveries(100)
				s.killBoth(blocking)
			}
			s.awaitDeliveries(100)
		})
		s.checkRows()
	}
	s.checkPaging()
	s.checkHungDatabase()
	s.checkHoldWaits()
}

func (s *databaseStage) underLoad(work func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	var load sync.WaitGroup
	load.Go(func() { s.chat.run(ctx, 30*time.Millisecond) })
	defer load.Wait()
	defer stop()
	work()
}

// count returns the number of messages that meet a condition.
func (s *databaseStage) count(meets func(ledger.Message) bool) int {
	return ledger.Count(s.chat.All(), meets)
}

func (s *databaseStage) await(what string, check func() bool) {
	s.t.Helper()
	if !eventually(exportTime, 50*time.Millisecond, check) {
		s.t.Fatalf("timeout waiting for %s; status: %+v", what, s.status())
	}
}

func (s *databaseStage) awaitDeliveries(n int) {
	s.t.Helper()
	from := time.Now()
	s.await("deliveries", func() bool {
		return s.count(func(m ledger.Message) bool { return m.Sent.After(from) && m.Delivered() }) >= n
	})
}

func (s *databaseStage) status() (status postgres.Status) {
	for _, n := range s.nodes {
		if n.running() && n.call(10*time.Second, http.MethodPost, "/operations/postgresql.status", struct{}{}, &status) == nil {
			break
		}
	}
	return status
}

func (s *databaseStage) killBoth(blocking bool) {
	var exporter int
	s.await("an exporting node", func() bool {
		name := s.status().Node
		exporter = slices.IndexFunc(s.nodes, func(n *node) bool { return n.name == name })
		return exporter >= 0
	})
	s.db.Kill()
	down := time.Now()
	if !blocking {
		s.awaitDeliveries(50)
	} else {
		s.await("rejections", func() bool {
			return s.count(func(m ledger.Message) bool { return m.Sent.After(down) && m.Bounced() }) >= 50
		})
		if n := s.count(func(m ledger.Message) bool { return m.Sent.After(down) && m.Delivered() }); n > 0 {
			s.t.Errorf("blocking mode delivered %d messages while PostgreSQL was down", n)
		}
	}
	s.db.Restart()
	s.awaitDeliveries(50)
	s.nodes[exporter].kill()
	s.awaitDeliveries(20)
	s.nodes[exporter].start()
	s.nodes[exporter].awaitReady(readyTime)
}

// checkRows waits until each delivered message has a row, and fails if any message has two.
func (s *databaseStage) checkRows() {
	s.t.Helper()
	conn, rows, delivered := s.db.Connect(s.t, postgrestest.Name), map[string]int{}, 0
	s.await("a row for each delivered message", func() bool {
		var (
			id string
			n  int
		)
		found, _ := conn.Query(s.t.Context(), `SELECT message_id, count(*) FROM muster.all_messages WHERE number IS NOT NULL GROUP BY 1`)
		if _, err := pgx.ForEachRow(found, []any{&id, &n}, func() error { rows[id] = n; return nil }); err != nil {
			return false // the schema is not there yet
		}
		delivered = 0
		for m := range s.chat.All() {
			if m.Delivered() && rows[m.ID] == 0 {
				return false
			}
			delivered += min(1, m.Deliveries)
		}
		return true
	})
	var twice int
	err := conn.QueryRow(s.t.Context(), `SELECT count(*) - count(DISTINCT message_id) FROM muster.all_messages`).Scan(&twice)
	if err != nil || twice > 0 {
		s.t.Fatalf("%d messages have a second row, %v", twice, err)
	}
	s.t.Logf("%d delivered messages have one row each", delivered)
}

var resultID = regexp.MustCompile(`<first[^>]*>([^<]+)</first><last>([^<]+)</last>`)

// checkPaging compares a MAM query before and after the messages have left the nodes.
func (s *databaseStage) checkPaging() {
	p := s.people[0]
	s.await("all clients", func() bool { return !slices.ContainsFunc(s.people, func(p *person) bool { return !p.online() }) })
	firstPage := func() (ends []byte) {
		s.await("a MAM result", func() bool {
			answer, _ := p.iq("set", `<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>20</max></set></query>`)
			m := resultID.FindSubmatch(answer)
			if m != nil {
				ends = bytes.Join(m[1:3], []byte(" "))
			}
			return m != nil
		})
		return ends
	}
	before, now := firstPage(), time.Now()
	s.nodes[0].set("postgresql.local_retention", "1s")
	s.await("the messages to move", func() bool { return now.Sub(s.status().MovedBefore) < 10*time.Second })
	if after := firstPage(); !bytes.Equal(before, after) {
		s.t.Errorf("the first page was %s and is now %s", before, after)
	}
}

// checkHungDatabase checks that a server that never answers causes errors, in time.
func (s *databaseStage) checkHungDatabase() {
	from, to := s.people[0], s.people[1]
	s.db.Freeze()
	hung := time.Now()
	from.write(to)
	s.await("a rejection", func() bool {
		return s.count(func(m ledger.Message) bool { return m.Sent.After(hung) && m.Bounced() }) == 1
	})
	if late := s.count(func(m ledger.Message) bool { return m.Sent.After(hung) && m.Bounces[0].Sub(m.Sent) > 5*time.Second }); late > 0 {
		s.t.Error("blocking mode took more than 5 s to reject a message")
	}
	s.db.Kill()
	answer, err := from.iq("set", `<query xmlns='urn:xmpp:mam:2'/>`)
	if err != nil || wire.Condition(answer) != "resource-constraint" {
		s.t.Errorf("MAM without PostgreSQL: %s, %v", answer, err)
	}
}

// checkHoldWaits checks that a hold on moved history is secured only once the database, which is down, has done its part.
func (s *databaseStage) checkHoldWaits() {
	s.nodes[0].must(http.MethodPost, "/operations/compliance.hold", complianceapi.NewHold{Name: "case", JIDs: []string{"pat@partner.example"}, AllowUnknown: true}, nil)
	secured := func() bool {
		var list struct{ Holds []complianceapi.HoldLine }
		s.nodes[0].must(http.MethodPost, "/operations/compliance.holds", struct{}{}, &list)
		return list.Holds[0].Secured
	}
	if eventually(8*time.Second, time.Second, secured) {
		s.t.Error("a hold was secured without the database")
	}
	s.db.Restart()
	s.await("the hold to be secured", secured)
}
