package simulation

import (
	"maps"
	"slices"
	"time"
)

// compare ends all faults, and checks the presence and the occupants that clients show. It resumes sleeping sessions,
// but logs no device in: its presence would replace what others wrongly show of its last session.
func (w *world) compare([]string) bool {
	if !w.settle() {
		return true
	}
	if !await(recoveryTime, func() bool { return len(w.inForce()) == 1 }) {
		w.violate("health.recovery", "the nodes do not stay ready")
		return true
	}

	time.Sleep(transitTime) // until then, a session that has just ended may still be shown
	w.eventually(w.checkViews, w.checkAnswers)
	if !w.failed() {
		w.eventually(w.checkFreshLogins)
	}
	return true
}

func (w *world) connectedDevices() []*device {
	return filter(w.devices, func(d *device) bool { return d.stream != nil && !d.session.revokedBy(w.facts()) })
}

// checkViews compares what the clients show with the model.
func (w *world) checkViews(report reporter) {
	for _, d := range w.devices {
		if d.session != nil {
			d.reconnect()
			d.asleep = d.asleep && d.session == nil
		}
		if d.session != nil && d.stream == nil && !d.session.revokedBy(w.facts()) {
			report("loss.login", "%v can neither resume nor learn that its session has ended", d)
		}
	}

	online := w.connectedDevices()
	for _, d := range online {
		d.repeatRefused()
		w.checkUserData(report, d)
	}
	if !slices.Equal(online, w.connectedDevices()) {
		report("loss.login", "clients keep losing their connections")
		return
	}

	for _, d := range online {
		w.checkPresence(report, d, online)
	}
	for _, room := range anyRoom.values {
		w.checkOccupants(report, room)
	}
}

// checkFreshLogins compares each client with a new one of its account. That also covers what the model leaves open, such
// as a disconnected contact, or the status of a shared nickname.
func (w *world) checkFreshLogins(report reporter) {
	for _, a := range w.accounts {
		devices := filter(w.connectedDevices(), func(d *device) bool { return d.account == a })
		if len(devices) == 0 {
			continue
		}

		fresh := w.newDevice(a, devices[0].credentials, auditor)
		fresh.reconnect()
		for _, room := range anyRoom.values {
			// One more occupant could cross the threshold, and the room would then send all presence again.
			if fresh.stream != nil && w.thresholdOf(room) == 0 && slices.ContainsFunc(devices, func(d *device) bool { return d.in(room) }) {
				fresh.join(room)
			}
		}
		time.Sleep(2 * localLag)

		await(peerLag, func() bool {
			same := true
			fresh.compareWith(func(string, string, ...any) { same = false }, devices)
			return same
		})
		w.count("fresh logins")
		fresh.compareWith(report, devices)
		fresh.logout()
	}
}

func (d *device) compareWith(report reporter, devices []*device) {
	if d.stream == nil {
		report("loss.login", "%v cannot log in", d)
		return
	}

	for _, old := range filter(devices, func(old *device) bool { return old.stream != nil }) {
		shown, fresh := old.comparable(old.session.presence), old.comparable(d.session.presence)
		if !maps.Equal(shown, fresh) {
			report("cache.presence", "%v shows %v, but a new login %v", old, without(shown, fresh), without(fresh, shown))
		}

		for _, room := range filter(d.session.wantedRooms(), old.in) {
			if shown, fresh := old.occupantsIn(room), d.occupantsIn(room); !maps.Equal(shown, fresh) {
				report("cache.occupants", "%v shows %v in %s, but a new login %v", old, without(shown, fresh), room, without(fresh, shown))
			}
		}
	}
}

// comparable returns the part of a view in which a new login must agree with d. Directed presence reaches only the
// sessions that exist when it is sent (RFC 6121 section 4.6), and a client needs no echo to know its own presence.
func (d *device) comparable(view map[string]string) map[string]string {
	view = maps.Clone(view)
	delete(view, d.session.jid)
	maps.DeleteFunc(view, func(jid, status string) bool {
		sender := d.w.senders[status]
		return d.blocks(jid) || sender != nil && (sender.device.kind == auditor || sender.directedTo(d, d.session.presence[jid]))
	})
	return view
}

// without returns the entries of a view that another one lacks.
func without(view, other map[string]string) map[string]string {
	view = maps.Clone(view)
	maps.DeleteFunc(view, func(key, status string) bool {
		same, found := other[key]
		return found && same == status
	})
	return view
}
