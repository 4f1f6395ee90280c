package scenarios_test

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	private "muster/feature/clients/private/state"
	vcardstate "muster/feature/contacts/vcard/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router/stanza"
)

// wants makes a client available with capabilities (XEP-0115) that ask for
// notifications of nodes, and answers if the server asks what they are. It returns whether it did.
func (w *world) wants(name string, nodes []string) (asked bool) {
	w.t.Helper()
	features := []string{stanza.NSCaps}
	for _, n := range nodes {
		features = append(features, n+"+notify")
	}
	slices.Sort(features)
	ver := verOf(features)
	question := w.announce(name, ver)
	if question != nil {
		w.client(name).explain(question, features)
	}
	return question != nil
}

// verOf is the hash of a test client that has these features, which are sorted.
func verOf(features []string) string {
	sum := sha1.Sum([]byte("client/pc//Test<" + strings.Join(features, "<") + "<"))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// announce makes a client available with a hash of capabilities; it returns the server's question what that is, or nil.
func (w *world) announce(name, ver string) (question *stanza.Packet) {
	w.t.Helper()
	c := w.client(name)
	c.send(fmt.Sprintf("<presence><c xmlns='%s' hash='sha-1' node='urn:client' ver='%s'/></presence>", stanza.NSCaps, ver))
	w.settle()
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.got, func(p *stanza.Packet) bool { return p.Type == stanza.TypeGet && p.Has(stanza.NSDiscoInfo, "query") })
	if i < 0 {
		return nil
	}
	question = c.got[i]
	c.got = slices.Delete(c.got, i, i+1)
	return question
}

// explain answers the server's question with features.
func (c *client) explain(question *stanza.Packet, features []string) {
	c.w.t.Helper()
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoInfo)
	b.Leaf("identity", "", "category", "client", "type", "pc", "name", "Test")
	for _, f := range features {
		b.Leaf("feature", "", "var", f)
	}
	c.send(fmt.Sprintf("<iq type='result' id='%s' to='%s'>%s</iq>", question.ID, question.From, b.Bytes()))
}

// TestCapabilitiesAreAskedForOnce: a hash is asked for once on a node, whoever has it; those who come meanwhile wait for the answer.
func TestCapabilitiesAreAskedForOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		asked := 0
		for i := range 5 {
			name := fmt.Sprint("user", i)
			w.addUser(name, false)
			w.login(name + "/r")
			if w.wants(name+"/r", []string{"urn:x"}) {
				asked++
			}
		}
		if asked != 1 {
			t.Errorf("asked %d times", asked)
		}
	})
}

// TestBookmarksAreTakenOver: what was in private storage before there were nodes is there for new clients at the next login.
func TestBookmarksAreTakenOver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("alice", false)
		old := "<storage xmlns='storage:bookmarks'><conference jid='a@rooms.example.com' name='A'/><url name='w' url='https://example.com/'/></storage>"
		w.must(private.SetEntry(jid.MustParse("alice@"+domain), "storage", "storage:bookmarks", []byte(old)))
		alice := w.login("alice/new")
		p := alice.request("", "get", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>")
		if got := string(p.AppendTo(nil)); !strings.Contains(got, `<item id="a@rooms.example.com"><conference xmlns="urn:xmpp:bookmarks:1" name="A"/></item>`) {
			t.Errorf("the new client got %s", got)
		}
		p = alice.request("", "get", "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>")
		if got := string(p.AppendTo(nil)); !strings.Contains(got, `<conference jid="a@rooms.example.com" name="A"/><url name="w" url="https://example.com/"/>`) {
			t.Errorf("the old client got %s", got)
		}
	})
}

// TestFalseCapabilities: a client that gives another client's hash and says something else speaks for itself alone.
func TestFalseCapabilities(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"mallory", "bob", "carol"} {
			w.addUser(name, false)
			w.login(name + "/r")
		}
		honest := []string{stanza.NSCaps, "urn:x+notify"}
		question := w.announce("mallory/r", verOf(honest))
		if question == nil {
			t.Fatal("the first client was not asked")
		}
		w.client("mallory/r").explain(question, []string{stanza.NSCaps})
		if !w.wants("bob/r", []string{"urn:x"}) {
			t.Fatal("the false answer was believed")
		}
		if w.wants("carol/r", []string{"urn:x"}) {
			t.Error("the true answer was not")
		}
		const publish = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:x'><item id='a'/></publish></pubsub>"
		for name, want := range map[string]int{"mallory/r": 0, "bob/r": 1, "carol/r": 1} {
			c := w.client(name)
			c.take()
			c.send("<iq type='set' id='p'>" + publish + "</iq>")
			if got := count(c.take(), stanza.KindMessage); got != want {
				t.Errorf("%s was told %d times", name, got)
			}
		}
	})
}

// TestSilentClient: where the client that was asked does not answer, the next one that waits is.
func TestSilentClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		features := []string{stanza.NSCaps, "urn:x+notify"}
		for _, name := range []string{"silent", "bob"} {
			w.addUser(name, false)
			w.login(name + "/r")
		}
		if w.announce("silent/r", verOf(features)) == nil || w.announce("bob/r", verOf(features)) != nil {
			t.Fatal("not the first client was asked")
		}
		w.client("bob/r").take()
		time.Sleep(11 * time.Second)
		w.settle()
		if got := w.client("bob/r").take(); len(got) != 1 || !got[0].Has(stanza.NSDiscoInfo, "query") {
			t.Errorf("the next client got %d stanzas", len(got))
		}
	})
}

// TestRefusedBookmarksStay: what cannot become items stays where it was, and a refused picture takes no earlier one away.
func TestRefusedBookmarksStay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("alice", false)
		owner := jid.MustParse("alice@" + domain)
		long := strings.Repeat("r", 1000) + "@rooms." + domain + "/" + strings.Repeat("n", 500)
		w.must(private.SetEntry(owner, "storage", "storage:bookmarks", []byte("<storage xmlns='storage:bookmarks'><conference jid='"+long+"'/></storage>")))
		w.must(vcardstate.SetEntry(owner, []byte("<vCard xmlns='vcard-temp'><PHOTO><BINVAL>AAAA</BINVAL></PHOTO></vCard>")))
		w.must(config.SetEntry("pubsub.max_item_bytes", "1024", 0))
		alice := w.login("alice/old")
		if p := alice.request("", "get", "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>"); !strings.Contains(string(p.AppendTo(nil)), long) {
			t.Errorf("the bookmark is gone: %s", p.AppendTo(nil))
		}
		large := "<vCard xmlns='vcard-temp'><PHOTO><BINVAL>" + strings.Repeat("AAAA", 1000) + "</BINVAL></PHOTO></vCard>"
		if p := alice.request("", "set", large); p.Type != stanza.TypeError {
			t.Errorf("a picture over the limit was taken")
		}
		if p := alice.request("", "get", "<vCard xmlns='vcard-temp'/>"); !strings.Contains(string(p.AppendTo(nil)), "<BINVAL>AAAA</BINVAL>") {
			t.Errorf("the earlier picture is gone: %s", p.AppendTo(nil))
		}
	})
}

func TestRegisteredPublishOptions(t *testing.T) {
	withRoom(t, "PEP", "", func(m *mucRig) {
		for options, want := range map[string]string{
			"itemreply=publisher notify_sub=true item_expire=max node_type=leaf": iqAccepted,
			"item_expire=60":     "<not-acceptable",
			"purge_offline=true": "<not-acceptable",
		} {
			m.has(m.send("bob", "<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='n'><item/></publish>"+
				"<publish-options>%s</publish-options></pubsub></iq>", dataForm("pubsub#", options)), want)
		}
	})
}
