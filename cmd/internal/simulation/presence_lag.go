package simulation

import (
	"slices"
	"time"

	"muster/cmd/internal/node"
	"muster/internal/jid"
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
			w.violate("cache.presence-lag", "%v still sees %v as %q, which has been outdated since %s", d, other, status, clock(since))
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
		return other.knownOffline()
	}
	return other.stream != nil && other.session.status != "" && status != other.session.status
}

// knownOffline reports whether a ready node has no presence of the device. A logout alone can be lost with its connection.
func (d *device) knownOffline() bool {
	return slices.ContainsFunc(d.w.clusterOf(d.account).serving(), func(m *machine) bool {
		present := true
		m.Inspect(func(n *node.Node) {
			_, present = n.Router().PresenceStore().Row(jid.MustParse(userJID(d.name)), d.resource)
		})
		return !present
	})
}
