package main

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	jabber "muster/feature/clients/jabber/state"
	private "muster/feature/clients/private/state"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	vcard "muster/feature/contacts/vcard/state"
	details "muster/feature/identity/details/state"
	schemestate "muster/feature/identity/scheme/state"
	sso "muster/feature/identity/sso/state"
	archive "muster/feature/messaging/archive/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/operations/migration"
	calendar "muster/feature/presence/calendar/state"
	callcontrol "muster/feature/telephony/callcontrol/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router"
	"muster/router/userdata"
)

// portableModules returns the modules whose data follows an account. It fails the test for one that cannot export it.
func portableModules(t *testing.T) (portable []fsm.Module) {
	declared := map[string][]userdata.Kind{}
	for _, f := range modules.Features("") {
		if d, ok := f.(userdata.Declarer); ok {
			declared[f.(router.Stateful).State().Name] = d.UserData()
		}
	}
	exported := func(t fsm.AnyTable) bool { return t.Personal().Ends != "" && t.Personal().Access == fsm.Exported }
	for _, m := range modules.Control() {
		switch {
		case m.Name == "fsm/user" || !slices.ContainsFunc(m.Tables, exported):
		case declared[m.Name] == nil:
			t.Errorf("%s has a table with fsm.Exported, so its feature must implement userdata.Declarer", m.Name)
		case slices.ContainsFunc(declared[m.Name], func(k userdata.Kind) bool { return k.Access == nil }):
			portable = append(portable, m)
		}
	}
	return portable
}

// countedRows are the tables whose values contain times or log positions. The export shows their content.
var countedRows = []string{"blocking.privacy", "roster.", "pubsub."}

// rowsOf returns the rows of a module whose keys start with the mover's JID.
func rowsOf(c *nodetest.Cluster, m fsm.Module) map[string]string {
	rows := map[string]string{}
	for _, table := range m.Tables {
		for k, v := range table.Bytes().Range(controlOf(c)).StartingWith(mover).All() {
			if slices.ContainsFunc(countedRows, func(p string) bool { return strings.HasPrefix(table.Name(), p) }) {
				rows[table.Name()] += "row "
			} else {
				rows[table.Name()+" "+string(k)] = string(v)
			}
		}
	}
	return rows
}

func exportOf(c *nodetest.Cluster) (xml string) {
	for place := (migration.Place{User: mover}); ; {
		var part migration.Part
		c.MustDo("user.export", place, &part)
		if xml, place.After = xml+part.XML, part.Next; place.After == "" {
			return xml
		}
	}
}

// TestUserDataFollowsTheAccount fills every module that declares user data, and compares it after an export and import, and after a move.
func TestUserDataFollowsTheAccount(t *testing.T) {
	portable := portableModules(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		source, imported, moved := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1)
		source.CreateUsers("alice")
		m.Peer(source, moved)
		acceptMoves(moved, "a")
		who, other := jid.MustParse(mover), jid.MustParse("bob@example.org")
		source.Must(slices.Concat([]*log.Entry{
			roster.SetEntry(who, other, "Bob", []string{"Sales"}),
			vcard.SetEntry(who, []byte(`<vCard xmlns="vcard-temp"><FN>Alice</FN></vCard>`)),
			private.SetEntry(who, "pin", "urn:x", []byte(`<pin xmlns="urn:x" xmlns:p0="urn:link" p0:href="x"/>`)),
			blocking.PutListEntry(who, "quiet", []blocking.Item{
				{Order: 1, Type: blocking.ByGroup, Value: "Sales", Deny: true, Traffic: blocking.Message},
				{Order: 2, Type: blocking.ByJID, Value: "spam@example.org", Deny: true}}),
			blocking.DefaultEntry(who, "quiet"),
			details.SetEntry(details.Change{User: mover, Title: "Nurse", Department: "R&D", Phone: "4711"}),
			schemestate.UserIDEntry(who, "alee@sim.test"),
			sso.BindEntry(mover, "", sso.NewBinding("4711", "urn:test:idp")),
			archive.SetEntry(who, archive.Prefs{Default: archive.Roster, Never: []string{other.String()}}),
			calendar.PersonEntry(who, calendar.Person{Off: true, Mailbox: "a.lee@example.org"}),
			callcontrol.ForwardingEntry(who, "1001", "2002"), callcontrol.DoNotDisturbEntry(who, "1003", true),
			jabber.ContactsEntry(&jabber.ContactChanges{User: mover, Add: []*jabber.Contact{{Id: "1", Fields: []*jabber.Field{{Name: "name", Value: "<Pizza & Co>"}}}}}),
			user.UpdateEntry(mover, user.Update{IM: new(false), Presence: new(false), DisplayName: new("Alice Lee"), Email: new("alice@example.org")}),
		}, pubsub.PublishEntries(controlOf(source), who, "urn:x:nick", nil, pubsub.Item{ID: "current", XML: []byte(`<nick xmlns="urn:x">Al</nick>`)}))...)
		want, export := map[string]map[string]string{}, exportOf(source)
		for _, module := range portable {
			if want[module.Name] = rowsOf(source, module); len(want[module.Name]) == 0 {
				t.Errorf("%s declares user data: add an entry for it above", module.Name)
			}
		}

		file := "<server-data xmlns='" + userdata.NS + "'><host jid='sim.test'><user name='alice'>" + export + "</user></host></server-data>"
		path := filepath.Join(t.TempDir(), "accounts.xml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		files, err := migrate.Open(path, migrate.Auto)
		if err != nil {
			t.Fatal(err)
		}
		defer files.Close()
		run := &migrate.Import{Source: files, Call: func(_ context.Context, name string, in, out any) error { return imported.Do(name, in, out) }}
		if err := run.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		startMove(source, moved, mover)
		awaitPhase(moved, "done")

		position := regexp.MustCompile(` as-of="[^"]*"`)
		for how, c := range map[string]*nodetest.Cluster{"import": imported, "move": moved} {
			if u, _ := user.Get(controlOf(c), mover); u.IM || u.Presence || u.DisplayName != "Alice Lee" || u.Email != "alice@example.org" {
				t.Errorf("the account after the %s: %+v", how, u)
			}
			if got := exportOf(c); position.ReplaceAllString(got, "") != position.ReplaceAllString(export, "") {
				t.Errorf("the export after the %s:\n%s\nwant:\n%s", how, got, export)
			}
			for _, module := range portable {
				if got := rowsOf(c, module); !maps.Equal(got, want[module.Name]) {
					t.Errorf("%s after the %s: %q, want %q", module.Name, how, got, want[module.Name])
				}
			}
		}
	})
}

// TestMoveValuesOfVersion5 reads and writes the JSON of release 4993b9c, whose clusters may be peers.
func TestMoveValuesOfVersion5(t *testing.T) {
	const released = `{"Archiving":{"Default":3,"Always":["a@x.test"],"Never":["n@x.test"]},"Calendar":{"Off":true,"Mailbox":"m@x.test"},` +
		`"Contacts":[{"id":"1","fields":[{"name":"n","value":"v"}],"groups":["g"]}],"DefaultPrivacy":"p",` +
		`"Privacy":[{"Name":"p","Items":[{"Order":1,"Type":"jid","Value":"s@x.test","Deny":true,"Traffic":1}]}],` +
		`"Subscribers":[{"Node":"urn:x","JID":"s@x.test","Pending":true}]}`
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		c, who, same := m.Add("a", 1), jid.MustParse(mover), func(text string) string { return text }
		c.CreateUsers("alice")
		c.Must(pubsub.CreateEntry(who, "urn:x", nil))
		fields := map[string]json.RawMessage{}
		for _, f := range modules.Features("") {
			d, ok := f.(userdata.Declarer)
			if !ok {
				continue
			}
			for _, k := range d.UserData() {
				if k.Value == nil {
					continue
				}
				entries, err := k.Value.Put(who, []byte(released), same)
				if len(entries) > 0 {
					c.Must(entries...)
				}
				if object, have := k.Value.Get(controlOf(c), who, same); have {
					text, _ := json.Marshal(object)
					err = cmp.Or(err, json.Unmarshal(text, &fields))
				}
				if err != nil {
					t.Errorf("%s: %v", k.Name, err)
				}
			}
		}
		if got, _ := json.Marshal(fields); string(got) != released {
			t.Errorf("got %s", got)
		}
	})
}
