package node_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"mime/multipart"
	nethttp "net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/node/operate/operatetest"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/edges/http/console"
	roles "muster/feature/identity/roles/state"
	"muster/feature/operations/reports"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/internal/storage/backupfile"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/router/presencestore"
)

// desk is a console over a machine in memory, with a user for each role.
type desk struct {
	t     *testing.T
	world *operatetest.World
	key   string
	mux   *nethttp.ServeMux

	manual   fs.FS
	figures  []adminapi.Figures
	patterns []string // of the routes with a method

	mu    sync.Mutex
	notes []string
	kept  keeper
}

const (
	password      = "right"
	sessionCookie = "__Host-muster"
)

func newDesk(t *testing.T) *desk {
	d := &desk{t: t, world: operatetest.New(t)}
	for _, role := range everyRole {
		name := strings.ReplaceAll(string(role), " ", "") + "@" + operatetest.Domain
		d.world.Rig.Must(user.CreateEntry(user.User{Name: name, IM: true, Presence: true, Admin: role == operation.Administrator}))
		if role != operation.Administrator {
			d.world.Rig.Must(roles.SetEntry(name, role))
		}
	}
	d.world.Rig.Must(user.CreateEntry(user.User{Name: "alice@" + operatetest.Domain, IM: true, Presence: true}),
		user.CreateEntry(user.User{Name: "second@" + operatetest.Domain, IM: true, Admin: true})) // the last administrator cannot go
	d.key = "of the cluster"
	d.open()
	return d
}

var everyRole = []operation.Role{operation.Administrator, operation.HelpDesk, operation.Compliance, operation.Auditor, operation.Reader}

// open makes the console anew, as another node would have it.
func (d *desk) open() {
	c := console.New(console.Options{Node: "node1", Key: []byte(d.key), State: d.world.Rig.M, People: d, Executor: d.executor(), Reports: d.shelf(), Backups: &d.kept, Manual: d.manual,
		Online:  d.isOnline,
		Figures: func(context.Context) []adminapi.Figures { return d.figures }, Logger: slog.New(slog.DiscardHandler)})
	d.mux = nethttp.NewServeMux()
	d.patterns = nil
	for _, r := range c.Routes() {
		d.mux.Handle(r.Pattern, r.Handler)
		if strings.Contains(r.Pattern, " ") {
			d.patterns = append(d.patterns, r.Pattern)
		}
	}
}

// keeper keeps one backup, which it can check.
type keeper struct {
	check  *backupfile.Check
	handed []backupfile.File
	secret string
}

// Folders implements console.Backups.
func (k *keeper) Folders(context.Context) []backupfile.Folder {
	one := backupfile.File{Name: "one<b>.mbk", Node: "node1", Bytes: 4711, Written: time.Now(), Check: k.check}
	return []backupfile.Folder{{Node: "node1", Path: "/backups", Failures: []string{"only 0 MB free"}, Backups: append([]backupfile.File{one}, k.handed...)}}
}

// Check implements console.Backups.
func (k *keeper) Check(_ context.Context, _, _, passphrase string) error {
	k.check = &backupfile.Check{Result: backupfile.Damaged, Problem: "cut <b>short", Ended: time.Now()}
	if passphrase == password {
		k.check = &backupfile.Check{Result: backupfile.Whole, Ended: time.Now(), Contents: &backupfile.Contents{Cluster: "acme", Counts: []backupfile.Count{{Name: "users", Count: 12345}}}}
	}
	return nil
}

// CheckHanded implements console.Backups.
func (k *keeper) CheckHanded(_ context.Context, name string, r io.Reader, passphrase string) (<-chan struct{}, error) {
	text, err := io.ReadAll(r)
	k.handed = append(k.handed, backupfile.File{Name: name, Node: "node1", Handed: true, Written: time.Now(),
		Check: &backupfile.Check{Result: backupfile.Locked, Problem: fmt.Sprintf("%d bytes with %s", len(text), passphrase)}})
	return nil, err
}

// Kept implements console.Backups.
func (k *keeper) Kept(_ context.Context, name string) (io.ReadCloser, int64, error) {
	return nil, 0, fault.New(fault.NotFound, "test", name, "")
}

// HasPassphrase implements console.Backups.
func (k *keeper) HasPassphrase() bool { return k.secret != "" }

// shelf makes reports of the world and keeps them there.
func (d *desk) shelf() *reports.Shelf {
	return &reports.Shelf{State: d.world.Rig.M, Kinds: operate.Kinds, Make: d.world.Operator.Report, Propose: func(ctx context.Context, entries ...*log.Entry) error {
		results, err := d.world.Propose(ctx, entries...)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		return err
	}}
}

// CheckPassword implements People.
func (d *desk) CheckPassword(_ context.Context, domain, name, pass string, _ netip.Addr, _ string) (jid.JID, error) {
	who := jid.MustParse(name + "@" + domain)
	if pass != password || !user.Exists(d.world.Rig.M, who.String()) {
		return jid.JID{}, fault.New(fault.Unauthorized, "test", name, "wrong")
	}
	return who, nil
}

func (*desk) ConfirmAccount(string) error { return nil }

func (*desk) RefuseSSO(_ context.Context, _ jid.JID, _ netip.Addr, _, _ string, err error) error {
	return err
}

func (*desk) RecordCode(string, netip.Addr, string, error) {}

func (*desk) RecordSSO(jid.JID, netip.Addr, string, string) {}

// Role implements People.
func (d *desk) Role(name string) operation.Role {
	if u, _ := user.Get(d.world.Rig.M, name); u.Admin {
		return operation.Administrator
	}
	return roles.Get(d.world.Rig.M, name)
}

// RoleHolders implements People.
func (d *desk) RoleHolders() map[string]bool {
	holders := map[string]bool{}
	roles.Each(d.world.Rig.M, func(name string, _ operation.Role) bool {
		holders[name] = true
		return true
	})
	return holders
}

func (d *desk) isOnline(who jid.JID) bool {
	return slices.ContainsFunc(d.world.Rows, func(r presencestore.Row) bool { return r.User == who })
}

// EndSession implements People.
func (d *desk) EndSession(ctx context.Context, session []byte, until time.Time) error {
	_, err := d.world.Propose(ctx, roles.EndEntry(session, until))
	return err
}

// Ended implements People.
func (d *desk) Ended(session []byte, until time.Time) bool {
	return roles.Ended(d.world.Rig.M, session, until)
}

// Operations returns what the features declare.
func (d *desk) Operations() []operation.Operation { return modules.Operations(modules.Features("")) }

// Privileged implements operation.Grantor.
func (d *desk) Privileged(account jid.JID) bool { return d.Role(account.String()) != "" }

// executor has the real built-in and report operations. The others do nothing, since there is no router.
func (d *desk) executor() *operation.Executor {
	x := d.world.Executor()
	x.Record, x.Grantors = d.record, []operation.Grantor{d}
	features := modules.Features("")
	for _, f := range features {
		if f, ok := f.(*reports.Feature); ok {
			f.Use(d.shelf())
		}
	}
	for _, o := range modules.Operations(features) {
		if !slices.Contains([]string{"report.make", "report.delete"}, o.Name) {
			o = o.WithHandler(func(_ context.Context, in any) (any, error) {
				if o.Name == "backup.passphrase" {
					d.kept.secret = reflect.ValueOf(in).Elem().Field(0).String()
				}
				return reflect.New(o.Output()).Interface(), nil
			})
		}
		x.Add(o)
	}
	return x
}

func (d *desk) record(ctx context.Context, what, subject string, outcome error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	by := operation.CallerOf(ctx)
	d.notes = append(d.notes, strings.Join([]string{by.Name, by.Surface, what, subject, fault.CodeOf(outcome).String()}, " "))
	return nil
}

// ask sends a request with a cookie; form nil: GET.
func (d *desk) ask(path, session string, form url.Values, change ...func(*nethttp.Request)) *nethttp.Response {
	d.t.Helper()
	method, body := nethttp.MethodGet, ""
	if form != nil {
		method, body = nethttp.MethodPost, form.Encode()
	}
	r := httptest.NewRequest(method, "https://node1:8443"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if session != "" {
		r.AddCookie(&nethttp.Cookie{Name: sessionCookie, Value: session})
	}
	for _, fn := range change {
		fn(r)
	}
	w := httptest.NewRecorder()
	d.mux.ServeHTTP(w, r)
	return w.Result()
}

func text(t *testing.T, r *nethttp.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// logIn returns the cookie of somebody who logs in by the form.
func (d *desk) logIn(name string) string {
	d.t.Helper()
	r := d.ask(console.Root+"login", "", url.Values{"name": {name}, "password": {password}, "next": {console.Root + "users"}})
	for _, c := range r.Cookies() {
		if c.Name == sessionCookie {
			if !c.Secure || !c.HttpOnly || c.SameSite != nethttp.SameSiteLaxMode || r.Header.Get("Location") != console.Root+"users" {
				d.t.Errorf("cookie %v leads to %s", c, r.Header.Get("Location"))
			}
			return c.Value
		}
	}
	return ""
}

// sessions returns a session of somebody of each role.
func (d *desk) sessions() map[operation.Role]string {
	out := map[operation.Role]string{}
	for _, role := range everyRole {
		out[role] = d.logIn(strings.ReplaceAll(string(role), " ", ""))
	}
	return out
}

// open are the routes that need no log-in.
var open = []string{"GET /{$}", "GET static/{file}", "GET login", "POST login"}

// everybody are the routes that each role may use; the others are for administrators alone, or for those of ofRole too.
var (
	everybody = []string{"GET {$}", "GET overview", "POST logout", "POST language", "GET totp", "POST totp", "POST totp/remove", "GET nodes", "GET nodes/{node}", "GET groups", "GET alarms", "GET checks", "GET reports", "POST reports", "GET reports/{name}", "GET reports/compare", "GET reports/saved/{id}", "GET settings",
		"GET manual", "GET manual/{file...}", "GET suggestions", "GET usergroups/{group}", "GET checklist", "GET hardening", "GET domains", "GET peers", "GET certificates", "GET rooms", "GET rooms/{room}", "GET presence", "GET integrations/add", "GET integrations/{integration}", "GET features", "GET features/{name}", "GET do/{name}", "POST do/{name}"}
	ofRole = map[operation.Role][]string{
		operation.HelpDesk: {"GET users", "GET deleted-users", "GET users/{user}", "GET users/{user}/password", "POST users/{user}/password", "POST users/{user}/end",
			"POST users/{user}/access", "GET users/{user}/edit", "POST users/{user}/edit", "GET logins", "POST logins", "POST presence", "POST checks",
			"GET messages/trace", "GET presence/trace", "POST users/{user}/end-absence"},
		operation.Auditor: {"GET audit"},
		operation.Compliance: {"GET compliance", "GET compliance/records/{id}", "GET compliance/holds", "POST compliance/holds", "POST compliance/holds/release",
			"GET compliance/retention", "POST compliance/retention", "POST compliance/retention/cancel", "GET compliance/exports", "POST compliance/exports", "POST compliance/exports/{id}/approve",
			"POST compliance/exports/{id}/reject", "POST compliance/exports/{id}/download", "GET compliance/audit"},
	}
)

// TestRoutesByRole: nobody gets at more than their role is for.
func TestRoutesByRole(t *testing.T) {
	slow.Test(t)
	d := newDesk(t)
	sessions := d.sessions()
	values := strings.NewReplacer("{$}", "", "{user}", "alice@"+operatetest.Domain, "{node}", "node2", "{id}", "none", "{name}", "room", "{room}", "lobby", "{group}", "desk", "{integration}", "ldap")
	for _, pattern := range d.patterns {
		method, path, _ := strings.Cut(pattern, " ")
		name := method + " " + strings.TrimPrefix(path, console.Root)
		if strings.HasSuffix(name, " diagnostics") || strings.Contains(name, " announcements") { // a node's own operation: TestAccess has it
			continue
		}
		if slices.Contains(open, name) || name == "GET live" { // TestLive has it
			continue
		}
		if strings.Contains(path, "reports/") {
			path = strings.ReplaceAll(path, "{name}", "settings")
		}
		if strings.Contains(path, "do/") {
			path = strings.ReplaceAll(path, "{name}", "room.list")
		}
		var form url.Values
		if method == nethttp.MethodPost {
			form = url.Values{}
		}
		for _, role := range append(slices.Clone(everyRole), "") {
			session := sessions[role]
			got := d.ask(values.Replace(path), session, form).StatusCode
			allowed := role == operation.Administrator || role != "" && (slices.Contains(everybody, name) || slices.Contains(ofRole[role], name))
			refused := got == nethttp.StatusForbidden || got == nethttp.StatusUnauthorized || role == "" && got == nethttp.StatusSeeOther
			if name == "POST logout" {
				sessions = d.sessions()
			}
			if refused == allowed || got >= 500 && got != nethttp.StatusServiceUnavailable {
				t.Errorf("%s by %q: %d", name, role, got)
			}
		}
	}
}

// TestOperationsByRole: the pages of features hold to what the operations declare.
func TestOperationsByRole(t *testing.T) {
	slow.Test(t)
	d := newDesk(t)
	sessions := d.sessions()
	for _, o := range d.Operations() {
		if o.Custom { // it has no generic page; TestAccess covers it
			continue
		}
		for _, role := range everyRole {
			session := sessions[role]
			for _, form := range []url.Values{nil, {}} {
				if got := d.ask(console.Root+"do/"+o.Name, session, form).StatusCode; (got == nethttp.StatusForbidden) == (role == operation.Administrator || role == o.Role || o.Role == operation.Reader) || got >= 500 {
					t.Errorf("%s by %s: %d", o.Name, role, got)
				}
			}
		}
	}
}

// TestRefreshDoesNotRepeatAuditedReads: an open page must not fill the audit log.
func TestRefreshDoesNotRepeatAuditedReads(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	for i, page := range []string{"do/report.list", "features/component"} {
		d.ask(console.Root+page, session, nil)
		r := d.ask(console.Root+page, session, nil, func(r *nethttp.Request) { r.Header.Set("Muster-Live", "1") })
		if r.StatusCode != nethttp.StatusOK || len(d.notes) != i+1 {
			t.Errorf("%s: %d, audited %q", page, r.StatusCode, d.notes)
		}
	}
}

func TestHelpDeskCannotRise(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("helpdesk")
	for _, name := range []string{"administrator", "auditor"} {
		r := d.ask(console.Root+"users/"+name+"@"+operatetest.Domain+"/password", session, url.Values{"password": {"taken"}})
		if u, _ := user.Get(d.world.Rig.M, name+"@"+operatetest.Domain); r.StatusCode == nethttp.StatusSeeOther || !u.SHA256.IsZero() {
			t.Errorf("a help desk gives %s a password", name)
		}
	}
	if r := d.ask(console.Root+"users/alice@"+operatetest.Domain+"/password", session, url.Values{"password": {"a new one"}}); r.StatusCode != nethttp.StatusSeeOther {
		t.Errorf("and cannot help alice: %d", r.StatusCode)
	}
	if last := d.notes[len(d.notes)-1]; last != "helpdesk@example.test web user.change alice@example.test new password "+fault.CodeOf(nil).String() {
		t.Errorf("noted %q", last)
	}
}

// TestSessionsEnd: on every node, for every reason.
func TestSessionsEnd(t *testing.T) {
	name := "administrator@" + operatetest.Domain
	good := func(d *desk, session string) bool {
		return d.ask(console.Root, session, nil).StatusCode == nethttp.StatusOK
	}
	for what, end := range map[string]func(d *desk, session string){
		"a new password": func(d *desk, _ string) {
			v := user.Verifier{Iterations: 4096, Salt: make([]byte, 16), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}
			v1 := v
			v1.StoredKey, v1.ServerKey = make([]byte, 20), make([]byte, 20)
			d.world.Rig.Must(user.PasswordEntry(name, v, v1))
		},
		"the role is taken away": func(d *desk, _ string) {
			no := false
			d.world.Rig.Must(user.UpdateEntry(name, user.Update{Admin: &no}))
		},
		"the account is deleted":   func(d *desk, _ string) { d.world.Rig.Must(user.EraseEntry(name)) },
		"logging out at a node":    func(d *desk, session string) { d.ask(console.Root+"logout", session, url.Values{}) },
		"half an hour of no work":  func(*desk, string) { time.Sleep(31 * time.Minute) },
		"another cluster's secret": func(d *desk, _ string) { d.key = "another"; d.open() },
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(fsmtest.Start.Add(time.Hour))) // when the machine's time is
			d := newDesk(t)
			admin := true // somebody else goes on administrating
			d.world.Rig.Must(user.UpdateEntry("alice@"+operatetest.Domain, user.Update{Admin: &admin}))
			session := d.logIn("administrator")
			d.open() // another node
			if session == "" || !good(d, session) {
				t.Fatalf("%s: there is no session to end", what)
			}
			if end(d, session); good(d, session) {
				t.Errorf("%s does not end a session", what)
			}
		})
	}
}

func TestLoginTellsNothing(t *testing.T) {
	d := newDesk(t)
	try := func(name, pass string) (int, string) {
		r := d.ask(console.Root+"login", "", url.Values{"name": {name}, "password": {pass}})
		page := regexp.MustCompile(`name="form-id" value="\w+"`).ReplaceAllString(text(t, r), "") // random on every page
		return r.StatusCode, strings.ReplaceAll(page, name, "NAME")
	}
	status, page := try("auditor", "guess")
	if other, same := try("nobody", "guess"); status != nethttp.StatusUnauthorized || other != status || same != page {
		t.Errorf("a wrong password gives %d, an unknown name %d, or another page", status, other)
	}
	if status, page := try("alice", password); status != nethttp.StatusUnauthorized || !strings.Contains(page, "no administrative role") {
		t.Errorf("who administers nothing gets %d", status)
	}
}

// TestForeignSites: another site's page can neither change anything nor lead elsewhere.
func TestForeignSites(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	form := url.Values{"name": {"evil.example"}}
	for _, change := range []func(*nethttp.Request){
		func(r *nethttp.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
		func(r *nethttp.Request) { r.Header.Set("Origin", "https://evil.example") },
	} {
		if r := d.ask(console.Root+"domains", session, form, change); r.StatusCode != nethttp.StatusForbidden {
			t.Errorf("a foreign request is answered with %d", r.StatusCode)
		}
	}
	head := d.ask(console.Root, session, nil).Header
	if csp := head.Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
		t.Errorf("policy %q", csp)
	}
}

// TestUsersTextStaysText: whatever people call themselves or say, a page shows it and does not obey it.
func TestUsersTextStaysText(t *testing.T) {
	d := newDesk(t)
	const bad = `"><script>alert(1)</script>`
	name, evil := "alice@"+operatetest.Domain, bad
	d.world.Rig.Must(user.UpdateEntry(name, user.Update{DisplayName: &evil, Email: &evil}))
	d.world.Rows = []presencestore.Row{{User: jid.MustParse(name), Resource: bad, Node: 1, Since: time.Now(),
		Presence: []byte(`<presence xmlns="jabber:client" from="` + name + `/x"><status>&lt;script&gt;alert(1)&lt;/script&gt;</status></presence>`)}}
	d.world.Logins = adminapi.Logins{Open: []adminapi.Open{{Resource: bad, Node: "node1"}}, Refusals: []adminapi.Visit{{At: time.Now(), User: bad, Client: bad, Reason: bad}}}
	session := d.logIn("administrator")
	for _, path := range []string{"users", "users/" + name, "users/" + name + "/edit", "users/" + name + "/delete", "logins", "users?search=" + url.QueryEscape(bad), "settings?search=" + url.QueryEscape(bad)} {
		r := d.ask(console.Root+path, session, nil)
		if page := text(t, r); r.StatusCode != nethttp.StatusOK || strings.Contains(page, "<script>alert") || !strings.Contains(page, "alert(1)") {
			t.Errorf("%s: %d, or the text is obeyed, or missing", path, r.StatusCode)
		}
	}
}

// TestImport: nothing is written before the administrator has seen what would be; who exists is left alone.
func TestImport(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("file", "people.csv")
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, "user,password,name\nzoe,one-two-three,Zoe\nalice,one-two-three,Alice\n,nobody,\nyann,one-two-three,Yann\n")
	form.Close()
	r := httptest.NewRequest(nethttp.MethodPost, "https://node1"+console.Root+"import", &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	r.AddCookie(&nethttp.Cookie{Name: sessionCookie, Value: session})
	w := httptest.NewRecorder()
	d.mux.ServeHTTP(w, r)
	job := w.Header().Get("Location")
	page := text(t, d.ask(job, session, nil))
	exists := func(name string) bool { return user.Exists(d.world.Rig.M, name+"@"+operatetest.Domain) }
	if !strings.Contains(page, "2 users can be created") || !strings.Contains(page, "Line 4") || strings.Contains(page, "one-two-three") || exists("zoe") {
		t.Fatalf("%s shows %s", job, page)
	}
	d.ask(job, session, url.Values{})
	for start := time.Now(); !strings.Contains(text(t, d.ask(job, session, nil)), "2 users were created"); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			t.Fatal("the import does not end")
		}
	}
	if !exists("zoe") || !exists("yann") {
		t.Error("somebody is missing")
	}
}

// TestSettingsAreShownBeforeTheyAreSaved: also without scripts, a change has to be confirmed, and one that is not possible is not saved.
func TestSettingsAreShownBeforeTheyAreSaved(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	value := func() string { v, _, _ := config.Effective(d.world.Rig.M, "ha.fallback_rate", 0); return v }
	if page := text(t, d.ask(console.Root+"settings", session, url.Values{"ha.fallback_rate": {"700"}})); value() != "500" || !strings.Contains(page, "<ins>700</ins>") {
		t.Errorf("%s, before it is confirmed", value())
	}
	if page := text(t, d.ask(console.Root+"settings", session, url.Values{"ha.fallback_rate": {"0"}, "confirm": {"1"}})); value() != "500" || !strings.Contains(page, `aria-invalid="true"`) {
		t.Errorf("%s, though that is not possible", value())
	}
	if r := d.ask(console.Root+"settings", session, url.Values{"ha.fallback_rate": {"700"}, "confirm": {"1"}}); r.StatusCode != nethttp.StatusSeeOther || value() != "700" {
		t.Errorf("%d, %s", r.StatusCode, value())
	}
	if r := d.ask(console.Root+"settings/revert", session, url.Values{"name": {"ha.fallback_rate"}, "reset": {"1"}}); r.StatusCode != nethttp.StatusSeeOther || value() != "500" {
		t.Errorf("after going back: %d, %s", r.StatusCode, value())
	}
}

// TestKeptReports: what was kept is read again, compared, and hidden from those who may not see its kind.
func TestKeptReports(t *testing.T) {
	d := newDesk(t)
	admin, reader, desk := d.logIn("administrator"), d.logIn("reader"), d.logIn("helpdesk")
	keep := func(session, kind string) string {
		return d.ask(console.Root+"reports", session, url.Values{"kind": {kind}}).Header.Get("Location")
	}
	before, people := keep(reader, "settings"), keep(desk, "users")
	if !strings.Contains(before, "saved/settings-") || !strings.Contains(people, "saved/users-") || keep(reader, "users") != "" {
		t.Fatalf("kept as %q and %q", before, people)
	}
	d.world.Rig.Must(config.SetEntry("ha.fallback_rate", "700", 0))
	id := before[strings.LastIndex(before, "/")+1:]
	if page := text(t, d.ask(console.Root+"reports/compare?id="+id, reader, nil)); !strings.Contains(page, "<ins>700</ins>") || !strings.Contains(page, "<del>500</del>") {
		t.Errorf("compared with now:\n%s", page)
	}
	if page := text(t, d.ask(console.Root+"reports", reader, nil)); !strings.Contains(page, id) || strings.Contains(page, "users-") {
		t.Error("a reader's list lacks the settings, or has people")
	}
	if r := d.ask(people, reader, nil); r.StatusCode != nethttp.StatusNotFound {
		t.Errorf("a reader gets people: %d", r.StatusCode)
	}
	if r := d.ask(console.Root+"reports/compare?id="+id+"&id="+people[strings.LastIndex(people, "/")+1:], admin, nil); r.StatusCode != nethttp.StatusUnprocessableEntity {
		t.Errorf("two kinds are compared: %d", r.StatusCode)
	}
	d.ask(before+"/delete?confirm-loss=1", admin, url.Values{})
	if r := d.ask(before, admin, nil); r.StatusCode != nethttp.StatusNotFound {
		t.Errorf("a deleted report is there: %d", r.StatusCode)
	}
}

// TestCertificateIsShownBeforeItCounts: also who uploaded it has to say so, and nobody else gets at it.
func TestCertificateIsShownBeforeItCounts(t *testing.T) {
	d := newDesk(t)
	admin, second := d.logIn("administrator"), d.logIn("second")
	ca, err := certs.NewCA("Test authority", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	upload := func(chain []byte, names ...string) string {
		cert, key, err := ca.Issue(time.Now(), names...)
		if err != nil {
			t.Fatal(err)
		}
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		for field, content := range map[string][]byte{"cert": append(cert, chain...), "key": key} {
			file, err := form.CreateFormFile(field, field+".pem")
			if err != nil {
				t.Fatal(err)
			}
			_, _ = file.Write(content) // a buffer takes all
		}
		form.Close()
		r := httptest.NewRequest(nethttp.MethodPost, "https://node1"+console.Root+"certificates/new", &body)
		r.Header.Set("Content-Type", form.FormDataContentType())
		r.AddCookie(&nethttp.Cookie{Name: sessionCookie, Value: admin})
		w := httptest.NewRecorder()
		d.mux.ServeHTTP(w, r)
		return w.Header().Get("Location")
	}
	given := func() bool { _, ok := cluster.Secret(d.world.Rig.M, operate.GivenName("")); return ok }
	names := []string{operatetest.Domain, "*." + operatetest.Domain, "node1", "node2", "node3"}
	if page := text(t, d.ask(upload(nil, names...), admin, nil)); !strings.Contains(page, "This certificate has warnings") {
		t.Errorf("a certificate without its chain shows\n%s", page)
	}
	good, bad := upload(ca.PEM(), names...), upload(ca.PEM(), "other.test")
	if page := text(t, d.ask(good, admin, nil)); !strings.Contains(page, "Clients will accept") || !strings.Contains(page, "Test authority") || given() {
		t.Fatalf("%s shows\n%s", good, page)
	}
	if r := d.ask(good, second, url.Values{}); r.StatusCode != nethttp.StatusNotFound || given() {
		t.Errorf("somebody else uses it: %d", r.StatusCode)
	}
	if r := d.ask(bad, admin, url.Values{}); r.StatusCode != nethttp.StatusUnprocessableEntity || given() {
		t.Errorf("one that clients refuse is used: %d", r.StatusCode)
	}
	if r := d.ask(good, admin, url.Values{}); r.StatusCode != nethttp.StatusSeeOther || !given() {
		t.Errorf("the good one is not used: %d", r.StatusCode)
	}
	if r := d.ask(console.Root+"certificates/forget?confirm-loss=1", admin, url.Values{}); r.StatusCode != nethttp.StatusSeeOther || given() {
		t.Errorf("it is not forgotten: %d", r.StatusCode)
	}
}

// TestBackupsAreChecked: a page says whether a backup can be restored and what is in it, or what is wrong, also of a file that comes for it.
func TestBackupsAreChecked(t *testing.T) {
	d := newDesk(t)
	admin := d.logIn("administrator")
	if got := text(t, d.ask(console.Root+"backups", admin, nil)); !strings.Contains(got, "0 MB free") {
		t.Errorf("the page lacks the failure:\n%s", got)
	}
	page := console.Root + "backups/node1/" + url.PathEscape("one<b>.mbk")
	for passphrase, want := range map[string][]string{password: {"This backup can be restored", "12,345", "acme"}, "other": {"cannot be restored", "Cut &lt;b&gt;short"}} {
		if r := d.ask(page, admin, url.Values{"passphrase": {passphrase}}); r.StatusCode != nethttp.StatusSeeOther {
			t.Fatalf("the check does not begin: %d", r.StatusCode)
		}
		got := text(t, d.ask(page, admin, nil))
		for _, one := range want {
			if !strings.Contains(got, one) {
				t.Errorf("with %q the page lacks %q:\n%s", passphrase, one, got)
			}
		}
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("passphrase", "quiet river") // a buffer takes all
	file, err := form.CreateFormFile("file", "from home.mbk")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = file.Write(make([]byte, 5<<20))
	form.Close()
	r := httptest.NewRequest(nethttp.MethodPost, "https://node1"+console.Root+"backups/hand", &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	r.AddCookie(&nethttp.Cookie{Name: sessionCookie, Value: admin})
	w := httptest.NewRecorder()
	d.mux.ServeHTTP(w, r)
	if got := text(t, d.ask(w.Header().Get("Location"), admin, nil)); !strings.Contains(got, "could not be decrypted") || !strings.Contains(got, "5242880 bytes with quiet river") {
		t.Errorf("%d, and then\n%s", w.Code, got)
	}
	if r := d.ask(console.Root+"backups/daily", admin, url.Values{"daily": {"03:15"}, "keep": {"14"}}); r.StatusCode != nethttp.StatusUnprocessableEntity {
		t.Errorf("daily backups without a passphrase: %d", r.StatusCode)
	}
	if r := d.ask(console.Root+"backups/daily", admin, url.Values{"daily": {"03:15"}, "keep": {"7"}, "secret": {"quiet river"}, "secretagain": {"quiet river"}}); r.StatusCode != nethttp.StatusSeeOther || d.kept.secret != "quiet river" {
		t.Errorf("daily backups: %d", r.StatusCode)
	}
	if at, _, _ := config.Effective(d.world.Rig.M, "backup.daily", 0); at != "03:15" {
		t.Errorf("they come at %q", at)
	}
}

// TestLive: a page is told when to look again, by a stream that needs a session.
func TestLive(t *testing.T) { nodetest.Run(t, testLive) }

func testLive(t *testing.T) {
	d := newDesk(t)
	s := nodetest.HTTPServer(t, d.mux)
	follow := func(session string) *nethttp.Response {
		r, err := nethttp.NewRequest(nethttp.MethodGet, s.URL+console.Root+"live", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.AddCookie(&nethttp.Cookie{Name: sessionCookie, Value: session})
		answer, err := nodetest.Transport(nil).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { answer.Body.Close() })
		return answer
	}
	if r := follow("none"); r.StatusCode != nethttp.StatusSeeOther {
		t.Errorf("without a session: %d", r.StatusCode)
	}
	r := follow(d.logIn("reader"))
	line, err := bufio.NewReader(r.Body).ReadString('\n')
	if err != nil || line != "event: change\n" || r.Header.Get("Content-Type") != "text/event-stream" {
		t.Errorf("%q, %v, %v", line, err, r.Header)
	}
}

// TestReports: a spreadsheet takes no name for a formula, and people are shown to those who look after them.
func TestReports(t *testing.T) {
	d := newDesk(t)
	evil := `=HYPERLINK("https://evil.example")`
	d.world.Rig.Must(user.UpdateEntry("alice@"+operatetest.Domain, user.Update{DisplayName: &evil}))
	if page := text(t, d.ask(console.Root+"reports/users?format=csv", d.logIn("helpdesk"), nil)); !strings.Contains(page, `"'=HYPERLINK(`) {
		t.Errorf("the table is\n%s", page)
	}
	if r := d.ask(console.Root+"reports/users", d.logIn("reader"), nil); r.StatusCode != nethttp.StatusNotFound {
		t.Errorf("a reader gets %d", r.StatusCode)
	}
}
