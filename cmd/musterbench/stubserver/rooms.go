package stubserver

import (
	"bytes"
	"strings"

	"muster/cmd/musterbench/wire"
)

// rooms holds who is in which room: by room's address the nicknames, each with the client's bare address.
type rooms map[string]map[string]string

// isRoom reports whether an address is that of a room.
func (s *Server) isRoom(address string) bool {
	return strings.Contains(address, "@conference."+s.Domain)
}

// enter puts a client into a room.
func (c *session) enter(to string) {
	room, nick, _ := strings.Cut(to, "/")
	s := c.server
	s.mu.Lock()
	if s.rooms == nil {
		s.rooms = rooms{}
	}
	if s.rooms[room] == nil {
		s.rooms[room] = map[string]string{}
	}
	s.rooms[room][nick] = c.bare()
	s.mu.Unlock()
	c.send(`<presence from="` + to + `"><x xmlns="http://jabber.org/protocol/muc#user"><status code="110"/></x></presence>`)
	c.send(`<message type="groupchat" from="` + room + `"><subject/></message>`)
}

// say gives a message to everybody in a room.
func (c *session) say(room string, frame []byte) {
	s := c.server
	s.mu.Lock()
	s.messages++
	drop := s.DropEvery > 0 && s.messages%s.DropEvery == 0
	from, people := "", []string(nil)
	for nick, who := range s.rooms[room] {
		people = append(people, who)
		if who == c.bare() {
			from = room + "/" + nick
		}
	}
	s.mu.Unlock()
	for i, who := range people {
		if !drop || i > 0 {
			s.route(who, stamped(frame, from))
		}
	}
}

// publish tells the contacts of an item.
func (c *session) publish(frame []byte) {
	if c.server.NoPublish {
		return
	}

	begin, end := bytes.Index(frame, []byte("<item ")), bytes.Index(frame, []byte("</publish>"))
	for _, contact := range c.server.Roster(c.bare()) {
		c.server.route(contact, `<message type="headline" from="`+c.bare()+`"><event xmlns="http://jabber.org/protocol/pubsub#event">`+string(frame[begin:end])+`</event></message>`)
	}
	c.send(`<iq type="result" id="` + string(wire.Attr(frame, "id")) + `"/>`)
}
