package simulation

import (
	"regexp"
	"slices"
	"time"

	"muster/internal/fault"
)

// move transfers a user to the other cluster, and waits for the outcome.
func (w *world) move(args []string) bool {
	a := w.holder(args[0])
	if a == nil || w.peer == nil {
		return false
	}
	from, to, atPeer := w.main, w.peer, "yes"
	if w.clusterOf(a) == w.peer {
		from, to, atPeer = to, from, "no"
	}
	a.moved = true
	for _, t := range w.tokens {
		t.crossing = t.crossing || !t.audited && !t.delivered && a.partyTo(t)
	}
	return w.change(func() error { return w.moveUser(args[0], from, to) }, func(f facts) {
		f.put(a.fact(atPeerFact), atPeer)
		delete(f, a.fact(roleFact))
	})
}

func (w *world) moveUser(name string, from, to *cluster) error {
	user := input{"user": userJID(name)}
	if err := w.do(from, "user.move", input{"users": []string{userJID(name)}, "to": to.name, "force": true}, nil); err == errNotTried || uncertain(err) {
		return err
	}
	finished := func(c *cluster) bool {
		var status struct{ Moves []struct{ Phase string } }
		return w.do(c, "move.status", user, &status) == nil &&
			!slices.ContainsFunc(status.Moves, func(m struct{ Phase string }) bool { return m.Phase != "done" && m.Phase != "cancelled" })
	}
	if !await(5*time.Second, func() bool { return finished(from) && finished(to) }) {
		return fault.New(fault.Timeout, "user.move", name, "the move has not finished")
	}
	return w.findUser(to, name)
}

// export is a user's data in the format of XEP-0227.
type export struct {
	account *account
	facts   facts
	parts   []string
	tokens  []*token
}

func (w *world) exportUser(args []string) bool {
	a := w.local(args[0])
	if a == nil {
		return false
	}
	e := &export{account: a, facts: w.facts(), tokens: filter(w.tokens, func(t *token) bool {
		return t.accepted() && t.recipient != nil && (t.from == a || t.recipient == a)
	})}
	for after := ""; len(e.parts) == 0 || after != ""; {
		var part struct {
			XML, Next string
			Stale     bool
		}
		if err := w.do(w.main, "user.export", input{"user": w.jid(a), "after": after}, &part); err != nil || part.Stale {
			return false
		}
		w.sighted(a, part.XML)
		e.parts, after = append(e.parts, part.XML), part.Next
	}
	w.export = e
	return true
}

var exportPosition = regexp.MustCompile(`as-of="([^"]*)"`)

// importUser creates the exported account again, if it was deleted and its JID is free.
func (w *world) importUser([]string) bool {
	e := w.export
	if e == nil || w.facts().name(e.account) != "" || w.holder(e.facts.name(e.account)) != nil {
		return false
	}
	var list struct{ Groups []struct{ ID string } }
	if w.do(w.main, "usergroup.list", nil, &list) != nil {
		return false
	}
	staysWalled := func(key fact) bool { // the export names the groups of walls, and the import finds those that still exist
		return key.kind == groupFact && slices.ContainsFunc(aKind.values, func(kind string) bool {
			return e.facts.has(fact{kind: wallFact, name: kind}) && slices.ContainsFunc(aGroup.values, func(group string) bool {
				return key.name == party(kind, group) && slices.Contains(list.Groups, struct{ ID string }{groupID(kind, group)})
			})
		})
	}
	name := e.facts.name(e.account)
	a := w.newAccount(name)
	for _, d := range w.devices {
		if d.account == e.account { // it has the same credentials
			d.forgetSession()
		}
	}
	a.origin, a.imported, w.export = e.account, e.tokens, nil
	return w.change(func() error {
		for i, part := range e.parts {
			err := w.ensureUser(w.main, name, "user.import", input{"user": userJID(name), "xml": part, "recreate": true, "as_of": exportPosition.FindStringSubmatch(e.parts[0])[1]})
			if err == errNotTried && i > 0 {
				return fault.New(fault.Unavailable, "user.import", name, "the import was interrupted")
			} else if err != nil {
				return err
			}
		}
		return nil
	}, func(f facts) {
		for key, value := range e.facts {
			if key.of == e.account.number && (staysWalled(key) || slices.Contains([]factKind{nameFact, passwordFact, disabledFact, noteFact, contactFact}, key.kind)) {
				key.of = a.number
				f[key] = value
			}
		}
	})
}
