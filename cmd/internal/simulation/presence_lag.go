package simulation

import (
	"slices"
	"time"

	"muster/cmd/internal/node"
	"muster/internal/jid"
	"muster/router/presencestore"
)

// presenceLimit is how long a connected client may show an outdated status while there is no fault.
const presenceLimit = 5 * time.Second

// checkPresenceLag finds outdated presence that a later update would repair before an audit sees it.
func (d *device) checkPresenceLag() {
	if d.session == nil {
		return
	}
	w, outdated := d.w, map[string]time.Time{}
	for _, other := range filter(w.devices, d.lagsBehind) {
		status := d.session.presence[other.jid()]
		since, known := d.session.outdated[status]
		if !known {
			since = time.Now()
		}
		if outdated[status] = since; time.Since(since) > presenceLimit && w.calmFor(presenceLimit) {
			w.violate(d.lagCheck(other), "%v still sees %v as %q, which has been outdated since %s", d, other, status, clock(since))
		}
	}
	d.session.outdated = outdated
}

// lagsBehind reports whether d shows an earlier status of another device.
func (d *device) lagsBehind(other *device) bool {
	status, seen := d.session.presence[other.jid()]
	switch {
	case !seen || d == other || d.stream == nil || d.w.separated(d.account, other.account):
		return false
	case other.session == nil:
		return !other.replaced() && other.knownOffline()
	}
	return other.stream != nil && other.session.status != "" && status != other.session.status
}

// lagCheck names the check, so that known faults hide no others.
func (d *device) lagCheck(other *device) string {
	if d.showsPredecessor(other.name, other.resource) {
		return "cache.presence-reused"
	}
	user := jid.MustParse(userJID(other.name))
	forgotten := func(store *presencestore.Store) bool {
		_, present := store.Row(user, other.resource)
		return !present && !slices.ContainsFunc(store.Recent(user), func(g presencestore.Gone) bool { return g.Resource == other.resource })
	}
	if d.session.resumed && other.session == nil && d.session.cluster.anyPresenceStore(forgotten) {
		return "cache.presence-forgotten"
	}
	return "cache.presence-lag"
}

// showsPredecessor reports whether d shows a status from an earlier holder of a JID that another cluster has reused.
func (d *device) showsPredecessor(name, resource string) bool {
	w, holder, status := d.w, d.w.holder(name), d.session.presence[userJID(name)+"/"+resource]
	return holder != nil && w.clusterOf(holder) != d.session.cluster && slices.ContainsFunc(w.devices, func(earlier *device) bool {
		return earlier.account != holder && slices.Contains(earlier.statuses, status)
	})
}

// replaced reports whether a device with other credentials has a session under the same full JID.
func (d *device) replaced() bool {
	return slices.ContainsFunc(d.w.devices, func(next *device) bool { return next != d && next.session != nil && next.jid() == d.jid() })
}

// knownOffline reports whether a ready node has no presence of the device. A logout alone can be lost with its connection.
func (d *device) knownOffline() bool {
	return d.w.clusterOf(d.account).anyPresenceStore(func(store *presencestore.Store) bool {
		_, present := store.Row(jid.MustParse(userJID(d.name)), d.resource)
		return !present
	})
}

// anyPresenceStore reports whether a condition holds at a ready node.
func (c *cluster) anyPresenceStore(holds func(*presencestore.Store) bool) bool {
	return slices.ContainsFunc(c.serving(), func(m *machine) (found bool) {
		m.Inspect(func(n *node.Node) { found = holds(n.Router().PresenceStore()) })
		return found
	})
}
