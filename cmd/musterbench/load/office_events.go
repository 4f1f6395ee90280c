package load

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// How users behave.
const (
	chatPartners = 5    // a user writes to the next so many users
	roomReaders  = 0.25 // the share of a room's occupants who read a line when it arrives
	readingTime  = time.Second
	typingTime   = readingTime / 2
)

// Events per user in the busy hour.
const (
	hourlyChatLines     = 20
	hourlyRoomLines     = 5
	hourlyStatusChanges = 6
)

// statusText starts the status of a measured presence.
const statusText = "~status"

// mixedEvent starts one event, chosen with the weights of the busy hour.
func (d *desk) mixedEvent() {
	switch n := rand.N(hourlyChatLines + hourlyRoomLines + hourlyStatusChanges); {
	case n < hourlyChatLines:
		d.chatLine()
	case n < hourlyChatLines+hourlyRoomLines:
		d.roomLine()
	default:
		d.statusChange()
	}
}

// chatLine sends a typing notification (XEP-0085), and then a message that requests a receipt (XEP-0184).
func (d *desk) chatLine() {
	o := d.office
	to := o.desks[(d.index+1+rand.N(chatPartners))%len(o.desks)].user.JID()

	o.tally.expect(gotTyping, 1)
	d.send(`<message type='chat' to='` + to + `'><composing xmlns='` + nsChatStates + `'/><no-store xmlns='urn:xmpp:hints'/></message>`)

	o.tally.expect(gotLine, 1)
	time.AfterFunc(typingTime, func() { d.say(to, "chat", `<request xmlns='urn:xmpp:receipts'/>`) })
}

// roomLine sends a message to one of the user's rooms.
func (d *desk) roomLine() {
	room := d.rooms[rand.N(roomsPerUser)]
	d.office.tally.expect(gotRoomLine, d.office.occupants[room])
	d.say(room, "groupchat", "")
}

// statusChange sends a new presence to the contacts and to each room.
func (d *desk) statusChange() {
	shows := []string{"away", "dnd", "chat"}
	content := fmt.Sprintf(`<show>%s</show><status>%s %s</status>%s`, shows[rand.N(len(shows))], statusText, d.id(""), officeCaps.Element)

	presences := []string{`<presence>` + content + `</presence>`}
	for _, room := range d.rooms {
		presences = append(presences, `<presence to='`+room+`/`+d.user.Local+`'>`+content+`</presence>`)
	}
	d.send(presences...)
}

// say sends a message whose body has the time of sending.
func (d *desk) say(to, kind, extra string) {
	var stamp [markSize]byte
	mark{sent: time.Since(d.office.epoch), sender: d.index}.put(stamp[:])

	id := d.id(fmt.Sprintf("m%d-", d.index))
	d.send(fmt.Sprintf(`<message type='%s' id='%s' to='%s'><body>Can you look at the draft before the meeting at three? %s</body>`+
		`<active xmlns='`+nsChatStates+`'/><markable xmlns='urn:xmpp:chat-markers:0'/>`+
		`<origin-id xmlns='urn:xmpp:sid:0' id='%[2]s'/>%[5]s</message>`, kind, id, to, stamp[:], extra))
}

// readLine sends a receipt at once, and later a displayed marker (XEP-0333) and the read position.
func (d *desk) readLine(from, id, archiveID string) {
	reply := func(element string) string {
		return fmt.Sprintf(`<message type='chat' id='%s' to='%s'>%s<store xmlns='urn:xmpp:hints'/></message>`, d.id("a"), from, element)
	}
	tally := &d.office.tally

	tally.expect(gotReceipt, 1)
	d.send(reply(`<received xmlns='urn:xmpp:receipts' id='` + id + `'/>`))

	tally.expect(gotMarker, 1)
	tally.expect(gotAnswer, 1)
	time.AfterFunc(readingTime, func() {
		marker := reply(`<displayed xmlns='urn:xmpp:chat-markers:0' id='` + id + `'/>`)
		d.send(marker, d.position(bareJID(from), d.user.JID(), archiveID))
	})
}

// readRoomLine later publishes the read position, if the user is among the line's readers.
func (d *desk) readRoomLine(room, archiveID string) {
	if rand.Float64() >= roomReaders {
		return
	}

	d.office.tally.expect(gotAnswer, 1)
	time.AfterFunc(readingTime+rand.N(readingTime), func() { d.send(d.position(room, room, archiveID)) })
}

// position returns the request that publishes the read position of a conversation (XEP-0490).
func (d *desk) position(conversation, archive, archiveID string) string {
	options := formField("FORM_TYPE", nsPubsub+"#publish-options") +
		formField("pubsub#persist_items", "true") +
		formField("pubsub#access_model", "whitelist")
	if !d.office.OldPEP {
		options += formField("pubsub#max_items", "max") + formField("pubsub#send_last_published_item", "never")
	}

	return fmt.Sprintf(`<iq type='set' id='%s'><pubsub xmlns='`+nsPubsub+`'><publish node='`+nsPositions+`'><item id='%s'>`+
		`<displayed xmlns='`+nsPositions+`'><stanza-id xmlns='urn:xmpp:sid:0' by='%s' id='%s'/></displayed></item></publish>`+
		`<publish-options><x xmlns='jabber:x:data' type='submit'>%s</x></publish-options></pubsub></iq>`,
		d.id("p"), conversation, archive, archiveID, options)
}

// unlock configures a room that the user's join created as persistent.
func (d *desk) unlock(room string) {
	d.office.tally.expect(gotAnswer, 1)
	d.send(`<iq type='set' id='open' to='` + room + `'><query xmlns='http://jabber.org/protocol/muc#owner'>` +
		`<x xmlns='jabber:x:data' type='submit'>` + formField("FORM_TYPE", "http://jabber.org/protocol/muc#roomconfig") +
		formField("muc#roomconfig_persistentroom", "1") + `</x></query></iq>`)
}

func formField(name, value string) string {
	return `<field var='` + name + `'><value>` + value + `</value></field>`
}
