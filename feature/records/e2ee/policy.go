package e2ee

import (
	"slices"

	"muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

var allowed = config.Bool("compliance.allow_encryption", false, config.Cluster,
	"Allow end-to-end encrypted messages (OMEMO, OpenPGP, OTR) while compliance.enabled is on. They are recorded as ciphertext, which searches cannot read. false: they are rejected, and users' public keys are not served.")

// RefusalText is the error text for an encrypted message.
const RefusalText = "your message was not delivered: messages are recorded for compliance, so end-to-end encryption is not allowed; turn off encryption (OMEMO, OpenPGP or OTR) in your app and send it again"

// PlaceholderText replaces an encrypted message of a remote MUC room.
const PlaceholderText = "[Notice from your server: this end-to-end encrypted message was not delivered to you, because your messages are recorded for compliance. Ask the sender to turn off encryption and send it again.]"

// Placeholder returns what an occupant receives instead of a refused message. It has the original's sender, time and
// IDs, so that ethical walls, the detection of duplicates and retractions apply to it.
func Placeholder(p *stanza.Packet) *stanza.Packet {
	content := func(ch *stanza.Child) bool {
		return ch.Space != stanza.NSDelay && ch.Space != stanza.NSStanzaID && ch.Space != stanza.NSOccupantID
	}
	return p.Without(content).With(stanza.NewBuilder("").TextElement("body", "", PlaceholderText).Bytes())
}

// Refused reports whether the cluster refuses encryption. A legal hold does not count, because a refusal would reveal
// it. Nothing is refused at a cluster version at which an administrator cannot allow it yet.
func Refused(r *router.Router) bool {
	return r.Live().Bool(state.Enabled) && !r.Live().Bool(allowed) && cluster.AtLeast(r.State(), log.EncryptionPolicy)
}

// Setup has the pipeline stop encrypted messages, and the keys of remote users. Package pubsub withholds local keys.
func Setup(reg *router.Registry) {
	r := reg.Router()
	reg.Pipeline.Content.Add(func(p *stanza.Packet) *stanza.Error {
		if p.IsError() || !r.Live().Bool(state.Enabled) || Of(p) == Plain || !Refused(r) { // a bounce may quote the message
			return nil
		}
		explain(r, p)
		return stanza.NewError(stanza.PolicyViolation, RefusalText)
	})
	reg.Pipeline.SenderPolicy.Add(func(_ *router.Ctx, p *stanza.Packet) *stanza.Error {
		if p.Type == stanza.TypeGet && namesKeys(r, p, p.To, stanza.NSPubSub) {
			return stanza.NewError(stanza.ItemNotFound, "no such node")
		}
		return nil
	})
	reg.Pipeline.RecipientPolicy.Add(func(_ router.Recipient, p *stanza.Packet) router.Verdict {
		if p.Kind == stanza.KindMessage && namesKeys(r, p, p.From, stanza.NSPubSubEvent) {
			return router.Drop
		}
		return router.Pass
	})
}

// explain sends a local client the reason as a chat message from the server. Apps such as Dino hide an error's text.
func explain(r *router.Router, p *stanza.Packet) {
	if p.From.IsBare() || !r.IsLocal(p.From) || Of(p) != Encrypted {
		return
	}
	notice := stanza.NewBuilder("").TextElement("body", "", RefusalText).Leaf("no-store", stanza.NSHints).Bytes()
	r.RoutePacket(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", jid.JID{Domain: p.From.Domain}, p.From, notice))
}

// namesKeys reports whether a request or notification is about the keys of a remote owner, while those are refused.
func namesKeys(r *router.Router, p *stanza.Packet, owner jid.JID, space string) bool {
	ch, ok := p.Child(space, "")
	if !ok || !r.IsRemote(owner) || !Refused(r) {
		return false
	}
	return slices.ContainsFunc(p.Element(ch).Elements(), func(el *stanza.Element) bool { return IsKeyNode(el.Attr("node")) })
}
