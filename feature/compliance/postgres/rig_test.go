//go:build crash && linux

package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/feature/compliance/postgres/postgrestest"
	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/log"
	"muster/router/jobs"
)

const (
	alice = "alice@example.com"
	bob   = "bob@example.com"
	carol = "carol@example.com"
	lobby = "lobby@conference.example.com"
	day   = 24 * time.Hour
)

// rig is the feature on both state machines and a real database, without a router.
type rig struct {
	jumps  []fsm.Jump // see probed
	window time.Duration

	*Feature
	t                  testing.TB
	server             *postgrestest.Server
	db                 *pgx.Conn
	controls, journals *fsmtest.Rig
	exporter           *exporter

	mu  sync.Mutex
	now time.Time // of the next entry
}

type fixedVault string

func (fixedVault) Seal(string, string) ([]byte, error) { return nil, nil }
func (v fixedVault) Open(string) (string, error)       { return string(v), nil }

func newDatabase(t testing.TB, server *postgrestest.Server, options string) string {
	name := fmt.Sprintf("test_%x", rand.Uint64())
	if _, err := server.Connect(t, postgrestest.Name).Exec(t.Context(), "CREATE DATABASE "+name+" "+options); err != nil {
		t.Fatal(err)
	}
	return name
}

// newRig returns a cluster whose clock starts 100 days ago, and empties the database.
func newRig(t testing.TB, server *postgrestest.Server) *rig {
	r := rigOver(t, server, fsmtest.NewStore(), fsmtest.NewStore(), time.Now().Add(-100*day).Truncate(time.Second))
	r.exec(`DROP SCHEMA IF EXISTS muster CASCADE`)
	r.found("c-1")
	return r
}

func rigOver(t testing.TB, server *postgrestest.Server, control, messages *fsmtest.Store, now time.Time) *rig {
	r := &rig{t: t, server: server, db: server.Connect(t, postgrestest.Name), now: now, window: 14 * day}
	modules := []fsm.Module{compliance.Module(), groups.Module(), duties.Module(), rooms.Module(), restore.Module(), audit.Module()}
	r.controls = fsmtest.Over(t, control, append(modules, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(modules...)))...)
	r.journals = fsmtest.OverLog(t, messages, log.Message, cluster.MessageModule(), message.Module(), message.PastModule(), compliance.MessageModule())
	r.Feature = &Feature{vault: fixedVault(postgrestest.Name), control: probed{r.controls.M, r}, messages: r.journals.M, log: r, logs: r,
		restoreWindow: func(fsm.Reader) time.Duration { return r.window },
		live:          config.NewLive(r.controls.M, 1), logger: slog.New(slog.DiscardHandler)}
	r.Feature.change = func(_ context.Context, entries ...*log.Entry) error { r.change(entries...); return nil }
	r.schema = r.schemaOfRelease
	r.jobs = jobs.NewRunner(r.control, r.logger)
	r.client = newClient(nil, r.live, r.password)
	r.exporter = r.newExporter()
	t.Cleanup(r.client.close)
	return r
}

// schemaOfRelease has a cluster of version 6 write the database that release 1.6 leaves behind.
func (r *rig) schemaOfRelease() int {
	if cluster.AtLeast(r.control, user.SinceAccountIDs) {
		return newestSchema()
	}
	return tagSchema
}

// probed is a control log whose time has reached the present, although the rig dates its entries in the past.
type probed struct {
	*fsm.Machine
	r *rig
}

func (p probed) Clock() fsm.Clock { return fsm.Clock{Now: time.Now(), Jumps: p.r.jumps} }

var firstNode = cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}

func (r *rig) found(id string) {
	r.install(id)
	r.configure()
}

func (r *rig) install(id string) { r.installAt(id, log.NewestVersion) }

func (r *rig) installAt(id string, version log.ClusterVersion) {
	r.change(cluster.InitEntry(cluster.Init{ID: id, Name: "acme", Version: version, Node: firstNode}), config.AddDomainEntry("example.com"))
	for _, name := range []string{alice, bob, carol} {
		r.change(user.CreateEntry(user.User{Name: name, IM: true}))
	}
	for v := log.ClusterVersion(2); v <= version; v++ {
		r.apply(cluster.MessageVersionEntry(v))
	}
}

func (r *rig) configure() {
	r.set("postgresql.authorities", r.server.Certificate())
	r.set("postgresql.servers", r.server.Address)
}

// copy returns another node with the state of this moment.
func (r *rig) copy() *rig {
	return rigOver(r.t, r.server, r.controls.Store.Copy(), r.journals.Store.Copy(), r.now)
}

// Propose implements router.Proposer.
func (r *rig) Propose(_ context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now = r.now.Add(time.Millisecond)
	for _, e := range entries {
		e.Time = r.now
	}
	return r.journals.Apply(entries...), nil
}

// CatchUpLogs implements Logs.
func (*rig) CatchUpLogs(context.Context) error { return nil }

// secure marks all holds as secured, as the compliance feature does.
func (r *rig) secure() {
	for _, h := range compliance.Holds(r.control) {
		r.change(compliance.SecureEntry(h.Name, h.Revision))
	}
}

func (r *rig) apply(entries ...*log.Entry) fsm.Result {
	r.t.Helper()
	results, _ := r.Propose(r.t.Context(), entries...)
	for _, res := range results {
		if res.Err != nil {
			r.t.Fatal(res.Err)
		}
	}
	return results[len(results)-1]
}

func (r *rig) change(entries ...*log.Entry) {
	r.t.Helper()
	for _, e := range entries {
		e.Time = r.now
	}
	r.controls.Must(entries...)
	r.live.Reload()
}

func (r *rig) set(name, value string) {
	r.t.Helper()
	r.change(config.SetEntry(name, value, 0))
}

func chatXML(from, to, body string) []byte {
	return fmt.Appendf(nil, `<message from="%s/desk" to="%s" type="chat" id="m%x"><body>%s</body></message>`, from, to, rand.Uint32(), body)
}

// chat returns a message for both archives.
func chat(from, to, body string, recorded bool) message.Put {
	put := message.Put{From: from, To: to, XML: chatXML(from, to, body), SenderID: rand.Uint64(), RecipientID: rand.Uint64(), KeepSent: true, KeepReceived: true}
	if recorded {
		put.Record = compliance.Attachment(compliance.Record{Type: compliance.Chat, From: from + "/desk", To: to})
	}
	return put
}

func groupchat(from, body string, recorded bool) message.Put {
	nick := lobby + "/" + from[:1]
	put := message.Put{From: from, To: lobby, XML: fmt.Appendf(nil, `<message from="%s" to="%s" type="groupchat"><body>%s</body></message>`, nick, lobby, body),
		SenderID: rand.Uint64(), RecipientID: rand.Uint64(), KeepReceived: true}
	if recorded {
		put.Record = compliance.Attachment(compliance.Record{Type: compliance.Groupchat, From: nick, To: lobby, Room: lobby, RealFrom: from + "/desk"})
	}
	return put
}

func (r *rig) put(p message.Put) uint64 {
	r.t.Helper()
	n, _ := message.PutResult(r.apply(message.PutEntry(p)).Value)
	return n
}

// try runs the exporter until it has nothing left to do, or fails.
func (r *rig) try() error {
	for more := true; more; {
		var err error
		r.exporter.checked, r.exporter.maintained = time.Time{}, time.Time{}
		if more, err = r.exporter.round(r.t.Context()); err != nil {
			return err
		}
	}
	return nil
}

func (r *rig) drain() {
	r.t.Helper()
	if err := r.try(); err != nil {
		r.t.Fatal(err)
	}
}

// moveAll leaves no message on the nodes.
func (r *rig) moveAll() {
	r.t.Helper()
	r.set("postgresql.local_retention", "1h")
	r.drain()
	r.set("postgresql.local_retention", "0s")
	if n, _ := firstFrom(r.messages, 0); n != 0 {
		r.t.Fatalf("message %d is still on the node", n)
	}
}

func (r *rig) fails(want string) {
	r.t.Helper()
	if err := r.try(); err == nil || !strings.Contains(err.Error(), want) {
		r.t.Fatalf("the export ended with %v, want %q", err, want)
	}
}

func (r *rig) exec(sql string) {
	r.t.Helper()
	if _, err := r.db.Exec(r.t.Context(), sql); err != nil {
		r.t.Fatal(err)
	}
}

// wantSQL compares a statement's only column, joined by spaces.
func (r *rig) wantSQL(sql, want string) {
	r.t.Helper()
	rows, _ := r.db.Query(r.t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
	got, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) { return string(row.RawValues()[0]), nil })
	if err != nil || strings.Join(got, " ") != want {
		r.t.Errorf("%s:\n got %q, %v\nwant %q", sql, strings.Join(got, " "), err, want)
	}
}

func (r *rig) wantRows(want string) {
	r.t.Helper()
	r.wantSQL(`SELECT body_string FROM muster.jm ORDER BY sent_at`, want)
}

func (r *rig) mam(q message.Query) (page message.Page, err error) {
	err = r.ReadArchive(r.t.Context(), r.messages, q.Owner, func(_ context.Context, from fsm.Reader) (err error) {
		page, err = message.Read(from, q)
		return err
	})
	return page, err
}

func (r *rig) wantArchive(owner, want string) []message.Message {
	r.t.Helper()
	page, err := r.mam(message.Query{Owner: owner, Max: 100})
	var got []string
	for _, m := range page.Messages {
		got = append(got, (&compliance.Record{XML: m.XML}).Body())
	}
	if err != nil || strings.Join(got, " ") != want {
		r.t.Errorf("the archive of %s has %q, %v; want %q", owner, got, err, want)
	}
	return page.Messages
}

func (r *rig) wantFound(q compliance.Query, want string) {
	r.t.Helper()
	q.Max = 100
	page, err := r.Search(r.t.Context(), q)
	var got []string
	for _, rec := range page.Records {
		got = append(got, rec.Text())
	}
	if err != nil || strings.Join(got, " ") != want {
		r.t.Errorf("the search found %q, %v; want %q", got, err, want)
	}
}
