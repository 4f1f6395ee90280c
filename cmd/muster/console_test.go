package main

import (
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"muster/cmd/internal/exchange"
	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

// console sends a request as the administrator and returns the status and the page. A nil form means GET.
func (r *accessRig) console(path string, form url.Values) (int, string) {
	request := "GET " + path
	if form != nil {
		request = "POST " + path + "?" + form.Encode()
	}
	resp, err := r.browse(r.actors[0], request)
	r.check(err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	r.check(err)
	return resp.StatusCode, string(page)
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]+)" value="([^"]*)">`)

// submission returns a page's fingerprints with the given pairs of field and value.
func submission(page string, pairs ...string) url.Values {
	form := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(page, -1) {
		if strings.HasPrefix(m[1], "was:") {
			form.Set(m[1], m[2])
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return form
}

func (r *accessRig) wantSetting(name, want string) {
	r.t.Helper()
	if got, _, _ := config.Effective(r.node.State(), name, 0); got != want {
		r.t.Errorf("%s is %.80q, want %.80q", name, got, want)
	}
}

// TestConsoleTasks drives the task pages of a real node.
func TestConsoleTasks(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testConsoleTasks)
}

func testConsoleTasks(t *testing.T) {
	r := newAccessRig(t)
	r.createUser(alice, "")
	r.createUser(bob, "")
	for _, c := range []struct {
		name string
		test func()
	}{
		{"saving settings", r.savingSettings}, {"finding settings", r.findingSettings}, {"reverting", r.reverting}, {"unsaved values", r.unsavedValues},
		{"secrets", r.savingSecrets}, {"troubleshooter", r.troubleshooter}, {"rooms", r.roomPages}, {"pubsub", r.pubsubPages}, {"imports", r.importPages}, {"tokens", r.tokenPage},
	} {
		nodetest.Step(t, c.name, c.test)
	}
}

func (r *accessRig) savingSettings() {
	_, page := r.console("settings?which=all", nil)
	r.set("rooms.create", "administrators")
	r.console("settings", submission(page, "confirm", "1", "rooms.create", "everyone", "archive.max_age", "90d", "federation.refused", "a.test, b.test", "certificates.warn_days", "20 5"))
	r.wantSetting("rooms.create", "administrators")
	r.wantSetting("archive.max_age", "2160h0m0s")
	r.wantSetting("federation.refused", "a.test b.test")
	r.wantSetting("certificates.warn_days", "20,5")

	status, again := r.console("settings", submission(page, "confirm", "1", "archive.max_age", "30d", "rooms.history", "33"))
	if status != http.StatusUnprocessableEntity || !strings.Contains(again, "Changed by someone else to: 90d") {
		r.t.Errorf("a conflict is answered with %d", status)
	}
	r.wantSetting("archive.max_age", "2160h0m0s")
	r.wantSetting("rooms.history", "20")
	r.console("settings", submission(again, "confirm", "1", "archive.max_age", "30d"))
	r.wantSetting("archive.max_age", "720h0m0s")

	set, err := r.x.Lookup("settings.set")
	r.check(err)
	for name, value := range map[string]any{"rooms.history": 25, "rooms.anonymous": true} {
		r.viaREST(r.actors[0], set, accessCase{in: object{"name": name, "body": object{"value": value}}})
		r.wantSetting(name, fmt.Sprint(value))
	}
}

func (r *accessRig) findingSettings() {
	for search, want := range map[string]string{"Retention": "archive.max_age", "banner": "console.notice", "lockout": "c2s.unlimited_networks", "SIP trunk": "sip.trunks"} {
		if _, page := r.console("settings?search="+url.QueryEscape(search), nil); !strings.Contains(page, `id="s-`+want+`"`) || strings.Contains(page, `id="s-ha.fallback_rate"`) {
			r.t.Errorf("%q does not single out %s", search, want)
		}
	}
}

func (r *accessRig) reverting() {
	long := strings.Repeat("For company business only.\n", 60) + "End."
	r.set("chat.notice", long)
	r.set("chat.notice", "short")
	_, page := r.console("settings", nil)
	_, history, _ := strings.Cut(page, `action="/console/settings/revert">`)
	form := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(history, 5) {
		form.Set(m[1], strings.ReplaceAll(html.UnescapeString(m[2]), "\n", "\r\n"))
	}
	r.console("settings/revert", form)
	r.wantSetting("chat.notice", long)
}

// unsavedValues: a test reaches the server of the form with the secret of the form, stores nothing, and is audited.
func (r *accessRig) unsavedValues() {
	var token atomic.Value
	hook := nodetest.HTTPServer(r.t, http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) { token.Store(req.URL.Query().Get("token")) }))
	calendars, err := exchange.Listen("127.0.0.1:0", exchange.Options{User: "muster", Password: testSecret, Mailboxes: []string{alice}})
	r.check(err)
	defer calendars.Close()
	store, peer := buckettest.New(r.t), hook.Listener.Addr().String()
	for _, c := range []struct {
		page, want string
		fields     []string
	}{
		{"alarms", "Test passed", []string{"notify.webhook", hook.URL + "/?token={secret}", "secret.webhook", "s3cret"}},
		{"calendars", "Test passed", []string{"calendar.kind", "exchange", "calendar.servers", calendars.Address, "calendar.user", "muster",
			"calendar.certificate", string(calendars.Certificate), "secret.calendar", testSecret, "test:input", "alice"}},
		{"files", "Test passed", []string{"files.bucket", store.Address, "files.bucket_key", store.Key, "secret.bucket", testSecret}},
		{"federation", "connect to " + peer, []string{"federation.policy", "partners", "federation.partners", "p.test", "federation.hosts", "p.test=" + peer, "test:input", "p.test"}},
		{"sip", "without a SIP response", []string{"sip.gateways", peer}},
		{"components", "choose another name", []string{"components.domains", "x.test"}},
	} {
		var page string
		tables, entries := r.observe(func() { _, page = r.console("integrations/"+c.page, submission("", append(c.fields, "test", "1")...)) })
		_, result, _ := strings.Cut(page, `id="tested"`)
		if !strings.Contains(result, c.want) || strings.Contains(page, testSecret) {
			r.t.Errorf("%s: want %q and no secret in %.1500s", c.page, c.want, result)
		}
		if len(tables) > 0 || len(entries) != 1 || !strings.Contains(entries[0].Subject, c.fields[0]+"=") || strings.Contains(entries[0].Subject, testSecret) {
			r.t.Errorf("%s: changed %v, audited %+v", c.page, tables, entries)
		}
	}
	if token.Load() == nil || len(store.Objects()) > 0 {
		r.t.Errorf("the webhook was not called, or the bucket still has %v", maps.Keys(store.Objects()))
	}
	desk := operation.As(r.t.Context(), operation.Caller{Name: "desk", Role: operation.HelpDesk})
	if err := r.x.Call(draft.With(desk, draft.Values{Settings: map[string]string{"sip.gateways": peer}}), "sip.test", nil, nil); !fault.Is(err, fault.Forbidden) {
		r.t.Errorf("the help desk tests unsaved values: %v", err)
	}
}

// savingSecrets: every secret field stores the secret that the page then reports.
func (r *accessRig) savingSecrets() {
	_, catalog := r.console("integrations/add", nil)
	_, catalog, _ = strings.Cut(catalog, "<main")
	found := 0
	for _, link := range regexp.MustCompile(`<a href="/console/(integrations/[a-z-]+)"`).FindAllStringSubmatch(catalog, -1) {
		status, page := r.console(link[1], nil)
		if status != 200 { // as when it lists a secret that is not declared
			r.t.Errorf("%s: status %d", link[1], status)
		}
		form := url.Values{}
		for _, m := range regexp.MustCompile(`name="(secret\.\w+)"`).FindAllStringSubmatch(page, -1) {
			form.Set(m[1], testSecret)
		}
		found += len(form)
		r.console(link[1], form)
		if _, page = r.console(link[1], nil); strings.Count(page, "A value is stored") != len(form) || strings.Contains(page, testSecret) {
			r.t.Errorf("%s does not report %d stored secrets", link[1], len(form))
		}
	}
	if found < 10 {
		r.t.Errorf("only %d secret fields", found)
	}
	r.console("integrations/alarms", url.Values{"remove:secret.mail": {"on"}})
	if _, page := r.console("integrations/alarms", nil); strings.Count(page, "A value is stored") != 3 {
		r.t.Error("the SMTP password was not deleted")
	}
	if status, _ := r.console("integrations/ldap", url.Values{"ldap.authorities": {"-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----"}}); status != http.StatusUnprocessableEntity {
		r.t.Errorf("a private key is answered with %d", status)
	}
}

func (r *accessRig) troubleshooter() {
	notLDAP := nodetest.HTTPSServer(r.t, http.NotFoundHandler())
	address := notLDAP.Listener.Addr().String()
	if _, page := r.console("checks", nil); strings.Contains(page, "LDAP directory:") {
		r.t.Error("LDAP is checked before it is configured")
	}
	r.console("integrations/ldap", url.Values{"ldap.servers": {"ldaps://" + address}, "ldap.base": {"dc=x"}})
	defer r.must("settings.reset", object{"name": "ldap.servers"})
	if _, page := r.console("checks", nil); !strings.Contains(page, "LDAP directory: the connection test failed") || !strings.Contains(page, address) {
		r.t.Error("the Troubleshooter does not name the LDAP server")
	}
}

func (r *accessRig) roomPages() {
	var rows []string
	for i := range 55 {
		rows = append(rows, fmt.Sprintf(`{"room": "team%02d", "owners": "alice"}`, i))
	}
	r.console("do/room.import", url.Values{"rows": {strings.Join(rows, "\r\n")}})
	const room = "team54@conference.x.test"
	if _, page := r.console("rooms", nil); strings.Contains(page, room) || !strings.Contains(page, "after=team49") {
		r.t.Error("the first page does not lead to the second")
	}
	if _, page := r.console("rooms?search=TEAM54", nil); !strings.Contains(page, room) || strings.Contains(page, "team01") {
		r.t.Error("the search does not single out the room")
	}
	if list := r.must("room.list", object{"limit": 54}); list["next"] != "team53@conference.x.test" || r.must("room.list", object{"limit": 55})["next"] != nil {
		r.t.Errorf("next is %v", list["next"])
	}
	s := r.bind(bob)
	r.send(s, "<iq type='get' id='q' to='conference.x.test'><query xmlns='"+stanza.NSDiscoItems+"'><set xmlns='"+stanza.NSRSM+"'><max>2</max><after>team10@conference.x.test</after></set></query></iq>")
	if got := string((<-s.answers).AppendTo(nil)); strings.Count(got, "<item ") != 2 || !strings.Contains(got, "<last>team12@conference.x.test</last>") {
		r.t.Errorf("a page of rooms: %s", got)
	}

	_, page := r.console("rooms/"+room, nil)
	r.must("room.configure", object{"room": room, "moderated": true, "description": "theirs"})
	r.console("rooms/"+room, submission(page, "name", "Ward", "moderated", "false", "public", "false", "max_occupants", "7", "password", testSecret))
	if status, _ := r.console("rooms/"+room, submission(page, "description", "mine")); status != http.StatusUnprocessableEntity {
		r.t.Errorf("a conflict is answered with %d", status)
	}
	r.console("rooms/"+room+"/members", url.Values{"jid": {"bob, guest@remote.test"}, "affiliation": {"member"}, "allow_unknown": {"on"}})
	got := r.must("room.show", object{"room": room})
	if got["name"] != "Ward" || got["moderated"] != true || got["public"] != false || got["max_occupants"] != 7.0 || got["password"] != true ||
		got["description"] != "theirs" || len(got["affiliations"].([]any)) != 3 {
		r.t.Errorf("the room is %v", got)
	}
	r.console("rooms/"+room, url.Values{"name": {""}, "remove:password": {"on"}})
	if got = r.must("room.show", object{"room": room}); got["name"] != "" || got["password"] != false {
		r.t.Errorf("after clearing: %v", got)
	}
	r.console("rooms/"+room+"/delete", url.Values{})
	r.console("rooms/team53@conference.x.test", url.Values{"persistent": {"false"}, confirmLoss: {"1"}})
	r.await("the deleted room and the empty temporary one to go", func() bool { return len(r.must("room.list", nil)["rooms"].([]any)) == 53 })
}

func (r *accessRig) importPages() {
	for _, c := range []struct{ page, csv, done string }{
		{"rosters/import", "user,contact\nalice,bob\nalice,nobody\n", "One contact pair was imported"},
		{"rooms/import", "room,owner,members\nSales Team,alice,\nSales Team,alice,bob\n", "2 rows were imported"},
	} {
		resp, err := r.browse(r.actors[0], "UPLOAD "+c.page+"?file="+r.file("import.csv", c.csv))
		r.check(err)
		resp.Body.Close()
		job := strings.TrimPrefix(resp.Header.Get("Location"), "/console/")
		if status, _ := r.console(job, url.Values{}); status != http.StatusSeeOther {
			r.t.Fatalf("%s: upload %d, start %d", c.page, resp.StatusCode, status)
		}
		r.await(c.done, func() bool { _, page := r.console(job, nil); return strings.Contains(page, c.done) })
	}
	if roster, _ := r.try("roster.list", object{"user": alice}); !strings.Contains(string(roster), bob) {
		r.t.Errorf("the roster is %s", roster)
	}
	if room, _ := r.try("room.show", object{"room": "sales-team@conference.x.test"}); !strings.Contains(string(room), bob) {
		r.t.Errorf("the room is %s", room)
	}
}

func (r *accessRig) tokenPage() {
	_, page := r.console("tokens", url.Values{"name": {"probe"}, "role": {"reader"}, "days": {"30"}})
	m := regexp.MustCompile(`id="token"[^>]*>([^<]+)<`).FindStringSubmatch(page)
	if m == nil {
		r.t.Fatal("the new token is not shown")
	}
	status, err := r.x.Lookup("cluster.status")
	r.check(err)
	client := &actor{token: html.UnescapeString(m[1])}
	before, _ := r.viaREST(client, status, accessCase{})
	r.console("tokens/revoke", url.Values{"token": {"probe"}, confirmLoss: {"1"}})
	if after, _ := r.viaREST(client, status, accessCase{}); before != succeeded || after != forbidden {
		r.t.Errorf("the token %s, and after its revocation %s", before, after)
	}
}
