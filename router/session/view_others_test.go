package session

import (
	"testing"
	"testing/synctest"

	"muster/internal/jid"
	"muster/router/stanza"
)

func TestLossAfterRemoteJoin(t *testing.T) {
	occupant := jid.MustParse("lobby@" + remoteDomain + "/bob")
	join := stanza.WithInner(stanza.KindPresence, "", "", addr("bob/b"), occupant, []byte(`<x xmlns="`+stanza.NSMUC+`"/>`))
	welcome := stanza.WithInner(stanza.KindPresence, "", "", occupant, addr("bob/b"), []byte(`<x xmlns="`+stanza.NSMUCUser+`"/>`))
	refusal := join.ErrorReply(stanza.NewError(stanza.Conflict, ""))

	for name, c := range map[string]struct {
		answers []*stanza.Packet
		want    stanza.StreamCondition
	}{
		"unanswered":          {nil, stanza.StreamReset},
		"refused":             {[]*stanza.Packet{refusal}, ""},
		"error after joining": {[]*stanza.Packet{welcome, refusal}, stanza.StreamReset},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			s, client, _ := g.login()
			if err := s.Receive(t.Context(), join); err != nil {
				t.Fatal(err)
			}
			for _, p := range c.answers {
				s.Deliver(p, nil)
			}

			g.table.Reconcile()
			if client.ended != c.want {
				t.Errorf("%s: the stream ended with %q, want %q", name, client.ended, c.want)
			}
		})
	}
}
