package main

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// privateText is the body of a stored message.
const privateText = "salaries-2027"

// TestAccess runs every declared operation for every role on every interface of a real node (S29, S33).
func TestAccess(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testAccess)
}

func testAccess(t *testing.T) {
	r := newAccessRig(t)
	cases := r.accessCases()
	nodetest.Step(t, "guide", r.checkGuide)
	nodetest.Step(t, "targets", func() { r.checkTargets(cases) })
	for _, o := range r.x.All() {
		list := cases[o.Name]
		if list == nil {
			list = []accessCase{{}}
		}
		for _, c := range list {
			nodetest.Step(t, o.Name, func() { r.checkOperation(o, c) })
		}
	}
}

// permits is the role model, stated independently of the executor.
func permits(role operation.Role, o operation.Operation) bool {
	return role == operation.Administrator || role != "" && (role == o.Role || o.Role == operation.Reader)
}

// checkOperation compares permission, effect and audit entry across roles and interfaces.
func (r *accessRig) checkOperation(o operation.Operation, c accessCase) {
	results := map[string][]string{} // effect and audit subject → who got it
	prepared := false
	for _, a := range slices.Backward(r.actors) {
		for _, via := range adminInterfaces {
			if c.local && via.surface != "cli" && permits(a.role, o) {
				continue
			}
			if !prepared && c.prepare != nil && (len(results) == 0 || via.offers(a, o, c)) {
				c.prepare(&c)
				prepared = true
			}
			if !via.offers(a, o, c) {
				continue
			}
			if result := r.attempt(a, via, o, c); permits(a.role, o) {
				results[result], prepared = append(results[result], fmt.Sprint(a.role, " via ", via.surface)), false
			}
		}
	}
	if len(results) != 1 {
		r.t.Errorf("want one result on all interfaces, got %q", results)
	}
}

// attempt sends one request and checks it. It returns what must be equal for all permitted callers.
func (r *accessRig) attempt(a *actor, via adminInterface, o operation.Operation, c accessCase) string {
	if c.effect != nil {
		r.await("the preparation", func() bool { return !c.effect() })
	}
	var got verdict
	var answer string
	tables, entries := r.observe(func() {
		last := r.lastEntry().Number
		if got, answer = via.send(r, a, o, c); got == succeeded && o.Sensitive { // a download ends before its entry is written
			r.await("the audit entry", func() bool { return r.lastEntry().Number > last })
		}
	})
	tables = slices.DeleteFunc(tables, c.isUnstable)
	want := succeeded
	if !permits(a.role, o) {
		want = forbidden
	} else if c.fails != "" {
		want = errored
	}
	problem := ""
	switch {
	case got != want:
		problem = fmt.Sprintf("%s, want %s (does accessCases have an input for it?)", got, want)
	case got != forbidden && !strings.Contains(answer, c.shows+c.fails):
		problem = "the answer lacks " + c.shows + c.fails
	case strings.Contains(answer, privateText) && (!o.Sensitive || a.role != operation.Administrator):
		problem = "message content is revealed"
	case (got != succeeded || !o.Changes) && len(tables) > 0:
		problem = fmt.Sprint("changed ", tables)
	case got == succeeded && o.Changes && len(tables) == 0 && c.effect == nil && !c.noop:
		problem = "no effect"
	case got == succeeded && c.effect != nil:
		r.await("the effect", c.effect)
	}
	if c.repeats && len(entries) > 1 {
		entries = entries[len(entries)-1:]
	}
	if problem = cmp.Or(problem, auditProblem(entries, a, via.surface, o, got)); problem != "" {
		r.t.Fatalf("%q via %s: %s\n%.600q", a.role, via.surface, problem, answer)
	}
	result := fmt.Sprint(tables)
	for _, e := range entries {
		if e.Subject == fmt.Sprint(c.in["id"]) { // each attempt may have an object of its own
			e.Subject = "the input's ID"
		}
		result += " " + e.Operation + " " + e.Subject
	}
	return result
}

// isUnstable reports whether a table can change without the request. A job writes the two of compliance.
func (c accessCase) isUnstable(table string) bool {
	return table == c.unstable || table == "compliance.limits" || table == "compliance.facts"
}

func auditProblem(entries []audit.Event, a *actor, surface string, o operation.Operation, got verdict) string {
	want := 0
	switch {
	case o.Often && got == succeeded: // the feature decides
		want = len(entries)
	case o.Audited() && a.role != "":
		want = 1
	}
	if len(entries) != want {
		return fmt.Sprintf("want %d audit entries, got %+v", want, entries)
	}
	who, from := a.jid, "127.0.0.1"
	switch surface {
	case "https":
		who = "token:" + a.jid
	case "cli":
		who, from = "local", ""
	}
	for _, e := range entries {
		// A console form that serves two operations is refused under the name of one.
		named := e.Operation == cmp.Or(o.AuditName, o.Name) || surface == "web" && got == forbidden
		if !named || !strings.HasPrefix(e.Actor, who) || e.Surface != surface || e.From != from || (e.Code == 0) != (got == succeeded) ||
			(e.Code == fault.Forbidden) != (got == forbidden) || strings.Contains(e.Subject+e.Text, testSecret) {
			return fmt.Sprintf("wrong audit entry %+v", e)
		}
	}
	return ""
}

// unprotected are the changes below the administrator role that cannot affect access to an account.
var unprotected = []string{"duty.take", "duty.hand-over", "duty.release", "endpoint.end", "endpoint.renew", "endpoint.set", "file.delete", "presence.override", "sync.now"}

// checkTargets aims every account operation of the help desk at privileged accounts, in several states and spellings.
func (r *accessRig) checkTargets(cases map[string][]accessCase) {
	for name, role := range map[string]operation.Role{"boss": operation.Administrator, "exboss": operation.Administrator, "exaudit": operation.Auditor, "peer": operation.HelpDesk, "host": ""} {
		r.createUser(name+"@x.test", role)
		if strings.HasPrefix(name, "ex") {
			r.must("user.change", object{"user": name + "@x.test", "body": object{"im": false}})
		}
	}
	r.set("rooms.administrators", "host@x.test")
	desk := r.actors[1]
	refused := func(via adminInterface, o operation.Operation, c accessCase, explicitly bool) {
		var got verdict
		tables, entries := r.observe(func() { got, _ = via.send(r, desk, o, c) })
		if got == succeeded || len(tables) > 0 || explicitly && (len(entries) != 1 || entries[0].Code != fault.Forbidden) {
			r.t.Errorf("%s %v via %s: %s, changed %v, audited %+v", o.Name, c.in, via.surface, got, tables, entries)
		}
	}
	for _, o := range r.x.All() {
		list := cases[o.Name]
		if o.Name == "directory.test" {
			list = []accessCase{{in: object{"user": alice, "password": testSecret}}}
		} else if !o.Changes || o.Role == operation.Administrator || slices.Contains(unprotected, o.Name) {
			continue
		}
		for _, target := range []string{"boss@x.test", "Boss@X.Test", "ｂoss@x.test", "boss@x.test.", "boss@x.test/desk", "boss", "exboss@x.test", "exaudit@x.test", "peer@x.test", "host@x.test"} {
			for _, c := range list {
				for _, via := range adminInterfaces {
					if via.offers(desk, o, c) {
						refused(via, o, c.aimedAt(target), strings.Contains(target, "@"))
					}
				}
			}
		}
	}
	change, err := r.x.Lookup("user.change")
	r.check(err)
	for _, field := range []string{"admin", "directory"} {
		refused(adminInterfaces[0], change, accessCase{in: object{"user": alice, "body": object{field: true}}}, true)
	}
	if got, answer := r.viaConsole(desk, change, accessCase{web: "POST users/" + desk.jid + "/edit?display=Desk"}); got != succeeded {
		r.t.Errorf("the help desk cannot change its own account: %s", answer)
	}
}

// aimedAt returns the case with another target account.
func (c accessCase) aimedAt(target string) accessCase {
	c.in = maps.Clone(c.in)
	for name, v := range c.in {
		if old, _ := v.(string); strings.HasSuffix(old, "@x.test") {
			c.in[name], c.web, c.xmpp = target, strings.ReplaceAll(c.web, old, url.PathEscape(target)), strings.ReplaceAll(c.xmpp, old, url.QueryEscape(target))
		}
	}
	return c
}

// checkGuide keeps the tables of the operator guide equal to the declarations.
func (r *accessRig) checkGuide() {
	guide, err := os.ReadFile("../../docs/operator/roles.md")
	r.check(err)
	row := func(head string, has func(operation.Operation) bool) {
		var names []string
		for _, o := range r.x.All() {
			if has(o) {
				names = append(names, "`"+o.Name+"`")
			}
		}
		if want := "| " + head + " | " + strings.Join(names, ", ") + " |"; !bytes.Contains(guide, []byte(want)) {
			r.t.Errorf("docs/operator/roles.md lacks the row\n%s", want)
		}
	}
	for _, role := range []operation.Role{operation.Reader, operation.HelpDesk, operation.Auditor, operation.Compliance} {
		row(roleWord(role), func(o operation.Operation) bool { return o.Role == role })
	}
	row("Refused on privileged accounts", func(o operation.Operation) bool { return o.Role != operation.Administrator && o.ProtectsTarget() })
	row("Audited reads", func(o operation.Operation) bool { return o.Sensitive })
}

// TestEveryOutputPrints prints each operation's output with every string set and every list non-empty.
func TestEveryOutputPrints(t *testing.T) {
	for _, o := range modules.Operations(modules.Features("")) {
		v := reflect.New(o.Output()).Elem()
		populate(v)
		var out bytes.Buffer
		if err := (&app{out: &out}).printResult(v.Interface()); err != nil || strings.Count(out.String(), "sample") < strings.Count(fmt.Sprint(v), "sample") {
			t.Errorf("%s: %q, %v", o.Name, out.String(), err)
		}
	}
}

func populate(v reflect.Value) {
	if !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString("sample")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		populate(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.Tag.Get("json") != "-" { // no part of the result
				populate(field)
			}
		}
	}
}
