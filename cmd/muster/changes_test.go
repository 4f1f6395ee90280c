package main

import (
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/console"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// TestChanges holds every declared operation to these rules, with the inputs of accessCases: a refusal changes nothing,
// an unknown name is refused, a permanent deletion is asked about, and a form acts once.
func TestChanges(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testChanges)
}

func testChanges(t *testing.T) {
	r := newAccessRig(t)
	cases := r.accessCases()
	each := func(check func(operation.Operation, accessCase)) {
		for _, o := range r.x.All() {
			list := cases[o.Name]
			if list == nil {
				list = []accessCase{{}}
			}
			for _, c := range list {
				if !c.local {
					nodetest.Step(t, o.Name, func() { check(o, c) })
				}
			}
		}
	}

	each(r.checkDeclaration)
	each(r.checkUnknownNames)
	each(r.checkConsent)
	each(r.checkUnchangedEdit)
	each(r.checkRepetition)
	each(r.checkInvalidValues) // last, because a value that is accepted stays
}

func (c accessCase) prepared() accessCase {
	if c.prepare != nil {
		c.prepare(&c)
	}
	return c
}

// with returns the case with another value of an input field.
func (c accessCase) with(name string, value any) accessCase {
	in := object{}
	maps.Copy(in, c.in)
	in[name] = value
	return accessCase{in: in, unstable: c.unstable}
}

// changed returns the tables that a request changes.
func (r *accessRig) changed(c accessCase, request func()) []string {
	tables, _ := r.observe(request)
	return slices.DeleteFunc(tables, c.isUnstable)
}

var deletes = regexp.MustCompile(`(^|[.-])(delete|destroy|purge|forget|remove|revoke|expire|accept-loss)($|-)`)

// reversible are the operations whose names suggest a deletion, although what they remove can be restored or added again.
var reversible = []string{"domain.remove", "group.remove", "room.remove-group", "room.remove-poster", "roster.group-remove", "sipfederation.remove-users",
	"user.delete", "usergroup.remove", "wall.remove-members"}

// notLookedUp are the fields whose names suggest a user or a room, although no current one is meant.
var notLookedUp = []string{"user.purge user", "user.restore user", "sync.connect user", "cisco.import users", "cisco.import-check users",
	"room.migrate room", "room.migrate-check room", "pws.sessions user", "pws.subscriptions user"}

func (r *accessRig) checkDeclaration(o operation.Operation, _ accessCase) {
	if o.Role == operation.Anyone {
		return
	}
	if o.Changes && deletes.MatchString(o.Name) && o.Loss == "" && !slices.Contains(reversible, o.Name) {
		r.t.Errorf("%s needs the trait Destroys", o.Name)
	}

	for _, f := range o.Fields() {
		_, account := f.Tag().Lookup("account")
		_, room := f.Tag().Lookup("room")
		isName := slices.Contains([]string{"user", "users", "jid", "jids", "owner", "room", "bot", "participant"}, f.Name)
		if isName && !account && !room && !slices.Contains(notLookedUp, o.Name+" "+f.Name) {
			r.t.Errorf("the field %s of %s needs the tag account or room", f.Name, o.Name)
		}
	}

	if !slices.Contains(console.SearchedLists(), o.Name) {
		return
	}
	searchable := slices.ContainsFunc(o.Fields(), func(f operation.Field) bool { return f.Name == "search" })
	cutsOff := slices.ContainsFunc(operation.JSONFields(o.Output()), func(f operation.JSONField) bool { return f.JSON == "more" })
	if cutsOff && !searchable {
		r.t.Errorf("%s cuts its list off, so it must apply the console's search itself", o.Name)
	}
}

// reportsUnknown are the fields for which an unknown name is no error, because the result says that it is unknown.
var reportsUnknown = map[string]string{
	"compliance.search participant": "there is no user or room",
	"compliance.search with":        "there is no user or room",
	"compliance.search room":        "there is no user or room",
	"compliance.export participant": "there is no user or room",
	"compliance.export with":        "there is no user or room",
	"compliance.export room":        "there is no user or room",
	"usergroup.add group":           "A new user group was created",
}

func (r *accessRig) checkUnknownNames(o operation.Operation, c accessCase) {
	const unknown = "no-such-name"
	for _, f := range o.Fields() {
		if f.Names() == nil || o.Custom {
			continue
		}

		bad := c.prepared().with(f.Name, unknown)
		if f.Type == "list" {
			bad = bad.with(f.Name, []string{unknown})
		}

		if want := reportsUnknown[o.Name+" "+f.Name]; want != "" {
			if _, answer := r.viaREST(r.actors[0], o, bad); !strings.Contains(answer, want) {
				r.t.Errorf("%s: an unknown %s is answered with %.300s", o.Name, f.Name, answer)
			}
			_, _ = r.try("usergroup.delete", object{"group": unknown}) // if it was created
			continue
		}

		for _, via := range adminInterfaces[:2] {
			var got verdict
			var answer string
			tables := r.changed(bad, func() { got, answer = via.send(r, r.actors[0], o, bad) })
			if got != errored || len(tables) > 0 {
				r.t.Errorf("%s via %s: an unknown %s %s and changed %v: %.300s", o.Name, via.surface, f.Name, got, tables, answer)
			} else if via.surface == "web" && strings.Contains(answer, "<form") && !strings.Contains(answer, `value="`+unknown) {
				r.t.Errorf("%s: the form forgets the refused %s", o.Name, f.Name)
			}
		}
	}
}

// asksItself are the forms that are the confirmation of their deletion.
var asksItself = []string{"node.remove"}

func (r *accessRig) checkConsent(o operation.Operation, c accessCase) {
	if o.Name == "sync.resolve" {
		c = c.with("decision", "replace")
	} else if !o.AlwaysDestroys() && o.Name != "certs.forget" || slices.Contains(asksItself, o.Name) {
		return
	}

	c = c.prepared()
	c.asks = true
	for _, via := range adminInterfaces[:3] {
		if !via.offers(r.actors[0], o, c) {
			continue
		}

		var got verdict
		var answer string
		tables := r.changed(c, func() { got, answer = via.send(r, r.actors[0], o, c) })
		says := strings.Contains(answer, strings.Join(strings.Fields(o.Loss)[:3], " "))
		if got != errored || len(tables) > 0 || !says {
			r.t.Errorf("%s via %s without a confirmation: %s, changed %v: %.600s", o.Name, via.surface, got, tables, answer)
		}
	}
}

func (r *accessRig) checkUnchangedEdit(o operation.Operation, c accessCase) {
	if !o.IsEdit() {
		return
	}

	c = c.prepared()
	r.must(o.Name, c.in)
	first := o.Fields()[0].Name
	if r.checkUnchangedForms("do/"+o.Name+"?"+first+"="+url.QueryEscape(c.in[first].(string))) != 1 {
		r.t.Errorf("the form of %s does not start from the current values", o.Name)
	}
}

// checkUnchangedForms sends each form of a page that edits values as it is shown, and returns their number.
func (r *accessRig) checkUnchangedForms(path string) (edits int) {
	for _, f := range r.forms(path) {
		if !f.isEdit() {
			continue
		}

		edits++
		var status int
		tables, entries := r.observe(func() { status, _ = r.submit(f) })
		if status >= 400 || len(tables)+len(entries) > 0 {
			r.t.Errorf("%s: the unchanged form %s got status %d, changed %v and was audited as %+v", path, f.action, status, tables, entries)
		}
	}
	return edits
}

func (r *accessRig) checkRepetition(o operation.Operation, c accessCase) {
	if !o.Changes || !o.Audited() || c.fails != "" {
		return
	}

	r.await("the legal holds to be secured, which stop every deletion until then", func() bool {
		holds, _ := r.try("compliance.holds", nil)
		return !strings.Contains(string(holds), `"secured":false`)
	})

	c = c.prepared()
	request := consoleRequest(o, c)
	if o.Custom && c.web == "" || !strings.HasPrefix(request, "POST ") {
		return
	}
	request += "&form-id=" + o.Name

	send := func() (answer string, download bool) {
		resp, err := r.browse(r.actors[0], request)
		r.check(err)
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		r.check(err)
		return resp.Status + resp.Header.Get("Location") + string(page), resp.Header.Get("Content-Disposition") != ""
	}

	first, download := send()
	if download {
		return
	}

	var second string
	tables, entries := r.observe(func() { second, _ = send() })
	if tables = slices.DeleteFunc(tables, c.isUnstable); second != first || len(tables)+len(entries) > 0 {
		r.t.Errorf("%s: the repeated form changed %v, was audited as %+v, and got %.200q after %.200q", o.Name, tables, entries, second, first)
	}
}

// invalid is refused by every field that has a format.
const invalid = "two weeks/@\\"

func (r *accessRig) checkInvalidValues(o operation.Operation, c accessCase) {
	if !o.Changes || c.fails != "" {
		return
	}

	try := func(field string, via adminInterface, spoil func(accessCase) accessCase) {
		bad := spoil(c.prepared())
		var got verdict
		if tables := r.changed(bad, func() { got, _ = via.send(r, r.actors[0], o, bad) }); got != succeeded && len(tables) > 0 {
			r.t.Errorf("%s via %s: an invalid %s was refused, but changed %v", o.Name, via.surface, field, tables)
		}
	}

	for _, f := range o.Fields() {
		switch {
		case o.Custom:
		case f.Type == "string":
			try(f.Name, adminInterfaces[0], func(c accessCase) accessCase { return c.with(f.Name, invalid) })
		case f.Type == "list": // after the valid items
			valid, _ := c.in[f.Name].([]string)
			try(f.Name, adminInterfaces[0], func(c accessCase) accessCase { return c.with(f.Name, append(slices.Clone(valid), invalid)) })
		}
	}

	target, query, _ := strings.Cut(c.web, "?")
	form, err := url.ParseQuery(query)
	r.check(err)
	for _, name := range slices.Sorted(maps.Keys(form)) {
		if strings.HasPrefix(target, "POST ") {
			try(name, adminInterfaces[1], func(c accessCase) accessCase {
				spoiled := maps.Clone(form)
				spoiled.Set(name, invalid)
				c.web = target + "?" + spoiled.Encode()
				return c
			})
		}
	}
}
