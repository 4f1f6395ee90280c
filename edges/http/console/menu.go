package console

import (
	"slices"
	"strings"

	"muster/internal/operation"
)

// The menu has the common tasks. Search and the page "All operations" lead to every page.

const (
	overviewPath      = "overview"
	allOperationsPath = "features"
)

// tabbedTask is one menu entry for several pages, which show each other as tabs.
type tabbedTask struct {
	label string   // key of its text
	paths []string // of entries in navigation, in the order of the tabs
}

var tabbedTasks = []tabbedTask{
	{"nav.imports", []string{"import", "rosters/import", "cisco", "migration", "do/user.move", "features/move"}},
	{"nav.files", []string{"features/file", "do/file.log"}},
	{"nav.bots", []string{"features/bot", "features/webhook"}},
	{"nav.health", []string{"checks", "checklist", "hardening"}},
}

// rarePages are in the menu only while they are open.
var rarePages = []string{
	"features/roster", "features/scheme", "features/profile", "features/pubsub", "do/pubsub.service-list",
	"features/phone", "do/calls.status", "features/endpoint",
	"do/tls.status", "features/application", "do/job.list", "do/time.status",
}

// helpDeskPages follow the search for a user in the help desk's menu, which has no groups.
var helpDeskPages = []struct{ path, icon string }{{"messages/trace", "chat"}, {"presence/trace", "phone"}, {"logins", "key"}}

type navGroup struct {
	Name, Icon string
	Links      []navLink
	Open       bool
}

// currentEntry returns the menu entry of the requested page. It searches only once, since each link of the menu asks.
func (q *request) currentEntry() navEntry {
	if q.entry == nil {
		q.entry = new(entryOf(strings.TrimPrefix(q.URL.Path, Root)))
	}
	return *q.entry
}

func (q *request) linkTo(e navEntry) navLink {
	return navLink{q.texts.say(e.label), Root + e.path, e.path == q.currentEntry().path}
}

// linksTo returns links to those of the pages that the reader may open.
func (q *request) linksTo(paths []string) (links []navLink) {
	for _, path := range paths {
		if e := entryOf(path); q.mayRun(e.operation) {
			links = append(links, q.linkTo(e))
		}
	}
	return links
}

func tabbedTaskOf(path string) (tabbedTask, bool) {
	i := slices.IndexFunc(tabbedTasks, func(t tabbedTask) bool { return slices.Contains(t.paths, path) })
	if i < 0 {
		return tabbedTask{}, false
	}
	return tabbedTasks[i], true
}

// groups returns what link makes of the pages that the reader may open, by subject.
func (q *request) groups(link func(navEntry) (navLink, bool)) (all []navGroup) {
	for _, section := range navigation {
		g := navGroup{Name: section.name, Icon: section.icon}
		for _, e := range section.entries {
			if !q.mayRun(e.operation) {
				continue
			}
			if l, ok := link(e); ok {
				g.Links, g.Open = append(g.Links, l), g.Open || l.Current
			}
		}
		if len(g.Links) > 0 {
			all = append(all, g)
		}
	}
	return all
}

// menuLink returns a page's entry in the menu, if it has one.
func (q *request) menuLink(e navEntry) (navLink, bool) {
	link := q.linkTo(e)
	if task, ok := tabbedTaskOf(e.path); ok {
		tabs := q.linksTo(task.paths)
		open := slices.ContainsFunc(tabs, func(l navLink) bool { return l.Current })
		return navLink{q.texts.say(task.label), link.URL, open}, tabs[0].URL == link.URL
	}

	if e.path == overviewPath || e.path == allOperationsPath { // the frame has them outside the groups
		return link, false
	}
	rare := slices.Contains(rarePages, e.path) || q.isUnusedIntegration(e.path)
	return link, link.Current || !rare
}

// pagesLike returns the pages that have the words of a search in their label, their task's label, their operations or the
// texts of the section tasks.
// For no words it returns all.
func (q *request) pagesLike(search string) []navGroup {
	return q.groups(func(e navEntry) (navLink, bool) {
		link, taskLabel := q.linkTo(e), ""
		if task, ok := tabbedTaskOf(e.path); ok {
			taskLabel = q.texts.say(task.label)
		}
		return link, !link.Current && operation.Matches(search, link.Label, taskLabel, q.texts.lines["tasks."+e.path], q.operationsOn(e))
	})
}

// operationsOn returns the paths and operation names of what a page offers the reader, such as login.unlock.
func (q *request) operationsOn(e navEntry) string {
	var texts []string
	for _, rt := range all {
		_, path, _ := strings.Cut(rt.pattern, " "+Root)
		if path != e.path && !strings.HasPrefix(path, e.path+"/") {
			continue
		}
		if o, err := q.c.o.Executor.Lookup(rt.operation); err == nil && q.may(o.Role) {
			texts = append(texts, path, o.Name)
		}
	}
	return strings.Join(texts, "\n")
}

// findPages returns the pages for a search of the settings or the manual.
func (q *request) findPages(search string) (all []navLink) {
	if search == "" {
		return nil
	}
	for _, g := range q.pagesLike(search) {
		all = append(all, g.Links...)
	}
	return all
}

// IsHelpDesk reports whether the reader has that role, and so its own start page and menu.
func (v *view) IsHelpDesk() bool { return v.q.role == operation.HelpDesk }

// Navigation returns the groups of the side bar.
func (v *view) Navigation() []navGroup { return v.q.groups(v.q.menuLink) }

// HelpDeskMenu returns the help desk's entries after the search for a user.
func (v *view) HelpDeskMenu() (all []iconLink) {
	for _, page := range helpDeskPages {
		all = append(all, iconLink{v.q.linkTo(entryOf(page.path)), page.icon})
	}
	return all
}

type iconLink struct {
	navLink
	Icon string
}

// InSection reports whether the page belongs to the entry with a path.
func (v *view) InSection(path string) bool { return v.q.currentEntry().path == path }

// TaskTabs returns the pages of the current page's task; nil if it has no others.
func (v *view) TaskTabs() []navLink {
	task, _ := tabbedTaskOf(v.q.currentEntry().path)
	if tabs := v.q.linksTo(task.paths); len(tabs) > 1 {
		return tabs
	}
	return nil
}
