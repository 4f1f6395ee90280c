package search

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	details "muster/feature/identity/details/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/log"
)

var domains = []string{"example.com", "example.org"}

// accounts is a control log with an index that follows it.
type accounts struct {
	*fsmtest.Rig
	*rand.Rand
	index    index
	snapshot bool        // changes arrive without notification
	users    []user.User // as created, and under later JIDs
}

func newAccounts(tb testing.TB, seed uint64) *accounts {
	a := &accounts{Rig: fsmtest.New(tb, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf()), details.Module()), Rand: rand.New(rand.NewPCG(seed, 1))}
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	a.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: log.NewestVersion, Node: node}), config.AddDomainEntry(domains[0]), config.AddDomainEntry(domains[1]))
	a.M.OnApply(func(_ uint64, changes []fsm.Change) {
		if !a.snapshot {
			a.index.mark(changes)
		}
	})
	return a
}

var syllables = strings.Fields("an ber chi da el fo gus ha in jo ka lee mül na os pe qui ré sa to ul vi wa xi yo zß Ła 王 李 mar son ton ri ck ne")

func (a *accounts) word() (w string) {
	for range 2 + a.IntN(2) {
		w += syllables[a.IntN(len(syllables))]
	}
	return w
}

func (a *accounts) newUser() user.User {
	first, last := a.word(), a.word()
	u := user.User{Name: fmt.Sprintf("%s%d@%s", namematch.Fold(last), len(a.users), domains[a.IntN(10)/9]), IM: true,
		DisplayName: first + " " + strings.ToUpper(last), Email: namematch.Fold(first+"."+last) + "@example.com"}
	a.users = append(a.users, u)
	return u
}

func (a *accounts) create(n int) {
	for entries := range slices.Chunk(make([]*log.Entry, n), 64) {
		for i := range entries {
			entries[i] = user.CreateEntry(a.newUser())
		}
		a.Must(entries...)
	}
}

func (a *accounts) pick() user.User { return a.users[a.IntN(len(a.users))] }

// change alters or recreates an account, and returns it as it was created.
func (a *accounts) change() user.User {
	goldentest.Settle(a.Rig)
	u := a.pick()
	if !user.Exists(a.M, u.Name) {
		a.Must(user.CreateEntry(u))
		return u
	}
	switch a.IntN(4) {
	case 0:
		a.Must(user.UpdateEntry(u.Name, user.Update{DisplayName: new(a.word()), Email: new("")}))
	case 1:
		a.Must(user.UpdateEntry(u.Name, user.Update{IM: new(a.IntN(2) == 0)}))
	case 2:
		a.Must(user.EraseEntry(u.Name))
	default:
		a.Must(user.RenameEntry(u.Name, a.newUser().Name))
	}
	return u
}

func (a *accounts) conditionsFor(u user.User) (all []condition) {
	for range 1 + a.IntN(2) {
		c, text := condition{email: a.IntN(3) == 0}, []rune(u.DisplayName+" "+jid.MustParse(u.Name).Local)
		if c.email {
			text = []rune(u.Email)
		}
		text = text[a.IntN(len(text)):]
		c = newCondition(c.email, string(text[:a.IntN(len(text)+1)]))
		if a.IntN(4) == 0 {
			c.named = []jid.JID{jid.MustParse(a.pick().Name), jid.MustParse(u.Name)}
		}
		all = append(all, c)
	}
	return all
}

// scan is the specification of index.find.
func scan(r fsm.Reader, domain string, conditions []condition, hidden func(jid.JID) bool) []found {
	all := []found{}
	user.Scan(r, "", "", func(u user.User) bool {
		j := jid.MustParse(u.Name)
		fails := func(c condition) bool {
			in := u.DisplayName + " " + j.Local
			if c.email {
				in = u.Email
			}
			return !strings.Contains(namematch.Fold(in), c.text) && !slices.Contains(c.named, j)
		}
		failsLoosely := func(c condition) bool {
			return fails(c) && (c.email || !namematch.Matches(namematch.Fold(u.DisplayName+" "+j.Local)+namematch.Spellings(u.DisplayName), c.words))
		}
		if u.Live() && j.Domain == domain && !hidden(j) && !slices.ContainsFunc(conditions, failsLoosely) {
			one := account(u.Name, u.DisplayName, u.Email)
			if slices.ContainsFunc(conditions, fails) {
				one.how = byWords
			}
			all = append(all, one)
		}
		return true
	})
	return truncate(all, maxFound)
}

func TestPinyinDisplacesNobody(t *testing.T) {
	a := newAccounts(t, 1)
	for i := range maxFound + 1 {
		a.Must(user.CreateEntry(user.User{Name: fmt.Sprintf("a%d@example.com", i), IM: true, DisplayName: "王伟"}))
	}
	a.Must(user.CreateEntry(user.User{Name: "zoe@example.com", IM: true, DisplayName: "Zoe Wang"}))

	all := a.index.find(a.M, domains[0], []condition{newCondition(false, "wang")}, func(jid.JID) bool { return false })
	for _, most := range []int{maxFound, maxPage} {
		all = truncate(all, most)
		if len(all) != most || all[most-1].jid != "zoe@example.com" {
			t.Errorf("%d of %d results, ending with %s", len(all), most, all[len(all)-1].jid)
		}
	}
}

func TestIndexEqualsScan(t *testing.T) {
	slow.Test(t)
	for name, size := range map[string]int{"few accounts": 10, "more than a search returns": 1500} {
		t.Run(name, func(t *testing.T) {
			a, truncated := newAccounts(t, uint64(size)), false
			a.create(size)
			for step := range 240 {
				if step%80 == 40 { // the second time exceeds maxAppended
					a.create(size / 2)
				}
				a.snapshot = step > 200 && step%10 == 0
				u := a.change()
				if a.snapshot {
					a.index.invalidate()
				}
				if current, ok := user.Get(a.M, u.Name); ok && step%2 == 0 {
					u.DisplayName = current.DisplayName
				}
				wall := a.IntN(10)
				hidden := func(j jid.JID) bool { return len(j.Local)%7 == wall }
				domain, conditions := jid.MustParse(u.Name).Domain, a.conditionsFor(u)
				got, want := a.index.find(a.M, domain, conditions, hidden), scan(a.M, domain, conditions, hidden)
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("step %d, %+v: the index finds %d users, the scan %d", step, conditions, len(got), len(want))
				}
				truncated = truncated || len(got) == maxFound
			}
			if truncated != (size > maxFound) {
				t.Errorf("a search reached the limit: %t", truncated)
			}
		})
	}
}

func cpuMilliseconds() float64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for this process
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e6
}

func heapBytes() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkSearch measures searches among the accounts, including the response's first page.
func BenchmarkSearch(b *testing.B) {
	a := newAccounts(b, 1)
	for _, size := range []int{12_500, 75_000} {
		before := len(a.users)
		a.create(size - before)
		a.describe(a.users[before:])
		b.Run(fmt.Sprintf("%d/build", size), func(b *testing.B) {
			a.index = index{}
			before, began := heapBytes(), cpuMilliseconds()
			for b.Loop() {
				a.index.invalidate()
				a.index.refresh(a.M) // as the job search-index does when the node starts
			}
			b.ReportMetric((cpuMilliseconds()-began)/float64(b.N), "cpu-ms/op")
			b.ReportMetric((heapBytes()-before)/1e6, "index-MB")

			start := cpuMilliseconds()
			all := a.index.find(a.M, domains[0], []condition{anyField("nurse")}, func(jid.JID) bool { return false })
			render(all[:min(len(all), maxPage)], true, nil)
			b.ReportMetric(cpuMilliseconds()-start, "cpu-ms/first-search")
		})
		run := func(name string, term func() condition) {
			b.Run(fmt.Sprintf("%d/%s", size, name), func(b *testing.B) {
				b.ReportAllocs()
				a.index.refresh(a.M)
				results, start := 0, cpuMilliseconds()
				for b.Loop() {
					all := a.index.find(a.M, domains[0], []condition{term()}, func(jid.JID) bool { return false })
					render(all[:min(len(all), maxPage)], true, nil)
					results += len(all)
				}
				b.ReportMetric(float64(results)/float64(b.N), "results/op")
				b.ReportMetric((cpuMilliseconds()-start)/float64(b.N), "cpu-ms/op")
			})
		}
		run("name", func() condition { return anyField(a.pick().DisplayName) })
		run("email", func() condition { return newCondition(true, a.pick().Email) })
		run("two-letters", func() condition { return anyField("an") })
		run("no-match", func() condition { return anyField("qq") })
		run("pinyin", func() condition { return anyField("wang") })
		run("title", func() condition { return anyField("nurse") })
		run("name-and-department", func() condition { return anyField(a.pick().DisplayName + " cardiology") })
		run("ward", func() condition { return anyField("nurse ward 7") })
		run("number", func() condition { return anyField(fmt.Sprint("030 555-", a.IntN(size))) })
	}
}
