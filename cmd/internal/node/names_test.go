package node

import (
	"fmt"
	"html"
	"net/url"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	roster "muster/feature/contacts/roster/state"
	cucmstate "muster/feature/identity/cucm/state"
	"muster/feature/identity/scheme"
	schemestate "muster/feature/identity/scheme/state"
	"muster/feature/telephony/phones"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

func (l *lab) createWithEmail(name, email string) {
	u := user.User{Name: name, Email: email, IM: true, Presence: true}
	u.SHA256, u.SHA1 = l.verifiers(labPassword)
	l.commit(user.CreateEntry(u))
}

func (l *lab) asAdministrator(name string, in, out any) {
	l.check(l.router.Executor().Call(operation.As(l.t.Context(), operation.Caller{Name: "test", Role: operation.Administrator}), name, in, out))
}

func (l *lab) changeToDirectoryURI() {
	l.asAdministrator("scheme.change", &scheme.ChangeRequest{Scheme: user.SchemeDirectoryURI, Local: true, Force: true}, new(scheme.Started))
	l.await("the renames do not end", func() bool { return !schemestate.Changing(l.machine) && len(user.PendingRenames(l.machine)) == 0 })
}

// loginAs returns the account that SASL2 opens, the redirect or the failure.
func (l *lab) loginAs(name, mechanism, response string) string {
	c := l.streamOf(jid.Escape(name))
	defer c.Close()
	return c.Exchange(sasl2(mechanism, response, ""), "<success.*?</success>|<challenge|<failure.*?</failure>|<stream:error>.*?</stream:error>")
}

// chatAs returns the web chat's session after a SAML login, or the redirect.
func (p *labIdP) chatAs(name string) string {
	b := p.browser()
	res, _ := b.finish(b.start("/sso/login?for=chat", name))
	_, session := b.send("POST", "/sso/chat/session", nil)
	return res.Header.Get("Refresh") + strings.ReplaceAll(session, `\\`, `\`)
}

// TestNames presents every form of a name to every interface, under both schemes, at the user's cluster and at its peer.
func TestNames(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testNames)
}

func testNames(t *testing.T) {
	front, home := newLab(t, "local"), newLab(t, "local")
	who := jid.MustParse(`o\27neil@x.test`)
	home.createWithEmail(who.String(), "pat@mail.test")
	home.commit(cucmstate.PeopleEntry([]string{who.String()}, map[string]cucmstate.Person{who.String(): {UUID: "1", UserID: "O'Neil", URI: "pat.oneil@x.test"}}))
	home.do("phone.line", &phones.Line{User: who.String(), Number: "+4930123"})
	asker, idps, apps := map[*lab]string{front: "fay", home: "hal"}, map[*lab]*labIdP{}, map[*lab]string{}
	for l, name := range asker {
		l.createWithEmail(name+"@x.test", "")
		l.commit(config.SetEntry("sso.upn_suffixes", "corp.example", 0))
		l.enable("jabber.enabled")
		l.enable("pws.enabled")
		idps[l], apps[l] = l.newIdP().enable(), l.application("app")
	}
	peerNode{front.Node, t}.pair("front", peerNode{home.Node, t}, "home")
	peerNode{home.Node, t}.awaitHome("fay", "front")

	const account = "ACCOUNT"
	redirect := ">" + home.o.Config.ClientTLSListen + "</see-other-host>"
	interfaces := []struct {
		name, local, peer string // what the answer contains at each cluster
		present           func(l *lab, name string) string
	}{
		{"SASL", account, redirect, func(l *lab, name string) string { return l.loginAs(name, "PLAIN", "\x00"+name+"\x00"+labPassword) }},
		{"SAML", account, home.HTTPS(), func(l *lab, name string) string { return idps[l].chatAs(name) }},
		{"OIDC", account, redirect, func(l *lab, name string) string {
			return l.loginAs(name, "OAUTHBEARER", bearer(idps[l].token(idps[l].key.Load(), map[string]any{"iat": time.Now().Unix() + 1, "preferred_username": name})))
		}},
		{"Jabber", "success", home.HTTPS(), func(l *lab, name string) string {
			if l == home {
				return l.oneTimeLogin(who.Local, submatch("<password>(.*?)<", l.epas(l.jabberKey(name, `force="true"`), "<get-onetime-password/>")))
			}
			return l.https("POST", "/EPASSoap/service/v80", `<Envelope xmlns="http://www.w3.org/2003/05/soap-envelope"><Body>`+
				epasLogin(name, labPassword, `xmlns="urn:cisco:epas:soap"`)+`</Body></Envelope>`).Header.Get("Location")
		}},
		{"PWS", "<sessionKey>", "307 https://" + home.HTTPS(), func(l *lab, name string) string {
			return l.rest("PUT", "/users/"+url.PathEscape(name)+"/session", apps[l], "")
		}},
		{"SIP", "200 OK", "401 ", func(l *lab, name string) string {
			var login phones.Login
			home.asAdministrator("phone.password", &phones.Who{User: who.String()}, &login)
			p := l.phone()
			defer p.Close()
			p.user, p.password, p.authName = jid.JID{Local: login.User, Domain: login.Domain}, login.Password, name
			return strings.Replace(p.request("REGISTER", "Expires: 0\r\n", ""), "503 ", "401 ", 1) // locked out after some refusals
		}},
		{"import", "both both", "both both", func(l *lab, name string) string {
			owner := jid.MustParse(asker[l] + "@x.test")
			out, err := l.Operator().ImportPairs(t.Context(), []adminapi.Pair{{User: owner.String(), Contact: name}})
			if err != nil || out[0].Code != "" && !strings.Contains(out[0].Text, "already contacts") {
				return fmt.Sprint(out, err)
			}
			own, _ := roster.Own(l.machine, owner, who)
			theirs, _ := roster.Own(home.machine, who, owner)
			return own.Sub.String() + " " + theirs.Sub.String()
		}},
		{"search", account, account, func(l *lab, name string) string {
			c := l.sessionOf(asker[l], "search")
			defer c.Close()
			return c.Exchange("<iq type='set' id='s' to='search.x.test'><query xmlns='jabber:iq:search'><nick>"+html.EscapeString(name)+"</nick></query></iq>", "jabber:iq:search.*?</iq>")
		}},
	}
	for _, addressing := range []string{user.SchemeUserID, user.SchemeDirectoryURI} {
		if addressing == user.SchemeDirectoryURI {
			home.changeToDirectoryURI()
			front.changeToDirectoryURI()
			who = jid.MustParse("pat.oneil@x.test")
		}
		peerNode{front.Node, t}.awaitHome(who.Local, "home")
		front.await("the peer is not asked", func() bool {
			return strings.Contains(interfaces[len(interfaces)-1].present(front, "pat@mail.test"), who.String())
		})
		for form, name := range map[string]string{"JID": strings.ToUpper(who.String()), "user ID": "O'Neil", "escaped": `o\27neil`, "UPN": "o'neil@Corp.Example",
			"Windows": `CORP\O'Neil`, "email": "Pat@mail.test", "escaped email": `pat\40mail.test`,
			"directory URI": "sip:Pat.ONeil@x.test", "number": "+4930123"} {
			for _, i := range interfaces {
				for l, want := range map[*lab]string{home: i.local, front: i.peer} {
					accepted := form != "number" || i.name != "SAML" && i.name != "OIDC"
					if got := i.present(l, name); strings.Contains(got, strings.Replace(want, account, who.String(), 1)) != accepted {
						t.Errorf("%s, %s, %s, at the peer %v: %.200s", addressing, i.name, form, l == front, got)
					}
				}
			}
		}
	}

	front.createWithEmail("twin@x.test", "pat@mail.test")
	front.asAdministrator("scheme.bind", &scheme.Binding{User: "twin@x.test", UserID: "O'Neil"}, new(scheme.Binding))
	peerNode{home.Node, t}.awaitHome("twin", "front")
	for l, idp := range idps {
		for _, name := range []string{"pat@mail.test", "O'Neil"} {
			if got := idp.chatAs(name); strings.Contains(got, "token") {
				t.Errorf("%s, which both clusters have, opens %s", name, got)
			}
			l.expect(name, l.lastRefusal(), "ambiguous between pat.oneil@x.test and twin@x.test")
		}
	}
}

func TestConflictingNames(t *testing.T) { nodetest.Run(t, testConflictingNames) }

func testConflictingNames(t *testing.T) {
	l := newLab(t, "local")
	idp := l.newIdP().enable()
	l.enable("jabber.enabled")
	l.createWithEmail("mberg@x.test", "max.berg@x.test")
	l.createWithEmail("mberg2@x.test", "mberg@x.test")
	refused := func(name, reason string) {
		t.Helper()
		if got := idp.chatAs(name); strings.Contains(got, "token") {
			t.Errorf("%s opens %s", name, got)
		}
		l.expect(name, l.lastRefusal(), reason)
	}
	refused("mberg@x.test", "ambiguous between mberg2@x.test and mberg@x.test")
	var preview scheme.Preview
	l.asAdministrator("scheme.preview", &scheme.PreviewRequest{Scheme: user.SchemeDirectoryURI, Local: true}, &preview)
	l.contains("preview", fmt.Sprint(preview.Users), "the old JID passes to mberg2@x.test", "another user's old one")

	l.changeToDirectoryURI()
	l.expect("Max", idp.chatAs("mberg"), `"max.berg@x.test"`)
	l.expect("Mia", idp.chatAs("mberg2"), `"mberg@x.test"`)
	l.expect("Mia's XMPP client", l.loginAs("mberg", "PLAIN", "\x00mberg\x00"+labPassword), ">mberg@x.test")
	refused("mberg@x.test", "ambiguous between max.berg@x.test and mberg@x.test")
	refused("mberg@partner.example", "not an IM domain")
	refused(`PARTNER\mberg`, "PARTNER")
	l.commit(user.EraseEntry("max.berg@x.test"))
	refused("mberg", "no account has the user ID mberg")
	l.asAdministrator("scheme.bind", &scheme.Binding{User: "mberg@x.test", UserID: "Mia"}, new(scheme.Binding))
	l.expect("bound user ID", idp.chatAs("mia"), `"mberg@x.test"`)

	l.createWithEmail("a@x.test", "desk@x.test")
	l.createWithEmail("b@x.test", "desk@x.test")
	l.expect("SASL", l.loginAs("desk", "PLAIN", "\x00desk@x.test\x00"+labPassword), "wrong user name or password")
	l.expect("SASL history", l.lastRefusal(), "ambiguous between a@x.test and b@x.test")
	l.createWithEmail("c@x.test", "desk@x.test")
	l.expect("Jabber", l.epas("", epasLogin("desk@x.test", labPassword, "")), "wrong user name or password")
	l.expect("Jabber history", l.lastRefusal(), "b@x.test and c@x.test")
}
