package scenarios_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	_ "muster/edges/http/chat" // declares chat.notify_text
	_ "muster/edges/xmpp"      // declares c2s.token_lifetime
	sso "muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/push/state"
	"muster/fsm/token"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/router"
)

const (
	browserAgent    = "d4565fa7-4d72-4749-b3d3-740edbf87770"
	browserAuth     = "sixteen bytes..."
	browserEndpoint = "https://push.test/alice"
)

// webPushWorld is a cluster in which alice's browser has subscribed and closed its tab. It is also the push service, in memory.
type webPushWorld struct {
	*world
	bob *client
	hub *outside.Hub
	key *ecdh.PrivateKey

	ssoSession  string // "": the browser has a login token
	withdrawals bool

	serviceMu sync.Mutex
	response  int // 0: none
	payloads  []string
	topics    []string
}

// RoundTrip decrypts a notification (RFC 8291).
func (w *webPushWorld) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.String() != browserEndpoint {
		w.t.Errorf("a request to %s", r.URL)
	}
	body, _ := io.ReadAll(r.Body)
	salt, sender, sealed := body[:16], body[21:86], body[86:]
	public, _ := ecdh.P256().NewPublicKey(sender)
	shared, _ := w.key.ECDH(public)
	secret, _ := hkdf.Key(sha256.New, shared, []byte(browserAuth), "WebPush: info\x00"+string(w.key.PublicKey().Bytes())+string(sender), 32)
	key, _ := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, _ := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: nonce\x00", 12)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCM(block)
	plain, err := gcm.Open(nil, nonce, sealed, nil)
	if err != nil {
		w.t.Error(err)
	}
	w.serviceMu.Lock()
	status := w.response
	w.payloads = append(w.payloads, string(bytes.TrimRight(plain, "\x00\x02")))
	w.topics = append(w.topics, r.Header.Get("Topic"))
	w.serviceMu.Unlock()
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: status, Body: http.NoBody, Header: http.Header{"Location": {"https://push.test/moved"}, "Retry-After": {"60"}}}, nil
}

func (w *webPushWorld) respond(status int) {
	w.serviceMu.Lock()
	defer w.serviceMu.Unlock()
	w.response = status
}

// wantPushed checks that each new payload contains its text.
func (w *webPushWorld) wantPushed(want ...string) {
	w.t.Helper()
	w.settle()
	w.serviceMu.Lock()
	defer w.serviceMu.Unlock()
	if !slices.EqualFunc(w.payloads, want, strings.Contains) {
		w.t.Fatalf("pushed %q, want %q", w.payloads, want)
	}
	w.payloads = nil
}

// fromTab opens a tab for one request, and reports whether that succeeded.
func (w *webPushWorld) fromTab(payload string) bool {
	w.step("online alice/chat")
	defer w.step("close alice/chat")
	return !w.client("alice/chat").request("alice@example.com", "set", payload).IsError()
}

func (w *webPushWorld) subscribe(endpoint, auth string) bool {
	encode := base64.RawURLEncoding.EncodeToString
	return w.fromTab(fmt.Sprintf("<push xmlns='urn:muster:chat' agent='%s' sso-session='%s' token-age='0' endpoint='%s' p256dh='%s' auth='%s' withdrawals='%t'/>",
		browserAgent, w.ssoSession, endpoint, encode(w.key.PublicKey().Bytes()), encode([]byte(auth)), w.withdrawals))
}

func (w *webPushWorld) publishItem(node, id, payload string) {
	if !w.fromTab("<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='" + node + "'><item id='" + id + "'>" + payload + "</item></publish></pubsub>") {
		w.t.Fatal("the item was refused")
	}
}

func (w *webPushWorld) subscribed() bool {
	return len(state.Browsers(w.living().router.State(), jid.MustParse("alice@example.com"))) > 0
}

func (w *webPushWorld) revokeTokens(before uint32) {
	agent, _ := token.ParseAgent(browserAgent)
	w.must(token.RevokeEntry(token.Revocation{User: "alice@example.com", Agent: agent, Before: before}))
}

func withWebPush(t *testing.T, play func(w *webPushWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &webPushWorld{response: http.StatusCreated, hub: outside.NewHub(outside.Options{})}
		w.key, _ = ecdh.P256().GenerateKey(rand.Reader)
		w.world = newCluster(t, 3, equipment(func(n *node, env *router.Env) {
			env.Parts, env.Key = append(env.Parts, struct{ http.RoundTripper }{w}), func(string) []byte { return []byte("key") }
			if n.id == 2 {
				env.Outside = w.hub
			}
		}))
		defer w.close()
		for _, line := range []string{"users alice bob", "name bob Bob Ray", "home alice 2", "home bob 1", "set push.web_hosts push.test", "online bob/pad"} {
			w.step(line)
		}
		if w.subscribe(browserEndpoint, browserAuth) {
			t.Fatal("Web Push is on by default")
		}
		if w.step("set push.web true"); !w.subscribe(browserEndpoint, browserAuth) {
			t.Fatal("the subscription was refused")
		}
		w.bob = w.client("bob/pad")
		play(w)
	})
}

func TestWebPushMessages(t *testing.T) {
	withWebPush(t, func(w *webPushWorld) {
		if w.subscribe("https://other.test/alice", browserAuth) || w.subscribe(browserEndpoint, "short") {
			t.Error("an invalid subscription was accepted")
		}
		w.revokeTokens(token.DayOf(time.Now())) // as the first use of the token does
		w.bob.write("secret")
		w.wantPushed(`"kind":"chat","jid":"bob@example.com","sender":"Bob Ray"}`)
		w.mustMessage(message.PutEntry(message.Put{From: "bob@partner.example", To: "alice@example.com", Origin: message.Origin{ID: "x"}, RecipientID: 1, KeepReceived: true,
			XML: []byte(`<message type="chat" from="bob@partner.example/pc" to="alice@example.com"><body>hello</body></message>`)}))
		w.wantPushed(`"sender":"bob","external":true,"domain":"partner.example"}`)
		w.step("set chat.notify_text true")
		w.bob.write(strings.Repeat("界", 5000))
		w.wantPushed(`界…"`)
		w.bob.send("<message type='chat' to='alice@example.com'><body>fixed</body><replace xmlns='urn:xmpp:message-correct:0' id='x'/></message>")
		w.wantPushed()
		w.step("online alice/chat")
		w.bob.write("the tab is open")
		w.wantPushed()
		w.step("close alice/chat")

		w.publishItem("urn:muster:chat:status", "current", "<status xmlns='urn:muster:chat' show='dnd' until='"+time.Now().Add(time.Minute).Format(time.RFC3339)+"'/>")
		w.bob.write("do not disturb")
		w.wantPushed()
		w.step("kill 2")
		w.step("wait 61s")
		w.wantPushed(`"kind":"summary"`)
		w.bob.write("expired")
		w.wantPushed("expired")
		w.step("phone alice desk dnd")
		w.bob.write("do not disturb on the phone")
		w.wantPushed()
	})
}

func TestWebPushRooms(t *testing.T) {
	withWebPush(t, func(w *webPushWorld) {
		const room = "talk@conference.example.com"
		post := func(text string) {
			w.bob.send("<message type='groupchat' to='" + room + "'><body>" + text + "</body></message>")
		}
		level := func(children string) {
			w.publishItem("urn:xmpp:bookmarks:1", room, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'><nick>Alice Lee</nick><extensions>"+
				"<notify xmlns='urn:xmpp:notification-settings:1'>"+children+"</notify></extensions></conference>")
		}
		configure := func(field, value string) {
			w.bob.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_"+
				field+"'><value>"+value+"</value></field></x></query>")
		}
		w.step("set chat.notify_text true")
		w.bob.send("<presence to='" + room + "/Bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		configure("persistentroom", "1")
		w.bob.send("<message to='" + room + "'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='alice@example.com'/></x></message>")
		w.wantPushed(`"kind":"invitation","jid":"` + room + `","sender":"Bob Ray"`)
		affiliate := func(as string) {
			w.bob.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='alice@example.com' affiliation='"+as+"'/></query>")
		}
		affiliate("member")
		post("no mention")
		post("@alice has never joined")
		w.wantPushed("has never joined")
		level("<never/>")
		post("@alice has muted the room")
		w.wantPushed()
		affiliate("none")
		level("")
		post("good morning")
		post("@alice, lunch?")
		w.wantPushed(`"sender":"Bob","room":"talk","text":"@alice, lunch?"`)
		level("<always/><never identity-category='client' identity-type='web'/>")
		post("@alice?")
		w.wantPushed()
		level("<always/><never identity-category='client' identity-type='phone'/>")
		post("anybody?")
		w.wantPushed("anybody?")
		configure("publicroom", "0")
		post("only for those who join")
		w.wantPushed(`"room":"talk"}`)
		configure("membersonly", "1")
		post("@alice has only a bookmark")
		w.wantPushed()
	})
}

func (w *webPushWorld) changePassword() {
	verifier := func(size int) user.Verifier {
		key := bytes.Repeat([]byte{7}, size)
		return user.Verifier{Salt: key[:16], Iterations: 10000, StoredKey: key, ServerKey: key}
	}
	w.must(user.PasswordEntry("alice@example.com", verifier(32), verifier(20)))
}

// TestWebPushRevocation ends a subscription while a notification awaits its retry.
func TestWebPushRevocation(t *testing.T) {
	for name, c := range map[string]struct {
		revoke   func(*webPushWorld)
		retained bool
	}{
		"unsubscribed":   {revoke: func(w *webPushWorld) { w.subscribe("", "") }},
		"logout":         {revoke: func(w *webPushWorld) { w.revokeTokens(token.DayOf(time.Now()) + 1) }},
		"tokens off":     {revoke: func(w *webPushWorld) { w.step("set c2s.token_lifetime 0s") }},
		"password":       {revoke: (*webPushWorld).changePassword},
		"password alone": {revoke: func(w *webPushWorld) { w.step("set account.end_sessions_on_password false"); w.changePassword() }},
		"disabled":       {revoke: func(w *webPushWorld) { w.step("disable alice") }},
		"re-created":     {revoke: func(w *webPushWorld) { w.step("delete alice"); w.step("wait 5s"); w.step("users alice") }},
		"off":            {func(w *webPushWorld) { w.step("set push.web false") }, true},
		"host removed":   {func(w *webPushWorld) { w.step("set push.web_hosts other.test") }, true},
		"wall":           {(*webPushWorld).separate, true},
	} {
		t.Run(name, func(t *testing.T) {
			withWebPush(t, func(w *webPushWorld) {
				w.respond(http.StatusServiceUnavailable)
				w.bob.write("one")
				w.wantPushed("chat")
				c.revoke(w)
				w.bob.write("two")
				w.step("wait 61s")
				if w.wantPushed(); w.subscribed() != c.retained {
					w.t.Errorf("subscribed: %t", w.subscribed())
				}
			})
		})
	}
}

func (w *webPushWorld) account(name string) user.User {
	u, _ := user.Get(w.living().router.State(), name+"@example.com")
	return u
}

// requireSSO gives alice and bob a session of five minutes each, whose ID is their name.
func (w *webPushWorld) requireSSO() {
	tested, end := []byte("tested"), time.Now().Add(5*time.Minute)
	w.must(sso.ConfigureEntry(&ssopb.Configure{Provider: &ssopb.Provider{EntityId: "urn:test:idp"}, Tested: tested}))
	w.must(sso.ConfigureEntry(&ssopb.Configure{Enabled: new(true), Tested: tested}))
	w.step("set sso.require_for_chat true")
	for _, name := range []string{"alice", "bob"} {
		w.must(sso.LoginEntry(w.account(name), name, end, &ssopb.Session{Id: name, Expires: end.Unix()}))
	}
}

func TestWebPushSingleSignOn(t *testing.T) {
	for name, end := range map[string]func(*webPushWorld){
		"logout":     func(w *webPushWorld) { w.must(sso.EndEntry(&ssopb.End_Key{User: "alice@example.com", Id: "alice"})) },
		"expired":    func(w *webPushWorld) { w.step("wait 5m") },
		"SAML off":   func(w *webPushWorld) { w.must(sso.ConfigureEntry(&ssopb.Configure{Enabled: new(false)})) },
		"password":   (*webPushWorld).changePassword,
		"disabled":   func(w *webPushWorld) { w.step("disable alice") },
		"re-created": func(w *webPushWorld) { w.step("delete alice"); w.step("wait 5s"); w.step("users alice") },
		"suspended in LDAP": func(w *webPushWorld) {
			for _, status := range []user.DirectoryStatus{user.DirectoryDisabled, user.DirectoryActive} {
				w.must(user.DirectoryEntry(w.account("alice"), user.Directory{Status: status}))
				w.settle()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWebPush(t, func(w *webPushWorld) {
				w.must(user.PasswordEntry("alice@example.com", user.Verifier{}, user.Verifier{})) // an LDAP user
				if !w.subscribe(browserEndpoint, browserAuth) {
					w.t.Fatal("the subscription was refused")
				}
				w.requireSSO()
				w.bob.write("the login token no longer applies")
				w.wantPushed()
				for _, w.ssoSession = range []string{"", "unknown", "bob", "alice"} {
					if accepted := w.subscribe(browserEndpoint, browserAuth); accepted != (w.ssoSession == "alice") {
						w.t.Fatalf("session %q accepted: %t", w.ssoSession, accepted)
					}
				}
				w.step("set c2s.token_lifetime 0s")
				w.bob.write("one")
				w.wantPushed("chat")
				end(w)
				w.bob.write("two")
				if w.wantPushed(); w.subscribed() || w.account("alice").Active() && w.subscribe(browserEndpoint, browserAuth) {
					w.t.Error("the subscription outlives its session")
				}
			})
		})
	}
}

func TestWebPushServiceFailures(t *testing.T) {
	withWebPush(t, func(w *webPushWorld) {
		wantState := func(stale bool) {
			t.Helper()
			if s := w.hub.Lookup("push-web-push.test").Status(); (s.State == outside.Stale) != stale || strings.Contains(s.LastError, "alice") {
				t.Errorf("the status is %+v", s)
			}
		}
		w.respond(0)
		w.step("online alice/phone")
		w.client("alice/phone").send("<presence><show>away</show></presence>") // else the notifications are held
		w.settle()
		w.client("alice/phone").take()
		for _, text := range []string{"one", "two", "three"} {
			w.bob.write(text)
		}
		if got := w.client("alice/phone").take(); len(got) != 3 {
			t.Errorf("while the service hangs, the phone received %v", got)
		}
		w.wantPushed("chat")
		w.respond(http.StatusTemporaryRedirect)
		w.step("wait 20s")
		wantState(false)
		w.step("wait 55s") // less than Retry-After since the second attempt
		w.wantPushed("chat")
		w.respond(http.StatusUnauthorized)
		w.step("wait 540s")
		w.wantPushed("chat", "chat", "chat", "chat")
		wantState(true)
		w.respond(http.StatusCreated)
		w.step("wait 90s")
		w.wantPushed("chat", "chat")
		wantState(false)
		for _, status := range []int{http.StatusNotFound, http.StatusGone} {
			w.subscribe(browserEndpoint, browserAuth)
			w.respond(status)
			w.bob.write(http.StatusText(status))
			if w.wantPushed("chat"); w.subscribed() {
				t.Errorf("the subscription survives status %d", status)
			}
		}
	})
}
