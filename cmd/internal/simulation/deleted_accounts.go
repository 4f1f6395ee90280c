package simulation

import (
	"slices"
	"strconv"
	"time"

	"muster/internal/fault"
)

// deletedAccount is a line of user.deleted.
type deletedAccount struct {
	User, Alias string
	Deleted     time.Time
}

func (w *world) deletedWith(c *cluster, name string) []deletedAccount {
	var out struct{ Users []deletedAccount }
	if w.do(c, "user.deleted", input{"prefix": userJID(name)}, &out) != nil {
		return nil
	}
	return out.Users
}

// lastDeleted returns the account that was deleted last and can be restored, its facts before that, its cluster and its alias.
func (w *world) lastDeleted() (a *account, before facts, c *cluster, alias string) {
	latest := -1
	for _, candidate := range w.accounts {
		if n, err := strconv.Atoi(w.facts()[fact{kind: deletedFact, to: candidate.number}]); err == nil && n > latest {
			a, latest = candidate, n
		}
	}
	if a == nil {
		return nil, nil, nil, ""
	}
	if before, c = w.versions[latest].facts, w.main; before.has(a.fact(atPeerFact)) {
		c = w.peer
	}
	if all := w.deletedWith(c, before.name(a)); len(all) > 0 {
		alias = slices.MaxFunc(all, func(x, y deletedAccount) int { return x.Deleted.Compare(y.Deleted) }).Alias
	}
	return a, before, c, alias
}

// undelete restores the last deleted account, under the given name if its own is taken.
func (w *world) undelete(args []string) bool {
	a, before, c, alias := w.lastDeleted()
	if alias == "" {
		return false
	}
	name := before.name(a)
	if w.holder(name) != nil {
		name = args[0]
	}
	if w.holder(name) != nil {
		return false
	}
	a.names = append(a.names, name)
	restored := w.change(func() error {
		return w.ensureUser(c, name, "user.restore", input{"user": alias, "as": userJID(name)})
	}, func(f facts) {
		f.drop(func(key fact) bool { // other users' blocklists keep the JID
			return key.to == a.number && (key.kind == deletedFact || key.kind == blockFact)
		})
		for key, value := range before {
			room := fact{kind: roomFact, name: key.name}
			if key.of == a.number && (key.kind != memberFact || before[room] == f[room]) {
				f[key] = value
			}
		}
		f[a.fact(nameFact)] = name
	})
	if !restored {
		a.names = a.names[:len(a.names)-1]
	}
	return restored
}

// purge erases the last deleted account.
func (w *world) purge([]string) bool {
	a, _, c, alias := w.lastDeleted()
	return alias != "" && w.change(func() error { return tolerate(fault.NotFound, w.do(c, "user.purge", input{"user": alias}, nil)) },
		func(f facts) { delete(f, fact{kind: deletedFact, to: a.number}) })
}
