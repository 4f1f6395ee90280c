package node

import (
	"time"

	details "muster/feature/identity/details/state"
	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// seedDepartment has lea follow the group Ward of carol, a cardiologist.
func (l *lab) seedDepartment() {
	l.operate("usergroup.add", `{"group":"Ward","users":["carol@x.test"]}`)
	l.commit(config.SetEntry("search.groups", "Ward", 0), details.SetEntry(details.Change{User: "carol@x.test", Title: "Cardiologist"}))

	lea := l.sessionOf("lea", "follower")
	defer lea.Close()
	lea.iq("type='set'", "<follow xmlns='urn:muster:groups:0' id='"+groups.PublicID(groups.LocalID("Ward"))+"'/>")
}

// seedAcknowledgement has lea acknowledge a message of bob's.
func (l *lab) seedAcknowledgement() {
	bob, lea := l.sessionOf("bob", "author"), l.sessionOf("lea", "confirming")
	defer bob.Close()
	defer lea.Close()

	bob.Exchange("<presence to='"+labRoom+"/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "<subject")
	id := bob.Exchange("<message type='groupchat' id='rule' to='"+labRoom+"'><body>Wash your hands</body><request xmlns='urn:muster:acknowledge:0'/></message>",
		`<request [^>]*id=.([^'"]+)`)
	bob.Exchange("<presence type='unavailable' to='"+labRoom+"/bob'/>", "unavailable")
	lea.iq("type='set'", "<acknowledge xmlns='urn:muster:acknowledge:0' room='"+labRoom+"' id='"+id+"'/>")
}

// seedDuty puts carol on duty, and gives lea a conversation with the duty.
func (l *lab) seedDuty() {
	const desk = "desk@x.test"
	l.operate("duty.create", `{"duty":"`+desk+`","name":"Desk","group":"Ward"}`)
	l.operate("duty.take", `{"duty":"`+desk+`","users":["carol@x.test"]}`)

	duty, _ := duties.Get(l.machine, desk)
	asker, _ := user.Get(l.machine, labUser.String())
	l.commit(rooms.AskEntry(jid.JID{Local: duty.RoomName(l.machine, asker.ID()), Domain: "conference.x.test"}, labUser, false))
	time.Sleep(10 * time.Second) // for the bookmarks and notices, which would change the views
}
