package relay

import (
	"encoding/binary"

	"muster/feature/identity/peers/state"
	moves "muster/feature/peering/move/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// accounts says which accounts the sending node takes a stanza's JIDs to name. The receiving node defers the stanza
// while either node's view is outdated (docs/adr/0018-reused-jids.md). Zero fields are unknown.
type accounts struct {
	cursor    uint64 // how far the sending node had applied the receiving cluster's renames and deletions
	recipient uint64 // identity
	position  uint64 // how far the receiving node must have applied the sending cluster's
	sender    uint64 // identity
}

func (a accounts) appendTo(b []byte) []byte {
	for _, n := range [...]uint64{a.cursor, a.recipient, a.position, a.sender} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func parseAccounts(body []byte) (accounts, error) {
	r := wire.Reader{B: body}
	a := accounts{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}
	if r.Bad {
		return accounts{}, errMalformed
	}
	return a, nil
}

// bind implements router.Transport.
func (f *Feature) bind(to jid.JID) router.Binding {
	peer, _ := f.route(to)
	return f.bindAt(peer.ID, to)
}

func (f *Feature) bindAt(peerID string, to jid.JID) router.Binding {
	r := f.r.State()
	return router.Binding{Peer: peerID, Cursor: user.RenameCursor(r, peerID), Identity: state.KnownIdentity(r, peerID, to.Bare().String())}
}

// accountsOf returns the accounts of an outbound stanza. The binding is zero unless the outbound queue has made one.
func (f *Feature) accountsOf(peerID string, p *stanza.Packet, id router.Transfer) accounts {
	to := id.Recipient
	if to.Peer == "" {
		to = f.bindAt(peerID, p.To)
	}
	a := accounts{cursor: to.Cursor, recipient: to.Identity}
	if from := p.From.Bare(); p.Type != stanza.TypeUnavailable && f.r.IsUser(from) && id.DeletedSender == "" { // unavailable presence uses no rights
		r, name := f.r.State(), from.String()
		a.position, a.sender = moves.ReleasePosition(r, peerID, name), state.Identity(r, name)
		if f.r.IsPeerService(p.To) { // a MUC room needs the rename for the sender's occupant ID and affiliation
			a.position = max(a.position, moves.AcquisitionPosition(r, peerID, name))
		}
	}
	return a
}

// checkBinding defers a stanza that is meant for a JID's previous holder, or whose sender would get such a holder's rights.
func (f *Feature) checkBinding(peerID string, p *stanza.Packet, a accounts) verdict {
	r, from, to := f.r.State(), p.From.Bare().String(), p.To.Bare().String()
	if identity := state.Identity(r, to); identity != 0 && (a.cursor < moves.ReleasePosition(r, peerID, to) || state.Replaces(identity, a.recipient)) {
		return newAccount(to)
	}
	if a.position != 0 && a.position > user.RenameCursor(r, peerID) || a.sender != 0 && state.Replaces(a.sender, state.KnownIdentity(r, peerID, from)) {
		return verdict{outcome: deferred, reason: from + " is a new account, which is not in its directory yet", wait: true}
	}
	return verdict{}
}

// checkDeleted refuses a stanza for an account that was deleted after the sending node's view. If it were deferred, two
// deleted users' messages to each other would hold up both deletions.
func (f *Feature) checkDeleted(peerID string, p *stanza.Packet, a accounts) verdict {
	r, to := f.r.State(), p.To.Bare().String()
	if a.cursor >= moves.ReleasePosition(r, peerID, to) {
		return verdict{}
	}
	if later := moves.LaterJIDs(r, to, a.cursor); later[len(later)-1] == "" {
		return verdict{outcome: recipientDeleted, reason: "the account " + to + " was deleted"}
	}
	return verdict{}
}

func newAccount(name string) verdict {
	return verdict{outcome: deferred, reason: name + " is a new account, which the sending cluster has not learned yet"}
}
