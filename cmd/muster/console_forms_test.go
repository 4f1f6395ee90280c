package main

import (
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"muster/cmd/internal/nodetest"
	"muster/feature/records/state"
	"muster/internal/testutil/slow"
)

// pageForm is a form as a browser would post it.
type pageForm struct {
	action string
	values url.Values
}

func (f pageForm) isEdit() bool {
	for name := range f.values {
		if strings.HasPrefix(name, "was:") {
			return true
		}
	}
	return false
}

func attribute(n *html.Node, name string) (value string, ok bool) {
	i := slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
	if i < 0 {
		return "", false
	}
	return n.Attr[i].Val, true
}

func textOf(n *html.Node) string {
	if n.FirstChild == nil {
		return ""
	}
	return n.FirstChild.Data
}

// controlValue returns what a browser sends for an element; false if nothing.
func controlValue(n *html.Node) (string, bool) {
	kind, _ := attribute(n, "type")
	value, _ := attribute(n, "value")
	_, checked := attribute(n, "checked")
	_, disabled := attribute(n, "disabled")
	_, elsewhere := attribute(n, "form")

	switch {
	case disabled || elsewhere || kind == "file":
		return "", false
	case n.Data == "input":
		return value, checked || kind != "checkbox" && kind != "radio"
	case n.Data == "textarea":
		return textOf(n), true
	case n.Data != "select":
		return "", false
	}

	for option := range n.ChildNodes() {
		if _, selected := attribute(option, "selected"); selected || option == n.FirstChild {
			value, _ = attribute(option, "value")
		}
	}
	return value, true
}

// formsIn returns the forms that a page at a path posts.
func (r *accessRig) formsIn(path, page string) (all []pageForm) {
	root, err := html.Parse(strings.NewReader(page))
	r.check(err)

	for n := range root.Descendants() {
		if method, _ := attribute(n, "method"); n.Data != "form" || method != "post" {
			continue
		}

		f := pageForm{"/console/" + path, url.Values{}}
		if action, ok := attribute(n, "action"); ok {
			f.action = action
		}
		for control := range n.Descendants() {
			name, named := attribute(control, "name")
			if value, sent := controlValue(control); named && sent {
				f.values.Add(name, value)
			}
		}
		all = append(all, f)
	}
	return all
}

func (r *accessRig) forms(path string) []pageForm {
	_, page := r.console(path, nil)
	return r.formsIn(path, page)
}

// form returns the form of a page that has a field.
func (r *accessRig) form(path, field string) pageForm {
	r.t.Helper()
	all := r.forms(path)
	i := slices.IndexFunc(all, func(f pageForm) bool { return f.values.Has(field) })
	if i < 0 {
		r.t.Fatalf("%s has no form with the field %s", path, field)
	}
	return all[i]
}

// submit posts a form with the given pairs of field and value, and returns the page that the browser then shows.
func (r *accessRig) submit(f pageForm, pairs ...string) (status int, page string) {
	for i := 0; i < len(pairs); i += 2 {
		f.values.Set(pairs[i], pairs[i+1])
	}

	resp, err := r.actors[0].browser.PostForm("https://"+r.node.HTTPS()+f.action, f.values)
	r.check(err)
	defer resp.Body.Close()
	if to := resp.Header.Get("Location"); to != "" {
		return r.console(strings.TrimPrefix(to, "/console/"), nil)
	}

	body, err := io.ReadAll(resp.Body)
	r.check(err)
	return resp.StatusCode, string(body)
}

// answers submits a form, and requires a status and texts.
func (r *accessRig) answers(f pageForm, pairs []string, wantStatus int, texts ...string) (page string) {
	r.t.Helper()
	status, page := r.submit(f, pairs...)
	_, main, _ := strings.Cut(html.UnescapeString(page), "<main")
	if status != wantStatus || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(main, text) }) {
		r.t.Errorf("%s %q: status %d, want %d and %q in %.1500s", f.action, pairs, status, wantStatus, texts, main)
	}
	return page
}

// refuses is answers for a form that must change nothing.
func (r *accessRig) refuses(f pageForm, pairs []string, texts ...string) (page string) {
	r.t.Helper()
	if tables, _ := r.observe(func() { page = r.answers(f, pairs, http.StatusUnprocessableEntity, texts...) }); len(tables) > 0 {
		r.t.Errorf("%s %q changed %v", f.action, pairs, tables)
	}
	return page
}

func (r *accessRig) wantJSON(name string, in object, texts ...string) {
	r.t.Helper()
	out, err := r.try(name, in)
	if err != nil || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(out), text) }) {
		r.t.Errorf("%s %v: want %q in %s, %v", name, in, texts, out, err)
	}
}

// TestConsoleChanges: a form does what it says, or nothing.
func TestConsoleChanges(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testConsoleChanges)
}

const ward = "ward@conference.x.test"

func testConsoleChanges(t *testing.T) {
	r := newAccessRig(t)
	r.createUser(alice, "")
	r.createUser(bob, "")
	r.must("user.change", object{"user": alice, "body": object{"email": "a.meier@mail.test", "display_name": "Alice Meier"}})
	r.must("room.create", object{"room": "ward", "owner": "bob"})

	nodetest.Step(t, "daily backups", r.dailyBackups)
	nodetest.Step(t, "bans", r.bans)
	nodetest.Step(t, "holds", r.holds)
	nodetest.Step(t, "holds on domains and rooms", r.holdsBeyondUsers)
	nodetest.Step(t, "email addresses and federation", r.emailOrFederated)
	nodetest.Step(t, "email addresses", r.emailAddresses)
	nodetest.Step(t, "stale pages", r.stalePages)
	nodetest.Step(t, "absences", r.absences)
	nodetest.Step(t, "omitted fields", r.omittedFields)
	nodetest.Step(t, "redundancy groups", r.redundancyGroups)
	nodetest.Step(t, "sites and modes", r.sitesAndModes)
	nodetest.Step(t, "failing webhook", r.failingWebhook)
	nodetest.Step(t, "user groups", r.userGroups)
	nodetest.Step(t, "webhooks", r.webhookForms)
	nodetest.Step(t, "unchanged forms", r.unchangedForms)
	nodetest.Step(t, "temporary room", r.temporaryRoom)
}

func (r *accessRig) dailyBackups() {
	secret := []string{"secret", testSecret, "secretagain", testSecret}
	r.refuses(r.form("backups", "retention"), append(secret, "retention", "two weeks"), `data-field="retention"`, `value="two weeks"`)

	r.answers(r.form("backups", "retention"), append(secret, "retention", "21d", "daily", "04:15"), http.StatusOK)
	r.wantSetting("backup.daily", "04:15")
	r.answers(r.form("backups", "retention"), []string{"stop", "1"}, http.StatusOK)
	r.wantSetting("backup.daily", "")

	r.set("backup.daily", "03:00")
	if status, _ := r.console("backups/daily", nil); status != http.StatusSeeOther {
		r.t.Errorf("the URL of a refused form has status %d", status)
	}
}

func (r *accessRig) bans() {
	add := func() pageForm {
		all := slices.DeleteFunc(r.forms("rooms/"+ward), func(f pageForm) bool { return !f.values.Has("jid") || f.values.Has("listed") })
		return all[0]
	}

	r.refuses(add(), []string{"jid", "alice.meyer", "affiliation", "outcast"}, "there is no user", `value="alice.meyer"`, `value="outcast" selected`)
	r.refuses(add(), []string{"jid", "alice, bob, role-reader", "affiliation", "outcast"}, "owner")
	r.answers(add(), []string{"jid", "a.meier@mail.test @spam.example", "affiliation", "outcast"}, http.StatusOK, "Whole domain")
	r.answers(add(), []string{"jid", "future", "affiliation", "outcast", "allow_unknown", "on"}, http.StatusOK, "No account here")
	r.wantJSON("room.show", object{"room": "ward"}, `"alice@x.test","affiliation":"outcast"`, `"spam.example"`, `"future@x.test"`)

	r.must("room.affiliation", object{"room": ward, "jid": "future", "more_jids": []string{"alice", "spam.example"}, "affiliation": "none"})
	if _, err := r.try("room.affiliation", object{"room": ward, "jid": "future", "affiliation": "none"}); err == nil {
		r.t.Error("a JID was removed that is neither listed nor a user")
	}

	if _, page := r.console("users/"+bob+"/delete", nil); !strings.Contains(page, `id="ownerless"`) || !strings.Contains(page, ward) {
		r.t.Error("deleting a room's only owner has no warning")
	}
}

func (r *accessRig) holds() {
	alarmed := func() bool {
		text, _ := r.try("alarm.list", nil)
		active, _, _ := strings.Cut(string(text), `"history"`)
		return strings.Contains(active, "compliance-hold-unmatched")
	}
	place := func() pageForm { return r.form("compliance/holds", "jids") }

	r.refuses(place(), []string{"name", "Case", "jids", "alice alcie"}, "there is no user or room alcie@x.test")
	r.answers(place(), []string{"name", "Case", "jids", "a.meier@mail.test; ward", "reason", "first"}, http.StatusOK, "is in effect")
	r.answers(place(), []string{"name", "Case", "jids", "bob", "reason", "second"}, http.StatusOK, "was extended")
	r.wantJSON("compliance.holds", nil, `["alice@x.test","bob@x.test","`+ward+`"]`, `"first; second"`)

	r.answers(place(), []string{"name", "Partner", "jids", "pat@partner.example", "allow_unknown", "on"}, http.StatusOK, "In effect for JIDs without an account")
	r.wantJSON("compliance.holds", nil, `"reason":"","unknown":["pat@partner.example"],"allow_unknown":true`)

	r.check(r.node.Router().Propose(r.t.Context(), state.PlaceEntry("Old", "", "", []string{"alcie@x.test"})))
	r.await("the alarm about a hold of an earlier release", alarmed)
	r.must("compliance.hold", object{"name": "Old", "jids": []string{"alice", "alcie"}, "allow_unknown": true})
	r.await("the alarm to clear", func() bool { return !alarmed() })
}

func (r *accessRig) emailAddresses() {
	r.refuses(r.form("users/"+bob+"/edit", "email"), []string{"email", "not-an-email"}, "is not an email address", `value="not-an-email"`)
	r.answers(r.form("users/"+bob+"/edit", "email"), []string{"email", "a.meier@mail.test"}, http.StatusOK, alice+" also has the email address")
	if _, err := r.try("absence.show", object{"user": "a.meier@mail.test"}); err == nil || !strings.Contains(err.Error(), "ambiguous") {
		r.t.Errorf("an address of two users: %v", err)
	}

	// Repeating a deletion must not reach the user who has that JID as email address.
	r.createUser("gone@x.test", "")
	r.must("user.change", object{"user": bob, "body": object{"email": "gone@x.test"}})
	r.must("user.delete", object{"user": "gone@x.test"})
	for range 2 {
		if _, err := r.try("user.delete", object{"user": "gone@x.test"}); err == nil {
			r.t.Fatal("the repeated deletion found a user")
		}
		_, _ = r.try("user.purge", object{"user": "gone@x.test"}) // the second time, there is nothing to erase
	}
}

func (r *accessRig) stalePages() {
	edit := r.form("users/"+alice+"/edit", "display")
	r.must("user.change", object{"user": alice, "body": object{"display_name": "Alice Berg"}})
	r.answers(edit, []string{"email", "berg@mail.test"}, http.StatusOK, "Alice Berg")
	r.refuses(edit, []string{"display", "Alice M."}, "Alice Berg", `value="Alice M."`)

	r.set("ha.fallback_rate", "700")
	revert := r.form("settings", "seen:ha.fallback_rate")
	r.set("ha.fallback_rate", "800")
	r.refuses(revert, nil, "Not saved")
}

func (r *accessRig) absences() {
	r.must("absence.set", object{"user": alice, "message": "On leave", "until": "2090-01-18", "deputy": "bob"})
	r.answers(r.form("do/absence.set?user="+alice, "message"), []string{"message", "Ill"}, http.StatusOK)
	r.wantJSON("absence.list", nil, `"Ill"`, "2090-01-18", bob)

	r.refuses(r.form("do/absence.set", "message"), []string{"user", "alice", "message", "Away"}, "already has a value", "2090-01-18")

	_, page := r.console("users/"+alice, nil)
	if !strings.Contains(page, "Absent: Ill") {
		r.t.Error("the user's page lacks the absence")
	}
	r.answers(pageForm{"/console/users/" + alice + "/end-absence", url.Values{}}, nil, http.StatusOK, "The absence has ended")
	r.wantJSON("absence.list", nil, `"absences":[]`)
}

func (r *accessRig) userGroups() {
	const page = "usergroups/local:night%2Fshift"
	r.refuses(r.form("new-usergroup", "users"), []string{"name", "Night/Shift", "users", "alice, nobody"}, "there is no user nobody@x.test")
	r.answers(r.form("new-usergroup", "users"), []string{"name", "Night/Shift", "users", "berg@mail.test"}, http.StatusOK, ">Night/Shift</h1>", alice)
	r.refuses(r.form("new-usergroup", "users"), []string{"name", "night/shift"}, "already a user group")

	r.answers(r.form(page, "users"), []string{"users", "bob; alice，bob"}, http.StatusOK, "2 members")
	if _, found := r.console(page+"?search=berg", nil); !strings.Contains(found, alice) || strings.Contains(found, bob) {
		r.t.Error("the search does not filter the members")
	}

	r.answers(r.form(page, "role"), []string{"role", "auditor"}, http.StatusOK, `value="auditor" selected`)
	r.checkUnchangedForms("users/" + alice) // her role comes from the group
	r.answers(pageForm{"/console/" + page + "/remove", url.Values{"member": {bob}}}, nil, http.StatusOK, "1 member")

	r.must("room.add-group", object{"room": ward, "group": "Night/Shift"})
	r.wantJSON("usergroup.show", object{"group": "Night/Shift"}, `{"kind":"room","name":"`+ward+`"}`)
	if _, room := r.console("rooms/"+ward, nil); !regexp.MustCompile(`(?s)through the user group Night/Shift.*alice`).MatchString(room) {
		r.t.Error("the room's page lacks the members of its group")
	}
	r.must("room.remove-group", object{"room": ward, "group": "Night/Shift"})

	stale := r.form(page, "users")
	question := r.refuses(pageForm{"/console/" + page + "/delete", url.Values{}}, nil, "permanently deletes the user group")
	r.answers(r.formsIn("", question)[2], nil, http.StatusOK, "User group Night/Shift deleted")
	r.answers(stale, []string{"users", "bob"}, http.StatusNotFound)
	if _, err := r.try("usergroup.add", object{"group": "local:night/shift", "users": []string{bob}}); err == nil {
		r.t.Error("the ID of a deleted group became the name of a new one")
	}
}

func (r *accessRig) webhookForms() {
	r.must("bot.create", object{"bot": "ci-bot"})
	r.must("room.configure", object{"room": ward, "members_only": true})
	hook := []string{"name", "CI", "to", "ward", "bot", "ci-bot"}
	r.refuses(r.form("do/webhook.create", "bot"), hook, "may not post in "+ward)

	r.must("room.affiliation", object{"room": ward, "jid": "ci-bot", "affiliation": "member"})
	form := r.form("do/webhook.create", "bot")
	first := r.answers(form, hook, http.StatusOK, "/hooks/")
	if repeated := r.answers(form, hook, http.StatusOK, "/hooks/"); repeated != first {
		r.t.Error("the repeated form shows another URL")
	}
	r.refuses(r.form("do/webhook.create", "bot"), hook, "already exists") // a new page has a new form
	if hooks := r.must("webhook.list", nil)["webhooks"].([]any); len(hooks) != 1 {
		r.t.Errorf("the repeated form created %v", hooks)
	}
}

var integrationLink = regexp.MustCompile(`href="/console/(integrations/[a-z-]+)"`)

func (r *accessRig) unchangedForms() {
	r.must("usergroup.create", object{"name": "desk"})
	pages := []string{"backups", "settings?which=all", "rooms/" + ward, "users/" + alice + "/edit", "usergroups/desk", "groups", "nodes/n1"}
	_, index := r.console("features", nil)
	for _, m := range integrationLink.FindAllStringSubmatch(index, -1) {
		if m[1] != "integrations/add" && !slices.Contains(pages, m[1]) {
			pages = append(pages, m[1])
		}
	}

	for _, page := range pages {
		if r.checkUnchangedForms(page) == 0 {
			r.t.Errorf("%s has no form that knows the values it showed", page)
		}
	}
}

func (r *accessRig) temporaryRoom() {
	r.must("room.create", object{"room": "lounge", "owner": "bob"})
	if _, err := r.try("room.configure", object{"room": "lounge", "persistent": false}); err == nil || !strings.Contains(err.Error(), "--yes") {
		r.t.Errorf("a script deletes a room as a side effect: %v", err)
	}

	const page = "rooms/lounge@conference.x.test"
	r.refuses(r.form(page, "persistent"), []string{"persistent", "false", "password", testSecret}, "Save the password first")
	question := r.refuses(r.form(page, "persistent"), []string{"persistent", "false"}, "message archive, members and webhooks")
	r.answers(r.formsIn("", question)[2], nil, http.StatusOK, "Room configuration saved")
	r.await("the room to go", func() bool {
		_, err := r.try("room.show", object{"room": "lounge"})
		return err != nil
	})
}
