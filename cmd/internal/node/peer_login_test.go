package node

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	nethttp "net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"muster/auth"
	"muster/cmd/internal/nodetest"
	"muster/feature/peering"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
)

// loginOutcome matches the element that ends an attempt.
const loginOutcome = "<success|<failure.*?</failure>|<stream:error>.*?</stream:error>"

func hmacOf(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

func (l *lab) plainLogin(name, password string) string {
	response := base64.StdEncoding.EncodeToString([]byte("\x00" + name + "\x00" + password))
	return l.streamOf(jid.Escape(name)).Exchange("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>"+response+"</auth>", loginOutcome)
}

// scramLogin logs in with SCRAM-SHA-256-PLUS over SASL2.
func (l *lab) scramLogin(name, password string) (outcome, salt string) {
	const header = "p=tls-exporter,,"
	b64, c, first := base64.StdEncoding, l.streamOf(jid.Escape(name)), "n="+name+",r=nonce"
	outcome = c.Exchange(sasl2("SCRAM-SHA-256-PLUS", header+first, ""), "<challenge.*</challenge>|"+loginOutcome)
	decoded, _ := b64.DecodeString(submatch(">(.*)</challenge>", outcome))
	challenge := string(decoded)
	if challenge == "" {
		return outcome, ""
	}
	state := c.Conn.(*tls.Conn).ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
	l.check(err)
	salt = submatch(",s=(.*?),", challenge)
	raw, _ := b64.DecodeString(salt)
	iterations, _ := strconv.Atoi(submatch(",i=(.*)", challenge))
	salted, err := pbkdf2.Key(sha256.New, password, raw, iterations, sha256.Size)
	l.check(err)
	proof := hmacOf(salted, "Client Key")
	stored := sha256.Sum256(proof)
	final := "c=" + b64.EncodeToString(append([]byte(header), binding...)) + "," + submatch("^(r=.*?),", challenge)
	subtle.XORBytes(proof, proof, hmacOf(stored[:], first+","+challenge+","+final))
	return c.Exchange("<response xmlns='urn:xmpp:sasl:2'>"+b64.EncodeToString([]byte(final+",p="+b64.EncodeToString(proof)))+"</response>", loginOutcome), salt
}

// webChatLogin returns the response to a login over WebSocket from the node's own page.
func (l *lab) webChatLogin(mechanism, response string) string {
	ctx := l.t.Context()
	c, _, err := websocket.Dial(ctx, "wss://"+l.HTTPS()+"/xmpp-websocket", &websocket.DialOptions{Subprotocols: []string{"xmpp"},
		HTTPClient: &nethttp.Client{Transport: l.web}, HTTPHeader: nethttp.Header{"Origin": {"https://" + l.HTTPS()}}})
	l.check(err)
	defer c.CloseNow()
	var got []byte
	for _, message := range []string{"<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='x.test' version='1.0'/>", "", sasl2(mechanism, response, "")} {
		if message != "" {
			l.check(c.Write(ctx, websocket.MessageText, []byte(message)))
		}
		_, got, err = c.Read(ctx)
		l.check(err)
	}
	return string(got)
}

func (l *lab) expect(what, got, want string) {
	l.t.Helper()
	if !strings.Contains(got, want) {
		l.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// TestLoginAtPeer: lea's account is on the cluster home, and her clients connect to the cluster front.
func TestLoginAtPeer(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testLoginAtPeer)
}

func testLoginAtPeer(t *testing.T) {
	front, home := newLab(t, "local"), newLab(t, "local")
	front.commit(user.EraseEntry(labUser.String()))
	home.commit(user.EraseEntry("bob@x.test"))
	peerNode{front.Node, t}.pair("front", peerNode{home.Node, t}, "home")
	peerNode{front.Node, t}.awaitHome("lea", "home")
	redirect := ">" + home.o.Config.ClientTLSListen + "</see-other-host>"
	front.await("PLAIN is not redirected", func() bool { return strings.Contains(front.plainLogin("lea", labPassword), redirect) })
	outcome, _ := front.scramLogin("lea", labPassword)
	front.expect("SCRAM", outcome, redirect)
	front.expect("WebSocket", front.webChatLogin("PLAIN", "\x00lea\x00"+labPassword), `see-other-uri="wss://`+home.HTTPS()+`/xmpp-websocket"`)

	const fast = "HT-SHA-256-NONE"
	token := home.stream().Exchange(sasl2("PLAIN", "\x00lea\x00"+labPassword, "<request-token xmlns='urn:xmpp:fast:0' mechanism='"+fast+"'/>"), ` token=['"](.*?)['"]`)
	front.expect("FAST", front.stream().Exchange(sasl2(fast, "lea\x00"+string(hmacOf([]byte(token), "Initiator")), "<fast xmlns='urn:xmpp:fast:0'/>"), loginOutcome), redirect)

	front.enable("jabber.enabled")
	home.enable("jabber.enabled")
	res := front.https("POST", "/EPASSoap/service/v80", `<Envelope xmlns="http://www.w3.org/2003/05/soap-envelope"><Body>`+epasLogin("lea", labPassword, `xmlns="urn:cisco:epas:soap"`)+`</Body></Envelope>`)
	front.expect("Jabber", fmt.Sprint(res.StatusCode, " ", res.Header.Get("Location")), "307 https://"+home.HTTPS()+"/EPASSoap/service/v80")
	oneTime := submatch("<password>(.*?)<", home.epas(home.jabberKey("lea", `force="true"`), "<get-onetime-password/>"))
	front.expect("one-time password", front.stream().Exchange(sasl2("CISCO-VTG-TOKEN", "userid=lea@x.test\x00token="+oneTime, ""), loginOutcome), redirect)
	home.expect("one-time password after the redirect", home.oneTimeLogin("lea", oneTime), "success")

	front.enable("pws.enabled")
	app := front.application("crm")
	onBehalf := func(name, key string) string { return front.rest("POST", "/users/"+name+"/sessions", key, "") }
	login := "<login><username>lea</username><app-session-id>" + app + "</app-session-id></login>"
	soapLogin := func(space string) string {
		return front.text("POST", "/presence-service/soap", `<e:Envelope xmlns:e="http://schemas.xmlsoap.org/soap/envelope/" xmlns="`+space+`">`+
			`<e:Header><session-key>`+app+`</session-key></e:Header><e:Body>`+login+`</e:Body></e:Envelope>`)
	}
	const primary = `<redirect primaryServer="127.0.0.1"`
	front.contains("PWS REST", onBehalf("lea", app), "307 https://"+home.HTTPS()+"/presence-service/users/lea/sessions ", "<session>"+primary)
	front.contains("PWS with Cisco's WSDL", soapLogin("urn:cisco:cup:presence:soap"), "200 ", "<loginResponse", primary)
	front.contains("PWS with Muster's WSDL", soapLogin("urn:cisco:cup:tpi:soap"), "<code>113<", "on the cluster home")
	front.expect("EPAS application", front.epas("", login), "307 https://"+home.HTTPS())
	front.expect("PWS with a wrong key", onBehalf("lea", "wrong"), "<code>101<")
	front.expect("PWS, unknown name", onBehalf("nobody", app), "<code>113<")

	idp := front.newIdP().enable()
	bearerLogin := func(token string) string {
		return front.stream().Exchange(sasl2("OAUTHBEARER", bearer(token), ""), "<challenge|"+loginOutcome)
	}
	front.expect("OAUTHBEARER", bearerLogin(idp.freshToken()), redirect)
	front.expect("token for another audience", bearerLogin(idp.token(idp.key.Load(), map[string]any{"aud": "other"})), "<challenge")
	b := idp.browser()
	res, _ = b.finish(b.start("/sso/login?for=chat", "lea"))
	front.expect("SAML", res.Header.Get("Refresh"), "https://"+home.HTTPS()+"/chat/")

	// Without the password, an account looks like a name that has none.
	unknown := "nobody"
	for ; ; unknown += "x" {
		if cluster, _ := part[auth.Peers](front.Node).Verifier(jid.MustParse(unknown + "@x.test")); cluster != "" {
			break
		}
	}
	wrongPlain := front.plainLogin("bob", "wrong")
	wrongSCRAM, _ := front.scramLogin("bob", "wrong")
	for _, name := range []string{"lea", unknown} {
		outcome, salt := front.scramLogin(name, "wrong")
		if _, saltAtHome := home.scramLogin(name, "wrong"); outcome != wrongSCRAM || salt != saltAtHome {
			t.Errorf("%s with SCRAM: %s, salts %s and %s", name, outcome, salt, saltAtHome)
		}
		for i := range 3 {
			front.expect(name+" with a wrong password", front.plainLogin(name, fmt.Sprint("wrong", i)), wrongPlain)
		}
		for _, l := range []*lab{front, home} {
			l.expect(name+" after five failures at both clusters", l.plainLogin(name, labPassword), "too many failed logins")
		}
		home.auth.Unlock(name + "@x.test")
	}
	front.expect("after unlocking", front.plainLogin("lea", labPassword), redirect)

	home.createWithEmail(`o\27neil@x.test`, "pat@mail.test")
	peerNode{front.Node, t}.awaitHome(`o\27neil`, "home")
	for _, spellings := range [][]string{
		{"pat@mail.test", "sip:Pat@mail.test", `pat\40mail.test`, "O'Neil"},
		{"nobody@mail.test", "sip:Nobody@mail.test", `nobody\40mail.test`},
		{"O'Nobody", `o\27nobody\40x.test`},
	} {
		salts := map[string]bool{}
		for i, name := range spellings {
			outcome, salt := []*lab{front, home}[i%2].scramLogin(name, "wrong")
			if salts[salt] = true; outcome != wrongSCRAM || len(salts) != 1 {
				t.Errorf("%s with SCRAM: %s, salts %v", name, outcome, salts)
			}
			front.auth.Unlock("127.0.0.1")
			home.auth.Unlock("127.0.0.1")
		}
	}

	home.startLDAP()
	home.set("ldap.make_accounts", "true")
	home.ldap.Store("sAMAccountName", unknown)
	front.expect("LDAP user without an account", front.plainLogin(unknown, labPassword), wrongPlain)
	peerNode{home.Node, t}.create(unknown)
	front.expect("LDAP user", front.plainLogin(unknown, labPassword), redirect)
	outcome, _ = front.scramLogin(unknown, labPassword)
	front.expect("LDAP user with SCRAM", outcome, "invalid-mechanism")
	home.commit(user.EraseEntry(unknown + "@x.test"))

	for _, method := range []string{"login.verify", "names.resolve"} {
		part[*peering.Feature](home.Node).Handle(method, func(context.Context, peering.Peer, []byte) ([]byte, error) {
			return nil, fault.New(fault.NotSupported, "test", "", "earlier release")
		})
	}
	outcome, _ = front.scramLogin("lea", labPassword)
	front.expect("peer that cannot verify", outcome, "temporary-auth-failure")

	home.Kill()
	down := front.plainLogin("lea", labPassword)
	front.expect("peer down", down, "temporary-auth-failure")
	front.expect("peer down, unknown name", front.plainLogin(unknown, "wrong"), down)
	front.expect("peer down, PWS", onBehalf("lea", app), "<code>210<")
	front.expect("peer down, token", bearerLogin(idp.freshToken()), "temporary-auth-failure")
	for _, name := range []string{"pat@mail.test", "sip:pat@mail.test", "nobody@mail.test", "+4930123"} {
		front.expect("peer down, "+name, front.plainLogin(name, labPassword), down)
		front.expect("peer down, Jabber, "+name, front.epas("", epasLogin(name, labPassword, "")), "cannot be verified now")
		front.expect("peer down, token, "+name, bearerLogin(idp.token(idp.key.Load(), map[string]any{"preferred_username": name})), "temporary-auth-failure")
	}
	idp.chatAs("pat@mail.test")
	front.expect("peer down, SAML", front.lastRefusal(), "is unavailable")
	front.expect("peer down, local user with SAML", idp.chatAs("bob"), "token")
	front.expect("peer down, local user with a wrong password", front.plainLogin("bob", "wrong"), down)
	front.expect("peer down, local user", front.plainLogin("bob", labPassword), "<success")
}
