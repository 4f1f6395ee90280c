// Package displayed implements server-assisted synchronization of read state (XEP-0490): a displayed marker sent to a
// contact also updates the user's other clients. The state is stored as PEP items, which clients may also publish
// directly.
//
// Invariant: the contact never receives the user's own stanza ID for a message.
//
// Scenario tests are in feature/messaging/displayed/testdata.
package displayed

import (
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

const node = stanza.NSDisplayed

// Feature publishes marks that come with messages.
type Feature struct{}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (*Feature) Setup(reg *router.Registry) error {
	reg.Advertise(router.Account, "urn:xmpp:mds:server-assist:0")
	reg.Pipeline.Rewrite.Add(take)
	return nil
}

// private is the configuration of a node that is made by a mark (XEP-0490 section 3.2), besides the enforced options.
var private = []state.Given{
	{Name: state.SendLast, Values: []string{"never"}},
}

// take publishes a message's mark, and returns the message without it.
func take(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
	mark, ok := p.Child(node, "displayed")
	if !ok {
		return p
	}
	if el := p.Element(mark); el.Find(stanza.NSStanzaID, "stanza-id") != nil && !p.To.IsZero() {
		options := private
		if _, there := state.GetNode(c.State(), c.User(), node); there {
			options = nil
		}
		entries := state.PublishEntries(c.State(), c.User(), node, options, state.Item{ID: p.To.String(), XML: el.Append(nil)})
		c.Propose(func(*router.Ctx, fsm.Result) {}, entries...) // the next mark says more than this one
	}
	return p.Without(func(child *stanza.Child) bool { return child.Space == node })
}
