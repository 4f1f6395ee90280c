package scale

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/musterbench/webchat"
	"muster/cmd/musterbench/wire"
	"muster/internal/process/pause"
)

// The web chat's times for a request. The delay before a repetition doubles with each failure (static/retry.ts).
const (
	answerTimeout   = 30 * time.Second
	firstRetryDelay = 3 * time.Second
	maxRetryDelay   = 5 * time.Minute
	listRetryDelay  = 5 * time.Second // does not double (static/conversation-sync.js)
)

// tab is the state of a session's web chat. All its methods need the session locked.
type tab struct {
	*session
	page *webchat.Page

	steps    []func()               // what is left of the login or resumption; each waits for the answers to the previous one
	requests map[string]*webRequest // unanswered, by ID
	serial   int
	conversations
	keepalive
	nextMarker time.Time
	markerLost bool // the last read marker was not confirmed, so the next resumption repeats it
}

type webRequest struct {
	stanza string        // without an ID
	due    time.Time     // when it is repeated or given up
	failed bool          // since it was last sent
	delay  time.Duration // before its last repetition
	once   bool          // a failure does not repeat it
	// Both may be nil.
	result func(frame []byte) // takes each message that answers it
	done   func(frame []byte) // takes the IQ result, or nil after a failure
}

func namespaceOf(iq string) string {
	return string(wire.Attr([]byte(iq[strings.IndexByte(iq, '>')+1:]), "xmlns"))
}

// beginLogin plans the requests of a new session.
func (t *tab) beginLogin() {
	t.steps, t.requests = nil, nil
	for _, round := range t.page.Login {
		t.steps = append(t.steps, func() { t.sendAll(round) })
	}
	t.steps = append(t.steps, t.openUnread, func() { t.RequestAck() }) // as the page does after a silence
}

// beginResumption sends the requests of a resumed session. It repeats those whose answers may have been lost with a node.
func (t *tab) beginResumption() {
	t.continueSession()
	for _, id := range slices.Sorted(maps.Keys(t.requests)) {
		t.repeat(id)
	}
	if len(t.steps) == 0 {
		t.sendAll(t.page.Resumption)
		t.checkMissed()
	}
}

// continueSession does what the page does after any interruption, also if it keeps its connection.
func (t *tab) continueSession() {
	_ = t.Write([]byte(`<active xmlns='urn:xmpp:csi:0'/>`)) // after a failure, the next resumption sends it
	if t.markerLost {
		t.nextMarker = time.Time{}
	}
	t.repeatJoins()
}

// waiting reports whether the login or resumption waits for an answer. The page repeats a failed request in the
// background. Only the conversation list counts until it has arrived, because unread messages are found through it.
func (t *tab) waiting() bool {
	for _, r := range t.requests {
		if r.delay == 0 || namespaceOf(r.stanza) == nsInbox {
			return true
		}
	}
	return t.joining()
}

// advance takes the steps that are due, and reports whether the login or resumption is complete.
func (t *tab) advance() bool {
	for !t.waiting() {
		if len(t.steps) == 0 {
			t.steps, t.unread, t.gap = nil, nil, nil
			if len(t.requests) == 0 {
				t.requests = nil // frees the map
			}
			return true
		}
		step := t.steps[0]
		t.steps = t.steps[1:]
		step()
	}
	return false
}

func (t *tab) values() webchat.Values {
	return webchat.Values{Local: account(t.user).Local, Domain: domain, Stranger: t.stranger(), Rooms: t.pool.teams.roomsOf(t.user),
		Listed: t.listedRooms, Chat: t.chat, Last: t.last, After: t.position}
}

func (t *tab) stranger() string {
	users := t.pool.config.Users
	return account((t.user + users/2) % users).JID()
}

func (t *tab) sendAll(templates []string) {
	for _, stanza := range t.values().Expand(templates...) {
		room, _, isJoin := strings.Cut(string(wire.Attr([]byte(stanza), "to")), "/")
		switch {
		case isJoin:
			t.join(room)
		case !strings.HasPrefix(stanza, "<iq "):
			t.send(t.presence())
		case namespaceOf(stanza) == nsInbox:
			t.list(stanza)
		case strings.Contains(stanza, nsDisplayed):
			t.ask(&webRequest{stanza: stanza, done: t.takeMarker})
		default:
			t.ask(&webRequest{stanza: stanza})
		}
	}
}

func (t *tab) ask(r *webRequest) {
	if t.requests == nil {
		t.requests = map[string]*webRequest{}
	}
	t.serial++
	id := "web-" + strconv.Itoa(t.serial)
	t.requests[id] = r
	r.due = time.Now().Add(answerTimeout)
	r.failed = false

	rest := strings.TrimPrefix(r.stanza, "<iq ")
	t.send([]byte("<iq id='" + id + "' " + strings.Replace(rest, "$id", id, 1)))
}

func (t *tab) repeat(id string) {
	r := t.requests[id]
	delete(t.requests, id)
	t.ask(r)
}

func (t *tab) finish(id string, result []byte) {
	r := t.requests[id]
	delete(t.requests, id)
	if r.done != nil {
		r.done(result)
	}
}

// answered takes an IQ result or error. Like the page, it continues after an error.
func (t *tab) answered(frame []byte) {
	id := string(wire.Attr(frame, "id"))
	r := t.requests[id]
	if r == nil || r.failed {
		return
	}

	namespace := namespaceOf(r.stanza)
	emptyNode := strings.HasSuffix(namespace, "/pubsub") && bytes.Contains(frame, []byte("<item-not-found"))
	if string(wire.Attr(frame, "type")) == "result" || emptyNode {
		t.finish(id, frame)
		return
	}

	t.pool.refused(namespace)
	if attrOf(frame, "error", "type") == "wait" {
		t.failTemporarily(id, time.Now())
	} else {
		t.finish(id, nil)
	}
}

// failTemporarily schedules a request's repetition, or gives it up if the page would.
func (t *tab) failTemporarily(id string, now time.Time) {
	r := t.requests[id]
	if r.once || !slices.Contains(t.page.Retried, namespaceOf(r.stanza)) {
		t.finish(id, nil)
		return
	}

	r.failed = true
	r.delay = pause.Backoff{First: firstRetryDelay, Max: maxRetryDelay}.Next(r.delay)
	if namespaceOf(r.stanza) == nsInbox {
		r.delay = listRetryDelay
	}
	r.due = now.Add(r.delay)
}

// expireRequests repeats or gives up the requests that are due.
func (t *tab) expireRequests(now time.Time) {
	if len(t.requests) == 0 {
		return
	}

	for _, id := range slices.Sorted(maps.Keys(t.requests)) {
		switch r := t.requests[id]; {
		case now.Before(r.due):
		case r.failed:
			t.repeat(id)
		default:
			t.pool.timedOut()
			t.failTemporarily(id, now)
		}
	}
}

// attrOf returns an attribute of the first element with a name; "" if there is none.
func attrOf(frame []byte, element, name string) string {
	return string(wire.Attr(wire.Tag(frame, element), name))
}
