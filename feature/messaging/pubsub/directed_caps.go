package pubsub

import (
	"crypto/rand"
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxDirectedCaps bounds the distinct capabilities that are resolved for one session's directed presence.
const maxDirectedCaps = 16

// directedCaps is a disco#info query about the capabilities in a directed presence, and its result.
type directedCaps struct {
	caps     caps
	query    string // ID; "" once answered
	nodes    []string
	answered func(*router.Ctx)
}

type directedCapsKey struct{}

// WantsNode reports whether the capabilities in a session's directed presence include node+notify. If they are unknown,
// it queries the client once, and runs answered on the reply.
func (f *Feature) WantsNode(c *router.Ctx, p *stanza.Packet, node string, answered func(*router.Ctx)) (wants, known bool) {
	sent := capsOf(p)
	if sent.ver == "" || p.Type != "" {
		return false, true
	}
	if nodes := f.caps.lookup(sent.ver); nodes != nil {
		return slices.Contains(nodes, node), true
	}
	all, _ := c.Session.Data(directedCapsKey{}).([]*directedCaps)
	for _, d := range all {
		if d.caps == sent {
			return slices.Contains(d.nodes, node), d.query == ""
		}
	}
	if len(all) == maxDirectedCaps {
		return false, true
	}
	d := &directedCaps{caps: sent, query: "caps-" + rand.Text(), answered: answered}
	c.Session.SetData(directedCapsKey{}, append(all, d))
	query := stanza.NewBuilder("").Leaf("query", stanza.NSDiscoInfo, "node", sent.node+"#"+sent.ver).Bytes()
	c.Deliver(c.Session, stanza.WithInner(stanza.KindIQ, stanza.TypeGet, d.query, jid.JID{Domain: c.User().Domain}, c.Session.JID, query))
	return false, false
}

// directedAnswered takes the reply to a query of WantsNode.
func (f *Feature) directedAnswered(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindIQ || p.IsRequest() || !strings.HasPrefix(p.ID, "caps-") {
		return
	}
	all, _ := c.Session.Data(directedCapsKey{}).([]*directedCaps)
	for _, d := range all {
		if d.query != p.ID {
			continue
		}
		d.query = ""
		if payload, ok := p.Payload(); ok && p.Type == stanza.TypeResult {
			var proven bool
			if d.nodes, proven = f.caps.read(p.Element(payload), d.caps); proven {
				f.lookAgain(f.caps.settle(d.caps.ver, d.nodes, true))
			}
		}
		d.answered(c)
	}
}
