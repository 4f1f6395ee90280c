package cisco

import (
	"bufio"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"muster/internal/fault"
	"muster/internal/migrate"
)

// requests imports files into a cluster that accepts everything, and returns what it received.
func requests(t *testing.T, files ...string) (sent string, report migrate.Report, err error) {
	var mu sync.Mutex
	var all []string
	im := &Import{Sources: &Sources{}, History: HistoryArchives, Zone: time.UTC, Conferences: map[string]string{"": "muc.x"}, Call: func(_ context.Context, _ string, in, _ any) error {
		mu.Lock()
		defer mu.Unlock()
		fields := in.(map[string]string)
		all = append(all, fields["messages"]+fields["xml"]+fields["definition"])
		return nil
	}}
	for _, content := range files {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "export.csv"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := im.Sources.AddFiles(dir); err != nil {
			return "", nil, err
		}
	}
	err = im.Run(t.Context())
	report = im.Status(Accepted{}).Report
	slices.Sort(all)
	return strings.Join(all, ""), report, err
}

const (
	jmHeader = "to_jid,from_jid,sent_date,msg_type,direction,body_string,body_text,message_string,message_text\n"
	jmRow    = "b@x,a@x/1,2024-03-05 21:15:00.123,c,I,Grüße,,<message/>,\n"
)

func TestExports(t *testing.T) {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(jmHeader + jmRow)
	for name, file := range map[string]string{
		"dotted date": jmHeader + strings.Replace(jmRow, "2024-03-05", "05.03.2024", 1),
		"CR":          strings.ReplaceAll(jmHeader+jmRow, "\n", "\r"),
		"null":        jmHeader + strings.Replace(jmRow, ",,<message/>,", ",null,<message/>,\\N", 1),
		"lengths":     "body_len,message_len," + jmHeader + "5,10," + strings.Replace(jmRow, ",,<message/>,", ",(no value here),<message/>,(no value here)", 1),
		"UTF-16":      utf16,
		"semicolons":  "sep=;\n" + strings.ReplaceAll(jmHeader+",,,\n"+jmRow, ",", ";"),
		"Oracle":      "SQL> select * from jm;\n\n" + strings.ToUpper(jmHeader) + `"b@x","a@x/1",05-MAR-24 09.15.00.123000000 PM,"c","I"," ","Grüße"," ","<message/>"` + "\n\n1 row selected.\n",
		"SQL Server":  "\ufeff" + jmHeader + "---,---\r\nb@x,a@x/1,2024-03-05 21:15:00.1230000,c,I,Grüße,NULL,<message/>,NULL\r\n" + jmHeader + "(1 rows affected)\r\n",
	} {
		if sent, _, err := requests(t, file); err != nil || sent != "2024-03-05T21:15:00.123Z,I,a@x/1,b@x,,<message/>,Grüße,\n" {
			t.Errorf("%s: %q, %v", name, sent, err)
		}
	}
}

func TestMessageCutByExport(t *testing.T) {
	text := strings.Repeat("ü", 255)
	for _, c := range []struct {
		length, body, stanza string
		skipped              int
	}{
		{"5000", text, "<message><body>" + text, 1},
		{"5000", text, "", 1},
		{"5000", text, "<message><body>whole</body></message>", 0},
		{"255", text, "", 0},
		{"510", text, "", 0},
		{"513", `"` + text + "\r\nx" + `"`, "", 0},
	} {
		sent, report, err := requests(t, "body_len,"+jmHeader+c.length+","+strings.NewReplacer("Grüße", c.body, "<message/>", c.stanza).Replace(jmRow))
		if got := report.Of(migrate.Archived).Skipped; err != nil || got != c.skipped || (sent == "") != (c.skipped == 1) {
			t.Errorf("body_len %s, stanza %.20q: %d skipped, %d bytes sent, %v", c.length, c.stanza, got, len(sent), err)
		}
	}
}

func TestRefusals(t *testing.T) {
	with := func(old, text string) string { return jmHeader + jmRow + strings.Replace(jmRow, old, text, 1) }
	for want, file := range map[string]string{
		"Encrypted archives cannot be imported": with("<message/>", "q83vEjRWeJCrze8SNFZ4kA=="),
		`has the text "nil"`:                    with("<message/>", "nil"),
		"line 3: sent_date":                     with("2024-03-05", "03/05/2024"),
		"line 3 has 10 columns":                 with("Grüße", "a, b"),
		"line 3 has an unmatched":               with("Grüße", `"a`),
		"line 3 is not in UTF-8":                with("ü", "\xfc"),
		"split into cells":                      "a@x,1,g,t,3,BEGIN:VCARD\nFN:A,,,,,\nEND:VCARD,,,,,\n",
		"no header row":                         jmRow,
		"jm without the columns body_text":      strings.Replace(jmHeader, "body_text,", "", 1),
		"both tc_rooms and tc_users":            "room_jid,type,config\nr@c.x,persistent,\n",
		"line 1: the vCard has no END":          "a@x,1,g,t,3,BEGIN:VCARD FN:A\nb@x,2,g,t,3,BEGIN:VCARD FN:B END:VCARD\n",
	} {
		if sent, _, err := requests(t, file); err == nil || !strings.Contains(fault.Public(err), want) || sent != "" {
			t.Errorf("want %q, got %v after sending %q", want, err, sent)
		}
	}
}

const openRoom = "membersonly=0 publicroom=1 moderatedroom=false whois=anyone "

func configForm(fields string) (xml string) {
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, "=")
		xml += "<field var='muc#roomconfig_" + name + "'><value>" + value + "</value></field>"
	}
	return "<x xmlns='jabber:x:data'>" + xml + "</x>"
}

func TestRoomConfig(t *testing.T) {
	cisco := func(fields string) string {
		return strings.ReplaceAll(configForm("persistent=1 max-persistent-history=15 open-membership=1 allow-gc=1 anonymous=0 show-unavailable=1 "+
			"invite-role=participant subject-acl=moderator strip-xhtml=0 moderated-room=0 "+fields), "muc#roomconfig_", "")
	}
	locked := migrate.Room{MembersOnly: true, Hidden: true, Moderated: true, Anonymous: true, RandomPassword: true, PrivateMessages: "none"}
	for name, tc := range map[string]struct {
		config string
		want   migrate.Room
		warns  bool
	}{
		"open":                {configForm(openRoom + "roomname=A maxusers=30"), migrate.Room{Name: "A", MaxOccupants: 30}, false},
		"whole packet":        {"<iq><query>" + configForm(openRoom+"roomsecret=s") + "</query></iq>", migrate.Room{Password: "s"}, false},
		"empty":               {"", locked, true},
		"truncated":           {configForm(openRoom)[:200], locked, true},
		"silent":              {configForm("roomname=A"), migrate.Room{Name: "A", MembersOnly: true, Hidden: true, Moderated: true, Anonymous: true}, true},
		"contradictory":       {configForm(openRoom + "invite-only=1"), migrate.Room{MembersOnly: true}, true},
		"missing password":    {configForm(openRoom + "passwordprotectedroom=1"), migrate.Room{RandomPassword: true}, true},
		"unknown password":    {configForm(openRoom + "passcode=s"), migrate.Room{Hidden: true}, true},
		"unknown access":      {configForm(openRoom + "allowinvites=1 access-group=sales"), migrate.Room{Hidden: true, OpenInvites: true}, true},
		"Cisco, public":       {cisco("members-only=0 password=0 secret="), migrate.Room{OpenInvites: true, History: new(uint32(15))}, false},
		"Cisco, stale secret": {cisco("members-only=0 password=0 secret=s"), migrate.Room{OpenInvites: true, History: new(uint32(15))}, false},
		"Cisco, restricted": {cisco("members-only=1 password=1 secret=s"),
			migrate.Room{MembersOnly: true, Hidden: true, Password: "s", OpenInvites: true, History: new(uint32(15))}, false},
	} {
		if got, warnings := readConfig(tc.config); !reflect.DeepEqual(got, tc.want) || len(warnings) > 0 != tc.warns {
			t.Errorf("%s: %+v, %q", name, got, warnings)
		}
	}
}

func TestUncertainRooms(t *testing.T) {
	const users = "room_jid,real_jid,affiliation\n"
	rooms := "room_jid,type,config\nr@c1.x,persistent," + configForm(openRoom) + "\n"
	for rows, reported := range map[string]bool{"r@c1.x,a@x,none\n": false, "r@c1.x,a@x,none\nr@c1.x,b@x,banned\n": true, "": true} {
		var got migrate.Room
		if sent, report, err := requests(t, rooms, users+rows); err != nil || json.Unmarshal([]byte(sent), &got) != nil || got.MembersOnly ||
			(report.HasWarnings() || report.Total().Skipped > 0) != reported {
			t.Errorf("with the users %q: %s, %v", rows, sent, err)
		}
	}
	if sent, report, err := requests(t, rooms+"R@c2.x,persistent,\n", users); err != nil || sent != "" || report.Of(migrate.Rooms).Skipped != 2 {
		t.Errorf("two rooms with one new JID: %q, %+v, %v", sent, report, err)
	}
}

func TestContacts(t *testing.T) {
	export, err := os.ReadFile("../../../testdata/cisco/non-presence-contacts.csv")
	if err != nil {
		t.Fatal(err)
	}
	sent, report, err := requests(t, strings.ReplaceAll(string(export), "\n", "\r\n"))
	for _, want := range []string{
		"<company>Paper, Ink &amp; Co</company><work-phone>+49 89 5550100</work-phone><display-name>Jörg Weiß</display-name><group>Suppliers</group><group>Favorites</group>",
		"<display-name>City &#34;Taxi&#34;</display-name><mobile-phone>5550199</mobile-phone><group>Travel</group>",
	} {
		if err != nil || !strings.Contains(sent, want) || len(report.Of(migrate.NonPresence).Warnings) != 1 {
			t.Errorf("want %s\ngot %s, %+v, %v", want, sent, report, err)
		}
	}
}

const contactsInCells = "Note;Contact JID;User JID;Group Name;Content Type;Version;Info\nx;1;a@x;A, B;t;3;BEGIN:VCARD\nx;VOICE:555;\"TEL;TYPE=WORK\";;;;\nx;;END:VCARD;;;;\n"

func TestContactsFromSpreadsheet(t *testing.T) {
	if sent, _, err := requests(t, contactsInCells); err != nil || !strings.Contains(sent, "<work-phone>555</work-phone><group>A, B</group>") {
		t.Errorf("%s, %v", sent, err)
	}
}

func FuzzExport(f *testing.F) {
	f.Add(jmHeader + jmRow)
	f.Add(contactsInCells)
	f.Add(configForm(openRoom))
	f.Add("a@x,1,g,t,3,BEGIN:VCARD\nN:a\\;;b TEL;TYPE=HOME:1\nEND:VCARD\n")
	f.Fuzz(func(t *testing.T, text string) {
		im := &Import{Zone: time.UTC, Sources: &Sources{}, unlocated: map[uint64]*unlocatedFile{}}
		if h, err := findHeader(text, tables...); err == nil {
			_ = h.scan(t.Context(), "file", bufio.NewReader(strings.NewReader(text)), 0, func(r *row) error {
				m, err := im.readMessage(r)
				im.locateFile(&m)
				return err
			})
		}
		_ = im.readContacts("file", bufio.NewReader(strings.NewReader(text)), contactLists{})
		if room, _ := readConfig(text); !room.MembersOnly && !strings.Contains(text, "value") {
			t.Errorf("%q opens a room", text)
		}
	})
}
