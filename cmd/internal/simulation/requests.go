package simulation

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"
)

// request is an IQ get or set of a client.
type request struct {
	id, xml        string
	sent           time.Time
	times, answers int // times is above 1 if the client has sent it again after a resumption
}

var requestPattern = regexp.MustCompile(`^<iq type='[gs]et' id='([^']*)'`)

// noteRequest is called for each stanza that a client writes or queues.
func (s *session) noteRequest(xml string) {
	match := requestPattern.FindStringSubmatch(xml)
	if match == nil {
		return
	}

	r := s.request(match[1])
	if r == nil {
		r = &request{id: match[1], xml: xml, sent: time.Now()}
		s.asked = append(s.asked, r)
	}
	r.times++
}

func (s *session) request(id string) *request {
	return pick(filter(s.asked, func(r *request) bool { return r.id == id }))
}

// noteAnswer checks that a request is answered at most once (RFC 6120 section 8.2.3).
func (s *session) noteAnswer(e *element) {
	w, r := s.device.w, s.request(e.Attr("id"))
	if r == nil {
		return
	}

	w.count("requests answered")
	if r.answers++; r.answers > r.times {
		w.violate("loss.answer-repeat", "%v received %d answers to %s", s.device, r.answers, r.xml)
	}
	s.copies = s.copies || r.id == "carbons" && e.Attr("type") == "result"
}

// checkAnswers checks that the connected clients have an answer to each IQ, and to each join in their own cluster.
func (w *world) checkAnswers(report reporter) {
	for _, d := range w.connectedDevices() {
		s := d.session
		for _, r := range s.asked {
			if r.answers == 0 && !s.mayLackAnswer(r.sent) {
				report("loss.answer", "%v has no answer to %s, sent at %s", d, r.xml, clock(r.sent))
			}
		}

		for _, room := range s.wantedRooms() {
			r := s.requests[room]
			if r.joins && !r.answered && !r.refused && w.hostOf(room) == s.cluster && !s.mayLackAnswer(r.sent) {
				report("loss.answer", "%v has no answer to %s, sent at %s", d, r.xml, clock(r.sent))
			}
		}
	}
}

// mayLackAnswer reports whether an answer can have been lost with the client's connection and its node (xmpp.md).
func (s *session) mayLackAnswer(sent time.Time) bool {
	return !s.lost.Before(sent) && s.outageSince(sent)
}

// inquire has the connected devices ask about rooms and other users during the following steps.
func (w *world) inquire(args []string) bool {
	const interval = 10 * time.Millisecond
	w.background(func() {
		for end := time.Now().Add(duration(args[0])); time.Now().Before(end); time.Sleep(rand.N(interval)) {
			if d := pick(filter(w.devices, func(d *device) bool { return d.stream != nil && len(d.session.unacked) < 10 })); d != nil {
				d.inquire()
			}
		}
	})
	return true
}

func (d *device) inquire() {
	room, user := pick(aRoom.values)+roomDomain, userJID(pick(aName.values))
	question := pick([]string{
		"to='" + room + "'><query xmlns='http://jabber.org/protocol/disco#info'/>",
		"to='" + room + "'><query xmlns='urn:xmpp:mam:2'/>",
		"to='" + user + "'><vCard xmlns='vcard-temp'/>",
	})
	d.send(fmt.Sprintf("<iq type='get' id='%s' %s</iq>", d.w.unique("q"), question), nil)
}
