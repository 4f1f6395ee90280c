package audit_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/operation"
	"muster/log"
)

func searchRig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), audit.Module())
	first := cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Node: first}))
	return r
}

func TestSearchFindsWhatTheScanFinds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	words := []string{"Bob", "ÖL", "İz", "\u212aelvin", "李伟", "a = b", "abcdefghijklmnopqrstuvwx", strings.Repeat("long", 49)}
	text := func() string { return words[random.IntN(len(words))] + words[random.IntN(len(words))] }

	r := searchRig(t)
	for i := range 300 {
		e := audit.Entry(audit.Event{Operation: []string{"user.delete", "file.delete", "settings.set"}[i%3], Subject: text(), Text: text()})
		e.Actor = text()
		r.Must(e)
	}
	var all []audit.Event
	audit.ScanBack(r.M, 0, func(n audit.Event) bool {
		all = append(all, n)
		return true
	})

	part := func() string {
		n := all[random.IntN(len(all))]
		letters := []rune(strings.ToUpper([]string{n.Actor, n.Operation, n.Subject, n.Text}[random.IntN(4)]))
		first := random.IntN(len(letters))
		return string(letters[first:min(len(letters), first+1+random.IntN(6))])
	}
	for range 300 {
		search := part() + " " + part()
		fails := func(n audit.Event) bool { return !operation.Matches(search, n.Actor, n.Operation, n.Subject, n.Text) }

		var passed []audit.Event
		audit.Search(r.M, 0, audit.Filter{Search: search}, func(n audit.Event) bool {
			passed = append(passed, n)
			return true
		})
		if got, want := slices.DeleteFunc(passed, fails), slices.DeleteFunc(slices.Clone(all), fails); !slices.Equal(got, want) {
			t.Fatalf("%q finds %d entries instead of %d", search, len(got), len(want))
		}
	}
}

func TestSearchDecodesOnlyCandidates(t *testing.T) {
	r := searchRig(t)
	r.Must(audit.Entry(audit.Event{Operation: "user.delete", Subject: "bob"}))
	r.Must(audit.Entry(audit.Event{Operation: "user.create", Subject: "Carol"}))

	for _, filter := range []audit.Filter{{Search: "carol"}, {Operation: func(name string) bool { return name == "user.create" }}} {
		var subjects []string
		audit.Search(r.M, 0, filter, func(n audit.Event) bool {
			subjects = append(subjects, n.Subject)
			return true
		})
		if !slices.Equal(subjects, []string{"Carol"}) {
			t.Errorf("%+v passes %q", filter, subjects)
		}
	}
}
