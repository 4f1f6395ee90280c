package scenarios_test

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/router"
)

// meetingSecret stands in for the vault.
type meetingSecret struct{ router.Secrets }

func (meetingSecret) Open(string) (string, error) { return "shared with the service", nil }

func TestMeetingTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3, equipment(func(_ *node, env *router.Env) {
			env.Secrets, env.Key = meetingSecret{safe{}}, func(string) []byte { return []byte("key") }
		}))
		defer w.close()
		for _, line := range []string{"users alice bob carol", "home alice 1", "home bob 2", "online alice/pc", "online bob/pc", "online carol/pc",
			"set calls.meeting_url https://meet.test/{id}", "set calls.meeting_token jitsi", "set calls.meeting_token_lifetime 4h"} {
			w.step(line)
		}
		m := &mucRig{world: w, t: t, room: roomAt(t, w, 3)}
		room := m.room.String()
		run := func(who, command, fields string) (url, response string) {
			const iq = "<iq type='set' id='c' to='example.com'><command xmlns='http://jabber.org/protocol/commands' node='urn:muster:operations#meeting.%s' %s>%s</command></iq>"
			session := regexp.MustCompile(`sessionid="\w+"`).FindString(m.send(who, iq, command, "", ""))
			response = m.send(who, iq, command, session, dataForm("", fields))
			return regexp.MustCompile(`https://[^<\s]+`).FindString(response), response
		}
		wantToken := func(who, link, conversation string, want bool) {
			t.Helper()
			url, response := run(who, "join", "url="+link+" conversation="+conversation)
			_, token, issued := strings.Cut(url, "?jwt=")
			if issued != want {
				t.Fatalf("%s in %s: %s", who, conversation, response)
			}
			if issued {
				claims, _ := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
				id, _, _ := strings.Cut(strings.TrimPrefix(link, "https://meet.test/"), "?")
				m.has(string(claims), `"id":"`+who+`@example.com"`, `"room":"`+id+`"`)

				var times struct{ Exp int64 }
				err := json.Unmarshal(claims, &times)
				if left := time.Until(time.Unix(times.Exp, 0)); err != nil || left.Round(time.Minute) != 4*time.Hour {
					t.Fatalf("the token is valid for %s: %v", left, err)
				}
			}
		}

		chat, response := run("alice", "start-in", "conversation="+bobJID)
		m.has(response, "?muster-meeting=")
		m.lacks(response, "jwt")
		wantToken("alice", chat, bobJID, true)
		wantToken("bob", chat, aliceJID, true)
		wantToken("carol", chat, aliceJID, false)
		wantToken("bob", strings.Replace(chat, "meet.test", "other.test", 1), aliceJID, false)
		wantToken("bob", strings.Replace(chat, "meet.test/", "meet.test/x", 1), aliceJID, false)

		m.join("alice", "")
		m.has(m.configure("alice", "persistentroom=1"), iqAccepted)
		m.join("bob", "")
		m.has(m.configure("alice", "passwordprotectedroom=1 roomsecret=x"), iqAccepted)
		meeting, _ := run("alice", "start-in", "conversation="+room)
		wantToken("bob", meeting, room, true)
		wantToken("bob", chat, room, false)
		wantToken("carol", meeting, room, false)
		_, response = run("carol", "start-in", "conversation="+room)
		m.has(response, "join the room first")
		m.affiliate(bobJID, "outcast")
		wantToken("bob", meeting, room, false)

		for _, line := range []string{"close bob/pc", "delete bob", "wait 2s", "users bob", "online bob/pc"} {
			w.step(line)
		}
		wantToken("bob", chat, aliceJID, false)
	})
}
