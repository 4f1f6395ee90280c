package demo

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"muster/internal/format/xmltree"
	"muster/internal/network/xmppclient"
)

// The namespaces that the colleagues' clients use.
const (
	nsCalls        = "urn:xmpp:jingle-message:0"
	nsClient       = "jabber:client"
	nsCorrection   = "urn:xmpp:message-correct:0"
	nsDelay        = "urn:xmpp:delay"
	nsDirectInvite = "jabber:x:conference"
	nsDiscoInfo    = "http://jabber.org/protocol/disco#info"
	nsFallback     = "urn:xmpp:fallback:0"
	nsForward      = "urn:xmpp:forward:0"
	nsMAM          = "urn:xmpp:mam:2"
	nsMarkers      = "urn:xmpp:chat-markers:0"
	nsMUC          = "http://jabber.org/protocol/muc"
	nsMUCUser      = nsMUC + "#user"
	nsReceipts     = "urn:xmpp:receipts"
	nsReply        = "urn:xmpp:reply:0"
	nsRetract      = "urn:xmpp:message-retract:1"
	nsRSM          = "http://jabber.org/protocol/rsm"
	nsStanzaID     = "urn:xmpp:sid:0"
	nsStates       = "http://jabber.org/protocol/chatstates"
	nsUpload       = "urn:xmpp:http:upload:0"
)

// markup formats XML, and escapes the values.
func markup(format string, values ...string) string {
	escaped := make([]any, len(values))
	for i, v := range values {
		escaped[i] = xmltree.Escape(v)
	}
	return fmt.Sprintf(format, escaped...)
}

// message is a received message, live or from an archive.
type message struct {
	xmppclient.Stanza
	archiveID string    // in the archive of its room, or else of the receiving user
	sent      time.Time // zero for a live message
}

// liveMessage reads a message that was delivered to a user.
func liveMessage(in xmppclient.Stanza, user string) message {
	m := message{Stanza: in, sent: stampOf(in.Children)}
	archive := user
	if in.Type == "groupchat" {
		archive = m.bareFrom()
	}

	for _, e := range in.Children {
		if e.XMLName.Space == nsStanzaID && e.Attr("by") == archive {
			m.archiveID = e.Attr("id")
		}
	}
	return m
}

// archivedMessage reads a result of an archive query (XEP-0313).
func archivedMessage(result xmppclient.Element) message {
	forwarded := result.Children.Find(nsForward, "forwarded").Children
	e := forwarded.Find(nsClient, "message")
	in := xmppclient.Stanza{
		Kind:     "message",
		ID:       e.Attr("id"),
		From:     e.Attr("from"),
		To:       e.Attr("to"),
		Type:     e.Attr("type"),
		Body:     e.Children.Find(nsClient, "body").Text,
		Children: e.Children,
	}
	return message{Stanza: in, archiveID: result.Attr("id"), sent: stampOf(forwarded)}
}

func stampOf(children xmppclient.Elements) time.Time {
	sent, _ := time.Parse(time.RFC3339, children.Find(nsDelay, "delay").Attr("stamp")) // zero without a stamp
	return sent
}

func (m message) bareFrom() string {
	bare, _, _ := strings.Cut(m.From, "/")
	return bare
}

func resourceOf(jid string) string {
	_, resource, _ := strings.Cut(jid, "/")
	return resource
}

func (m message) has(space, name string) bool { return m.Children.Find(space, name).Exists() }

// invitesTo returns the JID of the room to which a message invites (XEP-0045, XEP-0249), or "".
func (m message) invitesTo() string {
	if m.Children.Find(nsMUCUser, "x").Children.Find(nsMUCUser, "invite").Exists() {
		return m.bareFrom()
	}
	return m.Children.Find(nsDirectInvite, "x").Attr("jid")
}

// ownWords returns the body without the quotation that a reply carries for older clients (XEP-0428).
func (m message) ownWords() string {
	quote := m.Children.Find(nsFallback, "fallback").Children.Find(nsFallback, "body")
	end, _ := strconv.Atoi(quote.Attr("end")) // 0 without a quotation
	text := []rune(m.Body)
	return string(text[min(max(end, 0), len(text)):])
}

// textMessage returns a message as a current client writes it. By its origin-id, the server recognizes a retransmission.
func textMessage(id, kind, to, text string) xmppclient.Stanza {
	extra := markup("<origin-id xmlns='%s' id='%s'/><markable xmlns='%s'/><active xmlns='%s'/>", nsStanzaID, id, nsMarkers, nsStates)
	if kind == "chat" {
		extra += markup("<request xmlns='%s'/>", nsReceipts)
	}
	return xmppclient.Stanza{Kind: "message", ID: id, Type: kind, To: to, Body: text, Extra: extra}
}

// asReply makes a room's message a reply (XEP-0461) to an earlier one.
func asReply(out xmppclient.Stanza, to message) xmppclient.Stanza {
	quote := "> " + to.Body + "\n"
	out.Body = quote + out.Body
	out.Extra += markup("<reply xmlns='%s' to='%s' id='%s'/>", nsReply, to.From, to.archiveID)
	out.Extra += markup("<fallback xmlns='%s' for='%s'><body start='0' end='%s'/></fallback>", nsFallback, nsReply, length(quote))
	return out
}

// withMention adds a reference (XEP-0372) if the body mentions a user.
func withMention(out xmppclient.Stanza, who person, domain string) xmppclient.Stanza {
	mention := "@" + who.name
	if before, _, found := strings.Cut(out.Body, mention); found {
		out.Extra += markup("<reference xmlns='urn:xmpp:reference:0' type='mention' begin='%s' end='%s' uri='xmpp:%s'/>",
			length(before), length(before+mention), who.jid(domain))
	}
	return out
}

// asFile makes a message share an uploaded text file (XEP-0066, XEP-0447).
func asFile(out xmppclient.Stanza, url, name string, size int) xmppclient.Stanza {
	out.Body = url
	out.Extra += markup("<x xmlns='jabber:x:oob'><url>%[1]s</url></x><file-sharing xmlns='urn:xmpp:sfs:0'>"+
		"<file xmlns='urn:xmpp:file:metadata:0'><name>%[2]s</name><media-type>%[3]s</media-type><size>%[4]s</size></file>"+
		"<sources><url-data xmlns='http://jabber.org/protocol/url-data' target='%[1]s'/></sources></file-sharing>",
		url, name, textFile, strconv.Itoa(size))
	return out
}

// length counts code points, as positions in a body do (XEP-0426).
func length(text string) string { return strconv.Itoa(utf8.RuneCountInString(text)) }
