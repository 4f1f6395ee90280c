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
	"strings"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/wire"
	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/log"
)

// travellers is how many clients chat while the nodes are replaced.
const travellers = 8

// TestUpgrade replaces the nodes of the latest release one by one, while users chat and make every kind of change
// through old and new nodes. One node is rolled back and upgraded again; then the cluster version is raised,
// after which a rollback must do no harm.
func TestUpgrade(t *testing.T) {
	latest := buildRelease(t, 1)
	t.Run("from the newest version", func(t *testing.T) {
		c := newFolder(t)
		c.bin = latest
		c.found(t, "one", "two", "three")
		newUpgrade(c).roll(latest, log.ServingVersion)
	})
	t.Run("from the version before", func(t *testing.T) {
		c := newFolder(t)
		c.bin = buildRelease(t, 2)
		c.found(t, "one", "two", "three")

		u := newUpgrade(c)
		u.check("none, of the release before")
		for _, n := range u.nodes {
			u.replace(n, latest)
		}
		u.roll(latest, log.ServingVersion-1)
	})
	t.Run("from the data of format 3", func(t *testing.T) {
		c := newFolder(t)
		c.bin = latest
		c.foundOn(t, "format3", "two", "three")
		newUpgrade(c).roll(latest, log.ServingVersion-1) // the release has raised it that far
	})
}

// foundOn starts the stored data directory of a format, and joins further nodes.
func (c *testCluster) foundOn(t *testing.T, format string, names ...string) {
	t.Helper()
	first := c.lay(t, "n1")
	stored := filepath.Join(root(t), "testdata", "release", format, "data.tar.gz")
	if out, err := exec.Command("tar", "-xzf", stored, "--no-same-owner", "-C", first.dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	first.start()
	first.awaitReady(readyTime)

	for _, name := range names {
		n := c.lay(t, name)
		n.join(first)
		n.start()
		n.awaitReady(readyTime)
	}
	c.awaitVoters()
}

func (u *upgrade) roll(release string, from log.ClusterVersion) {
	back := u.whileChatting(func() {
		u.expectVersion(from)
		u.check("none")
		for i, n := range u.nodes {
			u.replace(n, bin)
			u.expectVersion(log.ServingVersion)
			u.check(fmt.Sprint(i + 1))
		}

		u.replace(u.nodes[0], release)
		u.check("one rolled back")
		u.replace(u.nodes[0], bin)
		u.newerSetting(false)
		u.expectRaiseDate()

		u.nodes[1].mustMuster("cluster", "version", "raise")
		u.expectVersion(log.NewestVersion)
		u.check("3, version raised")
		u.newerSetting(true)

		u.rollBackTooLate(u.nodes[2], release)
		u.check("3, after a refused rollback")
	})
	if back.tried == 0 || back.resumed != back.tried {
		u.t.Errorf("%d of %d clients resumed, the others had to log in: %v", back.resumed, back.tried, back.refusals)
	}
}

// rollBackTooLate starts a node with a release that lacks the cluster version, and upgrades it again after the others
// have made changes.
func (u *upgrade) rollBackTooLate(n *node, release string) {
	u.t.Helper()
	n.stop()
	n.bin = release
	n.start()

	u.expectAlarms(n, "version-unsupported", "log-halted")
	if ready, _, _ := n.ready(); ready {
		u.t.Errorf("%s serves at a cluster version that it lacks", n.name)
	}
	u.change(u.nodes[0], u.nodes[1])
	u.stage++

	u.replace(n, bin)
}

// expectAlarms waits until a node's alarms contain each of the texts.
func (u *upgrade) expectAlarms(n *node, texts ...string) {
	u.t.Helper()
	var alarms string
	raised := eventually(readyTime, time.Second, func() bool {
		alarms, _, _ = n.muster("alarm", "list", "--json")
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(alarms, text) })
	})
	if !raised {
		u.t.Fatalf("the alarms of %s lack one of %q: %s\n%s", n.name, texts, alarms, n.lastWords())
	}
}

// whileChatting runs the steps while clients chat, and checks afterwards that no message or stored change is lost.
func (u *upgrade) whileChatting(steps func()) comeback {
	t, b := u.t, newLedger("upgrade")
	u.devices = u.crowd(travellers)
	stuck := crowdAround(t, u.devices, b, steps)
	drain(u.devices, b)
	u.kept()
	u.report.print(t)

	a, back := accountOf(b, u.devices), comebacks(u.devices, time.Now())
	t.Logf("%d messages, %d lost, %d bounced %v, %d repeated, %d kept twice, %d reordered; %d connections lost, %d of %d attempts resumed; %d clients stuck",
		a.Sent, a.Lost, a.Bounced, a.Conditions, a.Repeated, a.StoredTwice, a.Reordered, back.lost, back.resumed, back.tried, stuck)
	checkIntact(t, a.Summary)
	if a.Lost+a.StoredTwice+a.Unconfirmed+a.FalseBounces+stuck > 0 {
		t.Errorf("messages: %v", a.problems)
	}
	return back
}

// expectVersion waits until each running node reports a cluster version for both logs.
func (u *upgrade) expectVersion(want log.ClusterVersion) {
	u.t.Helper()
	for _, n := range u.nodes {
		var got adminapi.ClusterVersion
		reached := !n.running() || eventually(commandTime, 100*time.Millisecond, func() bool {
			got = n.clusterVersion()
			return got.Version == uint32(want) && got.Messages == uint32(want)
		})
		if !reached {
			u.t.Fatalf("the logs of %s have the versions %d and %d, want %d", n.name, got.Version, got.Messages, want)
		}
	}
}

func (u *upgrade) expectRaiseDate() {
	u.t.Helper()
	const week = 7 * 24 * time.Hour
	for _, n := range u.nodes {
		if left := time.Until(n.clusterVersion().RaiseAt); left > week || left < week-time.Hour {
			u.t.Errorf("%s announces the automatic raise in %v, want seven days", n.name, left)
		}
	}
}

func (n *node) clusterVersion() (v adminapi.ClusterVersion) {
	n.cluster.t.Helper()
	if err := json.Unmarshal([]byte(n.mustMuster("cluster", "version", "--json")), &v); err != nil {
		n.cluster.t.Fatal(err)
	}
	return v
}

var formatRow = regexp.MustCompile(`(?m)^\| [0-9]+ \| ([0-9a-f]{7,40}) \|`)

// root returns the repository's folder.
func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// buildRelease returns the directory with the binaries of a release of docs/releases.md; age 1 is the latest.
func buildRelease(t *testing.T, age int) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), "docs", "releases.md"))
	rows := formatRow.FindAllStringSubmatch(string(text), -1)
	if len(rows) < age {
		t.Fatalf("docs/releases.md names %d commits: %v", len(rows), err)
	}

	commit := rows[len(rows)-age][1]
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
	report  *table
	devices []*device
	stage   int
	tags    []string // of each call of change
}

func newUpgrade(c *testCluster) *upgrade {
	report := newTable("Upgrade of a released cluster under load", "nodes of this build", "changes", "refused", "tables", "time")
	return &upgrade{testCluster: c, report: report}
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

func offlineBody(tag string) string { return "while you slept " + tag }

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
	users := []m{{"jid": ann, "password": "long-secret"}, {"jid": ben, "password": "long-secret"}, {"jid": dan, "password": "long-secret"}}
	if u.tags == nil {
		users = append(users, m{"jid": sleeper + "@" + domain, "password": "long-secret"})
	}
	at(n, "POST", "/users", users)
	at(other, "POST", "/users", users) // refused, one by one
	at(other, "POST", "/contacts", []m{{"user": ann, "contact": ben}, {"user": ann, "contact": "nobody@" + domain}})
	at(n, "PATCH", "/users/"+ben, m{"display_name": "Ben of " + tag, "email": "ben@example.test", "admin": true})
	at(other, "PATCH", "/users/"+ben, m{"password": "long-secret"})
	at(n, "PUT", "/settings/contact.status", m{"value": "mailto:" + tag + "@example.test"})
	at(other, "PUT", "/settings/roster.max_contacts", m{"value": "none"})
	at(other, "PUT", "/settings/rooms.history", m{"value": "30"})
	at(n, "DELETE", "/settings/contact.status", nil)
	at(n, "PUT", "/domains/"+tag+".test", nil)
	at(other, "DELETE", "/domains/"+tag+".test", nil)
	at(n, "POST", "/assignment/users", m{"users": []string{ann}, "node": other.name})
	body := offlineBody(tag)
	u.tags = append(u.tags, tag)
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
		iq("set", `<query xmlns='jabber:iq:register'><username>`+tag+`-ann</username><password>long-secret</password></query>`))
	as(other, dan, iq("get", `<query xmlns='jabber:iq:roster'/>`), `<presence/>`, `<presence type='subscribe' to='`+ann+`'/>`, `<presence type='unsubscribed' to='`+ann+`'/>`,
		`<presence type='subscribe' to='`+ben+`'/>`, `<presence type='subscribe' to='late-`+tag+`@`+domain+`'/>`, message(ben, tag+"-3", "farewell"),
		iq("set", `<vCard xmlns='vcard-temp'><FN>Dan</FN></vCard>`), iq("set", `<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'>x</notes></query>`))

	team, duty, room := "Team "+tag, tag+"-desk@"+domain, tag+"@conference."+domain
	at(n, "POST", "/operations/usergroup.add", m{"group": team, "users": []string{ben, dan}})
	at(other, "POST", "/operations/user.details", m{"user": ben, "title": "Cardiologist", "department": team})
	at(n, "POST", "/operations/duty.create", m{"duty": duty, "name": "Desk", "group": team})
	at(other, "POST", "/operations/duty.take", m{"duty": duty, "users": []string{dan}})
	at(n, "POST", "/operations/room.create", m{"room": room, "owner": ann})
	at(other, "POST", "/operations/room.add-group", m{"room": room, "group": team})
	as(other, ann, message(duty, tag+"-4", "a question"), `<presence to='`+room+`/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>`,
		`<message type='groupchat' to='`+room+`' id='rule'><body>Wash your hands</body><request xmlns='urn:muster:acknowledge:0'/></message>`)

	at(n, "PATCH", "/users/"+dan, m{"im": false})
	at(other, "DELETE", "/users/"+dan, nil)
	at(n, "DELETE", "/users/"+dan, nil)
	at(n, "POST", "/users", []m{{"jid": "late-" + tag + "@" + domain, "password": "long-secret"}})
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
	if !eventually(replyTime, retryTime, func() bool { conn, err = login(n, newPerson(local, "long-secret", n).user, "visit"); return err == nil }) {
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

// newerSetting sets one that the latest release does not know. It is refused until the version is raised.
func (u *upgrade) newerSetting(raised bool) {
	u.t.Helper()
	var settings []config.Declaration
	if err := json.Unmarshal([]byte(u.nodes[0].mustMuster("settings", "list", "--json")), &settings); err != nil {
		u.t.Fatal(err)
	}
	i := slices.IndexFunc(settings, func(d config.Declaration) bool { return d.Since > log.ServingVersion && d.Scope == config.Cluster })
	if i < 0 {
		return // nothing came since
	}
	_, errs, status := u.nodes[1].muster("settings", "set", settings[i].Name, settings[i].Default)
	if raised != (status == 0) || !raised && !strings.Contains(errs, "muster cluster version raise") {
		u.t.Errorf("setting %s, version raised: %v: status %d %s", settings[i].Name, raised, status, errs)
	}
}

// kept has the users read back what each stage stored, at the nodes in turn.
func (u *upgrade) kept() {
	u.t.Helper()
	for i, tag := range u.tags {
		n := u.nodes[(i+1)%len(u.nodes)]
		answers := u.ask(n, tag+"-ann@"+domain, iq("get", `<vCard xmlns='vcard-temp'/>`), iq("get", `<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'/></query>`),
			iq("get", `<query xmlns='jabber:iq:roster'/>`), iq("get", `<blocklist xmlns='urn:xmpp:blocking'/>`))
		for i, want := range []string{"Ann &amp; " + tag, tag, "x@elsewhere.test", "spam@" + domain} {
			if i >= len(answers) || !strings.Contains(string(answers[i]), want) {
				u.t.Errorf("at %s: no %q in what is kept of %s: %s", n.name, want, tag, answers)
			}
		}
	}
	u.wake()
}

// wake logs the sleeper in, for whom one message waits of each tag.
func (u *upgrade) wake() {
	u.t.Helper()
	conn, err := login(u.nodes[1], newPerson(sleeper, "long-secret", u.nodes[1]).user, "bed")
	if err != nil {
		u.t.Fatal(err)
	}
	defer conn.Logout(2 * time.Second)
	_ = conn.SetDeadline(time.Now().Add(replyTime))
	missing, got := slices.Clone(u.tags), 0
	if err = conn.Send([]byte(`<presence/>`)); err == nil {
		_, err = conn.Await(func(f []byte) bool {
			if i := slices.IndexFunc(missing, func(tag string) bool { return strings.Contains(string(f), "<body>"+offlineBody(tag)+"</body>") }); i >= 0 {
				missing = slices.Delete(missing, i, i+1)
				got++
			}
			return len(missing) == 0
		})
	}
	if err != nil {
		u.t.Errorf("%d messages waited, %d came; %v: %q", len(u.tags), got, err, missing)
	}
}
