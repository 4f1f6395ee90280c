package compliance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/log"
)

func newControl(t testing.TB, users ...string) *fsmtest.Rig {
	return controlOf(t, log.NewestVersion, users...)
}

func controlOf(t testing.TB, version log.ClusterVersion, users ...string) *fsmtest.Rig {
	modules := []fsm.Module{state.Module(), restore.Module()}
	r := fsmtest.New(t, append(modules, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(modules...)))...)
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(at(0, cluster.InitEntry(cluster.Init{ID: "c", Name: "acme", Version: version, Node: node})), config.AddDomainEntry("example.com"))
	for _, name := range users {
		r.Must(user.CreateEntry(user.User{Name: name, IM: true}))
	}
	return r
}

func hour(n int) time.Time { return fsmtest.Start.Add(time.Duration(n) * time.Hour).UTC() }

func at(n int, e *log.Entry) *log.Entry {
	e.Time = hour(n)
	return e
}

// probe advances the replicated time to an hour, without a jump.
func probe(r *fsmtest.Rig, n int) {
	r.Apply(at(n/2, cluster.DownEntry(0, 0))) // a gap of a week would be one
	r.Apply(at(n, cluster.DownEntry(0, 0)))
}

func TestUserIDs(t *testing.T) {
	r := newControl(t, "marta.berg@example.com", "old.name@example.com", "both@example.com")
	for i, names := range [][2]string{{"old.name", "middle"}, {"middle", "new"}} {
		r.Must(at(i+1, user.RenameEntry(names[0]+"@example.com", names[1]+"@example.com")))
		r.Must(user.RenamedEntry(user.PendingRenames(r.M)[0]))
	}
	check := func(text, want string) {
		t.Helper()
		q, err := criteria{Participant: text}.query(r.M)
		subjects, _ := q.Subjects()
		got := strings.ReplaceAll(strings.Join(subjects, " "), "@example.com", "")
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{"Marta.Berg": "marta.berg", "deleted": "deleted", "example.com": "error", "no.body": "error",
		"no.body@example.com": "no.body", "old.name": "middle new old.name", "middle": "middle new old.name", "new": "middle new old.name"} {
		check(text, want)
	}
	check("tickets.example.com", "tickets.example.com")
	r.Must(config.AddDomainEntry("example.org"), user.CreateEntry(user.User{Name: "both@example.org"}), user.CreateEntry(user.User{Name: "old.name@example.com"}))
	check("marta.berg", "marta.berg")
	check("both", "error")
	check("old.name", "old.name") // another account
}

func TestReadableTextIsSearchable(t *testing.T) {
	const xhtml = "<body>see below</body><html xmlns='http://jabber.org/protocol/xhtml-im'><body xmlns='http://www.w3.org/1999/xhtml'><p>%s</p></body></html>"
	for inner, shown := range map[string]bool{
		fmt.Sprintf(xhtml, "the <b>Of</b><i>fer</i> <i>is</i> 42"):                                   true,
		fmt.Sprintf(xhtml, `<img src='cid:1' alt="the offer is 42"/>`):                               true,
		"<body>hi</body><x xmlns='jabber:x:oob'><desc>the offer is 42</desc></x>":                    true,
		"<x xmlns='jabber:x:data'><field var='a' label='the offer &#105;s 42'/></x>":                 true,
		"<x xmlns='jabber:x:conference' jid='r@c' reason='the offer is 42'/>":                        true,
		"<si xmlns='http://jabber.org/protocol/si'><file size='1' name='the offer is 42.pdf'/></si>": true,
		"<card xmlns='urn:test' caption='the offer is 42'/>":                                         false,
		"<body>the of\u00adfer\u200b is 42</body>":                                                   false,
	} {
		r := state.Record{XML: []byte("<message id='m1'>" + inner + "</message>")}
		if q := (state.Query{Words: words(`"the offer is 42"`)}); !q.Matches(&r) {
			t.Errorf("%s is searched as %q", inner, r.SearchText())
		}
		if shown && !strings.Contains(strings.ToLower(r.Text()), "the offer is 42") {
			t.Errorf("%s is shown as %q", inner, r.Text())
		}
	}
	for _, text := range []string{"istanbul", "İstanbul", "ISTANBUL"} {
		if q := (state.Query{Words: words(text)}); !q.Matches(&state.Record{XML: []byte("<message><body>İstanbul</body></message>")}) {
			t.Errorf("%s does not find İstanbul", text)
		}
	}
	plain := state.Record{XML: []byte("<message id='m1'><body>Hi</body><origin-id xmlns='urn:xmpp:sid:0' id='1'/><request xmlns='urn:xmpp:receipts'/></message>")}
	if plain.SearchText() != "hi" || plain.Text() != "Hi" {
		t.Errorf("a plain message is searched as %q and shown as %q", plain.SearchText(), plain.Text())
	}
}

// The expected result comes from simulating the rooms, not from the records.
func TestParticipantReceivesRoomMessages(t *testing.T) {
	random, rig := rand.New(rand.NewPCG(1, 2)), newRecord(t)
	users, present, want := []string{alice, bob, "carol@example.com"}, map[string]bool{}, map[[2]string][]string{}
	for n := 1; n <= 3000; n++ {
		who, room := users[random.IntN(3)], fmt.Sprintf("room%d@conference.example.com", random.IntN(3))
		r := state.Record{Type: state.Groupchat, From: room + "/" + who[:1], To: room, Room: room, RealFrom: who, XML: fmt.Appendf(nil, "<message><body>%d</body></message>", n)}
		switch {
		case !present[who+room]:
			r.Type, present[who+room] = state.Join, true
		case random.IntN(3) == 0:
			r.Type, present[who+room] = state.Leave, false
		default:
			if present[alice+room] {
				want[[2]string{alice}] = append(want[[2]string{alice}], fmt.Sprint(n))
			}
			if present[alice+room] && present[bob+room] && who != users[2] {
				want[[2]string{alice, bob}] = append(want[[2]string{alice, bob}], fmt.Sprint(n))
			}
		}
		rig.Must(at(n, state.RecordEntry(r, fmt.Append(nil, n))))
	}
	s := source{messages: rig.M}
	for names, want := range want {
		for _, reverse := range []bool{false, true} {
			q, err := s.withRooms(t.Context(), state.Query{Participant: []state.Party{{JID: names[0]}}, With: names[1], Types: []state.Type{state.Groupchat}, Reverse: reverse, Max: 300})
			if err != nil || len(q.stays.ahead) <= 2*staysPerStep {
				t.Fatal(len(q.stays.ahead), err)
			}
			var got []string
			for more := true; more; {
				page, err := s.step(t.Context(), q)
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range page.Records {
					got = append(got, r.Text())
				}
				if more = !page.Next.IsZero(); more {
					if q.After, err = parseID("after", page.Next.ID()); err != nil {
						t.Fatal(err)
					}
				}
			}
			if reverse {
				slices.Reverse(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v, reverse %v: %d records, want %d", names, reverse, len(got), len(want))
			}
		}
	}
}

func TestStaysWithMissingRecords(t *testing.T) {
	for events, want := range map[string]string{
		"leave:a":                        "0-1",
		"join:a leave:a leave:a":         "1-2 2-3", // the second join is lost
		"join:a join:a leave:a":          "1-3",     // the first leave is lost
		"join:a leave:b":                 "1-2",     // a new nickname
		"join:a join:b leave:a leave:b":  "1-4",
		"join:a leave:a join:b":          "1-2 3-9", // until the rename
		"join:a join:b leave:c history:": "0-4 1-9",
	} {
		a := attendance{name: state.Party{JID: alice, Until: hour(9)}, rooms: map[string]*visit{}}
		for i, event := range strings.Fields(events) {
			kind, nick, _ := strings.Cut(event, ":")
			r := state.Record{Type: state.Type(kind), From: "r@c/" + nick, Room: "r@c", Time: hour(i + 1)}
			if r.Type == state.History {
				r = state.HistoryRecord("r@c", alice, hour(0), hour(i+1))
			}
			a.add(&r)
		}
		var got []string
		for _, s := range a.end() {
			got = append(got, fmt.Sprintf("%.0f-%.0f", max(s.From.Sub(hour(0)).Hours(), 0), s.Until.Sub(hour(0)).Hours()))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", events, got, want)
		}
	}
}

func TestGapsOutliveTheirCauses(t *testing.T) {
	r, s := newControl(t), source{messages: newRecord(t).M}
	check := func(since, until int, want ...string) {
		t.Helper()
		var got []string
		for _, g := range gapsOf(r.M, s).within(&state.Query{Start: hour(since), End: hour(until)}) {
			got = append(got, g.Kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("hours %d to %d: %v, want %v", since, until, got, want)
		}
	}
	var expired []state.Gap
	store := func(now int) {
		var all []state.Gap
		probe(r, now)
		all, expired = unstoredGaps(r.M, expired, hour(now))
		for _, g := range all {
			r.Must(at(now, state.GapEntry(g)), at(now, state.GapEntry(g))) // and its retry
		}
	}
	check(0, 99, "recording-off")
	r.Must(at(1, config.SetEntry("compliance.enabled", "true", 0)))
	check(0, 99) // switched on during the installation
	r.Must(at(10, config.SetEntry("compliance.enabled", "false", 0)))
	store(11)
	check(50, 99, "recording-off")
	for i := range config.MaxHistory {
		r.Must(at(12, config.SetEntry("compliance.export_approval", fmt.Sprint(i%2 == 0), 0)))
	}
	r.Must(at(20, config.SetEntry("compliance.enabled", "true", 0)))
	for range 2 {
		check(2, 10)
		check(15, 16, "recording-off")
		check(21, 99)
		store(21)
	}

	r.Must(at(30, state.RuleEntry(state.Rule{Scope: state.Domain, Name: "example.com", Period: 25 * time.Hour})))
	store(60)
	store(70)
	r.Must(at(70, state.RemoveRuleEntry(state.Domain, "example.com")))
	store(70)
	check(44, 99, "expired")
	check(46, 99)
	if again, _ := unstoredGaps(r.M, expired, hour(71)); len(again) > 0 {
		t.Errorf("stored repeatedly: %v", again)
	}

	r.Must(at(90, restore.RecordEntry(restore.Source{ClusterID: "b", Taken: hour(80)})))
	check(85, 99, "restored")
	check(91, 99)

	want := []state.Gap{{Kind: state.RestoreUnverified, Start: hour(80).UTC(), End: hour(90).UTC()}}
	if got := restoreGaps(r.M, source{external: struct{ state.Store }{}}); !slices.Equal(got, want) {
		t.Errorf("with an external store: %v, want %v", got, want)
	}
}

func kinds(all gaps) (names []string) {
	for _, g := range all {
		names = append(names, string(g.Kind))
	}
	return names
}

func TestPendingDeletionIsNoGap(t *testing.T) {
	r, rule := newControl(t), state.RuleName(state.Domain, "example.com")
	r.Must(config.SetEntry("compliance.retention", "1h", 0))
	probe(r, 10)
	r.Must(state.LimitsEntry(state.Limit{Name: "compliance.retention", Wanted: int64(time.Hour), Applied: int64(time.Hour)},
		state.Limit{Name: rule, Wanted: state.NoRule, Applied: 0, Since: hour(9)})) // the rule "forever" is being removed
	if got := expiredGap(r.M, nil, hour(10)); len(got) > 0 {
		t.Errorf("during the grace period: %v", got)
	}
	r.Must(state.NewGuard(r.M, nil, hour(10)).UnusualExpiry(hour(2))) // of a removed domain
	if got := expiredGap(r.M, nil, hour(10)); len(got) != 1 || !got[0].End.Equal(hour(2)) {
		t.Errorf("after a record without a local party has expired: %v", got)
	}
	r.Must(state.LimitsEntry(state.Limit{Name: rule, Wanted: state.NoRule, Applied: state.NoRule}))
	if got := expiredGap(r.M, nil, hour(10)); len(got) != 1 || !got[0].End.Equal(hour(9)) || state.NewGuard(r.M, nil, hour(10)).UnusualExpiry(hour(9)) != nil {
		t.Errorf("after the grace period: %v", got)
	}
}

func TestRemovedDomainKeepsItsPeriod(t *testing.T) {
	r := newControl(t)
	r.Must(config.AddDomainEntry("old.test"), config.AddDomainEntry("old.example.com"), config.SetEntry("compliance.retention", "100h", 0),
		state.RuleEntry(state.Rule{Scope: state.Domain, Name: "example.com", Period: 25 * time.Hour}))
	limits := state.Limits(r.M, hour(50))
	r.Must(state.DomainsEntry(r.M))
	if state.DomainsEntry(r.M) != nil || !slices.Equal(limits, state.Limits(r.M, hour(50))) {
		t.Errorf("after noting the domains: %v", state.Limits(r.M, hour(50)))
	}
	r.Must(config.RemoveDomainEntry("old.test"), config.RemoveDomainEntry("old.example.com"))
	probe(r, 200)
	for other, period := range map[string]int{"x@old.test": 100, "room@conference.old.test": 100, "x@old.example.com": 100, "x@remote.test": 25} {
		for now, want := range map[int]state.Reason{period - 1: state.Retained, period: state.Deletable} {
			item := state.Item{Kind: state.Recorded, Parties: []string{alice, other}, Time: hour(100)}
			if got := state.NewGuard(r.M, nil, hour(100+now)).Keeps(item, state.Age); got != want {
				t.Errorf("a record with %s after %d hours: %q, want %q", other, now, got, want)
			}
		}
	}
}

func TestSilentNodeIsAGapOnceJoinsExpire(t *testing.T) {
	r, s := newControl(t), source{messages: newRecord(t).M, occupied: func(context.Context, string) ([]string, bool) { return nil, false }}
	r.Must(at(1, config.SetEntry("compliance.enabled", "true", 0)))
	sel, err := s.withRooms(t.Context(), state.Query{Participant: []state.Party{{JID: alice}}})
	if got := gapsOf(r.M, s, sel.unknown); err != nil || len(got) > 0 {
		t.Errorf("nothing has expired: %v, %v", got, err)
	}
	r.Must(state.GapEntry(state.Gap{Kind: state.RecordsExpired, End: hour(2)}))
	if got := kinds(gapsOf(r.M, s, sel.unknown)); !slices.Equal(got, []string{"expired", "rooms-unreachable"}) {
		t.Error(got)
	}
}

func TestRulePeriods(t *testing.T) {
	for text, days := range map[string]time.Duration{"90d": 90, "2w": 14, "6mo": 184, "6 months": 184, "48h": 2, "1y6mo": 550, "7y": 2557, "7 years": 2557, "100y": 36525,
		"6m": 0, "0": 0, "0d": 0, "7": 0, "-1d": 0, "101y": 0, "255y": 0, "600y": 0, "": 0} {
		if got, err := parsePeriod(text); got != days*day || (err != nil) != (days == 0) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestDeletionTime(t *testing.T) {
	r := newControl(t)
	want := func(what string, local, deletion int) {
		t.Helper()
		if got := state.NewGuard(r.M, nil, hour(local)).Now(); !got.Equal(hour(deletion)) {
			t.Errorf("%s: %v, want %v", what, got, hour(deletion))
		}
	}
	r.Must(config.SetEntry("compliance.retention", "1h", 0))
	r.Apply(at(5, cluster.ProbeEntry()))
	want("this clock is ahead", 1000, 5)
	want("this clock is behind", 3, 3)
	r.Apply(at(1000, cluster.ProbeEntry()))
	want("all clocks have jumped", 1000, 5)
	if l := state.SettingLimit(r.M, state.Retention.Name(), hour(1000)); l.InForce() != 0 {
		t.Errorf("the jump has ended a grace period: %+v", l)
	}
	r.Must(cluster.TimeConfirmEntry())
	want("the jump is confirmed", 1000, 1000)
	want("the replicated time is ahead", 6, 6)
}
