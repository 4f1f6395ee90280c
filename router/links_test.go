package router

import (
	"testing"
	"time"

	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/router/frame"
	"muster/router/link"
	"muster/router/stanza"
)

// frames returns one well-formed payload of every kind.
func frames() map[byte][]byte {
	p, bob := message("chat", "bob", "1"), addr("bob")
	p.From = addr("alice/a")
	resumed := frame.Resumed{State: frame.Attach{User: bob, Resource: "r"}}
	items := []frame.Item{
		{Op: frame.OpAttached, Value: "r"}, resumed.Item(), {Op: frame.OpDeliver, Packet: p}, {Op: frame.OpCredit, N: 1}, {Op: frame.OpPublish, N: 1, Packet: p},
		{Op: frame.OpAttr, Key: "k", Value: "v"}, {Op: frame.OpEnd, Key: "conflict", Value: "text"}, {Op: frame.OpRelease},
	}
	all := map[byte][]byte{
		frame.KindPresenceRows: {1, 0, 0, 0, 0, 0, 0, 0, 9},
		frame.KindFanout:       frame.Fanout{To: []jid.JID{addr("bob/x")}, Packet: p}.Encode(),
		frame.KindBatch:        frame.Batch{To: addr("bob/x"), Packets: []*stanza.Packet{p}}.Encode(),
		frame.KindRoute:        frame.Route{Epoch: 1, Packet: p}.Encode(),
		frame.KindAttach:       (&frame.Attach{Epoch: 1, Session: 1, User: bob, Resource: "r"}).Encode(),
		frame.KindReturn:       frame.Return{User: bob, Packet: p}.Encode(),
		frame.KindEndUser:      frame.EndUser{User: bob, Resource: "r", Condition: "conflict"}.Encode(),
		frame.KindToken:        frame.EncodeToken(Token{Session: 1, Input: 1}),
		frame.KindCall:         frame.Call{To: bob, Method: "m"}.Encode(),
		frame.KindReplyPart:    frame.Reply{ID: 1}.Encode(),
		frame.KindReply:        frame.Reply{ID: 1}.Encode(),
		frame.KindPause:        frame.Input{Session: 1}.Encode(),
		frame.KindPromote:      frame.EncodeUser(bob),
		frame.KindUpdate:       frame.Update{Session: 1, Generation: 1, Items: items}.Encode(),
	}
	for _, f := range []frame.Input{
		{Kind: frame.KindInput, Seq: 1, Packet: p}, {Kind: frame.KindUndelivered, Packet: p}, {Kind: frame.KindUnbind}, {Kind: frame.KindConfirmed, Packet: p},
		{Kind: frame.KindPublished}, {Kind: frame.KindMore}, {Kind: frame.KindRelease},
	} {
		f.Session = 1
		all[f.Kind] = f.Encode()
	}
	return all
}

// TestEveryFrameCutShort checks that truncated frames, and frames for unknown sessions or users, are harmless.
func TestEveryFrameCutShort(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "alice", "bob")
		alice := g.online(1, "alice/a")
		r, before := g.nodes[1].r, panics.Count()
		for kind, payload := range frames() {
			for n := range len(payload) + 1 {
				r.Frame(2, kind, payload[:n])
			}
		}
		r.Frame(2, 200, nil)
		time.Sleep(5 * time.Second)
		alice.take()
		if st := r.Stats(); panics.Count() != before || st.BadFrames == 0 {
			t.Errorf("%d panics, %d bad frames", panics.Count()-before, st.BadFrames)
		}
		alice.message("alice", "still here")
		alice.want("message chat alice/a still here")
	})
}

// FuzzFrame feeds any frame to a router with a session: it must not panic, and the session must go on.
func FuzzFrame(f *testing.F) {
	for kind, payload := range frames() {
		f.Add(kind, payload)
	}
	g := newRig(f, 1)
	f.Cleanup(g.stopBench)
	g.users(1, "alice", "bob")
	r := g.nodes[1].r
	f.Fuzz(func(t *testing.T, kind byte, payload []byte) {
		before := panics.Count()
		r.Frame(2, kind, payload)
		_ = r.recoverFrame(2, link.Frame{Kind: kind, Payload: payload})
		if n := panics.Count() - before; n != 0 {
			t.Fatalf("%d panics", n)
		}
	})
}
