package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/internal/fault"
)

// The main cluster has at most one duty. Its holder is a fact, and a question is a token for whoever holds it afterwards.

const (
	dutyJID   = "desk@" + imDomain
	dutyGroup = "on call"
)

// takeDuty puts a user on duty in place of the holder. The former holder then tries to read the conversations.
func (w *world) takeDuty(args []string) bool {
	a := w.local(args[0])
	if a == nil || !(operator{w, w.main}).run("usergroup.add", input{"group": dutyGroup, "users": []string{w.jid(a)}}) {
		return false
	}
	if tolerate(fault.Conflict, w.do(w.main, "duty.create", input{"duty": dutyJID, "name": "Desk", "group": dutyGroup, "answer_time": "2s"}, nil)) != nil {
		return false
	}

	taken := w.administer(w.main, "duty.take", input{"duty": dutyJID, "users": []string{w.jid(a)}}, func(f facts) {
		f.drop(func(key fact) bool { return key.kind == dutyFact })
		f[a.fact(dutyFact)] = "yes"
	})
	w.readConversations()
	return taken
}

// askDuty sends a question to the duty's JID. Everybody then tries to read the conversations.
func (w *world) askDuty(args []string) bool {
	d := w.online(args[0], "phone")
	if d == nil || d.session == nil || w.local(args[0]) == nil {
		return false
	}

	t := w.newToken(d.account)
	t.session, t.toDuty = d.session, true
	d.send(fmt.Sprintf("<message type='chat' id='%s' to='%s'><body>%s</body></message>", w.unique("ask"), dutyJID, t.text()), nil)

	room := ""
	exists := func() bool {
		room = d.dutyList().Attr("room")
		return room != ""
	}
	if !await(time.Second, exists) {
		return false
	}
	if w.askers == nil {
		w.askers = map[string]*account{}
	}
	w.askers[room] = d.account
	w.readConversations()
	return true
}

// endDuty has a holder mark all conversations as done, and deletes the duty.
func (w *world) endDuty(args []string) bool {
	d := w.online(args[0], "phone")
	if d == nil || w.local(args[0]) == nil {
		return false
	}

	for _, room := range slices.Sorted(maps.Keys(w.askers)) {
		if results, _, err := d.queryArchive(room, ""); err == nil && len(results) > 0 {
			d.markDone(room, results[len(results)-1].Attr("id"))
		}
	}
	return w.change(func() error {
		return tolerate(fault.NotFound, w.do(w.main, "duty.delete", input{"duty": dutyJID}, nil))
	},
		func(f facts) { f.drop(func(key fact) bool { return key.kind == dutyFact }) })
}

// dutyList returns what the server tells the device of the duty, or nil.
func (d *device) dutyList() *element {
	reply, err := d.ask("get", imDomain, "<duties xmlns='urn:muster:duty:0'/>")
	if err != nil {
		return nil
	}
	return reply.Child("duties").Child("duty")
}

func (d *device) markDone(room, seen string) {
	const command = "<command xmlns='http://jabber.org/protocol/commands' node='urn:muster:operations#duty.own-done' "
	started, err := d.ask("set", imDomain, command+"action='execute'/>")
	if err != nil {
		return
	}

	form := fmt.Sprintf("<x xmlns='jabber:x:data' type='submit'><field var='room'><value>%s</value></field><field var='seen'><value>%s</value></field></x>", room, seen)
	d.setAll(imDomain, command+"action='complete' sessionid='"+started.Child("command").Attr("sessionid")+"'>"+form+"</command>")
}

// readConversations has each local user query the archive of each conversation. Only its asker and a holder may succeed.
func (w *world) readConversations() {
	for _, room := range slices.Sorted(maps.Keys(w.askers)) {
		for _, name := range aName.values {
			d, first := w.online(name, "phone"), w.oldest
			if d == nil || w.local(name) == nil || d.account.is(w.askers[room]) {
				continue
			}

			holds := func(f facts) bool { return f.has(d.account.fact(dutyFact)) }
			if _, _, err := d.queryArchive(room, ""); err == nil && !w.versions[first:].any(holds) {
				w.violate("leak.duty", "%v is not on duty, but can read the conversation of %v", d, w.askers[room])
			}
		}
	}
}
