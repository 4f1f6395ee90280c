package ldap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/outside"
)

// fullAfter is the lifetime of the cache. A member's user name can change without a change of any group.
const fullAfter = time.Hour

// groupTimeouts multiplies ldap.timeout for the members of one group, which can take megabytes.
const groupTimeouts = 10

// groupCache holds what earlier synchronizations have read, so that the next one reads only changed groups.
type groupCache struct {
	turn    chan struct{} // held during a synchronization
	plan    *plan
	began   time.Time
	entries map[string]*memberEntry // by folded DN: the members that are not groups
	groups  map[string]*groupEntry  // by folded DN
}

func (c *groupCache) reset(p *plan) {
	c.plan, c.began, c.entries, c.groups = p, time.Now(), map[string]*memberEntry{}, map[string]*groupEntry{}
}

// groupReading is one synchronization.
type groupReading struct {
	*groupCache
	link     *link
	progress func(users, groups int)
	skip     func(dn string, why error) // reports an entry that the server refuses

	selected map[string]bool           // folded DN → the group is rostered
	current  map[string]*groupEntry    // the selected and nested groups, by folded DN
	primary  map[string][]*memberEntry // by groupEntry.primaryKey
	problems map[string]string         // by groupEntry.primaryKey: why primary members may be missing
	listed   bool                      // all users have been requested
}

// GroupsWanted returns a text that changes with the settings that select groups; "" if they select none.
func (d *Directory) GroupsWanted() string {
	if d.o.Live.String(setGroups)+policyFilter(d.o.Live) == "" {
		return ""
	}
	return d.plan().text
}

// ReadGroups returns the selected groups with their direct, nested and primary members in the given IM domains. Unless
// anew is set, it reads only the groups that have changed. Faults: Unavailable, with the reason for administrators.
func (d *Directory) ReadGroups(ctx context.Context, domains []string, anew bool, progress func(users, groups int)) ([]person.Group, error) {
	p := d.plan()
	switch {
	case len(p.servers) == 0:
		return nil, fault.New(fault.Unavailable, "directory.groups", "", "LDAP is not configured: set ldap.servers")
	case len(p.groupBases) == 0:
		return nil, fault.New(fault.Unavailable, "directory.groups", "", "both ldap.base and ldap.groups_base are empty; set one of them to the DN under which LDAP groups are searched")
	case p.untrusting != nil:
		return nil, p.untrusting
	}
	if anew {
		d.Reconnect()
	}

	c := &d.groups
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, errSlow()
	}

	if anew || c.plan != p || time.Since(c.began) > fullAfter {
		c.reset(p)
	}
	record := d.system.Begin()
	r := &groupReading{groupCache: c, progress: progress}
	err := d.search(ctx, p, func(l *link) error {
		r.link, r.skip = l, func(dn string, why error) {
			d.o.Logger.Warn("directory_entry_skipped", "dn", dn, "error", why)
			record(l.server.String(), outside.Refused.Mark(fmt.Errorf("%s: %w", dn, why)))
		}
		err := r.read()
		if errors.Is(err, errOutdated) {
			c.reset(p)
			err = r.read()
		}
		return err
	})
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "directory.groups", Text: "LDAP groups cannot be read: " + plainly(err).Error(), Err: err}
	}
	return r.result(slices.DeleteFunc(slices.Clone(domains), func(domain string) bool { return !p.serves(domain) })), nil
}

var (
	errLimit    = outside.Refused.Mark(errors.New("the LDAP size limit for ldap.bind_dn was exceeded: raise it, or narrow ldap.groups (OpenLDAP: limits dn.exact=\"…\" size=unlimited)"))
	errOutdated = outside.Refused.Mark(errors.New("a group changed while it was being read"))
)

// isLimit reports whether a server returned only part of a result.
func isLimit(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultAdminLimitExceeded)
}

// isWithheld reports whether a server refuses one entry: it is in another domain of the forest (RFC 4511 section 4.1.10), or not readable.
func isWithheld(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultReferral, ldap.LDAPResultInsufficientAccessRights)
}

// read brings the cache up to date, one level of nesting at a time.
func (r *groupReading) read() error {
	r.selected, r.current, r.listed = map[string]bool{}, map[string]*groupEntry{}, false
	found := map[string]*ldap.Entry{}
	for i, filter := range []string{r.plan.policyGroups, r.plan.groups} {
		if filter == "" {
			continue
		}
		err := pagesUnder(r.link, r.plan.groupBases, subtreeSearch(filter, groupAttributes), func(e *ldap.Entry) bool {
			found[folded(e.DN)], r.selected[folded(e.DN)] = e, i == 1
			return true
		})
		if isLimit(err) {
			return errLimit
		} else if err != nil {
			return err
		}
	}
	for len(found) > 0 {
		for key, e := range found { // order: any
			if err := r.refresh(key, e); err != nil {
				return err
			}
		}
		var err error
		if found, err = r.resolveMembers(); err != nil {
			return err
		}
	}
	r.groups = r.current
	return r.readPrimaryMembers()
}

// refresh reads a group's members unless the cache has this version of it.
func (r *groupReading) refresh(key string, e *ldap.Entry) (err error) {
	g := r.groups[key]
	if g == nil || g.stamp == "" || g.stamp != stampOf(e) || g.id != idOf(e) || g.unread+g.partial != "" {
		r.link.SetTimeout(groupTimeouts * r.plan.timeout)
		g, err = r.plan.readGroup(r.link, e)
		if r.link.SetTimeout(r.plan.timeout); isWithheld(err) {
			r.skip(e.DN, err)
			g.unread = unreadable(e.DN, err)
		} else if err != nil {
			return err
		}
		r.forgetMembers(r.groups[key], g)
	}
	r.groups[key], r.current[key] = g, g
	delete(r.entries, key)
	r.progress(len(r.entries), len(r.current))
	return nil
}

// forgetMembers has the members of a changed group looked up again, because a DN can pass to another user. In a large
// group, that covers only the new ones.
func (r *groupReading) forgetMembers(old, g *groupEntry) {
	for i := 0; old != nil && i < len(g.members); i++ {
		_, had := slices.BinarySearchFunc(old.members, g.members[i].key, func(m memberDN, key string) int { return cmp.Compare(m.key, key) })
		if !had || len(g.members) <= singly {
			delete(r.entries, g.members[i].key)
		}
	}
}

// result flattens the selected groups.
func (r *groupReading) result(domains []string) []person.Group {
	jids := map[string][]jid.JID{} // by user name
	jidsOf := func(name string) []jid.JID {
		all, known := jids[name]
		if !known {
			for _, domain := range domains {
				if who, ok := r.plan.whose.addressIn(name, domain); ok && name != "" {
					all = append(all, who)
				}
			}
			jids[name] = all
		}
		return all
	}
	all := make([]person.Group, 0, len(r.selected))
	for key, rostered := range r.selected { // order: sorted below
		g := r.flatten(r.current[key], jidsOf)
		g.DN = key
		g.Rostered = rostered
		all = append(all, g)
	}
	slices.SortFunc(all, func(a, b person.Group) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// flatten walks a group breadth first, so that each member has a shortest path, and cycles end.
func (r *groupReading) flatten(root *groupEntry, jidsOf func(name string) []jid.JID) person.Group {
	out := person.Group{ID: root.id, Name: root.name, Unread: root.unread != ""}
	queue, paths, seen := []*groupEntry{root}, map[*groupEntry][]string{root: nil}, map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		g := queue[0]
		add := func(e *memberEntry, primary bool) {
			if e.name == "" {
				out.Problem, out.Others = cmp.Or(out.Problem, e.unread), append(out.Others, e.id)
			} else if !seen[e.name] {
				seen[e.name] = true
				for _, who := range jidsOf(e.name) {
					out.Members = append(out.Members, person.Member{JID: who, Path: paths[g], Primary: primary, Disabled: e.disabled, Entry: e.id})
				}
			}
		}
		for _, m := range g.members {
			nested := r.current[m.key]
			if _, queued := paths[nested]; nested == nil {
				add(r.entries[m.key], false)
				noteOther(&out, root, m, r.entries[m.key])
			} else if !queued {
				queue, paths[nested] = append(queue, nested), append(slices.Clip(paths[g]), nested.name)
			}
		}
		for _, name := range g.names {
			add(&memberEntry{name: name, disabled: fact.No}, false)
		}
		for _, e := range r.primary[g.primaryKey] {
			add(e, true)
		}
		if len(g.members)+len(g.names) == 0 {
			out.Empty = append(out.Empty, g.name)
		}
		unlisted := cmp.Or(g.unread, g.partial, r.problems[g.primaryKey])
		out.Partial = out.Partial || unlisted != ""
		out.Problem = cmp.Or(out.Problem, unlisted)
	}
	return out
}

// noteOther keeps a former user recognizable among a group's other members, whether it was stored with its permanent ID
// or, while that was withheld, with its DN.
func noteOther(out *person.Group, root *groupEntry, m memberDN, e *memberEntry) {
	if e.name != "" || e.unread != "" {
		return
	}

	if byDN := person.EntryOf(m.key); e.id != byDN {
		out.Others = append(out.Others, byDN)
	} else if root.permanent {
		out.Problem = cmp.Or(out.Problem, withheld("objectGUID or entryUUID", m.dn))
	}
}
