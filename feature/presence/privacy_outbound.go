package presence

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Outbound presence of users whose privacy lists deny presence-out (XEP-0016 section 2.11, XEP-0126). Each node
// remembers from whom a resource is hidden. After any change of rows, lists or roster it decides again and sends the
// difference, so a watcher never learns of a session that it could not see.

// concealment records from which watchers one resource is hidden.
type concealment struct {
	watchers *watcherSet // nil: hidden from all
	hidden   []bool      // by index in watchers; nil: from none
	withheld bool        // its presence arrived before the lists that govern it, and was sent to nobody
	ended    time.Time   // zero while the resource is available
}

// status reports whether the resource is hidden from a watcher, and whether that watcher was subscribed at the time.
func (c *concealment) status(watcher jid.JID) (hidden, known bool) {
	if c.watchers == nil {
		return true, true
	}
	i, ok := c.watchers.index(watcher)
	return ok && c.hidden != nil && c.hidden[i], ok
}

type concealments struct {
	mu      sync.Mutex // held while the difference is posted, which keeps it in order
	all     map[jid.JID]map[string]*concealment
	began   time.Time // older rows may have been loaded without a change
	cleaned time.Time
}

// hides reports whether a resource is hidden from a watcher, or was when it ended.
func (cs *concealments) hides(resource, watcher jid.JID) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.all[resource.Bare()][resource.Resource]
	if c == nil {
		return false
	}
	hidden, known := c.status(watcher)
	return hidden || !known
}

// any reports whether a resource of a subject may be hidden from a watcher.
func (cs *concealments) any(subject jid.JID) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.all[subject] != nil
}

// clean deletes the records of ended resources that the store no longer reports to resumed clients.
func (cs *concealments) clean(now time.Time, store *presencestore.Store) {
	if now.Sub(cs.cleaned) < presencestore.RecentFor {
		return
	}
	cs.cleaned = now
	maps.DeleteFunc(cs.all, func(subject jid.JID, resources map[string]*concealment) bool {
		recent := store.Recent(subject)
		maps.DeleteFunc(resources, func(resource string, c *concealment) bool {
			return !c.ended.IsZero() && now.Sub(c.ended) > presencestore.RecentFor &&
				!slices.ContainsFunc(recent, func(g presencestore.Gone) bool { return g.Resource == resource })
		})
		return len(resources) == 0
	})
}

// onlyRetagged reports whether a row changed in nothing that clients see.
func onlyRetagged(ch *presencestore.Change) bool {
	return ch.Before != nil && ch.After != nil && ch.Before.Session == ch.After.Session &&
		ch.Before.Tag() != ch.After.Tag() && bytes.Equal(ch.Before.Stanza(), ch.After.Stanza())
}

// conceal sends a subject's watchers what has changed for each of them. ch is the change of a row, or nil. It returns
// false, and sends nothing, if no list hides the subject from anyone.
func (f *Feature) conceal(subject jid.JID, circle *circle, ch *presencestore.Change, n *notice) bool {
	rules := &circle.rules
	if rules.Privacy == nil && (ch == nil || ch.Before.Tag() == "" && ch.After.Tag() == "") {
		return false
	}
	cs, r := &f.concealed, f.reg.Router()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	rows := r.PresenceStore().Rows(subject)
	hides := func(row presencestore.Row) bool {
		tag := reach.ParseTag(row.Tag())
		return tag.Conceals || rules.Behind(&row) || reach.Denies(rules.InForce(tag.Active), state.PresenceOut)
	}
	if cs.all[subject] == nil {
		if !slices.ContainsFunc(rows, hides) && (ch == nil || ch.Before == nil || !hides(*ch.Before)) {
			return false
		}
		cs.all[subject] = map[string]*concealment{}
	}
	resources := cs.all[subject]
	for i := range rows {
		row := &rows[i]
		before, changed, recorded := row, false, resources[row.Resource]
		if ch != nil && ch.Resource == row.Resource {
			before, changed = ch.Before, !onlyRetagged(ch)
		} else if (recorded == nil || !recorded.ended.IsZero()) && reach.ParseTag(row.Tag()).Conceals && !row.Since.Before(cs.began) {
			continue // its own change comes next, with what was there before
		}
		resources[row.Resource] = f.concealRow(circle, rows, row, earlier(circle, recorded, before), changed)
	}
	if ch != nil && ch.After == nil {
		was := earlier(circle, resources[ch.Resource], ch.Before)
		was.ended, resources[ch.Resource] = time.Now(), was
		unseen := *n
		unseen.unseen = true
		for watcher := range circle.watchers.all() {
			if hidden, _ := was.status(watcher); !hidden {
				f.notify(watcher, n)
			} else if !r.IsRemote(watcher) { // a local session drops what its client does not see
				f.notify(watcher, &unseen)
			}
		}
	}
	cs.clean(time.Now(), r.PresenceStore())
	return true
}

// earlier returns what the watchers know of a row. Without a record, as after a restart, a row that may be hidden counts as hidden from all.
func earlier(circle *circle, recorded *concealment, before *presencestore.Row) *concealment {
	switch {
	case before == nil:
	case recorded != nil && recorded.ended.IsZero():
		return recorded
	case !reach.ParseTag(before.Tag()).Conceals:
		return &concealment{watchers: &circle.watchers}
	}
	return &concealment{}
}

func (f *Feature) concealRow(circle *circle, rows []presencestore.Row, row *presencestore.Row, was *concealment, changed bool) *concealment {
	changed = changed || was.withheld
	if circle.rules.Behind(row) {
		was.withheld = changed
		return was
	}
	available, unavailable := newNotice(row.User, row.Resource, row, nil), newNotice(row.User, row.Resource, nil, nil)
	available.rules, unavailable.rules = &circle.rules, &circle.rules
	now, r := &concealment{watchers: &circle.watchers}, f.reg.Router()
	for i := range circle.watchers.len() {
		watcher := circle.watchers.at(i)
		hide := circle.rules.Hides(r, rows, row, watcher)
		if hide && now.hidden == nil {
			now.hidden = make([]bool, circle.watchers.len())
		}
		if hide {
			now.hidden[i] = true
		}
		switch hidden, known := was.status(watcher); { // the subscription itself shows the row to a new watcher
		case !hide && (changed || hidden):
			f.notify(watcher, available)
		case hide && known && !hidden:
			f.notify(watcher, unavailable)
		}
	}
	return now
}

// reconsider follows a change of the lists or the roster of a subject.
func (f *Feature) reconsider(subject jid.JID) {
	if f.reg.Router().PresenceStore().Online(subject) {
		f.audience.tell(subject, func(circle *circle) { f.conceal(subject, circle, nil, nil) })
	}
}

func (f *Feature) privacyChanged(ch fsm.Change) {
	if subject, err := state.Owner(ch); err == nil {
		f.audience.forget(subject)
		f.reconsider(subject)
		f.reconsiderNotice(subject)
	}
}

// contactsChanged applies group and subscription items to a changed roster.
func (f *Feature) contactsChanged(owner jid.JID) {
	if r := f.reg.Router(); r.PresenceStore().Online(owner) && state.Any(r.State(), owner) {
		f.reconsider(owner)
		r.Active(owner, f.ApplyRules)
	}
}

// noteInvisibility makes going invisible the user's last activity (XEP-0012), as logging out would.
func (f *Feature) noteInvisibility(ch *presencestore.Change) {
	if ch.After.Tag().IsUnseen() && ch.Before != nil && !ch.Before.Tag().IsUnseen() {
		f.reg.Router().PresenceStore().SetLastSeen(ch.User, time.Now(), "")
	}
}

func unavailable(from, to jid.JID) *stanza.Packet {
	return stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", from, to, nil)
}

// notify sends a notice to one watcher, if that is active on this node.
func (f *Feature) notify(watcher jid.JID, n *notice) {
	if r := f.reg.Router(); r.IsRemote(watcher) {
		f.notifyRemote(r, watcher, n)
	} else {
		r.ActiveBackground(watcher, func(c *router.Ctx) { f.show(c, n) })
	}
}
