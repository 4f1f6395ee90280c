package scenarios_test

import (
	"fmt"
	"strings"
	"testing"

	jabber "muster/feature/clients/jabber/state"
)

func TestPersonalDirectory(t *testing.T) {
	ask := func(c *client, to, typ, attributes, inner string) string {
		return string(c.request(to, typ, "<directory xmlns='urn:muster:directory:0' "+attributes+">"+inner+"</directory>").AppendTo(nil))
	}
	store := func(w *jingleWorld, all ...*jabber.Contact) {
		w.must(jabber.ContactsEntry(&jabber.ContactChanges{User: at("alice"), Add: all}))
	}

	withJingle(t, "add, edit and remove", func(w *jingleWorld) {
		for range 2 {
			wantIn(w.t, ask(w.alice, "", "set", "", "<add id='a'><display-name>Taxi &amp; Co</display-name><work-phone>555</work-phone></add>"), `type="result"`)
		}
		wantIn(w.t, ask(w.alice, "", "set", "", "<edit id='a'><work-phone/><mobile-phone>777</mobile-phone></edit>"), `type="result"`)
		wantIn(w.t, ask(w.alice, "", "get", "", ""), `"><contact id="a"><display-name>Taxi &amp; Co</display-name><mobile-phone>777</mobile-phone></contact></directory>`)

		wantIn(w.t, ask(w.bob, at("alice"), "get", "", ""), "forbidden")
		wantIn(w.t, ask(w.bob, at("alice"), "set", "", "<remove id='a'/>"), "forbidden")
		wantIn(w.t, ask(w.alice, "", "set", "", "<edit id='a'><info>x</info></edit>"), "bad-request")
		wantIn(w.t, ask(w.alice, "", "set", "", "<edit id='a'><company>"+strings.Repeat("x", 5000)+"</company></edit>"), "4 KiB")

		wantIn(w.t, ask(w.alice, "", "set", "", "<remove id='a'/>"), `type="result"`)
		wantIn(w.t, ask(w.alice, "", "set", "", "<edit id='a'><company>x</company></edit>"), "item-not-found")
	})
	withJingle(t, "an edit keeps the rest of Jabber's vCard", func(w *jingleWorld) {
		card := "BEGIN:VCARD\r\nVERSION:3.0\r\nFN:Dr Lee\r\nTEL;TYPE=WORK:555\r\nNOTE:Mondays\r\nEND:VCARD\r\n"
		store(w, &jabber.Contact{Id: "lee", Groups: []string{"Doctors"}, Fields: []*jabber.Field{{Name: "info", Value: card}}})
		wantIn(w.t, ask(w.alice, "", "get", "", ""), "<display-name>Dr Lee</display-name><work-phone>555</work-phone><group>Doctors<")

		ask(w.alice, "", "set", "", "<edit id='lee'><work-phone>556</work-phone></edit>")
		wantIn(w.t, fmt.Sprint(jabber.GetContact(w.living().machine, at("alice"), "lee")), "FN:Dr Lee", "TEL;TYPE=WORK:556", "NOTE:Mondays", "Doctors")
	})
	withJingle(t, "pages", func(w *jingleWorld) {
		for i := range 51 {
			store(w, &jabber.Contact{Id: fmt.Sprintf("%02d", i), Fields: []*jabber.Field{{Name: "company", Value: "x"}}})
		}
		wantIn(w.t, ask(w.alice, "", "get", "", ""), `next="49"`)
		wantIn(w.t, ask(w.alice, "", "get", "after='49'", ""), `directory:0"><contact id="50"><company>x</company></contact></directory>`)
	})
}
