//go:build crash && linux

package postgres

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/storage/fileid"
)

const desk = "desk@example.com"

func (r *rig) createDuty() duties.Duty {
	r.change(groups.Update{ID: "local:team", Name: "Team", Put: groups.Plain(bob)}.Entry(),
		duties.CreateEntry(duties.Duty{JID: jid.MustParse(desk), Name: "Desk", Group: "local:team", AnswerTime: time.Minute}))
	d, _ := duties.Get(r.control, desk)
	return d
}

func (r *rig) conversation(d duties.Duty, asker string) string {
	account, _ := user.Get(r.control, asker)
	return d.RoomName(r.control, account.ID()) + "@conference.example.com"
}

func said(room, from, body string, recorded bool) message.Put {
	put := message.Put{From: from, To: room, XML: fmt.Appendf(nil, `<message from="%s/n" to="%s" type="groupchat"><body>%s</body></message>`, room, room, body),
		SenderID: rand.Uint64(), RecipientID: rand.Uint64(), KeepReceived: true}
	if recorded {
		put.Record = compliance.Attachment(compliance.Record{Type: compliance.Groupchat, From: room + "/n", To: room, Room: room, RealFrom: from + "/desk"})
	}
	return put
}

func testDutySearches(t *testing.T, r *rig) {
	d := r.createDuty()
	for _, asker := range []string{alice, carol} {
		r.put(said(r.conversation(d, asker), asker, "q"+asker[:1], true))
		r.put(said(r.conversation(d, asker), bob, "a"+asker[:1], true))
	}
	r.put(said(strings.Replace(r.conversation(d, alice), "example.com", "example.org", 1), bob, "elsewhere", true))
	r.change(user.PurgeEntry(alice))
	r.moveAll()

	query := func(participant, with string, words ...string) compliance.Query {
		q := compliance.Query{Participant: compliance.Participant(r.control, participant), With: with, Words: words}
		if with != "" {
			q.WithNames = compliance.Participant(r.control, with)[1:]
		}
		return q
	}
	r.wantFound(query(desk, ""), "qa aa qc ac")
	r.wantFound(query(desk, "", "ac"), "ac")
	r.wantFound(query(alice, ""), "qa aa")
	r.wantFound(query(alice, desk), "qa aa")
	r.wantFound(query(desk, carol), "qc ac")
	r.wantFound(query(bob, desk), "aa ac")
	r.wantFound(query(alice, carol), "")

	const many = 10_000
	for i := range many {
		r.put(said(d.RoomName(r.control, user.ID(fmt.Sprint(i)))+"@conference.example.com", bob, "x", true))
	}
	r.drain()
	for name, search := range map[string]func(compliance.Query) (compliance.Page, error){
		"database": func(q compliance.Query) (compliance.Page, error) { return r.Search(t.Context(), q) },
		"nodes":    func(q compliance.Query) (compliance.Page, error) { return compliance.Search(r.messages, q, many), nil },
	} {
		q, found, began := query(desk, "", "x"), 0, time.Now()
		q.Max = 1000
		for more := true; more; more = !q.After.IsZero() {
			page, err := search(q)
			if err != nil {
				t.Fatal(err)
			}
			found += len(page.Records)
			q.After = page.Next
		}
		if t.Logf("%s: %v", name, time.Since(began)); found != many {
			t.Errorf("%s: found %d of %d", name, found, many)
		}
	}
}

func testHoldOnConversations(t *testing.T, r *rig) {
	d, key := r.createDuty(), strings.Repeat("a", fileid.KeyLength)
	file := "https://example.com/files/" + key + "/a.pdf"
	r.put(said(r.conversation(d, alice), bob, file, false))
	r.put(said(r.conversation(d, carol), bob, "hers", false))
	r.moveAll()

	r.change(compliance.PlaceEntry("asker", "", carol, []string{alice}))
	r.exec(`INSERT INTO muster.held VALUES ('` + alice + `')`) // as release 2.0 left it
	for _, want := range []bool{false, true} {
		if secured, err := r.Secured(t.Context(), []string{alice}); err != nil || secured != want {
			t.Errorf("secured: %t, %v; want %t", secured, err, want)
		}
		r.drain()
	}
	r.secure()
	r.wantFound(compliance.Query{}, file)
	r.wantFileKept(key, compliance.OnHold)

	// The room is destroyed before the database has secured the hold.
	r.change(compliance.PlaceEntry("duty", "", carol, []string{desk}))
	r.apply(message.PurgeEntry(r.conversation(d, carol), message.Last(r.messages)+1, false))
	r.drain()
	r.wantFound(compliance.Query{}, file+" hers")
}
