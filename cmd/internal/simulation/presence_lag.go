package simulation

import (
	"maps"
	"slices"
	"time"
)

// presenceLimit is how long a connected client may show an outdated status while there is no fault.
const presenceLimit = 5 * time.Second

// checkPresenceLag finds outdated presence that a later update would repair before an audit sees it.
func (d *device) checkPresenceLag() {
	s := d.session
	if s == nil {
		return
	}

	outdated := map[string]time.Time{}
	for _, jid := range slices.Sorted(maps.Keys(s.presence)) {
		status := s.presence[jid]
		if d.stream == nil || !d.isOutdated(jid, status) {
			continue
		}

		since, known := s.outdated[status]
		if !known {
			since = time.Now()
		}
		outdated[status] = since
		if time.Since(since) > presenceLimit && d.w.calmFor(presenceLimit) {
			d.w.violate("cache.presence-lag", "%v still sees %s as %q, which has been outdated since %s", d, jid, status, clock(since))
		}
	}
	s.outdated = outdated
}

func (d *device) isOutdated(jid, status string) bool {
	sender := d.w.senders[status]
	switch {
	case sender == nil || sender == d.session || d.blocks(jid):
		return false
	case !sender.connected():
		return !sender.lingers()
	case sender.unconfirmed:
		return false
	case sender.invisible && sender.device.account != d.account:
		return true
	}
	return sender.status != "" && status != sender.status && !sender.directedTo(d, status)
}
