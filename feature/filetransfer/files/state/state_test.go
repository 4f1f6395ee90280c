package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/store"
)

var (
	alice  = jid.MustParse("alice@example.com")
	bob    = jid.MustParse("bob@example.com")
	digest = bytes.Repeat([]byte{1}, 32)
)

func rig(t *testing.T) *fsmtest.Rig { return rigAt(t, log.NewestVersion) }

func rigAt(t *testing.T, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: version, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), user.CreateEntry(user.User{Name: bob.String()}))
	return r
}

func file(id string, owner jid.JID, size int64) state.File {
	return state.File{ID: id, Owner: owner.String(), Name: id + ".jpg", Type: "image/jpeg", Size: size, Digest: digest, Copy: id + ".x", Holders: []uint32{1, 2}}
}

func usage(r *fsmtest.Rig, owner jid.JID) string {
	files, size := state.Usage(r.M, owner)
	return fmt.Sprint(files, " ", size)
}

// TestCounted: what users have is counted as files come, go, and go with their owner.
func TestCounted(t *testing.T) {
	r := rig(t)
	r.Must(state.PutEntry(file("a", alice, 10)), state.PutEntry(file("b", alice, 0)), state.PutEntry(file("c", bob, 5)))
	if a, all := usage(r, alice), usage(r, jid.JID{}); a != "2 10" || all != "3 15" {
		t.Errorf("alice has %s, all have %s", a, all)
	}
	got, ok := state.Get(r.M, "a")
	if !ok || got.Name != "a.jpg" || got.Owner != alice.String() || !got.Time.After(fsmtest.Start) || len(state.Of(r.M, alice)) != 2 {
		t.Errorf("%v %+v", ok, got)
	}
	r.Must(state.HoldEntry(state.File{ID: "a", Holders: []uint32{3}}, state.File{ID: "gone", Holders: []uint32{3}}))
	if got, _ := state.Get(r.M, "a"); len(got.Holders) != 1 || got.Holders[0] != 3 || got.Size != 10 {
		t.Errorf("after it was placed anew: %+v", got)
	}
	r.Must(state.RemoveEntry("b", "gone"))
	if gone, ok := state.DecodeGone(r.Changes[0]); !ok || gone.Copy != "b.x" {
		t.Errorf("the change says %v %+v", ok, gone)
	}
	r.Must(user.PurgeEntry(alice.String()))
	if a, all := usage(r, alice), usage(r, jid.JID{}); a != "0 0" || all != "1 5" {
		t.Errorf("after her account was deleted alice has %s, all have %s", a, all)
	}
	r.Verify()
}

func TestErasedUsersFiles(t *testing.T) {
	for version, kept := range map[log.ClusterVersion]bool{log.LastingFiles - 1: false, log.LastingFiles: true} {
		r := rigAt(t, version)
		r.Must(state.PutEntry(file("a", alice, 10)))
		r.Must(user.EraseEntry(alice.String()))

		got, exists := state.Get(r.M, "a")
		if exists != kept || kept && !user.IsAlias(got.Owner) || usage(r, alice) != "0 0" {
			t.Errorf("version %d: %+v, and the JID has %s", version, got, usage(r, alice))
		}
		r.Verify()
	}
}

func TestQuotaCountsLastYear(t *testing.T) {
	for version, freed := range map[log.ClusterVersion]bool{log.LastingFiles - 1: false, log.LastingFiles: true} {
		r := rigAt(t, version)
		r.Must(config.SetEntry("files.quota", "2", 0), state.PutEntry(file("a", alice, 2<<20)))
		putAfter := func(days int, id string, size int64) error {
			e := state.PutEntry(file(id, alice, size))
			e.Time = fsmtest.Start.AddDate(0, 0, days)
			return r.Apply(e)[0].Err
		}

		if err := putAfter(364, "b", 1); !fault.Is(err, fault.Overloaded) {
			t.Errorf("version %d, within the year: %v", version, err)
		}
		if err := putAfter(366, "b", 2<<20); (err == nil) != freed {
			t.Errorf("version %d, after the year: %v", version, err)
		}
		if err := putAfter(367, "c", 1); !fault.Is(err, fault.Overloaded) {
			t.Errorf("version %d, in the second year: %v", version, err)
		}
	}
}

func TestRefused(t *testing.T) {
	r := rig(t)
	r.Must(state.PutEntry(file("a", alice, 1<<20)))
	r.Refused(state.PutEntry(file("a", bob, 1)), fault.Conflict)
	r.Refused(state.PutEntry(file("b", jid.MustParse("carol@example.com"), 1)), fault.NotFound)
	r.Refused(state.PutEntry(state.File{ID: "b", Owner: alice.String()}), fault.BadRequest)
	long := file("b", alice, 1)
	long.Name = strings.Repeat("n", 2000)
	r.Refused(state.PutEntry(long), fault.TooLarge)
	r.Refused(state.RemoveEntry(make([]string, state.MaxFiles+1)...), fault.TooLarge)
	r.Must(config.SetEntry("files.quota", "2", 0), state.PutEntry(file("b", alice, 1<<20)))
	r.Refused(state.PutEntry(file("c", alice, 1)), fault.Overloaded)
	r.Must(config.SetEntry("files.space", "3", 0), state.PutEntry(file("c", bob, 1<<20)))
	r.Refused(state.PutEntry(file("d", bob, 1)), fault.Overloaded)
	r.Verify()
}

// TestTrail: what happened is told latest first, each event once, and forgotten when its time is over.
func TestTrail(t *testing.T) {
	r := rig(t)
	at := time.Unix(1_700_000_000, 0)
	sent := state.Event{Time: at, Mark: 1, What: state.Sent, File: "a", Name: "a.jpg", Who: alice.String(), To: bob.String()}
	fetched := state.Event{Time: at.Add(time.Hour), Mark: 2, What: state.Fetched, File: "a", Who: bob.String(), From: "192.0.2.1"}
	r.Must(state.TrailEntry(sent, fetched), state.TrailEntry(sent))
	told := func() (all []state.Event) {
		state.Trail(r.M, func(e state.Event) bool { all = append(all, e); return true })
		return all
	}
	if got := told(); len(got) != 2 || got[0] != fetched || got[1] != sent {
		t.Errorf("%+v", got)
	}
	r.Refused(state.TrailEntry(make([]state.Event, state.MaxEvents+1)...), fault.TooLarge)
	r.Must(state.ForgetEntry(fetched.Time))
	if oldest, ok := state.Oldest(r.M); len(told()) != 1 || !ok || !oldest.Equal(fetched.Time) {
		t.Errorf("%+v", told())
	}
	r.Verify()
}

// TestJudged: a file that is to be checked waits for its verdict, which says why it is refused.
func TestJudged(t *testing.T) {
	r := rig(t)
	waits := file("a", alice, 1)
	waits.Verdict = state.Awaited
	r.Must(state.PutEntry(waits), state.PutEntry(file("b", alice, 1)))
	verdict := func(id string) string {
		f, _ := state.Get(r.M, id)
		return f.Verdict.String() + f.Reason
	}
	if verdict("a") != "AWAITED" || verdict("b") != "GOOD" {
		t.Errorf("%s, %s", verdict("a"), verdict("b"))
	}
	r.Must(state.JudgeEntry("a", state.Refused, ": a virus"), state.JudgeEntry("gone", state.Good, ""))
	if verdict("a") != "REFUSED: a virus" {
		t.Error(verdict("a"))
	}
	r.Verify()
}

// TestCopies: a file that comes while a file server is named waits for its copy there, until it has one or is gone.
func TestCopies(t *testing.T) {
	r := rig(t)
	waiting := func() (all string) {
		state.Uncopied(r.M, func(f state.File) bool { all += f.ID; return true })
		return all
	}
	r.Must(state.PutEntry(file("a", alice, 1)), config.SetEntry("files.copies", "sftp://muster@files.example.com/srv/muster", 0))
	r.Must(state.PutEntry(file("b", alice, 1)), state.PutEntry(file("c", bob, 1)), state.PutEntry(file("d", bob, 1)))
	if got := waiting(); got != "bcd" || !state.WaitsForCopy(r.M, "b") || state.WaitsForCopy(r.M, "a") || len(state.Of(r.M, bob)) != 2 {
		t.Errorf("%q wait", got)
	}
	r.Must(state.CopiedEntry("b", "gone"), state.RemoveEntry("c"), user.PurgeEntry(bob.String()))
	if got := waiting(); got != "" {
		t.Errorf("%q still wait", got)
	}
	r.Refused(state.CopiedEntry(make([]string, state.MaxFiles+1)...), fault.TooLarge)
	for _, wrong := range []string{"files.example.com/srv", "sftp://files.example.com/srv", "sftp://a:b@files.example.com/srv", "sftp://a@files.example.com/", "sftp://a@files.example.com/../"} {
		r.Refused(config.SetEntry("files.copies", wrong, 0), fault.NotAcceptable)
	}
	r.Verify()
}

func BenchmarkEventsOf(b *testing.B) {
	for _, size := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			db, err := store.Open(b.TempDir(), store.Options{})
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()

			r := &fsmtest.Rig{TB: b}
			if r.M, err = fsm.New(db, log.Control, state.Module()); err != nil {
				b.Fatal(err)
			}

			events := make([]state.Event, size)
			for i := range events {
				events[i] = state.Event{Time: time.Unix(int64(1+i), 0), What: state.Sent, File: fmt.Sprintf("%032d", i), Who: bob.String()}
			}
			for some := range slices.Chunk(events, state.MaxEvents) {
				r.Must(state.TrailEntry(some...))
			}

			for b.Loop() {
				if found := state.EventsOf(r.M, events[0].File, events[0].Time); len(found) != 1 {
					b.Fatal(found)
				}
			}
		})
	}
}
