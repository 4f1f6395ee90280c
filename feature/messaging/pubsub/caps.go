package pubsub

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	entitycaps "muster/feature/presence/caps"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// capabilities are what clients can do, by the hash in their presence
// (XEP-0115): only the nodes that they want to be told of. A hash is asked for
// once on this node, whoever has it first, and believed only if the answer has it.
type capabilities struct {
	mu      sync.Mutex
	known   map[string][]string
	markers map[string]bool      // the known hashes of clients that announce read markers
	waiting map[string][]jid.JID // by hash that somebody was asked for: the others who have it
}

const (
	maxKnown   = 10_000           // hashes: each release of each client has one
	maxWanted  = 500              // nodes that one client is told of
	answerTime = 10 * time.Second // after which another client is asked
)

// get returns what a hash stands for. If nobody knows, ask says whether to ask
// this client; else it is looked at again when another one has answered.
func (cs *capabilities) get(ver string, client jid.JID) (nodes []string, ok, ask bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if nodes, ok = cs.known[ver]; ok {
		return nodes, true, false
	}
	others, asked := cs.waiting[ver]
	if cs.waiting == nil {
		cs.waiting = map[string][]jid.JID{}
	}
	if asked {
		others = append(others, client)
	}
	cs.waiting[ver] = others
	return nil, false, !asked
}

// lookup returns what a hash stands for; nil if nobody knows.
func (cs *capabilities) lookup(ver string) []string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	nodes, ok := cs.known[ver]
	if ok && nodes == nil {
		return []string{}
	}
	return nodes
}

// settle keeps an answer, or for ok false that there was none, and returns who waits for it.
func (cs *capabilities) settle(ver string, nodes []string, ok bool) []jid.JID {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if ok {
		for old := range cs.known {
			if len(cs.known) < maxKnown {
				break
			}
			delete(cs.known, old)
			delete(cs.markers, old)
		}
		if cs.known == nil {
			cs.known = map[string][]string{}
		}
		cs.known[ver] = nodes
	}
	others := cs.waiting[ver]
	delete(cs.waiting, ver)
	return others
}

// interest is what a session's client wants to be told of.
type interest struct {
	caps     caps
	nodes    []string
	question string    // id of the request that was sent to it and has no answer
	since    time.Time // last items are sent if they are later
}

type interestKey struct{}

func interestOf(at *router.Attached) *interest {
	i, _ := at.Data(interestKey{}).(*interest)
	return i
}

func wants(at *router.Attached, node string) bool {
	i := interestOf(at)
	return i != nil && slices.Contains(i.nodes, node)
}

// caps is the element by which a client says what it can do.
type caps struct{ node, hash, ver string }

func capsOf(p *stanza.Packet) caps {
	child, ok := p.Child(stanza.NSCaps, "c")
	if !ok {
		return caps{}
	}
	el := p.Element(child)
	return caps{el.Attr("node"), el.Attr("hash"), el.Attr("ver")}
}

// look follows what the presence of a client says of its abilities. What is new to it is sent if it is later than since.
func (f *Feature) look(c *router.Ctx, at *router.Attached, since time.Time) {
	if !at.Available() {
		at.SetData(interestKey{}, nil)
		return
	}
	i, now := interestOf(at), capsOf(at.Presence)
	if i != nil && i.caps == now {
		return
	}
	if i == nil {
		i = &interest{since: missedSince(c, at, since)}
		at.SetData(interestKey{}, i)
		if since.IsZero() {
			showRequests(c, at)
		}
		f.greetSubscriber(c, at, since)
	}
	if i.caps, i.question = now, ""; now.ver == "" {
		i.nodes = nil
		return
	}
	f.learn(c, at, i)
}

// learn finds out what a client's hash stands for.
func (f *Feature) learn(c *router.Ctx, at *router.Attached, i *interest) {
	nodes, ok, ask := f.caps.get(i.caps.ver, at.JID)
	switch {
	case ok:
		f.learned(c, at, i, nodes)
	case ask:
		i.question = "caps-" + rand.Text()
		question := stanza.NewBuilder("").Leaf("query", stanza.NSDiscoInfo, "node", i.caps.node+"#"+i.caps.ver).Bytes()
		c.Deliver(at, stanza.WithInner(stanza.KindIQ, stanza.TypeGet, i.question, jid.JID{Domain: c.User().Domain}, at.JID, question))
		ver := i.caps.ver
		time.AfterFunc(answerTime, func() { f.unanswered(ver) })
	}
}

// unanswered has the next client asked if there is no answer by now: the first one may be gone, or its home be elsewhere.
func (f *Feature) unanswered(ver string) {
	f.caps.mu.Lock()
	_, waits := f.caps.waiting[ver]
	f.caps.mu.Unlock()
	if waits {
		f.lookAgain(f.caps.settle(ver, nil, false))
	}
}

// lookAgain has clients looked at that waited for another one's answer.
func (f *Feature) lookAgain(clients []jid.JID) {
	for _, client := range clients {
		f.reg.Router().Active(client, func(c *router.Ctx) {
			at := c.SessionByResource(client.Resource)
			if at == nil {
				return
			}
			if i := interestOf(at); i != nil && i.question == "" && i.caps.ver != "" {
				f.learn(c, at, i)
			}
		})
	}
}

// answered takes a client's answer out of what it sends.
func (f *Feature) answered(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindIQ || p.IsRequest() || !strings.HasPrefix(p.ID, "caps-") {
		return
	}
	i := interestOf(c.Session)
	if i == nil || i.question != p.ID {
		return
	}
	i.question = ""
	var (
		nodes  []string
		proven bool
	)
	if payload, ok := p.Payload(); ok && p.Type == stanza.TypeResult {
		nodes, proven = f.caps.read(p.Element(payload), i.caps)
	}
	others := f.caps.settle(i.caps.ver, nodes, proven)
	f.learned(c, c.Session, i, nodes)
	f.lookAgain(others)
}

// AnnouncesMarkers reports whether a local client's presence is known to announce read markers (XEP-0333, XEP-0490).
func (f *Feature) AnnouncesMarkers(presence *stanza.Packet) bool {
	f.caps.mu.Lock()
	defer f.caps.mu.Unlock()
	return f.caps.markers[capsOf(presence).ver]
}

// read is the function read, and remembers whether a proven hash announces read markers.
func (cs *capabilities) read(info *stanza.Element, c caps) (nodes []string, proven bool) {
	nodes, proven = read(info, c)
	isMarkers := func(el *stanza.Element) bool { return el.Attr("var") == stanza.NSMarkers }
	markers := slices.Contains(nodes, stanza.NSDisplayed) || slices.ContainsFunc(info.Elements(), isMarkers)
	if !proven || !markers {
		return nodes, proven
	}

	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.markers == nil {
		cs.markers = map[string]bool{}
	}
	cs.markers[c.ver] = true
	return nodes, proven
}

// read returns the nodes that a client wants to be told of, and whether the
// answer is what its hash stands for (XEP-0115 section 5.4). One that is not holds for that client alone.
func read(info *stanza.Element, c caps) (nodes []string, proven bool) {
	var identities, features []string
	var forms [][]byte
	for _, el := range info.Elements() {
		switch {
		case el.Local == "identity":
			identities = append(identities, el.Attr("category")+"/"+el.Attr("type")+"/"+langOf(el)+"/"+el.Attr("name"))
		case el.Local == "feature":
			features = append(features, el.Attr("var"))
		case el.Space == stanza.NSData && el.Local == "x":
			forms = append(forms, el.Append(nil))
		}
	}
	slices.Sort(identities)
	slices.Sort(features)
	for _, name := range slices.Compact(slices.Clone(features)) {
		if node, ok := strings.CutSuffix(name, "+notify"); ok && len(nodes) < maxWanted {
			nodes = append(nodes, node)
		}
	}
	ambiguous := func(s string) bool { return strings.Contains(s, "<") } // it separates what is hashed
	if slices.ContainsFunc(identities, ambiguous) || slices.ContainsFunc(features, ambiguous) || len(nodes) >= maxWanted ||
		slices.ContainsFunc(forms, func(x []byte) bool { return bytes.Contains(x, []byte("&lt;")) }) {
		return nodes, false
	}
	return nodes, c.hash == "sha-1" && entitycaps.Hash(identities, features, forms) == c.ver
}

func langOf(el *stanza.Element) string {
	for _, a := range el.Attrs {
		if a.Local == "lang" && a.Space == stanza.NSXML {
			return a.Value
		}
	}
	return ""
}

// learned notes what a client wants, and sends it the last items of what it did not want before.
func (f *Feature) learned(c *router.Ctx, at *router.Attached, i *interest, nodes []string) {
	fresh := slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return slices.Contains(i.nodes, n) })
	i.nodes = nodes
	f.greet(c, at, fresh, i.since)
	i.since = time.Time{}
}
