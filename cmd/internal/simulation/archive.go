package simulation

import (
	"fmt"
	"slices"
	"time"
)

// clockTolerance is how far a timestamp may be from the true time.
const clockTolerance = time.Minute

// archiveCache is a client's copy of its message archive, which it only extends.
type archiveCache struct {
	last   string // archive ID
	tokens []*token
}

// queryArchive returns the results after an archive ID (XEP-0313). owner is a room, or empty for the user.
func (d *device) queryArchive(owner, after string) (results []*element, reply *element, err error) {
	for {
		id, s, page := d.w.unique("mam"), d.session, "<max>250</max>"
		if after != "" {
			page += "<after>" + after + "</after>"
		}
		reply, err = d.ask("set", owner, fmt.Sprintf("<query xmlns='urn:xmpp:mam:2' queryid='%s'><set xmlns='http://jabber.org/protocol/rsm'>%s</set></query>", id, page))
		if err != nil {
			return nil, reply, err
		}
		results = append(results, s.results[id]...)
		delete(s.results, id)
		if after = reply.Value("fin", "set", "last"); after == "" || reply.Child("fin").Attr("complete") == "true" {
			return results, reply, nil
		}
	}
}

func (d *device) syncArchive() error {
	results, reply, err := d.queryArchive("", d.archive.last)
	if reply.Child("error", "item-not-found") != nil && d.archive.last != "" {
		d.archive = archiveCache{}
		return d.syncArchive()
	}
	if reply.Child("fin").Attr("stable") == "false" {
		return nil
	}
	for _, r := range results {
		d.archive = archiveCache{r.Attr("id"), append(d.archive.tokens, d.w.tokenOf(r.Child("forwarded", "message")))}
	}
	return err
}

// checkArchive compares a user's archive with the model and with the device's copy.
func (w *world) checkArchive(report reporter, d *device) {
	if err := d.syncArchive(); err != nil {
		report("loss.archive", "%v cannot synchronize the archive: %v", d, err)
		return
	}
	found := w.readArchive(report, d, "", func(t *token) bool {
		return t.recipient != nil && (t.from == d.account || t.recipient == d.account) || slices.Contains(d.account.imported, t)
	})
	w.checkSessionDeliveries(report, d.account, found)
	for _, t := range found {
		if w.clusterOf(d.account) == w.main && !d.account.transferred() && w.overdue(t) {
			report("time.expiry", "%v still finds %v, despite archive.max_age", d, t)
		}
		if !slices.Contains(d.archive.tokens, t) {
			report("cache.archive", "%v has synchronized up to %s, but lacks %v", d, d.archive.last, t)
		}
	}
}

// readArchive checks that an archive has each required token once, in order, with its author, time and latest text.
func (w *world) readArchive(report reporter, d *device, owner string, required func(*token) bool) (found []*token) {
	results, _, err := d.queryArchive(owner, "")
	if err != nil {
		report("loss.archive", "%v cannot read the archive %s: %v", d, owner, err)
		return nil
	}
	for _, r := range results {
		message := r.Child("forwarded", "message")
		t := w.tokenOf(message)
		if t == nil {
			continue
		}
		for _, earlier := range found {
			if earlier == t {
				report("loss.duplicate", "%v finds %v twice in the archive", d, t)
			} else if earlier.session == t.session && earlier.to == t.to && earlier.number > t.number && !d.account.transferred() { // moving-users.md: offline messages get a new position
				report("loss.order", "%v finds %v before %v in the archive", d, earlier, t)
			}
		}
		found = append(found, t)
		w.checkAuthor(report, d, t, message)
		w.checkText(report, d, t, message.Value("body"))
		stamp, _ := time.Parse(time.RFC3339, r.Child("forwarded", "delay").Attr("stamp"))
		checkStamp(report, t, stamp)
	}
	for _, t := range w.tokens {
		if t.accepted() && !t.archiveExpired && required(t) && !slices.Contains(found, t) {
			report("loss.archive", "%v does not find %v in the archive", d, t)
		}
	}
	w.checkRoomArrivals(report, d.account, found)
	return found
}

// checkText checks that a message changes if, and only if, its author has changed it.
func (w *world) checkText(report reporter, d *device, t *token, text string) {
	if t.changes != nil || t.report {
		return
	}
	changes := filter(w.tokens, func(c *token) bool { return c.changes == t && c.from.is(t.from) })
	if text != t.text() && !slices.ContainsFunc(changes, func(c *token) bool { return c.retract || c.text() == text }) {
		report("loss.text", "%v finds %v with the text %q", d, t, text)
	}
	for _, c := range changes {
		if text == t.text() && c.accepted() && c.from == t.from && c.recipient != nil && c.recipient == t.recipient && d.account.origin == nil {
			report("leak.revised", "%v still finds the text of %v, which %v has changed", d, t, c)
		}
	}
}

func checkStamp(report reporter, t *token, stamp time.Time) {
	if stamp.Before(t.sent.Add(-clockTolerance)) || time.Until(stamp) > clockTolerance {
		report("time.stamp", "the timestamp of %v is wrong by %v", t, stamp.Sub(t.sent).Round(time.Second))
	}
}
