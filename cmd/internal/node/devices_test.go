package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	push "muster/feature/messaging/push/state"
	"muster/fsm/token"
)

const tokenMechanism = "HT-SHA-256-NONE"

// labDevice is a client of lea with a FAST token and a push registration.
type labDevice struct {
	*labConn
	number    int
	id, token string
}

func (d *labDevice) authenticate(mechanism, response, more string) string {
	agent := fmt.Sprintf("%d'><software>App</software><device>Phone %[1]d</device></user-agent>", d.number)
	return strings.Replace(sasl2(mechanism, response, more), "0'/>", agent, 1)
}

func (l *lab) newDevice(number int) *labDevice {
	d := &labDevice{labConn: l.stream(), number: number}
	wishes := "<request-token xmlns='urn:xmpp:fast:0' mechanism='" + tokenMechanism + "'/><bind xmlns='urn:xmpp:bind:0'><tag>app</tag></bind>"
	success := d.Exchange(d.authenticate("PLAIN", "\x00lea\x00"+labPassword, wishes), "<success.*</stream:features>")
	d.id, d.token = submatch(`lea@x.test/app/(.*?)<`, success), submatch(` token=['"](.*?)['"]`, success)

	d.iq("type='set'", "<enable xmlns='urn:xmpp:push:0' jid='bot.x.test' node='"+d.id+"'/>")
	return d
}

func (d *labDevice) tokenLogin(more string) string {
	mac := hmac.New(sha256.New, []byte(d.token))
	mac.Write([]byte("Initiator"))
	return d.authenticate(tokenMechanism, "lea\x00"+string(mac.Sum(nil)), "<fast xmlns='urn:xmpp:fast:0'/>"+more)
}

func (d *labDevice) tokenWorks() bool {
	return d.l.stream().Exchange(d.tokenLogin(""), "<(success|failure)") == "success"
}

func (c *labConn) logins() string {
	return c.Exchange("<iq type='get' id='l'><list xmlns='urn:xmpp:cam:0'/></iq>", "<clients.*</iq>")
}

func (c *labConn) revoke(id string) string {
	return c.iq("type='set'", "<revoke xmlns='urn:xmpp:cam:0' id='"+id+"'/>")
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("want %s in %s", part, got)
		}
	}
}

func TestLostDeviceIsListedAndEnded(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		own, lost := l.newDevice(1), l.newDevice(2)
		time.Sleep(time.Minute)
		lost.pings()
		lastActive := time.Now().UTC().Format(time.RFC3339)
		lost.Close()
		time.Sleep(30 * time.Second)

		wantText(t, own.logins(), `id="`+lost.id+`" type="session" connected="false"`, "<device>Phone 2</device>",
			"<last-seen>"+lastActive, `address="127.0.0.1" current="true"`)

		bob := l.sessionOf("bob", "desk")
		wantText(t, bob.iq("type='get' to='lea@x.test'", "<list xmlns='urn:xmpp:cam:0'/>"), "service-unavailable")
		wantText(t, bob.revoke(lost.id), "item-not-found")

		wantText(t, own.revoke(lost.id), `type="result"`)
		if listed := strings.Contains(own.logins(), lost.id); listed || lost.tokenWorks() || !own.tokenWorks() {
			t.Errorf("listed: %v; its token works: %v; the own one: %v", listed, lost.tokenWorks(), own.tokenWorks())
		}
		if left := push.List(l.State(), labUser); len(left) != 1 || left[0].Node != own.id {
			t.Errorf("the push registrations are %v", left)
		}

		again := l.newDevice(2)
		wantText(t, own.logins(), again.id)
		wantText(t, own.revoke(again.id), `type="result"`)
		if again.pings() || again.tokenWorks() {
			t.Error("a second login on the same day outlasts its end")
		}
	})
}

func TestEndingAPasswordLoginAsksForANewPassword(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		own, desk := l.newDevice(1), l.session("desk")
		wantText(t, own.revoke("desk"), "password-reset-required")
		wantText(t, desk.Exchange("", "<stream:error.*</stream:error>"), "from another device")
	})
}

func TestSleepingAppWithoutATokenIsListedAndEnded(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		own, app := l.newDevice(1), l.session("phone")
		app.iq("type='set'", "<enable xmlns='urn:xmpp:push:0' jid='bot.x.test' node='phone'/>")
		app.Close()
		time.Sleep(time.Minute)

		wantText(t, own.logins(), `id="phone" type="session" connected="false"`)
		wantText(t, own.revoke("phone"), "password-reset-required")
		if left := push.List(l.State(), labUser); len(left) != 1 || left[0].Node != own.id {
			t.Errorf("the push registrations are %v", left)
		}
	})
}

func TestEndingAllOtherLogins(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		unrecorded := l.newDevice(3)
		unrecorded.tokenWorks()
		unrecorded.Close()
		l.await("the token's use is not in the log", func() bool { return len(token.Agents(l.State(), labUser.String())) == 1 })
		l.logins.Forget(labUser.String()) // as when its node is replaced

		own, other, desk := l.newDevice(1), l.newDevice(2), l.session("desk")
		saml := l.bearerWorks(l.newIdP().enable().logIn("chat", "lea", "").chatToken())
		wantText(t, own.iq("type='set'", "<revoke-others xmlns='urn:muster:chat'/>"), `type="result"`)

		for what, remains := range map[string]bool{
			"a session": other.pings(), "a password's session": desk.pings(), "a token": other.tokenWorks(),
			"an unrecorded token": unrecorded.tokenWorks(), "a SAML session": saml(), "a push registration": len(push.List(l.State(), labUser)) != 1,
		} {
			if remains {
				t.Errorf("%s remains", what)
			}
		}
		if !own.pings() || !own.tokenWorks() || strings.Count(own.logins(), "<client ") != 1 {
			t.Errorf("the own login must be the only one: %s", own.logins())
		}
	})
}

func TestResumedDeviceIsListedOnce(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		phone := l.newDevice(1)
		session := phone.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", `<enabled[^>]* id=['"](.*?)['"]`)
		time.Sleep(5 * time.Second) // for the session's record
		nodetest.Stop(t, l.Node)
		l.restart(l.o.Config)

		resumed := l.stream()
		resumed.Exchange(phone.tokenLogin("<resume xmlns='urn:xmpp:sm:3' h='0' previd='"+session+"'/>"), "<resumed")

		if list := resumed.logins(); strings.Count(list, "<client ") != 1 || !strings.Contains(list, phone.id) {
			t.Errorf("want only %s in %s", phone.id, list)
		}
	})
}
