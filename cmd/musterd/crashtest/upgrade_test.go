//go:build crash && linux

package crashtest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/wire"
	"muster/fsm/config"
)

// travellers is how many clients chat while the nodes are replaced.
const travellers = 8

// TestUpgrade replaces the nodes of a released cluster one by one while people
// chat and everything is changed that can be, through old and new nodes alike.
// One node goes back to the release and forward again; then the cluster version is raised.
// It does so for the release of each format that docs/releases.md lists; the short form for the oldest and the two newest.
func TestUpgrade(t *testing.T) {
	all := releases(t)
	if testing.Short() && len(all) > 3 {
		all = slices.Delete(all, 1, len(all)-2)
	}
	for _, r := range all {
		t.Run("format "+r.format, func(t *testing.T) { upgradeFrom(t, r) })
	}
}

func upgradeFrom(t *testing.T, from released) {
	release := buildRelease(t, from.commit)
	c := newFolder(t)
	c.bin = release
	c.found(t, "one", "two", "three")
	u := &upgrade{testCluster: c, report: newTable("Upgrade of a released cluster under load", "nodes of this build", "changes", "refused", "tables", "time")}
	devices, b := c.crowd(travellers), newLedger("upgrade")
	stuck := crowdAround(t, devices, b, func() {
		u.check("none")
		for i, n := range c.nodes {
			u.replace(n, bin)
			u.check(fmt.Sprint(i + 1))
		}
		u.replace(c.nodes[0], release)
		u.check("one went back")
		u.replace(c.nodes[0], bin)
		if from.format == "1" {
			u.secondVersion(false)
		}
		u.newerSetting(from, false)
		// The latest release may already have this build's cluster version.
		if !strings.Contains(c.nodes[1].mustMuster("cluster", "version"), "the newest that this release supports") {
			c.nodes[1].mustMuster("cluster", "version", "raise")
		}
		u.check("3, version raised")
		u.secondVersion(true)
		u.newerSetting(from, true)
	})
	drain(devices, b)
	u.kept()
	u.report.print(t)
	a, back := accountOf(b, devices), comebacks(devices, time.Now())
	t.Logf("%d messages, %d lost, %d bounced %v, %d repeated, %d kept twice, %d reordered; %d connections lost, %d of %d attempts resumed; %d clients stuck",
		a.Sent, a.Lost, a.Bounced, a.Conditions, a.Repeated, a.StoredTwice, a.Reordered, back.lost, back.resumed, back.tried, stuck)
	checkIntact(t, a.Summary)
	if a.Lost+a.StoredTwice+a.Unconfirmed+a.FalseBounces+stuck > 0 {
		t.Errorf("messages: %v", a.problems)
	}
	if back.tried == 0 || back.resumed != back.tried {
		t.Errorf("%d of %d clients resumed, the others had to log in: %v", back.resumed, back.tried, back.refusals)
	}
}

var formatRow = regexp.MustCompile("(?m)^\\| ([0-9]+) \\| `?([0-9a-f]{7,40})`? \\|")

// released is a row of docs/releases.md.
type released struct{ format, commit string }

func releases(t *testing.T) (all []released) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), "docs", "releases.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range formatRow.FindAllStringSubmatch(string(text), -1) {
		all = append(all, released{row[1], row[2]})
	}
	if len(all) == 0 {
		t.Fatal("docs/releases.md names no commit")
	}
	return all
}

// root returns the repository's folder.
func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// buildRelease returns the directory with the binaries of a released commit.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	build := exec.Command(filepath.Join(root(t), "testdata", "release", "build.sh"), commit)
	build.Stderr = os.Stderr
	dir, err := build.Output()
	if err != nil {
		t.Fatalf("building release %s: %v", commit, err)
	}
	return strings.TrimSpace(string(dir))
}

// upgrade is a cluster whose nodes are replaced.
type upgrade struct {
	*testCluster
	report *table
	stage  int
	owed   []string // bodies of messages that wait for the sleeper
}

// replace starts a node again with other binaries.
func (u *upgrade) replace(n *node, bin string) {
	u.t.Helper()
	n.stop()
	n.bin = bin
	n.start()
	n.awaitReady(readyTime)
	u.awaitVoters()
}

// check makes every kind of change through each node and then compares all tables, as each node's own release does.
func (u *upgrade) check(which string) {
	u.t.Helper()
	begun, changes, refused := time.Now(), 0, 0
	for i, n := range u.nodes {
		made, refusals := u.change(n, u.nodes[(i+1)%len(u.nodes)])
		changes, refused = changes+made, refused+refusals
	}
	outcome := "equal"
	if differ := u.digests(time.Minute); differ != "" {
		outcome = "DIFFERENT"
		u.t.Errorf("with nodes of this build: %s: %s", which, differ)
	}
	u.report.row(which, changes, refused, outcome, time.Since(begun))
	u.stage++
}

// sleeper is offline until the end.
const sleeper = "sleeper"

// change makes every kind of change through n and other, and returns how many stanzas and commands there were, and how many were refused.
func (u *upgrade) change(n, other *node) (made, refused int) {
	u.t.Helper()
	tag := fmt.Sprintf("s%d%s", u.stage, n.name)
	ann, ben, dan := tag+"-ann@"+domain, tag+"-ben@"+domain, tag+"-dan@"+domain
	at := func(n *node, method, path string, in any) {
		made++
		if err := n.call(commandTime, method, path, in, nil); err != nil {
			refused++
		}
	}
	as := func(n *node, user string, stanzas ...string) {
		made += len(stanzas)
		refused += u.speak(n, user, stanzas...)
	}
	type m = map[string]any
	users := []m{{"jid": ann, "password": "secret"}, {"jid": ben, "password": "secret"}, {"jid": dan, "password": "secret"}}
	if u.owed == nil {
		users = append(users, m{"jid": sleeper + "@" + domain, "password": "secret"})
	}
	at(n, "POST", "/users", users)
	at(other, "POST", "/users", users) // refused, one by one
	at(other, "POST", "/contacts", []m{{"user": ann, "contact": ben}, {"user": ann, "contact": "nobody@" + domain}})
	at(n, "PATCH", "/users/"+ben, m{"display_name": "Ben of " + tag, "email": "ben@example.test", "admin": true})
	at(other, "PATCH", "/users/"+ben, m{"password": "secret"})
	at(n, "PUT", "/settings/contact.status", m{"value": "mailto:" + tag + "@example.test"})
	at(other, "PUT", "/settings/roster.max_contacts", m{"value": "none"})
	at(other, "PUT", "/settings/rooms.history", m{"value": "30"})
	at(n, "DELETE", "/settings/contact.status", nil)
	at(n, "PUT", "/domains/"+tag+".test", nil)
	at(other, "DELETE", "/domains/"+tag+".test", nil)
	at(n, "POST", "/assignment/users", m{"users": []string{ann}, "node": other.name})
	body := "while you slept " + tag
	u.owed = append(u.owed, body)
	as(n, ann, iq("get", `<query xmlns='jabber:iq:roster'/>`), `<presence/>`,
		iq("set", `<query xmlns='jabber:iq:roster'><item jid='`+ben+`' name='Ben'><group>A</group><group>B</group></item></query>`),
		iq("set", `<query xmlns='jabber:iq:roster'><item jid='x@elsewhere.test' name='X'/></query>`),
		iq("set", `<query xmlns='jabber:iq:roster'><item jid='y@elsewhere.test' subscription='remove'/></query>`), // not there
		iq("set", `<query xmlns='jabber:iq:roster'><item jid='`+ann+`'/></query>`),
		`<presence type='subscribe' to='nobody@`+domain+`'/>`, `<presence type='subscribe' to='`+sleeper+`@`+domain+`'/>`,
		`<presence type='subscribe' to='`+dan+`'/>`, `<presence type='subscribed' to='p00@`+domain+`'/>`, `<presence type='subscribe' to='z@elsewhere.test'/>`,
		iq("set", `<block xmlns='urn:xmpp:blocking'><item jid='spam@`+domain+`'/><item jid='p01@`+domain+`'/></block>`),
		iq("set", `<unblock xmlns='urn:xmpp:blocking'><item jid='p01@`+domain+`'/></unblock>`),
		iq("set", `<block xmlns='urn:xmpp:blocking'/>`),
		iq("set", `<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'><conference jid='a@conference.`+domain+`' name='`+tag+`'/></storage></query>`),
		iq("set", `<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'>`+tag+`</notes></query>`),
		iq("set", `<vCard xmlns='vcard-temp'><FN>Ann &amp; `+tag+`</FN><PHOTO><TYPE>image/png</TYPE><BINVAL>`+pixel+`</BINVAL></PHOTO></vCard>`),
		iq("set", `<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>spam@`+domain+`</jid></never></prefs>`),
		message(sleeper, tag+"-1", body), message(sleeper, tag+"-1", body), message(ben, tag+"-2", "hello"), message(ben, tag+"-2", "not the same"),
		iq("set", `<query xmlns='jabber:iq:register'><username>`+tag+`-ann</username><password>secret</password></query>`))
	as(other, dan, iq("get", `<query xmlns='jabber:iq:roster'/>`), `<presence/>`, `<presence type='subscribe' to='`+ann+`'/>`, `<presence type='unsubscribed' to='`+ann+`'/>`,
		`<presence type='subscribe' to='`+ben+`'/>`, `<presence type='subscribe' to='late-`+tag+`@`+domain+`'/>`, message(ben, tag+"-3", "farewell"),
		iq("set", `<vCard xmlns='vcard-temp'><FN>Dan</FN></vCard>`), iq("set", `<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'>x</notes></query>`))
	at(n, "PATCH", "/users/"+dan, m{"im": false})
	at(other, "DELETE", "/users/"+dan, nil)
	at(n, "DELETE", "/users/"+dan, nil)
	at(n, "POST", "/users", []m{{"jid": "late-" + tag + "@" + domain, "password": "secret"}})
	as(other, ben, iq("get", `<query xmlns='jabber:iq:roster'/>`), `<presence/>`, iq("set", `<query xmlns='jabber:iq:roster'><item jid='`+ann+`' subscription='remove'/></query>`))
	return made, refused
}

// pixel is a picture.
const pixel = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="

func iq(kind, payload string) string { return `<iq type='` + kind + `' id='ID'>` + payload + `</iq>` }

func message(to, origin, body string) string {
	if !strings.Contains(to, "@") {
		to += "@" + domain
	}
	return `<message type='chat' to='` + to + `' id='` + origin + `'><body>` + body + `</body><origin-id xmlns='urn:xmpp:sid:0' id='` + origin + `'/></message>`
}

// speak logs a user in at n, sends the stanzas, and waits until the server is done with all of them.
func (u *upgrade) speak(n *node, user string, stanzas ...string) (refused int) {
	u.t.Helper()
	for _, answer := range u.ask(n, user, stanzas...) {
		if wire.Condition(answer) != "" {
			refused++
		}
	}
	return refused
}

// ask is speak that returns the answers to the requests, in order.
func (u *upgrade) ask(n *node, user string, stanzas ...string) (answers [][]byte) {
	u.t.Helper()
	local, _, _ := strings.Cut(user, "@")
	var conn *client.Conn
	var err error
	if !eventually(replyTime, retryTime, func() bool { conn, err = login(n, newPerson(local, "secret", n).user, "visit"); return err == nil }) {
		u.t.Fatalf("%s logs in at %s: %v", user, n.name, err)
	}
	defer conn.Logout(2 * time.Second)
	_ = conn.SetDeadline(time.Now().Add(replyTime))
	for i, s := range append(slices.Clone(stanzas), iq("get", `<ping xmlns='urn:xmpp:ping'/>`)) {
		id := fmt.Sprintf("visit%d", i)
		if err = conn.Send([]byte(strings.Replace(s, "id='ID'", "id='"+id+"'", 1))); err != nil {
			break
		}
		if !strings.HasPrefix(s, "<iq") {
			continue
		}
		var answer []byte
		if answer, err = conn.Await(func(f []byte) bool { return strings.Contains(string(f), id) && strings.HasPrefix(string(f), "<iq") }); err != nil {
			err = fmt.Errorf("%w after %s", err, s)
			break
		}
		answers = append(answers, answer)
	}
	if err != nil {
		u.t.Errorf("%s at %s: %v", user, n.name, err)
	}
	return answers
}

// newerSetting sets one that came with a cluster version which the release does not know: refused until the version is raised.
func (u *upgrade) newerSetting(from released, raised bool) {
	u.t.Helper()
	known, err := strconv.Atoi(from.format) // each format came with one cluster version
	if err != nil {
		u.t.Fatal(err)
	}
	var settings []config.Declaration
	if err := json.Unmarshal([]byte(u.nodes[0].mustMuster("settings", "list", "--json")), &settings); err != nil {
		u.t.Fatal(err)
	}
	i := slices.IndexFunc(settings, func(d config.Declaration) bool { return int(d.Since) > known && d.Scope == config.Cluster })
	if i < 0 {
		return // nothing came since
	}
	_, errs, status := u.nodes[1].muster("settings", "set", settings[i].Name, settings[i].Default)
	if raised != (status == 0) || !raised && !strings.Contains(errs, "muster cluster version raise") {
		u.t.Errorf("setting %s, version raised: %v: status %d %s", settings[i].Name, raised, status, errs)
	}
}

// secondVersion uses what came with cluster version 2: it is refused, with the command that raises the version, until that is done.
func (u *upgrade) secondVersion(raised bool) {
	u.t.Helper()
	const owner = "s0one-ann@" + domain
	for _, n := range u.nodes {
		_, errs, status := n.muster("room", "create", "--owner", owner, n.name+"@conference."+domain)
		published := string(u.ask(n, owner, iq("set", `<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:example:`+n.name+
			`'><item id='a'><note xmlns='urn:example:note'>x</note></item></publish></pubsub>`))[0])
		const command = "muster cluster version"
		switch {
		case raised && (status != 0 || strings.Contains(published, "type='error'")):
			u.t.Errorf("%s with the version raised: a room: %s; personal data: %s", n.name, errs, published)
		case !raised && (status == 0 || !strings.Contains(errs, command) || !strings.Contains(published, command)):
			u.t.Errorf("%s before the version is raised: a room: %d %s; personal data: %s", n.name, status, errs, published)
		}
	}
}

// kept reads back what was stored with the release: at each node, by the users themselves.
func (u *upgrade) kept() {
	u.t.Helper()
	for _, n := range u.nodes {
		for _, m := range u.nodes {
			tag := "s0" + m.name
			answers := u.ask(n, tag+"-ann@"+domain, iq("get", `<vCard xmlns='vcard-temp'/>`), iq("get", `<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'/></query>`),
				iq("get", `<query xmlns='jabber:iq:roster'/>`), iq("get", `<blocklist xmlns='urn:xmpp:blocking'/>`))
			for i, want := range []string{"Ann &amp; " + tag, tag, "x@elsewhere.test", "spam@" + domain} {
				if i >= len(answers) || !strings.Contains(string(answers[i]), want) {
					u.t.Errorf("at %s: no %q in what is kept of %s: %s", n.name, want, tag, answers)
				}
			}
		}
	}
	u.wake()
}

// wake logs the sleeper in, for whom one message waits of each tag.
func (u *upgrade) wake() {
	u.t.Helper()
	conn, err := login(u.nodes[2], newPerson(sleeper, "secret", u.nodes[2]).user, "bed")
	if err != nil {
		u.t.Fatal(err)
	}
	defer conn.Logout(2 * time.Second)
	_ = conn.SetDeadline(time.Now().Add(replyTime))
	missing, got := slices.Clone(u.owed), 0
	if err = conn.Send([]byte(`<presence/>`)); err == nil {
		_, err = conn.Await(func(f []byte) bool {
			if i := slices.IndexFunc(missing, func(body string) bool { return strings.Contains(string(f), "<body>"+body+"</body>") }); i >= 0 {
				missing = slices.Delete(missing, i, i+1)
				got++
			}
			return len(missing) == 0
		})
	}
	if err != nil {
		u.t.Errorf("%d messages waited, %d came; %v: %q", len(u.owed), got, err, missing)
	}
}
