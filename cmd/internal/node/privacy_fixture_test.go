package node

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	nethttp "net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/edges/http/adminapi"
	jabber "muster/feature/clients/jabber/state"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	sipdialogs "muster/feature/federation/sipfederation/state"
	cucm "muster/feature/identity/cucm/state"
	groups "muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	scheme "muster/feature/identity/scheme/state"
	ssostate "muster/feature/identity/sso/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	push "muster/feature/messaging/push/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/operations/migration"
	transfer "muster/feature/operations/migration/state"
	compliance "muster/feature/records/state"
	callcontrol "muster/feature/telephony/callcontrol/state"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/token"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/sip/sipdomain"
)

// Each text that lea stores, or that is stored about her, is a marker: "zq~" and a word. A marker's place says what ends it.
var markerPattern = regexp.MustCompile(`zq~[a-z]{3,}`)

// The markers by place.
var (
	profileMarkers = strings.Fields(`zq~name zq~email zq~title zq~mobile zq~absence zq~mailbox zq~device zq~cucm zq~contact zq~report zq~list
		zq~private zq~card zq~pep zq~prefs zq~taxi zq~config zq~nick zq~guest zq~service`)
	hiddenMarkers       = strings.Fields("zq~override zq~push zq~token zq~dialog zq~audited") // an answer to a request for access omits them
	ownMarkers          = strings.Fields("zq~note zq~imported")                               // only her archive has them
	chatMarkers         = strings.Fields("zq~sent zq~received zq~whisper")                    // bob's archive has them too
	roomMarkers         = strings.Fields("zq~posted zq~roomfile")                             // in labRoom
	conversationMarkers = strings.Fields("zq~question zq~answer zq~dutyfile")                 // with labDuty
	fileMarkers         = strings.Fields("zq~chatfile zq~roomfile zq~dutyfile zq~unsentfile") // names and contents
	messageMarkers      = slices.Concat(ownMarkers, chatMarkers, roomMarkers, conversationMarkers)
	accessMarkers       = slices.Concat(profileMarkers, messageMarkers, fileMarkers)
)

const (
	joinRoom     = "<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>"
	archiveQuery = "<query xmlns='urn:xmpp:mam:2'/>"
)

// markedLab is a lab in which lea has used everything. bob holds the duty and owns the room. carol is a bystander.
type markedLab struct {
	*lab
	began        time.Time
	conversation string
	report       string            // the ID of a saved one
	files        map[string]string // marker → path of the URL
}

func newMarkedLab(t *testing.T) *markedLab {
	l := &markedLab{lab: newLab(t, "help-desk"), began: time.Now(), files: map[string]string{}}
	l.createUser("carol")
	l.markProfile()
	l.markClientData()
	l.markCredentials()
	l.markMessages()
	l.operate("report.make", `{"kind":"users","keep":true}`)
	l.report = submatch(`"id": ?"(.*?)"`, l.admin("POST", "/operations/report.saved", "{}"))
	time.Sleep(10 * time.Second) // for the transfer log, bookmarks and receipts
	l.wantAll("the tables", l.stored(), slices.Concat(accessMarkers, hiddenMarkers[1:]))
	return l
}

func (l *lab) createUser(name string) {
	u := user.User{Name: name + "@x.test", IM: true, Presence: true}
	u.SHA256, u.SHA1 = l.verifiers(labPassword)
	l.commit(user.CreateEntry(u))
}

// ask sends a request that must succeed.
func (c *labConn) ask(attributes, payload string) string {
	c.l.t.Helper()
	answer := c.iq(attributes, payload)
	if strings.Contains(answer[strings.LastIndex(answer, "<iq"):], "<error") {
		c.l.t.Fatal(payload, answer)
	}
	return answer
}

func (l *markedLab) markProfile() {
	l.admin("PATCH", "/users/lea@x.test", `{"display_name":"Lea zq~name","email":"zq~email@mail.test"}`)
	for _, call := range [][2]string{
		{"user.details", `{"user":"lea@x.test","title":"zq~title","mobile":"zq~mobile"}`},
		{"absence.set", `{"user":"lea@x.test","message":"zq~absence"}`},
		{"presence.override", `{"user":"lea@x.test","state":"busy","note":"zq~override"}`},
		{"calendar.person", `{"user":"lea@x.test","calendar":"on","mailbox":"zq~mailbox@mail.test"}`},
		{"phone.line", `{"user":"lea@x.test","number":"8001"}`},
		{"profile.create", `{"profile":"Ward"}`},
		{"profile.assign", `{"profile":"Ward","users":["lea@x.test"]}`},
		{"usergroup.add", `{"group":"Ward","users":["lea@x.test","bob@x.test"]}`},
		{"wall.add-members", `{"group":"research","users":["lea@x.test"]}`},
	} {
		l.operate(call[0], call[1])
	}
	l.set("search.groups", "Ward")
	l.set("rooms.administrators", labUser.String())
	l.seedAnnouncement()
	name := labUser.String()
	l.commit(audit.Entry(audit.Event{Operation: "user.details", Subject: name + " title=zq~audited"})) // as release 2.0 wrote it
	l.commit(cluster.AssignEntry([]string{name}, l.Identity().NodeID), roster.ConnectEntry(labUser, jid.MustParse("bob@x.test"), false),
		cucm.PeopleEntry([]string{name}, map[string]cucm.Person{name: {UUID: "1", UserID: "lea", Name: "zq~cucm"}}),
		cucm.LinesEntry([]cucm.Holder{{Address: name, Lines: []cucm.Line{{Device: "SEP1", Description: "zq~device", Number: "8001"}}}}),
		callcontrol.ForwardingEntry(labUser, "8001", "+15550100"), callcontrol.DoNotDisturbEntry(labUser, "8001", true),
		groups.RosterEntry("g1", "Sales", []string{name}, nil), transfer.RecordEntry(labUser, []uint64{1}), scheme.UserIDEntry(labUser, "lea.w@x.test"),
		jabber.ContactsEntry(&jabber.ContactChanges{User: name, Add: []*jabber.Contact{{Id: "1", Fields: []*jabber.Field{{Name: "display-name", Value: "zq~taxi"}}}}}),
		jabber.UserConfigEntry(name, []*jabber.Field{{Name: "Phone.Mode", Value: "zq~config"}}))
}

func (l *markedLab) markClientData() {
	c := l.session("pc")
	defer c.Close()
	for _, payload := range []string{
		"<query xmlns='jabber:iq:roster'><item jid='bob@x.test' name='zq~contact'/></query>",
		"<block xmlns='urn:xmpp:blocking'><item jid='spam@peer.test'><report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'><text>zq~report</text></report></item></block>",
		"<query xmlns='jabber:iq:private'><note xmlns='urn:test'>zq~private</note></query>",
		"<vCard xmlns='vcard-temp'><NICKNAME>zq~card</NICKNAME></vCard>",
		"<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>zq~prefs@peer.test</jid></never></prefs>",
		"<follow xmlns='urn:muster:groups:0' id='" + groups.PublicID(groups.LocalID("Ward")) + "'/>",
	} {
		c.ask("type='set'", payload)
	}
	c.Send("<presence type='subscribe' to='bob@x.test'/>")
	c.pings()
	const node = "urn:test:notes"
	bob, service := jid.MustParse("bob@x.test"), jid.MustParse("pubsub.x.test")
	item := func(text string) pubsub.Item {
		return pubsub.Item{ID: "1", XML: []byte("<x xmlns='urn:test'>" + text + "</x>")}
	}
	open := []pubsub.Given{{Name: pubsub.PublishModel, Values: []string{"open"}}, {Name: pubsub.AccessModel, Values: []string{"open"}}}
	l.commit(blocking.PutListEntry(labUser, "zq~list", []blocking.Item{{Deny: true, Traffic: blocking.PresenceOut}}), blocking.DefaultEntry(labUser, ""),
		pubsub.PublishEntry(labUser, node, nil, item("zq~pep")), pubsub.ConfigureEntry(labUser, node, open), pubsub.CreateEntry(bob, node, open),
		pubsub.ContributeEntry(bob, node, labUser, nil, []pubsub.Item{item("zq~guest")}, false),
		pubsub.SubscribeWithEntry(bob, node, labUser, "subscribed", nil), pubsub.AffiliateEntry(bob, node, labUser, "publisher"),
		pubsub.CreateServiceEntry(service, node, bob, open), pubsub.ContributeEntry(service, node, labUser, nil, []pubsub.Item{item("zq~service")}, false))
}

func (l *markedLab) markCredentials() {
	name := labUser.String()
	l.newIdP().enable().logIn("chat", "lea", "")
	l.pwsSubscription()
	l.commit(roles.TokenEntry(roles.Token{Hash: roles.HashToken("secret"), Name: "zq~token", Owner: name, Role: operation.Reader, Expires: time.Now().Add(24 * time.Hour)}),
		roles.EnrollEntry(name, make([]byte, roles.SeedSize), 1), token.RevokeAllEntry(name), user.RotateSIPEntry(name),
		ssostate.BindEntry(name, "", ssostate.NewBinding("1", "urn:test:idp")),
		push.EnableEntry(labUser, push.Service{JID: jid.MustParse("bot.x.test"), Node: "zq~push"}),
		sipdialogs.PutEntry(&sipdomain.Dialog{DialogKey: sipdomain.DialogKey{User: labUser, Watcher: jid.MustParse("eve@sip.test"), ID: "1"},
			Local: "zq~dialog", Began: time.Now(), Expires: time.Now().Add(24 * time.Hour)}))
	l.operate("bot.create", `{"bot":"ci-bot@x.test"}`)
	l.operate("webhook.create", `{"bot":"ci-bot@x.test","name":"CI","to":"lea@x.test"}`)
}

func (l *markedLab) markMessages() {
	l.operate("room.create", `{"room":"`+labRoom+`","owner":"bob@x.test"}`)
	l.operate("usergroup.add", `{"group":"Team","users":["bob@x.test","lea@x.test"]}`)
	l.operate("duty.create", `{"duty":"`+labDuty+`","name":"Desk","group":"Team"}`)
	l.operate("duty.take", `{"duty":"`+labDuty+`","users":["lea@x.test"]}`)
	l.operate("duty.release", `{"duty":"`+labDuty+`"}`)
	l.putOnDuty("")
	l.commit(rooms.SetEntry(rooms.Change{Room: jid.MustParse(labRoom), People: []rooms.Person{{JID: labUser.String(), Affiliation: rooms.Member, Nick: "zq~nick"}}}),
		rooms.SetEntry(rooms.Change{Room: jid.MustParse(labGroupChat), Create: true, By: labUser.String(), GroupChatCreator: labUser.String(), GroupChatLimit: 1,
			Config: &rooms.Config{Persistent: true, MembersOnly: true, Hidden: true, OpenInvites: true},
			People: []rooms.Person{{JID: labUser.String(), Affiliation: rooms.Owner}, {JID: "bob@x.test", Affiliation: rooms.Member}}}))
	for _, marker := range fileMarkers {
		l.files[marker] = l.upload(marker+".txt", marker)
	}
	file := func(marker string) string {
		url := "https://" + l.HTTPS() + l.files[marker]
		return "<body>" + url + "</body><x xmlns='jabber:x:oob'><url>" + url + "</url></x>"
	}
	lea, bob := l.session("pc"), l.sessionOf("bob", "pc")
	defer lea.Close()
	defer bob.Close()
	say := func(c *labConn, typ, to, inner string) {
		c.Send("<message type='" + typ + "' to='" + to + "'>" + inner + "</message>")
		c.pings()
	}
	bob.Exchange("<presence/>"+fmt.Sprintf(joinRoom, labRoom, "bob"), "<subject")
	lea.Exchange("<presence/>"+fmt.Sprintf(joinRoom, labRoom, "zq~nick"), "<subject")
	say(lea, "chat", "lea@x.test", "<body>zq~note</body>")
	say(lea, "chat", "bob@x.test", "<body>zq~sent</body>")
	say(lea, "chat", "bob@x.test", file("zq~chatfile"))
	say(bob, "chat", "lea@x.test", "<body>zq~received</body>")
	say(lea, "chat", labRoom+"/bob", "<body>zq~whisper</body>")
	say(lea, "groupchat", labRoom, "<body>zq~posted</body>")
	say(lea, "groupchat", labRoom, file("zq~roomfile"))
	say(lea, "chat", labDuty, "<body>zq~question</body>")
	say(lea, "chat", labDuty, file("zq~dutyfile"))
	say(lea, "chat", "bob@x.test", "<propose xmlns='urn:xmpp:jingle-message:0' id='call'><description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/></propose>")
	say(lea, "chat", "bob@x.test", "<retract xmlns='urn:xmpp:jingle-message:0' id='call'/>")

	request := bob.Exchange("<message type='groupchat' id='rule' to='"+labRoom+"'><body>Wash your hands</body><request xmlns='urn:muster:acknowledge:0'/></message>", `<request [^>]*id=.([^'"]+)`)
	lea.ask("type='set'", "<acknowledge xmlns='urn:muster:acknowledge:0' room='"+labRoom+"' id='"+request+"'/>")
	say(bob, "groupchat", labRoom, "<body>Wash your hands.</body><replace xmlns='urn:xmpp:message-correct:0' id='rule'/>")

	l.conversation = submatch(`room=.(duty~[^'"]+)`, lea.ask("type='get' to='x.test'", "<duties xmlns='urn:muster:duty:0'/>"))
	bob.Exchange(fmt.Sprintf(joinRoom, l.conversation, "bob"), "<subject")
	say(bob, "groupchat", l.conversation, "<body>zq~answer</body>")
	lea.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled")
	lea.Exchange("</stream:stream>", "</stream:stream>")

	_, err := l.router.MessageLog().Propose(l.t.Context(), message.PastEntry(message.Past{Owner: labUser.String(), Other: "old@x.test", Sent: true, ID: "1600000000000000", Time: time.Now().Add(-time.Hour),
		XML: []byte("<message xmlns='jabber:client' from='lea@x.test/old' to='old@x.test'><body>zq~imported</body></message>")}))
	l.check(err)
}

// found maps each marker to the places that have it.
type found map[string][]string

func (f found) add(place, text string) found {
	for _, marker := range markerPattern.FindAllString(text, -1) {
		if !slices.Contains(f[marker], place) {
			f[marker] = append(f[marker], place)
		}
	}
	return f
}

// among returns the places of some markers.
func (f found) among(markers []string) found {
	some := maps.Clone(f)
	maps.DeleteFunc(some, func(marker string, _ []string) bool { return !slices.Contains(markers, marker) })
	return some
}

func (l *markedLab) wantAll(what string, f found, markers []string) {
	l.t.Helper()
	if missing := slices.DeleteFunc(slices.Clone(markers), func(marker string) bool { return f[marker] != nil }); len(missing) > 0 {
		l.t.Errorf("%s lack %v", what, missing)
	}
}

func (l *markedLab) wantNone(what string, f found) {
	l.t.Helper()
	if len(f) > 0 {
		l.t.Errorf("%s have %v", what, f)
	}
}

// stored searches all tables, and the uploaded files on disk.
func (l *markedLab) stored() found {
	f := found{}
	for table, rows := range l.rows() {
		for key, value := range rows {
			f.add(table, key+" "+value)
		}
	}
	l.check(filepath.WalkDir(filepath.Join(l.o.Config.Data, "files"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		f.add("a file on disk", string(content))
		return err
	}))
	return f
}

// downloads returns the markers of the files that are served.
func (l *markedLab) downloads() found {
	f := found{}
	for marker, path := range l.files {
		if l.https("GET", path, "").StatusCode == nethttp.StatusOK {
			f.add("its URL", marker)
		}
	}
	return f
}

// clientAnswers searches what a user's client gets at a login, and when it asks for everything about lea.
func (l *markedLab) clientAnswers(name string) found {
	c := l.sessionOf(name, "curious")
	defer c.Close()
	c.Send("<presence/><presence type='subscribe' to='" + labDuty + "'/>")
	time.Sleep(time.Second)
	f := found{}
	for _, request := range [][2]string{
		{"type='get'", "<query xmlns='jabber:iq:roster'/>"},
		{"type='set'", archiveQuery},
		{"type='set' to='" + labRoom + "'", archiveQuery},
		{"type='set' to='" + l.conversation + "'", archiveQuery},
		{"type='get' to='" + l.conversation + "'", "<query xmlns='http://jabber.org/protocol/disco#info'/>"},
		{"type='get'", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>"},
		{"type='get' to='lea@x.test'", "<vCard xmlns='vcard-temp'/>"},
		{"type='get' to='x.test'", "<duties xmlns='urn:muster:duty:0'/>"},
		{"type='set' to='search.x.test'", "<query xmlns='jabber:iq:search'><first>Lea</first></query>"},
	} {
		f.add(name+"'s "+request[0]+request[1], c.iq(request[0], request[1]))
	}
	return f
}

func (l *markedLab) callAs(name string, role operation.Role, in any) (string, error) {
	var out json.RawMessage
	ctx := operation.As(l.t.Context(), operation.Caller{Name: "test", Role: role})
	err := l.router.Executor().Call(ctx, name, in, &out)
	return string(out), err
}

// adminAnswers searches the answers of all reading operations that need no input, or only a user, a room or a report.
func (l *markedLab) adminAnswers() found {
	f := found{}
	for _, o := range modules.Operations(l.o.Features) {
		if o.Changes || o.Event() != nil || o.MediaType != "" || strings.HasSuffix(o.Name, "test") {
			continue
		}
		for _, in := range []map[string]string{{}, {"user": labUser.String()}, {"room": labRoom}, {"room": l.conversation}, {"id": l.report}} {
			answer, _ := l.callAs(o.Name, operation.Administrator, in) // most inputs are wrong for the operation
			f.add(o.Name, answer)
		}
	}
	return f
}

// accessAnswer returns what muster user export --access writes.
func (l *markedLab) accessAnswer(name string) string {
	var all strings.Builder
	for place := (migration.Place{User: name, Access: true}); ; {
		var part migration.Part
		l.check(json.Unmarshal([]byte(l.admin("POST", "/operations/user.export", toJSON(place))), &part))
		all.WriteString(part.XML)
		if place.After = part.Next; part.Next == "" {
			return all.String()
		}
	}
}

func (l *markedLab) hold(name string) {
	l.operate("compliance.hold", `{"name":"case","jids":["`+name+`"]}`)
	l.await("the hold is not secured", func() bool { return !compliance.Securing(l.State()) })
}

// complianceExport returns the records and files of an export.
func (l *markedLab) complianceExport(participant string) string {
	id := submatch(`"id": ?(\d+)`, l.admin("POST", "/operations/compliance.export", `{"format":"json","participant":"`+participant+`","files":true}`))
	body, _, err := adminapi.NewClient(l.o.Config.Data).Stream(l.t.Context(), "GET", "/compliance/exports/"+id, nil)
	l.check(err)
	defer body.Close()
	archive, err := io.ReadAll(body)
	l.check(err)
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	l.check(err)
	var all []byte
	for _, entry := range z.File {
		content, err := fs.ReadFile(z, entry.Name)
		l.check(err)
		if strings.HasPrefix(entry.Name, "files/") {
			content = append([]byte("file "), content...)
		}
		all = append(append(all, content...), '\n')
	}
	return string(all)
}

// awaitEnd gives the background jobs two hours to remove what a search finds.
func (l *markedLab) awaitEnd(what string, search func() found) {
	l.t.Helper()
	for end := time.Now().Add(2 * time.Hour); len(search()) > 0 && time.Now().Before(end); {
		time.Sleep(time.Minute)
	}
	l.wantNone(what, search())
}
