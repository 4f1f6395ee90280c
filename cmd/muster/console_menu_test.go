package main

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
)

var consoleLink = regexp.MustCompile(`<a [^>]*href="/console/([^"]*)"`)

// linksIn returns the console paths that a part of a page links to.
func (r ticketRig) linksIn(a *actor, path, from, to string) (paths []string) {
	resp, err := r.browse(a, "GET "+path)
	r.check(err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	r.check(err)

	_, part, _ := strings.Cut(string(page), from)
	part, _, _ = strings.Cut(part, to)
	for _, m := range consoleLink.FindAllStringSubmatch(part, -1) {
		paths = append(paths, m[1])
	}
	return paths
}

func (r ticketRig) menuOf(a *actor, path string) []string {
	return r.linksIn(a, path, `<div class="tasks">`, `<ul id="alarm-count"`)
}

func TestHelpDeskStartsAtASearch(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newTicketRig(t)
		r.must("user.change", object{"user": bob, "body": object{"display_name": "Robert Müller"}})

		r.awaitPage(r.desk, "", `action="/console/users"`)
		if got, want := r.menuOf(r.desk, ""), []string{"", "messages/trace", "presence/trace", "logins", "features"}; !slices.Equal(got, want) {
			t.Errorf("the menu is %q, want %q", got, want)
		}
		if page := r.awaitPage(r.desk, "users?search=muller,+robert", "Robert Müller"); strings.Contains(page, "alice") {
			t.Errorf("the search finds others too:\n%s", page)
		}

		tickets := strings.Join(r.linksIn(r.desk, "users/"+bob, `id="tickets"`, "</nav>"), " ")
		for _, want := range []string{"messages/trace?user=bob", "presence/trace?watcher=bob"} {
			if !strings.Contains(tickets, want) {
				t.Errorf("the tickets %q lack %s", tickets, want)
			}
		}
		r.awaitPage(r.desk, "presence/trace?watcher=alice&contact=Robert+Muller", bob)
		r.createUser("mia@x.test", "")
		r.must("user.change", object{"user": "mia@x.test", "body": object{"display_name": "Mia Müller"}})
		r.awaitPage(r.desk, "messages/trace?user=alice&with=muller", "Several users are named muller, such as bob@x.test, mia@x.test")
		if found := r.linksIn(r.desk, "features?search=unlock", `id="pages"`, "</section>"); !slices.Equal(found, []string{"logins"}) {
			t.Errorf("a search for a task finds %q", found)
		}
		if found := r.linksIn(r.desk, "features?search=reset+password", `id="pages"`, "</section>"); !slices.Equal(found, []string{"users"}) {
			t.Errorf("a search in the help desk's own words finds %q", found)
		}
		r.awaitPage(r.desk, "overview", "Service is available")

		r.awaitPage(r.desk, "presence/trace?watcher=alice&contact=Rob+Miller", "No user is named Rob Miller")
		r.must("domain.add", object{"name": "second.test"})
		r.createUser("alice@second.test", "")
		r.awaitPage(r.desk, "presence/trace?watcher=mia&contact=bob", bob)
		r.awaitPage(r.desk, "messages/trace?user=alice", "Several users are named alice, such as alice@")
	})
}

func TestEveryPageStaysReachable(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newTicketRig(t)
		menu, listed := r.menuOf(r.admin, ""), r.linksIn(r.admin, "features", `id="pages"`, "</section>")
		for _, path := range []string{"rosters/import", "do/file.log", "hardening", "features/scheme", "do/job.list"} {
			if slices.Contains(menu, path) || !slices.Contains(listed, path) {
				t.Errorf("%s must be under All operations, and not in the menu", path)
			}
		}
		for _, path := range listed {
			if v, page := r.verdictOf(r.browse(r.admin, "GET "+path)); v != succeeded {
				t.Errorf("%s: %s", path, page)
			}
		}

		if tabs := r.linksIn(r.admin, "hardening", `class="tabs task"`, "</nav>"); !slices.Equal(tabs, []string{"checks", "checklist", "hardening"}) {
			t.Errorf("the tabs are %q", tabs)
		}
		if !slices.Contains(r.menuOf(r.admin, "features/scheme"), "features/scheme") {
			t.Error("a rare page is not in the menu while it is open")
		}
		if found := r.linksIn(r.admin, "features?search=address+scheme", `id="pages"`, "</section>"); !slices.Equal(found, []string{"features/scheme"}) {
			t.Errorf("the search finds %q", found)
		}
		if found := r.linksIn(r.admin, "features?search=ban+user", `id="pages"`, "</section>"); !slices.Contains(found, "rooms") {
			t.Errorf("a search for a task finds %q", found)
		}
	})
}
