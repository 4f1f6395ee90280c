package scenarios_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/jid"
)

// said returns what the partner got of a room's messages, and forgets all it got.
func (p *partner) said(room jid.JID) (all []string) {
	for _, line := range p.take() {
		if text, ok := strings.CutPrefix(line, "message "+room.Local+" "); ok && text != "groupchat" {
			all = append(all, text)
		}
	}
	return all
}

func inviteToRoom(room jid.JID, who string) string {
	return "<message to='" + room.String() + "'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='" + who + "'/></x></message>"
}

// TestGuestsFromPartners: people of another server talk in a room here, stay in it when its node dies, and miss nothing.
func TestGuestsFromPartners(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		room := roomAt(t, w, 3)
		to := " from='bob@partner.example/pad' to='" + room.String()
		join := "<presence" + to + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>"
		w.fromPartner(join)
		time.Sleep(time.Second)
		wantSaid(t, p, "presence "+room.Local+" error") // there is no such room

		alice := w.login("alice/desk")
		alice.send("<presence/>")
		enter(w, room, "alice/desk")
		alice.send(inviteToRoom(room, "bob@partner.example"))
		w.fromPartner(join)
		time.Sleep(time.Second)
		p.take()
		alice.take()
		say(w, "alice/desk", room, "welcome")
		w.fromPartner("<message type='groupchat'" + to + "'><body>thanks</body></message>")
		time.Sleep(time.Second)
		if got := p.said(room); !slices.Equal(got, []string{"welcome", "thanks"}) {
			t.Errorf("bob heard %q", got)
		}
		if got := alice.bodies(); !slices.Equal(got, []string{"welcome", "thanks"}) {
			t.Errorf("alice heard %q", got)
		}

		time.Sleep(2 * time.Second) // what he has is known by now, whichever nodes go
		alice.seen = nil
		w.die(3)
		say(w, "alice/desk", room, "while nobody knows")
		time.Sleep(3 * time.Second)
		w.down(3)
		time.Sleep(10 * time.Second)
		say(w, "alice/desk", room, "after")
		w.fromPartner("<message type='groupchat'" + to + "'><body>still here</body></message>")
		time.Sleep(time.Second)
		if got := p.said(room); !slices.Equal(got, []string{"while nobody knows", "after", "still here"}) {
			t.Errorf("bob heard %q when the room's node died", got)
		}
		for _, seen := range alice.seen {
			if seen.Type == "unavailable" {
				t.Errorf("alice was told that somebody left: %s", seen.AppendTo(nil))
			}
		}
		w.fromPartner("<presence type='unavailable'" + to + "/bob'/>")
		time.Sleep(time.Second)
		p.take()
		say(w, "alice/desk", room, "alone")
		time.Sleep(time.Second)
		if got := p.said(room); len(got) > 0 {
			t.Errorf("bob heard %q after he left", got)
		}
	})
}

// TestGuestsOutOfReach: who cannot be reached any more is no longer in the room.
func TestGuestsOutOfReach(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		room := roomAt(t, w, 1)
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		enter(w, room, "alice/desk")
		alice.send(inviteToRoom(room, "bob@partner.example"))
		w.fromPartner("<presence from='bob@partner.example/pad' to='" + room.String() + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		time.Sleep(time.Second)
		alice.take()
		p.turn(true)
		say(w, "alice/desk", room, "anybody there?")
		time.Sleep(time.Second)
		w.step("alice/desk < <presence type='unavailable' from='" + room.String() + "/bob' to='alice@example.com/desk'>...</presence>")
	})
}
