package scenarios_test

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/compliance"
	uploads "muster/feature/filetransfer/files"
	files "muster/feature/filetransfer/files/state"
	directory "muster/feature/identity/groups/state"
	retention "muster/feature/messaging/message"
	message "muster/feature/messaging/message/state"
	record "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// The kinds of data in a deletionWorld. Nothing protects the plain ones.
const (
	plainMessage    = "plain message"
	plainRoom       = "plain room message"
	plainRecord     = "plain record"
	plainFile       = "plain file"
	offlineMessage  = "undelivered message"
	heldMessage     = "held message from before recording"
	heldRoom        = "held room message from before recording"
	heldRecord      = "held record"
	heldFile        = "file of a held user"
	heldAttachment  = "attachment of a held record"
	ruledRecord     = "record under a longer rule"
	ruledAttachment = "attachment of a retained record"
	plainAttachment = "attachment of a plain record"
	peerAttachment  = "attachment of a peer's record"
	peerHeld        = "attachment of a peer's held record"
)

const testGrace = 10 * time.Minute

// fileKinds are the kinds that are files.
var fileKinds = []string{plainFile, heldFile, plainAttachment, heldAttachment, ruledAttachment, peerAttachment, peerHeld}

// deletionWorld has every kind of data. hal is under a legal hold, and tara's records are retained forever.
// The peer cluster has pat and holly, who is under a legal hold there.
type deletionWorld struct {
	*world
	fileSetup
	peer    *world
	network *simnet.Net
	disk    vfs.FS
	exists  map[string]func() bool
	rooms   []jid.JID
}

// fileSetup says how a deletionWorld has its files.
type fileSetup struct {
	age     time.Duration
	rowless bool              // only their bytes exist, as after a restore
	bucket  *buckettest.Store // nil: they are on the disk
}

var deletionUsers = []string{"ann", "ben", "hal", "tara", "otto"}

func at(name string) string { return name + "@" + domain }

func featureOf[F any](n *node) F {
	return n.features[slices.IndexFunc(n.features, func(f router.Feature) bool { _, ok := f.(F); return ok })].(F)
}

func withDeletionWorld(t *testing.T, setup fileSetup, test func(*deletionWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &deletionWorld{fileSetup: setup, network: simnet.New(1), disk: roomy{vfs.NewMem()}, exists: map[string]func() bool{}}
		w.world = newCluster(t, 1, onPeerNetwork(t, w.network, "a"), withDisk(t, w.disk), withPart(hugeArchive{}), w.upload)
		t.Cleanup(w.close)
		w.must(cluster.TimeConfirmEntry()) // the files have aged before the first probe
		w.peer = newCluster(t, 1, onPeerNetwork(t, w.network, "b"))
		t.Cleanup(w.peer.close)
		w.peer.addUser("pat", false)
		w.peer.addUser("holly", false)
		for _, c := range []*world{w.world, w.peer} {
			c.startRecording(false)
			c.must(config.SetEntry("retention.grace", testGrace.String(), 0))
		}
		pairWorlds(t, w.world, w.peer, "pat")
		w.fill()
		runner := jobs.NewRunner(w.machine, w.router.Logger())
		runner.Add(retention.NewRetention(retention.RetentionConfig{Control: w.machine, ControlLog: w.router.Proposer(), Messages: w.messages, Keeper: keeper{w.world},
			CatchUp: func(context.Context) error { return nil }, DiskUsage: hugeArchive{}.ArchiveSize, Logger: slog.New(slog.DiscardHandler),
			Holder: func(owner string) (time.Time, bool) {
				return time.Time{}, user.Exists(w.machine, owner) || !strings.HasSuffix(owner, "@"+domain)
			},
			Gone: func(uint32, uint64) (time.Time, bool) { return time.Time{}, false }}).Job())
		go runner.Run(t.Context(), func(jobs.Placement) bool { return true })
		if err := w.uploads().Begin(); err != nil {
			t.Fatal(err)
		}
		go w.uploads().Keep(t.Context())
		time.Sleep(time.Minute)
		test(w)
	})
}

// withDisk equips the only node of a cluster for storing files.
func withDisk(t *testing.T, disk vfs.FS) equipment {
	listener := end{done: make(chan struct{})}
	t.Cleanup(func() { close(listener.done) })
	return func(_ *node, env *router.Env) {
		env.FS, env.Reserve, env.Secrets = disk, func() int64 { return 0 }, safe{}
		env.Key = func(string) []byte { return []byte("key") }
		env.Listen = func(string) router.Listener { return listener }
	}
}

// keyOf returns the download key of a kind of file.
func keyOf(kind string) string {
	sum := sha256.Sum256([]byte(kind))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:20]))
}

// upload adds the users and their files before the node starts, so that the files age without it. A file's content is its kind.
func (w *deletionWorld) upload(n *node) {
	for _, name := range deletionUsers {
		n.w.addUser(name, false)
	}
	for _, kind := range fileKinds {
		id, sum := keyOf(kind), sha256.Sum256([]byte(kind))
		file := files.File{ID: id, Owner: at("ann"), Name: "a.pdf", Size: int64(len(kind)), Digest: sum[:], Copy: id + ".x", Holders: []uint32{1}}
		if kind == heldFile {
			file.Owner = at("hal")
		}
		if !w.rowless {
			n.w.must(files.PutEntry(file))
		}
		if w.bucket != nil {
			w.bucket.Put("c/"+file.Copy, []byte(kind), time.Now().AddDate(0, -1, 0))
			w.exists[kind] = func() bool { return w.bucket.Objects()["c/"+file.Copy] != nil }
			continue
		}
		path := "files/" + id[:2] + "/" + file.Copy
		if err := writeFile(w.disk, path, kind); err != nil {
			n.w.t.Fatal(err)
		}
		w.exists[kind] = func() bool { _, err := w.disk.Stat(path); return err == nil }
	}
	time.Sleep(w.age)
}

func writeFile(disk vfs.FS, path, content string) error {
	if err := disk.MkdirAll(disk.PathDir(path), 0o700); err != nil {
		return err
	}
	f, err := disk.Create(path, "test")
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(content))
	return errors.Join(err, f.Close())
}

type hugeArchive struct{}

func (hugeArchive) ArchiveSize() uint64 { return 1 << 40 }

func (a hugeArchive) FlushedArchiveSize(context.Context) (uint64, error) { return a.ArchiveSize(), nil }

func (w *deletionWorld) compliance() *compliance.Feature {
	return featureOf[*compliance.Feature](w.node)
}

func (w *deletionWorld) uploads() *uploads.Feature { return featureOf[*uploads.Feature](w.node) }

func (w *world) writeMessageLog(e *log.Entry) []byte {
	results, err := keeper{w}.Propose(context.Background(), e)
	if err != nil || results[0].Err != nil {
		w.t.Fatal(err, results)
	}
	return results[0].Value
}

func (w *deletionWorld) fill() {
	recorded := func(text string) func() bool {
		return func() bool {
			return slices.ContainsFunc(w.recorded(0), func(line string) bool { return strings.HasSuffix(line, " "+text) })
		}
	}
	stanza := func(from, to, text string) []byte {
		return []byte("<message type='chat' from='" + from + "/x' to='" + to + "'><body>" + text + "</body></message>")
	}
	store := func(kind, from, to string, queue int) {
		n, _ := message.PutResult(w.writeMessageLog(message.PutEntry(message.Put{From: from, To: to, XML: stanza(from, to, kind), KeepSent: strings.HasSuffix(to, "@"+domain), KeepReceived: true, Limit: queue})))
		w.exists[kind] = func() bool { _, ok := message.ByNumber(w.messages, n); return ok || recorded(kind)() }
	}
	linking := func(kind, to, file string) *log.Entry {
		return record.RecordEntry(record.Record{Type: record.Chat, From: at("ann"), To: to, XML: stanza(at("ann"), to, kind), Files: []string{keyOf(file)}}, []byte(kind))
	}
	link := func(kind, to, file string) {
		w.writeMessageLog(linking(kind, to, file))
		w.exists[kind] = recorded(kind)
	}
	store(offlineMessage, at("ann"), at("otto"), 10)
	store(plainMessage, at("ann"), at("ben"), 0)
	store(heldMessage, at("ann"), at("hal"), 0)
	for kind, author := range map[string]string{plainRoom: "ann", heldRoom: "hal"} {
		room := jid.MustParse(author + "@conference." + domain)
		w.run("room.create", map[string]any{"room": room.String(), "owner": at(author)})
		store(kind, at(author), room.String(), 0)
		w.rooms = append(w.rooms, room)
	}
	link(plainRecord, at("ben"), plainAttachment)
	link(heldRecord, at("hal"), heldAttachment)
	link(ruledRecord, at("tara"), ruledAttachment)
	if w.rowless { // only its record tells whose it is
		w.writeMessageLog(record.RecordEntry(record.Record{Type: record.Upload, From: at("hal"), Files: []string{keyOf(heldFile)}}, []byte(heldFile)))
	}
	w.peer.writeMessageLog(linking("plain", at("pat"), peerAttachment))
	w.peer.writeMessageLog(linking("held", at("holly"), peerHeld))
	w.peer.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("holly")}}, nil)
	w.must(directory.RosterEntry("g2", "Interns", []string{at("otto")}, nil))
	w.must(record.RuleEntry(record.Rule{Scope: record.Group, Name: "g2", Title: "Interns", Period: time.Second}))
	w.must(directory.RosterEntry("g1", "Traders", []string{at("tara")}, nil))
	w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Traders", "period": "forever"}, nil)
	w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("hal")}}, nil)
}

func (w *world) call(name string, in map[string]any, out any) error {
	return w.router.Executor().Call(operation.As(context.Background(), operation.Caller{Name: at("root"), Role: operation.Administrator}), name, in, out)
}

func (w *deletionWorld) run(name string, in map[string]any) {
	w.t.Helper()
	if err := w.call(name, in, nil); err != nil {
		w.t.Fatalf("%s: %v", name, err)
	}
}

func (w *deletionWorld) wantDeleted(when string, want ...string) {
	w.t.Helper()
	for kind, exists := range w.exists {
		if deleted := !exists(); deleted != slices.Contains(want, kind) {
			w.t.Errorf("%s: %s: deleted is %v", when, kind, deleted)
		}
	}
}

func (w *deletionWorld) alarmed() bool {
	return slices.ContainsFunc(w.compliance().Alarms(), func(a health.Alarm) bool { return a.Name == "retention-pending" })
}

func (w *deletionWorld) deleteUsers() {
	for _, name := range deletionUsers {
		w.must(user.PurgeEntry(at(name)))
	}
}
