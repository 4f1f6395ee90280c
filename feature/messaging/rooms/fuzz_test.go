package rooms

import (
	"testing"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// FuzzQuestion: what another node sends is taken or refused, and comes out as it went in.
func FuzzQuestion(f *testing.F) {
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "1", jid.MustParse("a@example.com/x"), jid.MustParse("r@conference.example.com"), nil)
	f.Add((&question{session: 7, input: 8, node: 2, claims: 1, position: 1 << 40, mark: sessionAttr{since: 9, role: Moderator, nick: "a b"}.String(), packet: p}).EncodeRPC())
	f.Add([]byte{1, 2, 3, 4, 5, 200, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := rpc.Decode[question](b)
		if err != nil {
			return
		}
		again, err := rpc.Decode[question](q.EncodeRPC())
		if err != nil || again.mark != q.mark || again.position != q.position || again.session != q.session || again.packet.From != q.packet.From {
			t.Errorf("%+v became %+v, %v", q, again, err)
		}
	})
}

// FuzzMark: a session's mark for a room is read as it was written.
func FuzzMark(f *testing.F) {
	for _, how := range []knowledge{certain, entering, returning} {
		f.Add(sessionAttr{how: how, since: 1 << 40, role: Visitor, owner: true, large: how == certain, nick: "Anna Lee"}.String())
	}
	f.Add("~ x  y")
	f.Add(sessionAttr{role: Participant, nick: "a:b", version: version{1, 40}, order: stanza.Order{Epoch: 7, Sequence: 99}}.String())
	f.Fuzz(func(t *testing.T, s string) {
		m, ok := parseSessionAttr(s)
		if !ok {
			return
		}
		if again, ok := parseSessionAttr(m.String()); !ok || again != m || state.MarkedNick(s) != m.nick {
			t.Errorf("%q is %+v, and then %+v", s, m, again)
		}
	})
}

// FuzzSearch: any form is a search or refused.
func FuzzSearch(f *testing.F) {
	f.Add("sales", "all", "1")
	f.Add("", "min_users", "-3")
	f.Fuzz(func(t *testing.T, q, name, value string) {
		form := stanza.Form{{Name: "q", Values: []string{q}}, {Name: name, Values: []string{value}}}
		w, refusal := readWish(form)
		if refusal == nil && len(w.words) == 0 && !stanza.IsTrue(form.Value("all")) {
			t.Errorf("%q is a search for nothing", q)
		}
	})
}

// FuzzOccupantPage: any result set request selects a valid range.
func FuzzOccupantPage(f *testing.F) {
	f.Add("<max>1</max><after>c</after><before>a</before>")
	f.Add("<index>7</index><max>x</max>")
	f.Fuzz(func(t *testing.T, inner string) {
		query, err := stanza.ParseElement([]byte(`<query xmlns="q"><set xmlns="` + stanza.NSRSM + `">` + inner + `</set></query>`))
		if err != nil {
			return
		}
		list := []*occupant{{key: "a"}, {key: "b"}, {key: "c"}}
		if start, end := occupantPage(list, stanza.ReadPage(query)); start < 0 || start > end || end > len(list) {
			t.Errorf("%q selects %d to %d", inner, start, end)
		}
	})
}
