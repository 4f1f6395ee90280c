package scenarios_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	duties "muster/feature/messaging/duties/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
)

// BenchmarkDutyHandover hands over 50 open conversations on three nodes. An operation ends when the former holder has
// been removed from all of them, and the next one has been invited to all and has joined them.
func BenchmarkDutyHandover(b *testing.B) {
	for _, closed := range []int{0, 10_000} {
		b.Run(fmt.Sprint("closed=", closed), func(b *testing.B) { benchHandover(b, 50, closed) })
	}
}

func benchHandover(b *testing.B, open, closed int) {
	w := newCluster(b, 3)
	defer w.close()

	holders := [2]string{"bob", "carol"}
	for _, name := range holders {
		w.addUser(name, false)
		w.login(name+"/pc").submit(b, "<presence/>")
	}
	w.do("usergroup.add", []string{"group=Team", "users=bob", "users=carol"})
	w.do("duty.create", []string{"duty=" + deskJID, "name=Desk", "group=Team", "answer_time=24h"})
	w.do("duty.take", []string{"duty=" + deskJID, "users=" + at("bob")})

	for i := range closed + open {
		name := fmt.Sprint("u", i)
		w.must(user.CreateEntry(user.User{Name: at(name), IM: true}))
		room := w.conversationOf(name)
		w.must(rooms.AskEntry(room, jid.MustParse(at(name)), true))
		if i < closed {
			w.must(rooms.DoneEntry(room, jid.MustParse(at("bob")), 1, 0))
		}
	}

	d, _ := duties.Get(w.living().machine, deskJID)
	joinAll := func(name string) {
		for _, room := range rooms.WithGroup(w.living().machine, d.HolderGroup()) {
			w.client(name+"/pc").submit(b, fmt.Sprintf("<presence to='%s/%s'><x xmlns='%s'/></presence>", room, name, nsMUC))
		}
		w.client(name+"/pc").awaitCount(b, selfCode, open)
	}
	joinAll("bob")
	time.Sleep(2 * time.Second) // the askers' bookmarks

	b.ReportAllocs()
	for b.Loop() {
		from, to := holders[0], holders[1]
		w.do("duty.hand-over", []string{"duty=" + deskJID, "from=" + at(from), "to=" + at(to)})
		w.client(from+"/pc").awaitCount(b, `code="321"`, open)
		w.client(to+"/pc").awaitCount(b, "<invite", open)
		joinAll(to)
		holders = [2]string{to, from}
	}
}

// submit is send in real time. It does not wait for the cluster to settle.
func (c *client) submit(b *testing.B, xml string) {
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		b.Fatal(err)
	}

	p.From = c.session.JID()
	if err := c.session.Receive(b.Context(), p); err != nil {
		b.Fatal(err)
	}
}

// awaitCount discards stanzas until a text has appeared so often.
func (c *client) awaitCount(b *testing.B, text string, want int) {
	waitFor(b, func() bool {
		for _, p := range c.take() {
			want -= bytes.Count(p.AppendTo(nil), []byte(text))
		}
		return want <= 0
	})
}
