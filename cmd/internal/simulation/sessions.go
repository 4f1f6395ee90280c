package simulation

import (
	"math/rand/v2"
	"time"
)

// login also brings the device's copy of the archive up to date.
func (w *world) login(args []string) bool {
	d := w.online(args[0], args[1])
	if d != nil {
		_ = d.syncArchive() // the audit repeats it
	}
	return d != nil
}

// connected returns the device that args name if it has a connection.
func (w *world) connected(args []string) *device {
	if d := w.device(args[0], args[1]); d != nil && d.stream != nil {
		return d
	}
	return nil
}

func (w *world) logout(args []string) bool {
	d := w.connected(args)
	if d != nil {
		d.logout()
	}
	return d != nil
}

// drop breaks a device's connection. It resumes when it is next used.
func (w *world) drop(args []string) bool {
	d := w.connected(args)
	if d != nil {
		d.asleep = true
		d.disconnect()
	}
	return d != nil
}

// vanish breaks a device's connection, and the client never resumes the session.
func (w *world) vanish(args []string) bool {
	d := w.connected(args)
	if d != nil {
		d.disconnect()
		d.session, d.unfinished = nil, nil
	}
	return d != nil
}

// abandonedFor is the longest time for which the connection of an abandoned resumption stays open.
const abandonedFor = 20 * time.Millisecond

// resume moves a session while the server still has its connection. An abandoned attempt may come first.
func (w *world) resume(args []string) bool {
	d := w.connected(args)
	if d == nil || !d.managed() {
		return false
	}
	defer d.stream.close()
	d.detach()
	if m := w.balance(w.clusterOf(d.account), d.label()); m != nil && args[2] == "abandoned" {
		session := d.session
		d.connecting = true
		if s, err := w.dial(m, d.credentials, d.kind); err == nil {
			s.write(session.requestResumption(m))
			time.AfterFunc(rand.N(abandonedFor), s.close)
		}
		d.connecting = false
	}
	d.reconnect()
	return true
}

// chatter has the connected devices write and visit rooms during the following steps.
func (w *world) chatter(args []string) bool {
	w.background(func() {
		for end := time.Now().Add(duration(args[0])); time.Now().Before(end); time.Sleep(rand.N(200 * time.Millisecond)) {
			d := pick(filter(w.devices, func(d *device) bool { return d.stream != nil }))
			if room := pick(anyRoom.values); d != nil && w.admits(d.account, room) {
				d.visit(room)
			} else if to := pick(w.sessions); d != nil && rand.IntN(2) == 0 {
				d.reply(to)
			} else if d != nil {
				d.chat(pick(aName.values), "")
			}
		}
	})
	return true
}
