package router

import (
	"net/url"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
)

// toUnknownUser answers or drops a stanza for a local JID that has no account.
func (r *Router) toUnknownUser(p *stanza.Packet) {
	typ := p.Type
	if p.Kind == stanza.KindMessage {
		typ = p.MessageType()
	}
	if response := r.unknownUserReply(p); response != nil {
		r.route(response, 0)
	} else if refuseUnknown(p.Kind, typ) {
		r.noteRejected(p, Drop, RejectedNoAccount)
		r.bounce(p, r.noAccount(p))
	}
}

// noAccount returns the error for a stanza to a local JID without an account. A message to a renamed user's old JID gets
// <gone/>, with the new JID if the sender is internal and may reach that user.
func (r *Router) noAccount(p *stanza.Packet) *stanza.Error {
	var renamedTo string
	if p.Kind == stanza.KindMessage {
		renamedTo, _ = user.PreviousHolder(r.state, p.To.Bare().String())
	}
	if renamedTo == "" {
		return stanza.NewError(stanza.ServiceUnavailable, "")
	}
	gone, to := stanza.NewError(stanza.Gone, ""), jid.MustParse(renamedTo)
	if r.IsMeshUser(p.From.Bare()) && r.Accepts(to, p).Passes() {
		gone.Text, gone.Alternate = "the account was renamed to "+renamedTo, "xmpp:"+url.PathEscape(to.Local)+"@"+to.Domain
	}
	return gone
}

// unknownUserReply returns the registered reply to a stanza for a nonexistent user, or nil.
func (r *Router) unknownUserReply(p *stanza.Packet) *stanza.Packet {
	if !p.IsRequest() || p.To.Resource != "" {
		return nil
	}
	payload, ok := p.Payload()
	if !ok {
		return nil
	}
	if response := r.reg.unknownUserIQ[iqKey{Account, payload.Space, payload.Local}]; response != nil {
		return response(p)
	}
	return nil
}
