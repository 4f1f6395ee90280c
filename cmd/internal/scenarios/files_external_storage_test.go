package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/filetransfer/files"
	filestate "muster/feature/filetransfer/files/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
	"muster/router"
	"muster/router/stanza"
)

// safe has the secret that opens everything.
type safe struct{}

func (safe) Seal(_, secret string) ([]byte, error) { return []byte(secret), nil }

func (safe) Open(name string) (string, error) {
	if name == "peering.ca" { // never rotated
		return "", nil
	}
	return fileservertest.Password, nil
}

// links are the ways between the nodes' files.
type links struct {
	mu    sync.Mutex
	ends  map[uint32]chan net.Conn
	conns map[uint32][]net.Conn // of a node, by either end
	delay atomic.Int64          // of each write, in nanoseconds
	done  chan struct{}
}

// delayed is a connection with latency.
type delayed struct {
	net.Conn
	delay *atomic.Int64
}

func (d delayed) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(d.delay.Load()))
	return d.Conn.Write(b)
}

// close ends all listeners.
func (l *links) close() { close(l.done) }

func (l *links) dial(from, to uint32) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ends[from] == nil || l.ends[to] == nil {
		return nil, errors.New("that node is dead")
	}
	a, b := net.Pipe()
	for _, n := range []uint32{from, to} {
		l.conns[n] = append(l.conns[n], a, b)
	}
	l.ends[to] <- delayed{b, &l.delay}
	return delayed{a, &l.delay}, nil
}

func (l *links) cut(node uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.ends, node)
	for _, c := range l.conns[node] {
		c.Close()
	}
}

// end is where a node takes connections.
type end struct {
	conns chan net.Conn
	done  chan struct{}
}

func (e end) Accept() (net.Conn, uint32, error) {
	select {
	case conn := <-e.conns:
		return conn, 0, nil
	case <-e.done:
		return nil, 0, net.ErrClosed
	}
}

func (end) Close() error { return nil }

// sender is a world in which alice sends files, and time is real.
type sender struct {
	*world
	t     *testing.T
	f     *files.Feature // of the first node
	all   map[uint32]*files.Feature
	disks map[uint32]vfs.FS
	links links
	alice *client
	full  atomic.Uint32 // the node whose disk is full
}

// roomy is a file system that reports free space.
type roomy struct{ vfs.FS }

func (roomy) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 40}, nil
}

func newSender(t *testing.T, nodes uint32) *sender {
	s := &sender{t: t, all: map[uint32]*files.Feature{}, disks: map[uint32]vfs.FS{}, links: links{ends: map[uint32]chan net.Conn{}, conns: map[uint32][]net.Conn{}, done: make(chan struct{})}}
	s.world = newCluster(t, nodes, equipment(func(n *node, env *router.Env) {
		for _, f := range n.features {
			if k, ok := f.(*files.Feature); ok {
				s.all[n.id] = k
			}
		}
		listener := end{make(chan net.Conn, 100), s.links.done}
		s.links.ends[n.id] = listener.conns
		spare := func() int64 {
			if s.full.Load() == n.id {
				return math.MaxInt64 / 3
			}
			return 0
		}
		s.disks[n.id] = roomy{vfs.NewMem()}
		env.FS, env.Reserve, env.Secrets = s.disks[n.id], spare, safe{}
		env.Key = func(string) []byte { return []byte("key") }
		env.Dial = func(_ context.Context, to uint32, _ string) (net.Conn, error) { return s.links.dial(n.id, to) }
		env.Listen = func(string) router.Listener { return listener }
	}))
	s.real, s.f = true, s.all[1]
	t.Cleanup(s.close)
	s.set("files.address", "https://files.example.com")
	s.addUser("alice", false)
	for _, f := range s.all {
		if err := f.Begin(); err != nil {
			t.Fatal(err)
		}
	}
	s.alice = s.loginAt(nodes, "alice/phone")
	return s
}

// arriving returns how many bytes a node has of files that are not whole.
func (s *sender) arriving(node uint32) (size int64) {
	names, _ := s.disks[node].List("files/new")
	for _, name := range names {
		if info, err := s.disks[node].Stat("files/new/" + name); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (s *sender) set(name, value string) { s.must(config.SetEntry(name, value, 0)) }

// until waits until something holds.
func (s *sender) until(what string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("never: %s", what)
		}
	}
}

// slot asks for an address for a file.
func (s *sender) slot(size int) (id, name, slot string, err error) {
	s.t.Helper()
	s.alice.take()
	s.alice.send("<iq type='get' id='s' to='upload.example.com'><request xmlns='" + stanza.NSUpload + "' filename='a b.txt' size='" + strconv.Itoa(size) + "' content-type='text/plain'/></iq>")
	var answer *stanza.Packet
	s.until("an answer", func() bool {
		for _, p := range s.alice.take() {
			if p.ID == "s" {
				answer = p
			}
		}
		return answer != nil
	})
	if answer.Type == stanza.TypeError {
		return "", "", "", errors.New(string(answer.AppendTo(nil)))
	}
	payload, _ := answer.Payload()
	put, err := url.Parse(answer.Element(payload).Find(stanza.NSUpload, "put").Attr("url"))
	if err != nil {
		s.t.Fatal(err)
	}
	id, name, _ = strings.Cut(strings.TrimPrefix(put.Path, files.Path), "/")
	return id, name, put.Query().Get("slot"), nil
}

// send puts a file as alice's client does, and returns its id.
func (s *sender) send(content string) (id string, err error) {
	s.t.Helper()
	id, name, slot, err := s.slot(len(content))
	if err != nil {
		return "", err
	}
	return id, s.f.Receive(s.t.Context(), id, name, slot, int64(len(content)), strings.NewReader(content))
}

func (s *sender) fetch(id string, from int64) (string, error) { return s.fetchAt(1, id, from) }

func (s *sender) fetchAt(node uint32, id string, from int64) (string, error) {
	file, err := s.all[node].Find(s.t.Context(), id)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if _, err := file.Seek(from, io.SeekStart); err != nil {
		return "", err
	}
	b, err := io.ReadAll(file)
	return string(b), err
}

// TestBucket: new files go to the bucket from the moment it is set, old ones stay, what is deleted leaves it, and a
// bucket that fails is told of and harms nothing else.
func TestBucket(t *testing.T) {
	s, store := newSender(t, 1), buckettest.New(t)
	old, err := s.send("on the disk")
	if err != nil {
		t.Fatal(err)
	}
	s.set("files.bucket", store.Address)
	s.set("files.bucket_key", store.Key)
	s.set("files.storage", "bucket")
	id, err := s.send("in the bucket")
	if err != nil || len(store.Objects()) != 1 {
		t.Fatalf("%v, %d objects", err, len(store.Objects()))
	}
	for id, want := range map[string]string{old: "the disk", id: "the bucket"} {
		if got, err := s.fetch(id, 3); err != nil || got != want {
			t.Errorf("%q, %v", got, err)
		}
	}
	var heads atomic.Int64
	store.Deny(func(r *http.Request) bool {
		if r.Method == http.MethodHead && strings.Contains(r.URL.Path, id) {
			heads.Add(1)
		}
		return false
	})
	export := func() error {
		_, content, err := s.f.Evidence(t.Context(), id)
		if err == nil {
			content.Close()
		}
		return err
	}
	if err := export(); err != nil || heads.Load() != 1 {
		t.Errorf("an export sent %d HEAD requests: %v", heads.Load(), err)
	}
	store.Break(true)
	if _, err := s.fetch(id, 0); !fault.Is(err, fault.Unavailable) || !strings.Contains(fault.Public(err), "try again later") {
		t.Errorf("from a broken store: %v", err)
	}
	if _, err := s.send("x"); err == nil || !strings.Contains(err.Error(), "wait") {
		t.Errorf("to a broken store: %v", err)
	}
	if alarms := s.f.Alarms(); len(alarms) != 1 || alarms[0].Name != "files-bucket" {
		t.Errorf("%+v", alarms)
	}
	if got, err := s.fetch(old, 0); err != nil || got != "on the disk" {
		t.Errorf("from the disk: %q, %v", got, err)
	}
	store.Break(false)
	if err := export(); !fault.Is(err, fault.Unavailable) {
		t.Errorf("an export tried a bucket that is known to be failing: %v", err)
	}
	if _, err := s.fetch(id, 0); err != nil || len(s.f.Alarms()) != 0 {
		t.Errorf("when it is back: %v, %+v", err, s.f.Alarms())
	}
	s.do("file.delete", []string{"files=" + id})
	s.until("the object goes", func() bool { return len(store.Objects()) == 0 })
}

// TestBucketRefusals: an object that cannot be deleted stops nothing, and a rejected key is not used again until it changes.
func TestBucketRefusals(t *testing.T) {
	s, store := newSender(t, 1), buckettest.New(t)
	s.set("files.bucket", store.Address)
	s.set("files.bucket_key", store.Key)
	s.set("files.storage", "bucket")
	s.addUser(`o\27brien`, false)
	s.alice = s.loginAt(1, `o\27brien/phone`)
	var ids []string
	for range 3 {
		id, err := s.send("content")
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	store.Deny(func(r *http.Request) bool {
		return strings.Contains(r.URL.Path, ids[0]) || r.URL.Query().Has("uploads")
	})
	s.do("file.delete", []string{"files=" + ids[0]})
	s.do("file.delete", []string{"files=" + ids[1]})
	s.until("the second object is deleted", func() bool { return len(store.Objects()) == 2 })
	if _, err := s.send("more"); err != nil || len(s.f.Alarms()) != 0 {
		t.Errorf("after refusals: %v, %+v", err, s.f.Alarms())
	}

	s.set("files.bucket_key", "other")
	_, _ = s.fetch(ids[2], 0)
	if _, err := s.fetch(ids[2], 0); err == nil || !strings.Contains(err.Error(), "suspended") || !strings.Contains(s.f.Alarms()[0].Reason, "unknown access key ID") {
		t.Errorf("with a wrong key: %v, %+v", err, s.f.Alarms())
	}
	s.set("files.bucket_key", store.Key)
	if got, err := s.fetch(ids[2], 0); got != "content" || len(s.f.Alarms()) != 0 {
		t.Errorf("with the right key: %v, %+v", err, s.f.Alarms())
	}
}

// TestCopiesSkipRefusedFile: a file that the SFTP server refuses stays queued and is reported, and the others are copied.
func TestCopiesSkipRefusedFile(t *testing.T) {
	dir := t.TempDir() // first, so that it is removed after the server has stopped
	s, server := newSender(t, 1), fileservertest.New(t, "")
	s.set("files.copies", "sftp://muster@"+server.Address+dir)
	var ids []string
	for range 3 {
		id, err := s.send("content")
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	first, _ := filestate.Get(s.node.router.State(), slices.Min(ids))
	if err := os.MkdirAll(filepath.Join(dir, first.Time.UTC().Format("20060102/15"), first.ID+" "+first.Name, "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	s.set("files.copies_host_key", server.Key)
	s.until("only the refused file is queued", func() bool {
		queued := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !filestate.WaitsForCopy(s.node.router.State(), id) })
		alarms := s.f.Alarms()
		return slices.Equal(queued, []string{first.ID}) && len(alarms) == 1 && strings.Contains(alarms[0].Reason, first.Name)
	})
}

// TestCopies: a file server gets a copy of every file that came since it was named, also of those that came while it was away.
func TestCopies(t *testing.T) {
	s, dir := newSender(t, 1), filepath.Join(t.TempDir(), "copies")
	if _, err := s.send("before"); err != nil {
		t.Fatal(err)
	}
	server := fileservertest.New(t, "")
	s.set("files.copies", "sftp://muster@"+server.Address+dir)
	if _, err := s.send("held up"); err != nil {
		t.Fatal(err)
	}
	s.until("an alarm", func() bool { a := s.f.Alarms(); return len(a) == 1 && strings.Contains(a[0].Reason, server.Key) })
	s.set("files.copies_host_key", server.Key)
	if _, err := s.send("copied"); err != nil {
		t.Fatal(err)
	}
	copies := func() (all [][]byte) {
		found, _ := filepath.Glob(filepath.Join(dir, "*", "*", "* a b.txt"))
		for _, name := range found {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Error(err)
			}
			all = append(all, b)
		}
		return all
	}
	s.until("both copies", func() bool { return len(copies()) == 2 })
	all := bytes.Join(copies(), nil)
	if !bytes.Contains(all, []byte("held up")) || !bytes.Contains(all, []byte("copied")) {
		t.Errorf("%q", all)
	}
	s.until("no alarm", func() bool { return len(s.f.Alarms()) == 0 })
}

// TestGoesOnElsewhere: an upload that breaks off goes on at another node from where it was, also when the node that took it is dead.
func TestGoesOnElsewhere(t *testing.T) {
	content := strings.Repeat("0123456789abcdef", 100_000)
	half := len(content) / 2
	for name, dies := range map[string]bool{"the node lives": false, "the node is dead": true} {
		t.Run(name, func(t *testing.T) {
			s := newSender(t, 3)
			id, name, slot, err := s.slot(len(content))
			if err != nil {
				t.Fatal(err)
			}
			out, in := io.Pipe()
			broke := make(chan error)
			go func() { broke <- s.f.Receive(t.Context(), id, name, slot, int64(len(content)), out) }()
			if _, err := io.WriteString(in, content[:half]); err != nil {
				t.Fatal(err)
			}
			if dies {
				s.until("the second copy has it all", func() bool { return s.arriving(2)+s.arriving(3) == int64(half) })
				s.links.cut(1)
				s.down(1)
			}
			in.CloseWithError(errors.New("the network is gone"))
			if err := <-broke; err == nil {
				t.Fatal("half a file was taken")
			}
			s.until("the others know that it broke off", func() bool { got, _, _ := s.all[2].Arrived(id, slot); return got > 0 })
			for _, at := range []uint32{2, 3} {
				got, whole, err := s.all[at].Arrived(id, slot)
				if err != nil || whole || got != int64(half) {
					t.Fatalf("node %d says that %d of %d bytes are there, %v", at, got, half, err)
				}
			}
			if err := s.all[2].Continue(t.Context(), id, name, slot, int64(half), int64(len(content)-half), strings.NewReader(content[half:])); err != nil {
				t.Fatal(err)
			}
			for _, at := range []uint32{2, 3} {
				if got, err := s.fetchAt(at, id, 0); err != nil || got != content {
					t.Errorf("node %d gives %d bytes, %v", at, len(got), err)
				}
			}
		})
	}
}
