package simulation

import (
	"strconv"

	"muster/internal/fault"
)

// local is holder for the users of the main cluster.
func (w *world) local(name string) *account {
	if a := w.holder(name); a != nil && w.clusterOf(a) == w.main {
		return a
	}
	return nil
}

// ensureUser runs an operation that makes a name exist. A repetition of it fails, so the account's existence decides.
func (w *world) ensureUser(c *cluster, name, operation string, in input) error {
	var out any
	if err := w.do(c, operation, in, &out); err == errNotTried || uncertain(err) {
		return err
	}
	w.notef("result: %v", out)
	return w.findUser(c, name)
}

// findUser reads the outcome of a change.
func (w *world) findUser(c *cluster, name string) error {
	if err := w.do(c, "user.show", input{"user": userJID(name)}, nil); err != errNotTried {
		return err
	}
	return fault.New(fault.Timeout, "user.show", name, "the outcome is unknown")
}

func (w *world) create(args []string) bool {
	if w.holder(args[0]) != nil {
		return false
	}
	a, password := w.newAccount(args[0]), w.unique("password-")
	return w.change(func() error {
		return w.ensureUser(w.main, args[0], "user.create", input{"body": []input{{"jid": userJID(args[0]), "password": password}}})
	}, func(f facts) { f[a.fact(nameFact)], f[a.fact(passwordFact)] = args[0], password })
}

func (w *world) delete(args []string) bool {
	a := w.holder(args[0])
	if a == nil {
		return false
	}
	return w.deleteAccount(a, "user.delete", input{"user": w.jid(a)}, strconv.Itoa(len(w.versions)-1))
}

// erase deletes a user for good.
func (w *world) erase(args []string) bool {
	a := w.holder(args[0])
	if a == nil {
		return false
	}
	return w.deleteAccount(a, "user.purge", input{"user": w.jid(a), "delete": true}, "")
}

func (w *world) deleteAccount(a *account, operation string, in input, lastVersion string) bool {
	c := w.clusterOf(a)
	return w.change(func() error { return tolerate(fault.NotFound, w.do(c, operation, in, nil)) }, func(f facts) {
		f.drop(func(key fact) bool { return key.of == a.number })
		f.put(fact{kind: deletedFact, to: a.number}, lastVersion)
	})
}

func (w *world) rename(args []string) bool {
	a := w.holder(args[0])
	if a == nil || w.holder(args[1]) != nil {
		return false
	}
	a.names = append(a.names, args[1])
	renamed := w.change(func() error {
		return w.ensureUser(w.clusterOf(a), args[1], "user.rename", input{"user": userJID(args[0]), "to": userJID(args[1])})
	}, func(f facts) { f[a.fact(nameFact)] = args[1] })
	if !renamed {
		a.names = a.names[:len(a.names)-1]
	}
	return renamed
}

func (w *world) changeUser(a *account, body input, kind factKind, value string) bool {
	return a != nil && w.administer(w.clusterOf(a), "user.change", input{"user": w.jid(a), "body": body}, func(f facts) { f.put(a.fact(kind), value) })
}

func (w *world) enable(args []string) bool {
	on := args[1] == "yes"
	return w.changeUser(w.holder(args[0]), input{"im": on, "presence": on}, disabledFact, either(args[1], "no", "yes"))
}

func (w *world) password(args []string) bool {
	password := w.unique("password-")
	return w.changeUser(w.holder(args[0]), input{"password": password}, passwordFact, password)
}

// checkAccess checks that exactly the model's accounts exist, and that revoked credentials open nothing.
func (w *world) checkAccess(report reporter) {
	for _, c := range w.clusters() {
		for _, name := range aName.values {
			a, err := w.holder(name), w.do(c, "user.show", input{"user": userJID(name)}, nil)
			if expected := a != nil && w.clusterOf(a) == c; expected && err != nil {
				report("loss.account", "%s does not have %v: %v", c.name, a, err)
			} else if !expected && err == nil {
				report("revoked.account", "%s still has an account %s", c.name, name)
			}
		}
	}
	for _, d := range w.devices {
		if d.stream != nil && !d.authorized(w.facts()) {
			report("revoked.session", "%v is still connected", d)
		}
	}
}

// tryRevoked tries to log in with the credentials that are no longer valid.
func (w *world) tryRevoked() {
	tried := map[credentials]bool{}
	for _, v := range w.versions {
		for _, a := range filter(w.accounts, v.enabled) {
			d := w.newDevice(a, credentials{v.name(a), v.facts[a.fact(passwordFact)]}, "revoked")
			if !tried[d.credentials] && !d.authorized(w.facts()) {
				tried[d.credentials] = true
				w.count("logins with revoked credentials")
				d.reconnect()
				d.forgetSession()
			}
		}
	}
}
