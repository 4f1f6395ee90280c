package load

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

const (
	nsChatStates = "http://jabber.org/protocol/chatstates"
	nsDiscoInfo  = "http://jabber.org/protocol/disco#info"
	nsPubsub     = "http://jabber.org/protocol/pubsub"
	nsPositions  = "urn:xmpp:mds:displayed:0"
)

// officeCaps are the features of a desk's client.
var officeCaps = client.NewCaps("urn:example:office", "pc", "",
	"http://jabber.org/protocol/caps", nsDiscoInfo, nsChatStates, "urn:xmpp:receipts", "urn:xmpp:chat-markers:0",
	nsPositions+"+notify", "urn:xmpp:bookmarks:1+notify", "urn:xmpp:avatar:metadata+notify",
	"http://jabber.org/protocol/nick+notify")

var ackRequest = []byte(`<r xmlns='urn:xmpp:sm:3'/>`)

// desk is the client of one user of an Office.
type desk struct {
	office   *office
	index    int
	user     target.User
	rooms    [roomsPerUser]string
	conn     *client.Conn
	ids      atomic.Int64
	handled  uint32        // stanzas received (XEP-0198); only the reader uses it
	answered chan struct{} // signals an answer to a request of the login
	joined   chan struct{} // signals the user's own presence in a room
}

// id returns a new stanza ID.
func (d *desk) id(prefix string) string { return prefix + strconv.FormatInt(d.ids.Add(1), 10) }

// send writes stanzas together, followed by a request for an acknowledgement.
func (d *desk) send(stanzas ...string) {
	var elements [][]byte
	for _, stanza := range stanzas {
		elements = append(elements, []byte(stanza))
	}
	_ = d.conn.SendAll(append(elements, ackRequest)...) // the reader counts a broken connection
}

// receive handles one frame from the server.
func (d *desk) receive(frame []byte) {
	var handle func(frame []byte)
	switch {
	case wire.Named(frame, "r"):
		_ = d.conn.Send(fmt.Appendf(nil, `<a xmlns='urn:xmpp:sm:3' h='%d'/>`, d.handled))
		return
	case wire.Named(frame, "iq"):
		handle = d.receiveIQ
	case wire.Named(frame, "presence"):
		handle = d.receivePresence
	case wire.Named(frame, "message"):
		handle = d.receiveMessage
	default:
		return
	}
	d.handled++

	// A new account has no vCard, bookmarks or read positions.
	condition := wire.Condition(frame)
	noData := condition == "item-not-found" && answersLogin(frame) && !strings.HasSuffix(attr(frame, "from"), d.office.Service)
	if condition != "" && !noData {
		d.office.tally.refuse(frame)
	}
	handle(frame)
}

func (d *desk) receiveIQ(frame []byte) {
	switch {
	case d.conn.Reply(frame, officeCaps):
	case answersLogin(frame):
		signal(d.answered)
	default:
		d.office.tally.count(gotAnswer)
	}
}

func (d *desk) receivePresence(frame []byte) {
	if contains(frame, statusText) {
		d.office.tally.count(gotStatus)
	}
	if hasStatusCode(frame, "201") { // the join created the room (XEP-0045 section 10.1.1)
		d.unlock(bareJID(attr(frame, "from")))
	}
	if hasStatusCode(frame, "110") {
		signal(d.joined)
	}
}

func (d *desk) receiveMessage(frame []byte) {
	tally := &d.office.tally
	switch {
	case d.office.latency.Load() == nil: // offline messages of an earlier run
	case attr(frame, "type") == "error" || contains(frame, "<forwarded"):
	case contains(frame, "<event"):
		tally.count(gotPosition)
	case contains(frame, "<body"):
		d.receiveLine(frame)
	case contains(frame, "<composing"):
		tally.count(gotTyping)
	case contains(frame, "<received"):
		tally.count(gotReceipt)
	case contains(frame, "<displayed"):
		tally.count(gotMarker)
	}
}

// receiveLine records the latency of a message with a body, and lets the user read it.
func (d *desk) receiveLine(frame []byte) {
	o := d.office
	m, ok := findMark(wire.Text(frame, "body"))
	if !ok {
		return
	}
	o.latency.Load().Record(time.Since(o.epoch) - m.sent)

	// The reactions are expected before the line is counted, so that the tally is never settled in between.
	from, archiveID := attr(frame, "from"), attr(wire.Tag(frame, "stanza-id"), "id")
	if attr(frame, "type") == "groupchat" {
		d.readRoomLine(bareJID(from), archiveID)
		o.tally.count(gotRoomLine)
	} else {
		d.readLine(from, attr(frame, "id"), archiveID)
		o.tally.count(gotLine)
	}
}

// signal never blocks the reader; it drops a signal for which the channel has no room.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func answersLogin(frame []byte) bool { return strings.HasPrefix(attr(frame, "id"), loginPrefix) }

func hasStatusCode(frame []byte, code string) bool {
	return contains(frame, `code='`+code+`'`) || contains(frame, `code="`+code+`"`)
}

func contains(frame []byte, text string) bool { return bytes.Contains(frame, []byte(text)) }

func attr(frame []byte, name string) string { return string(wire.Attr(frame, name)) }

func bareJID(jid string) string {
	bare, _, _ := strings.Cut(jid, "/")
	return bare
}
