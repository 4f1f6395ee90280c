//go:build crash && linux

package postgres

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
)

func testCiscoQueries(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "Hello", true))
	r.put(groupchat(bob, "minutes", true))
	file := func(name string) *compliance.Transfer { return &compliance.Transfer{Name: name, Size: 7} }
	for i, rec := range []compliance.Record{
		{Type: compliance.Chat, From: bob + "/desk", To: alice, XML: []byte(`<message to="alice@example.com"><body>plain</body></message>`)},
		{Type: compliance.Upload, From: alice, Files: []string{"f1"}, Transfer: file("a.v2.pdf")},
		{Type: compliance.Chat, From: alice + "/desk", To: bob, Files: []string{"f1"}, XML: chatXML(alice, bob, "link")},
		{Type: compliance.Chat, From: bob + "/desk", To: carol, Files: []string{"f1"}, XML: chatXML(bob, carol, "forwarded")},
		{Type: compliance.Download, To: carol, Files: []string{"f1"}, Transfer: file("a.v2.pdf")},
		{Type: compliance.Upload, From: bob, Files: []string{"f2"}, Transfer: file("b.png")},
		{Type: compliance.Groupchat, From: lobby + "/b", To: lobby, Room: lobby, RealFrom: bob + "/desk", Files: []string{"f2"}, XML: groupchat(bob, "link", false).XML},
		{Type: compliance.Upload, From: bob, Files: []string{"f3"}, Transfer: file("unsent")},
	} {
		r.apply(compliance.RecordEntry(rec, []byte{byte(i)}))
	}
	r.change(rooms.SetEntry(rooms.Change{Room: jid.MustParse(lobby), Limit: 10, Config: &rooms.Config{Persistent: true},
		People: []rooms.Person{{JID: alice, Affiliation: rooms.Owner}}}))
	r.drain()

	for table, columns := range map[string]string{
		"aft_log":       "aft_index, jid, to_jid, method, filename, real_filename, file_type, chat_type, file_server, file_path, file_size, bytes_transferred, timestampvalue",
		"tc_rooms":      "room_jid, creator_jid, subject, type, config, spacket, start_msg_id, next_msg_id",
		"tc_users":      "room_jid, real_jid, role, affiliation, nick_jid, reason, initiator_jid",
		"tc_messages":   "msg_id, room_jid, stamp, msg",
		"tc_timelog":    "real_jid, nick_jid, direction, stamp",
		"tc_msgarchive": "msg_id, to_jid, from_jid, nick_jid, sent_date, msg_type, body_len, message_len, body_string, message_string, body_text, message_text, subject",
		"jm":            "to_jid, from_jid, sent_date, subject, thread_id, msg_type, direction, body_len, message_len, body_string, message_string, body_text, message_text, history_flag",
	} {
		r.exec("SELECT " + columns + " FROM " + table)
	}
	for _, c := range [][2]string{
		{`SELECT file_path FROM aft_log WHERE method = 'Post' AND timestampvalue > '2014-12-18 11:58:39' ORDER BY aft_index`, "f1 f2 f3"},
		{`SELECT method FROM aft_log WHERE method IN ('GET')`, "Get"},
		{`SELECT concat_ws(',', to_jid, chat_type, file_type, file_size) FROM aft_log ORDER BY aft_index`,
			bob + ",im,pdf,7 " + carol + ",im,pdf,7 " + lobby + ",persistent,png,7 ,,,7"},
		{`SELECT body_string FROM jm WHERE from_jid LIKE 'alice@example.com%' ORDER BY sent_date`, "Hello link"},
		{`SELECT msg_type || body_string FROM jm WHERE to_jid LIKE 'alice@example.com%'`, "nplain"},
		{`SELECT msg_type FROM jm WHERE LOWER(body_string) LIKE LOWER('%hello%')`, "c"},
		{`SELECT count(*) > 0 FROM jm WHERE CAST(sent_date AS character(32)) LIKE '` + r.now.Add(-time.Millisecond*3).UTC().Format(time.DateOnly) + `%'`, "t"},
		{`SELECT direction FROM jm WHERE body_string = 'Hello'`, "I"},
		{`SELECT count(*) FROM (SELECT DISTINCT to_jid, from_jid FROM jm WHERE msg_type = 'c' AND direction = 'I' AND body_string != '') pairs`, "2"},
		{`SELECT file_path FROM aft_log WHERE method = 'Post' AND to_jid = '` + lobby + `' AND timestampvalue = '` + r.now.UTC().Format(time.DateTime) + `'`, "f2"},
		{`SELECT nick_jid FROM tc_msgarchive WHERE msg_type = 'g' AND body_string = 'minutes'`, lobby + "/b"},
		{`SELECT count(*) FROM tc_messages JOIN tc_rooms USING (room_jid) WHERE msg_id >= start_msg_id AND msg_id < next_msg_id`, "2"},
	} {
		r.wantSQL(c[0], c[1])
	}
	for _, c := range [][2]string{{"true", "I O"}, {"false", "I"}} {
		r.set("postgresql.log_outbound", c[0])
		r.drain()
		r.wantSQL(`SELECT direction FROM jm WHERE body_string = 'Hello' AND direction IN ('I', 'O') ORDER BY 1`, c[1])
	}
}

// testViewsUpgrade starts from a database as release 1.5.0 leaves it, with a DBA's grant and view.
func testViewsUpgrade(t *testing.T, r *rig) {
	first, err := schemaFiles.ReadFile(migrations[0])
	if err != nil {
		t.Fatal(err)
	}
	r.exec(`CREATE SCHEMA muster;` + string(first) + `CREATE FUNCTION muster.schema_version() RETURNS integer LANGUAGE sql AS 'SELECT 1';
		GRANT SELECT ON muster.aft_log TO PUBLIC; CREATE VIEW muster.uploads AS SELECT jid FROM muster.aft_log WHERE method = 'POST'`)
	if err := initialize(t.Context(), r.db, identityOf(r.control), len(migrations)); err != nil {
		t.Fatal(err)
	}
	r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Upload, From: alice, Files: []string{"f1"}, Transfer: &compliance.Transfer{Name: "a.pdf"}}, []byte{1}))

	r.exec(`BEGIN; SELECT FROM muster.aft_log`) // a running report delays the views, not the export
	r.drain()
	r.wantSQL(`SELECT method FROM muster.aft_log`, "POST")
	r.exec(`COMMIT`)

	r.drain()
	r.wantSQL(`SELECT method || file_type FROM muster.aft_log`, "Postpdf")
	r.wantSQL(`SELECT has_table_privilege('public', 'muster.aft_log', 'SELECT')`, "t")
	r.wantSQL(`SELECT jid FROM muster.uploads`, alice)
}

// testMethodPatterns starts from the views of release 1.6.0, with a DBA's grant and views.
func testMethodPatterns(t *testing.T, r *rig) { checkMethodPatterns(t, r, "") }

func testMethodPatternsWithoutICU(t *testing.T, r *rig) {
	checkMethodPatterns(t, r, `CREATE COLLATION muster.any_case FROM "C";`)
}

func checkMethodPatterns(t *testing.T, r *rig, setup string) {
	released, err := exec.Command("git", "show", "d9ce7422:feature/compliance/postgres/views.sql").Output()
	if err != nil {
		t.Fatal(err)
	}
	if err := initialize(t.Context(), r.db, identityOf(r.control), len(migrations)); err != nil {
		t.Fatal(err)
	}
	r.exec(setup + `CREATE VIEW muster.report_15 AS SELECT jid FROM muster.aft_log WHERE method = 'POST';` +
		strings.Replace(string(released), "/* directions */", "('I')", 1) + `
		COMMENT ON VIEW muster.tc_messages IS $$Muster views, revision 1, directions ('I')$$;
		GRANT SELECT (jid) ON muster.aft_log TO PUBLIC;
		CREATE VIEW muster.report_16 AS SELECT jid FROM muster.aft_log WHERE method = 'Post'`)
	for i, rec := range []compliance.Record{{Type: compliance.Upload, From: alice}, {Type: compliance.Download, To: bob}} {
		rec.Files, rec.Transfer = []string{"f1"}, &compliance.Transfer{Name: "a.pdf"}
		r.apply(compliance.RecordEntry(rec, []byte{byte(i)}))
	}
	r.drain()
	for _, path := range []string{"muster", "public", "muster, public"} {
		r.exec("SET search_path = " + path)
		for _, condition := range []string{
			`= 'Post'`, `= 'POST'`, `= 'POST'::text`, `<> 'GET'`, `IN ('POST', 'PUT')`, `NOT IN ('GET', 'HEAD')`,
			`LIKE 'P%'`, `LIKE 'POS_'`, `LIKE 'Pos_'`, `LIKE 'P%'::text`, `LIKE 'P' || '%'`, `LIKE 'P%' ESCAPE '!'`, `LIKE ANY (ARRAY['P%', 'X%'])`,
			`NOT LIKE 'GE%'`, `ILIKE 'p%'`, `NOT ILIKE 'g%'`, `~ '^PO'`, `~* '^po'`, `!~ '^GE'`, `!~* '^ge'`, `SIMILAR TO '(POST|PUT)'`,
		} {
			r.wantSQL(`SELECT method FROM muster.aft_log WHERE method `+condition, "Post")
		}
		types := []string{"", "::text", "::varchar", "::name", "::char(1)"}
		for _, left := range types {
			for _, right := range types { // other comparisons stay case-sensitive
				r.wantSQL(fmt.Sprintf(`SELECT 'a'%[1]s LIKE 'A'%[2]s OR 'a'%[1]s ~ 'A'%[2]s OR 'a'%[1]s = 'A'%[2]s`, left, right), "f")
			}
		}
	}
	r.wantSQL(`SELECT method FROM muster.aft_log WHERE lower(method COLLATE "C") LIKE 'p%'`, "Post")
	r.wantSQL(`SELECT jid FROM muster.report_15 UNION ALL SELECT jid FROM muster.report_16`, alice+" "+alice)
	r.wantSQL(`SELECT has_column_privilege('public', 'muster.aft_log', c, 'SELECT') FROM unnest(ARRAY['jid', 'method']) c`, "t f")
}
